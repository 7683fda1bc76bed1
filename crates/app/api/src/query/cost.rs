//! Query costs: limits, estimates, and `/query_cost` and `/query_range_cost`. Requires the feature flag `query-cost`.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use engine::{CostEstimate, CostLimits, Query, QueryRequest, Statistics};
use go_compat::quote;
use series::QueryError;

use super::{
    EXECUTION, Limits, duration, instant_request, nanoseconds, range_request, set_options, warn_of_statistics,
};
use crate::answer::{Annotations, success_with};
use crate::app::App;
use crate::backend::QueryCeilings;
use crate::caller::Caller;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::{FormParams, Params, parse_bool, parse_integer};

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
    let query = app.engine.prepare(request)?;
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
    let entering = (&caller.tenant, Limits::of(app, caller).concurrency());
    let (_turn, waited) = app.gate.enter(entering, &app.clock, limit, &app.metrics).await?;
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

/// The cost limits of a query: those of the server, or lower ones from its parameters. `None` if costs are not limited.
pub(super) fn read_limits(app: &App, params: &Params) -> Result<Option<(CostLimits, Duration)>, ApiError> {
    if !app.config.query_cost_is_enabled {
        return Ok(None);
    }
    let QueryCeilings { series, samples, duration: longest, .. } = app.backend.query_ceilings();
    let longest = longest.unwrap_or(app.engine.options().timeout);
    let own_series = read_count(params, "max_series")?;
    let own_samples = read_count(params, "max_samples_read")?;
    let own_duration =
        duration(params.first("max_query_duration")).map_err(|fault| unread("max_query_duration", fault))?;
    if let Some(negative) = own_duration.filter(|duration| *duration < 0) {
        let fault = format!("must not be negative, got {}", go_compat::format_nanoseconds(negative));
        return Err(unread("max_query_duration", fault));
    }
    let own_duration = own_duration.map(nanoseconds);
    let limits = CostLimits {
        series: lower("max_series", own_series, series)?,
        samples: lower("max_samples_read", own_samples, samples)?,
    };
    match own_duration.filter(|duration| !duration.is_zero()) {
        Some(own) if own > longest => {
            let text = |duration: Duration| {
                go_compat::format_nanoseconds(i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX))
            };
            Err(above("max_query_duration", &text(own), &text(longest)))
        }
        own => Ok(Some((limits, own.unwrap_or(longest)))),
    }
}

fn read_count(params: &Params, name: &str) -> Result<u64, ApiError> {
    let text = params.first(name);
    if text.is_empty() {
        return Ok(0);
    }
    if text.starts_with('+') || text.starts_with('-') {
        return Err(unread(name, format!("strconv.ParseUint: parsing {}: invalid syntax", quote(text))));
    }
    parse_integer("ParseUint", text).map_err(|fault| unread(name, fault))
}

fn unread(name: &str, fault: String) -> ApiError {
    ApiError::bad_data(format!("error parsing {name}: {fault}"))
}

/// The limit of a query, where 0 means none: a query can only lower the server's limit.
fn lower(name: &str, own: u64, ceiling: u64) -> Result<u64, ApiError> {
    match (own, ceiling) {
        (0, ceiling) => Ok(ceiling),
        (own, ceiling) if ceiling == 0 || own <= ceiling => Ok(own),
        (own, ceiling) => Err(above(name, &own.to_string(), &ceiling.to_string())),
    }
}

fn above(name: &str, own: &str, ceiling: &str) -> ApiError {
    ApiError::bad_data(format!("requested {name} of {own} exceeds the server limit of {ceiling}"))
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
