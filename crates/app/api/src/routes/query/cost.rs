//! Estimates of the costs of queries, and `/query_cost` and `/query_range_cost`. Requires the feature flag `query-cost`.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use engine::{CostEstimate, Query, QueryRequest, Statistics};
use series::QueryError;

use crate::answer::{Annotations, success_with};
use crate::app::App;
use crate::caller::Caller;
use crate::error::ApiError;
use crate::evaluation::request::{EXECUTION, instant_request, range_request, set_options, warn_of_statistics};
use crate::json::{Json, ToJson};
use crate::params::{FormParams, Params, parse_bool};

const INCOMPLETE: &str = "query cost estimate is incomplete: info() selects additional series at runtime";

/// `/query_cost`
pub(crate) async fn of_instant(
    State(app): State<Arc<App>>,
    caller: Caller,
    FormParams(params): FormParams,
) -> Result<Response, ApiError> {
    params.limit()?;
    is_wanted(&app, &params)?;
    let request = instant_request(&app, &params)?;
    answer(&app, &caller, &params, request).await
}

/// `/query_range_cost`
pub(crate) async fn of_range(
    State(app): State<Arc<App>>,
    caller: Caller,
    FormParams(params): FormParams,
) -> Result<Response, ApiError> {
    params.limit()?;
    is_wanted(&app, &params)?;
    let request = range_request(&params)?;
    answer(&app, &caller, &params, request).await
}

async fn answer(app: &App, caller: &Caller, params: &Params, mut request: QueryRequest) -> Result<Response, ApiError> {
    let limit = set_options(app, caller, params, &mut request)?;
    let query = app.engine.prepare_in_pool(request).await?;
    let _matchers = caller.charge_waiting(app, &query)?;
    let estimate = estimate(app, caller, &query, limit).await?;
    let mut annotations = Annotations::default();
    warn_of_estimate(&estimate, &mut annotations);
    warn_of_statistics(params, &mut annotations);
    Ok(success_with(Estimated(Cost::estimated(&estimate)), &annotations))
}

/// Whether the response includes the estimated and the actual cost.
pub(super) fn is_wanted(app: &App, params: &Params) -> Result<bool, ApiError> {
    match params.first("cost") {
        text if text.is_empty() || !app.config.query_cost_is_enabled => Ok(false),
        text => parse_bool(text).map_err(|_| ApiError::parameter("cost", "must be a boolean")),
    }
}

/// Estimates the cost of a query, after waiting in the queue. `limit` is the timeout for both together.
pub(super) async fn estimate(
    app: &App,
    caller: &Caller,
    query: &Query,
    limit: Duration,
) -> Result<CostEstimate, QueryError> {
    let concurrency = caller.limits(app).concurrency();
    let (_turn, waited) = app.gate.enter(&caller.tenant, concurrency, &app.clock, limit, &app.metrics).await?;
    let storage = caller.storage(app);
    let interval = app.backend.query_ceilings().scrape_interval;
    let estimated = app.clock.timeout(limit.saturating_sub(waited), app.engine.estimate(query, storage, interval));
    estimated.await.unwrap_or(Err(QueryError::Timeout { during: EXECUTION, limit }))
}

pub(super) fn warn_of_estimate(estimate: &CostEstimate, annotations: &mut Annotations) {
    if estimate.is_incomplete {
        annotations.warn(INCOMPLETE);
    }
}

/// The cost of a query.
#[derive(Clone, Copy, Debug)]
struct Cost {
    series: u64,
    samples: u64,
    /// The peak number of samples in memory; 0 if it is unknown.
    peak_samples: u64,
}

/// The estimated and the actual cost of a query.
pub(super) struct Comparison {
    estimated: Cost,
    actual: Cost,
}

/// The estimated cost of a query.
struct Estimated(Cost);

impl Cost {
    fn estimated(estimate: &CostEstimate) -> Self {
        Self { series: estimate.series, samples: estimate.samples, peak_samples: 0 }
    }
}

impl Comparison {
    pub(super) fn new(estimate: &CostEstimate, statistics: &Statistics) -> Self {
        let Statistics { series_touched: series, samples_read: samples, peak_samples, .. } = *statistics;
        Self { estimated: Cost::estimated(estimate), actual: Cost { series, samples, peak_samples } }
    }
}

impl ToJson for Cost {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("seriesTouched", self.series);
            json.member("samplesRead", self.samples);
            if self.peak_samples > 0 {
                json.member("peakSamples", self.peak_samples);
            }
        });
    }
}

impl ToJson for Comparison {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("estimated", self.estimated);
            json.member("actual", self.actual);
        });
    }
}

impl ToJson for Estimated {
    fn write(&self, json: &mut Json) {
        json.object(|json| json.member("estimate", self.0));
    }
}
