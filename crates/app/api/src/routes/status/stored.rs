//! `/status/storage`: what metrics and tenants take in the bucket, an extension of Prometheus' API.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use model::TenantId;

use crate::answer::success;
use crate::app::App;
use crate::backend::{Scope, Stored, StoredMetric};
use crate::caller::Caller;
use crate::description::Parameter;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::Params;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::of_tenant("/api/v1/status/storage", "Estimate what each metric takes in the bucket.")
            .get(storage)
            .parameters([Parameter::integer("limit", "The maximum number of metrics; 0 means no limit.")])
            .returns_json("Bytes and samples by metric, largest first. Without a tenant header, also bytes by tenant."),
    ]
}

async fn storage(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let limit = params.limit()?;
    let mut answer = Answer::default();
    let mut metrics = BTreeMap::<String, StoredMetric>::new();
    let keep = |stored: Stored| {
        answer.bytes += stored.bytes;
        answer.days = answer.days.max(stored.days);
        answer.sampled_days = answer.sampled_days.max(stored.sampled_days);
        let mut added_bytes = 0;
        for (name, more) in stored.metrics {
            let entry_bytes = name.len() + size_of::<(String, StoredMetric)>();
            let sum = metrics.entry(name).or_insert_with(|| {
                added_bytes += entry_bytes;
                StoredMetric::default()
            });
            *sum = StoredMetric { bytes: sum.bytes + more.bytes, samples: sum.samples + more.samples };
        }
        added_bytes
    };
    caller.ask_each(&app, Scope::Cluster, |tenant| app.backend.stored(tenant), keep).await?;
    answer.metrics = metrics.into_iter().collect();
    answer.metrics.sort_by_key(|(_, metric)| Reverse(metric.bytes));
    answer.metrics.truncate(if limit == 0 { usize::MAX } else { limit });
    if caller.is_operator {
        let tenants = answer.tenants.insert(app.backend.bytes_by_tenant().into_iter().collect());
        tenants.sort_by_key(|(_, bytes)| Reverse(*bytes));
    }
    Ok(success(answer))
}

#[derive(Default)]
struct Answer {
    bytes: u64,
    days: u64,
    sampled_days: u64,
    metrics: Vec<(String, StoredMetric)>,
    tenants: Option<Vec<(TenantId, u64)>>,
}

impl ToJson for Answer {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("bytes", self.bytes);
            json.member("days", self.days);
            json.member("sampledDays", self.sampled_days);
            json.key("metrics").open_array();
            for (name, metric) in &self.metrics {
                json.object(|json| {
                    json.member("name", &**name);
                    json.member("bytes", metric.bytes);
                    json.member("samples", metric.samples);
                });
            }
            json.close_array();
            let Some(tenants) = &self.tenants else { return };
            json.key("tenants").open_array();
            for (tenant, bytes) in tenants {
                json.object(|json| {
                    json.member("name", tenant.as_str());
                    json.member("bytes", *bytes);
                });
            }
            json.close_array();
        });
    }
}
