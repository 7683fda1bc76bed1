//! Instant and range queries.

mod cost;
mod dropped;
pub(super) mod exemplars;
pub(super) mod expression;
pub(crate) mod list;
mod result;
pub(crate) mod slice;
mod undelivered;
mod usage;

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use engine::{PushDown, QueryRequest, Value};

use crate::answer::{Annotations, success_in_pieces};
use crate::app::App;
use crate::caller::Caller;
use crate::description::{Origin, Parameter};
use crate::error::ApiError;
use crate::evaluation::evaluate;
use crate::evaluation::request::{instant_request, range_request, set_options, warn_of_statistics};
use crate::evaluation::statistics::Shown;
use crate::params::{FormParams, Params};
use crate::route::Route;
use cost::Comparison;
use result::QueryData;
use undelivered::DeliveryCheck;

pub(crate) fn routes() -> Vec<Route> {
    let time = Parameter::time("time", "The evaluation time; by default, the current time.");
    let instant_query = [Parameter::QUERY, time];
    let range_query = [
        Parameter::QUERY,
        Parameter::time("start", "The start of the range, inclusive.").required(),
        Parameter::END.required(),
        Parameter::duration("step", "The query resolution step width.").required(),
    ];
    let options = [
        Parameter::duration("timeout", "The evaluation timeout, which is capped by the server's flag."),
        Parameter::LIMIT,
        Parameter::duration("lookback_delta", "The lookback delta: the maximum age of samples."),
        Parameter::text("stats", "Whether to include query statistics: true or all."),
        Parameter::text("resolution", "When hourly aggregates are read: raw, exact, auto or 1h.").extension(),
    ];
    // They have no effect unless costs are limited.
    let costs = [
        Parameter::boolean("cost", "Whether to include the estimated and the actual cost."),
        Parameter::integer("max_series", "The maximum number of series read, up to the server's limit."),
        Parameter::integer("max_samples_read", "The maximum number of samples read, up to the server's limit."),
        Parameter::duration("max_query_duration", "The maximum duration of the query, up to the server's limit."),
    ];
    let [unlisted, reads, columns] = [
        Parameter::boolean("unlisted", "Whether to leave it out of the slowest queries and the use of metrics."),
        Parameter::boolean("reads", "Whether to include the time waited for each shard and for blocks."),
        Parameter::boolean("columns", "Whether series may have a column with a number for each step."),
    ]
    .map(Parameter::extension);
    let estimate = |path, summary| {
        Route::of_tenant(path, summary)
            .applying_matchers()
            .origin(Origin::Prometheus)
            .only_with("--enable-feature=query-cost", |config| config.query_cost_is_enabled)
            .returns_json("The estimated numbers of series and samples read.")
    };
    vec![
        Route::of_tenant("/api/v1/query", "Evaluate an instant query.")
            .applying_matchers()
            .get_or_post(instant)
            .origin(Origin::Prometheus)
            .parameters([&instant_query[..], &options, &[unlisted], &costs].concat())
            .note("Ringwood also takes `reads`, as for a range query.")
            .returns_json("The result type and the result."),
        Route::of_tenant("/api/v1/query_range", "Evaluate a range query.")
            .applying_matchers()
            .get_or_post(range)
            .origin(Origin::Prometheus)
            .parameters([&range_query[..], &options, &[unlisted, reads], &costs].concat())
            .note("Ringwood also takes `columns=true`: series may then have a column with a number for each step. `nocache=1` bypasses the results cache.")
            .returns_json("The result type, which is matrix, and the result."),
        estimate("/api/v1/query_cost", "Estimate the cost of an instant query, if the server has this enabled.")
            .get_or_post(cost::of_instant)
            .parameters([&instant_query[..], &options, &costs].concat()),
        estimate("/api/v1/query_range_cost", "Estimate the cost of a range query, if the server has this enabled.")
            .get_or_post(cost::of_range)
            .parameters([&range_query[..], &options, &[reads, columns], &costs].concat()),
        Route::of_tenant("/api/v1/query_slice", "Evaluate a slice or a key range of a query for another querier.")
            .post(slice::evaluate)
            .note("Queriers use it if they can't call each other by gRPC.")
            .returns(slice::MEDIA_TYPE, "The result, or why there is none."),
        Route::of_tenant("/api/v1/status/metric_usage", "List the metrics that were queried.")
            .get(usage::metric_usage)
            .returns_json("The number of queries and the time of the last one, by metric and by pattern of names."),
    ]
}

