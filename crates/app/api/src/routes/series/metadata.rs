//! Types, help texts and units of metrics.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use model::{Matcher, Metadata};

use crate::answer::success;
use crate::app::App;
use crate::backend::{MetadataByMetric, TargetMetadata};
use crate::caller::{Caller, charge_matchers};
use crate::description::{Origin, Parameter};
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::Params;
use crate::restriction;
use crate::restriction::metadata::{metadata_of, size_bytes};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let metric = Parameter::text("metric", "A metric name; by default, all metrics are included.");
    let limit = Parameter::integer("limit", "The maximum number of results; negative means no limit.");
    let limit_per_metric = Parameter::integer("limit_per_metric", "The maximum number of entries per metric.");
    let match_target = Parameter::text("match_target", "A selector for the labels of targets.");
    vec![
        Route::of_tenant("/api/v1/metadata", "Types, help texts and units of metrics.")
            .applying_matchers()
            .get(of_metrics)
            .origin(Origin::Prometheus)
            .parameters([limit, limit_per_metric, metric])
            .returns_json("The metadata of each metric."),
        Route::of_tenant("/api/v1/targets/metadata", "List the metadata that targets expose.")
            .applying_matchers()
            .get(of_targets)
            .origin(Origin::Prometheus)
            .parameters([match_target, metric, limit, Parameter::SCOPE])
            .returns_json("The metadata by target and metric."),
    ]
}

/// `/metadata`
async fn of_metrics(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let limit = limit(params.number("limit")?);
    let per_metric = params.number("limit_per_metric")?.and_then(|limit| usize::try_from(limit).ok());
    let per_metric = per_metric.filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    let metric = Some(params.first("metric")).filter(|metric| !metric.is_empty());
    let metadata = metadata_of(&app, &caller, metric).await?;
    Ok(success(Shown { metadata, limit, per_metric }))
}

/// `/targets/metadata`
async fn of_targets(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let limit = limit(params.number("limit")?);
    let matchers = match params.first("match_target") {
        "" => Vec::new(),
        selector => app.parse_selector(selector).await.map_err(|error| ApiError::parameter("match_target", error))?,
    };
    let _matchers =
        charge_matchers(&app.engine.options().memory.of_tenant(&caller.tenant), std::slice::from_ref(&matchers))?;
    let metric = Some(params.first("metric")).filter(|metric| !metric.is_empty());
    let mut found = Vec::new();
    let keep = |own: Vec<TargetMetadata>| {
        let bytes =
            own.iter().map(|each| each.target.size_bytes() + each.metric.len() + size_bytes(&each.metadata)).sum();
        found.extend(own);
        bytes
    };
    caller
        .ask_each(&app, params.scope(), |tenant| app.backend.target_metadata(tenant, metric, params.scope()), keep)
        .await?;
    found.retain(|found| restriction::targets::is_visible(caller.matchers(), &found.target, &found.ring_labels));
    found.sort_unstable();
    let is_wanted =
        |found: &TargetMetadata| matchers.iter().all(|matcher: &Matcher| matcher.matches_labels(&found.target));
    let wanted: Vec<_> = found.into_iter().filter(is_wanted).collect();
    let wanted = &wanted[..end_of_targets(&wanted, limit)];
    Ok(success(wanted.iter().map(|found| OfTarget { found, shows_metric: metric.is_none() }).collect::<Vec<_>>()))
}

/// The number of entries that belong to targets started before `limit` entries: those of a target are not split.
fn end_of_targets(found: &[TargetMetadata], limit: usize) -> usize {
    match limit.checked_sub(1) {
        None => 0,
        Some(last) if last >= found.len() => found.len(),
        Some(last) => last + found[last..].iter().take_while(|next| next.target == found[last].target).count(),
    }
}

/// Parses a limit: negative means no limit, and 0 returns nothing.
fn limit(limit: Option<i64>) -> usize {
    limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
}

struct Shown {
    metadata: MetadataByMetric,
    limit: usize,
    per_metric: usize,
}

impl ToJson for Shown {
    fn write(&self, json: &mut Json) {
        json.open_object();
        for (metric, metadata) in self.metadata.iter().take(self.limit) {
            json.key_text(metric).list(metadata.iter().take(self.per_metric));
        }
        json.close_object();
    }
}

impl ToJson for Metadata {
    fn write(&self, json: &mut Json) {
        // The unit comes first here and last below, since Prometheus has two types for them.
        json.object(|json| {
            json.member("type", self.metric_type.as_str());
            json.member("unit", &*self.unit);
            json.member("help", &*self.help);
        });
    }
}

struct OfTarget<'a> {
    found: &'a TargetMetadata,
    /// Whether each entry includes its metric name.
    shows_metric: bool,
}

impl ToJson for OfTarget<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("target", &self.found.target);
            if self.shows_metric {
                json.member("metric", &*self.found.metric);
            }
            let metadata = &self.found.metadata;
            json.member("type", metadata.metric_type.as_str());
            json.member("help", &*metadata.help);
            json.member("unit", &*metadata.unit);
        });
    }
}