/// `/query`
async fn instant(
    State(app): State<Arc<App>>,
    caller: Caller,
    FormParams(params): FormParams,
) -> Result<Response, ApiError> {
    let limit = params.limit()?;
    let request = QueryRequest { reads_order: limit > 0, ..instant_request(&app, &params)? };
    answer(&app, &caller, &params, request, limit).await
}

/// `/query_range`
async fn range(
    State(app): State<Arc<App>>,
    caller: Caller,
    FormParams(params): FormParams,
) -> Result<Response, ApiError> {
    let limit = params.limit()?;
    let request = range_request(&params)?;
    answer(&app, &caller, &params, request, limit).await
}

async fn answer(
    app: &App,
    caller: &Caller,
    params: &Params,
    mut request: QueryRequest,
    limit: usize,
) -> Result<Response, ApiError> {
    let times = request.times;
    let longest = set_options(app, caller, params, &mut request)?;
    let has_columns = params.is_set("columns")?;
    let compares_costs = cost::is_wanted(app, params)?;
    let is_counted = compares_costs || !params.first("stats").is_empty() || app.backend.query_log().is_some();
    request.push_down = match (caller.push_down, is_counted) {
        (false, _) => PushDown::Never,
        // The per-step counts are not shown.
        (true, false) => PushDown::Uncounted,
        (true, true) => PushDown::Counted,
    };
    request.uses_cache = !matches!(params.first("nocache"), "1" | "true");
    let trace = request.budget.trace().clone();
    let query = app.engine.prepare_in_pool(request).await?;
    let _matchers = caller.charge_waiting(app, &query)?;
    caller.limits(app).check(&query)?;
    let is_unlisted = params.is_set("unlisted")?;
    if !is_unlisted {
        usage::count(app, caller, query.expr());
    }
    let start = app.clock.now();
    let estimate = if compares_costs { Some(cost::estimate(app, caller, &query, longest).await) } else { None };
    let left = longest.saturating_sub(app.clock.now().saturating_duration_since(start));
    let delivery = DeliveryCheck::begin(app, caller, &query);
    let of_dropped = dropped::Effects::of(app, caller, &query);
    let mut result = evaluate(app, caller, query, left, is_unlisted).await?;
    let mut annotations = Annotations::new(std::mem::take(&mut result.annotations));
    app.backend.storage_warnings(&trace).into_iter().for_each(|warning| annotations.warn(warning));
    if let Some(delivery) = delivery
        && let Some(info) = delivery.info(app, caller).await
    {
        annotations.inform_first(info);
    }
    if let Some(info) = of_dropped.info(&result.value) {
        annotations.inform_first(info);
    }
    if limit > 0 && truncate(&mut result.value, limit) {
        annotations.warn_truncated();
    }
    warn_of_statistics(params, &mut annotations);
    let shown = match params.first("stats") {
        "" => Shown::Nothing,
        "all" if app.config.per_step_stats => Shown::WithSteps,
        _ => Shown::Totals,
    };
    let comparison = match estimate {
        None => None,
        Some(Ok(estimate)) => {
            cost::warn_of_estimate(&estimate, &mut annotations);
            Some(Comparison::new(&estimate, &result.statistics))
        }
        // The query itself succeeded.
        Some(Err(error)) => {
            annotations.warn(format!("cost estimation failed: {error}"));
            None
        }
    };
    Ok(success_in_pieces(QueryData::new(result, times, shown, comparison, trace, has_columns), annotations))
}

/// Truncates to this number of series, and returns whether there were more.
fn truncate(value: &mut Value, limit: usize) -> bool {
    let len = match value {
        Value::Vector(samples) => {
            let len = samples.len();
            samples.truncate(limit);
            len
        }
        Value::Matrix(series) => {
            let len = series.len();
            series.truncate(limit);
            len
        }
        Value::Scalar(_) | Value::String(_) => 0,
    };
    len > limit
}
