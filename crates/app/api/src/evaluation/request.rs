//! The parameters and headers of a query, as a request for the engine.

use std::fmt::Display;
use std::time::Duration;

use engine::{CostLimits, QueryRequest, Resolution};
use go_compat::quote;
use series::Trace;

use crate::answer::Annotations;
use crate::app::App;
use crate::backend::QueryCeilings;
use crate::caller::Caller;
use crate::error::ApiError;
use crate::params::{InvalidValue, Params, parse_bool, parse_duration, parse_integer};

/// The maximum number of steps, which exceeds the width of any screen in pixels.
pub(crate) const MAX_STEPS: i128 = 11_000;

/// The phase in the error if a query times out before its evaluation, worded as in Prometheus.
pub(crate) const EXECUTION: &str = "query execution";

pub(crate) fn instant_request(app: &App, params: &Params) -> Result<QueryRequest, ApiError> {
    let at = params.optional_time("time")?.unwrap_or_else(|| app.now());
    Ok(QueryRequest::instant(params.first("query"), at.as_ms()))
}

pub(crate) fn range_request(params: &Params) -> Result<QueryRequest, ApiError> {
    let start = params.time("start")?.as_ms();
    let end = params.time("end")?.as_ms();
    if end < start {
        return Err(ApiError::parameter("end", "end timestamp must not be before start time"));
    }
    let step = parse_duration(params.first("step")).map_err(|fault| ApiError::parameter("step", fault))?;
    if step <= 0 {
        let fault = "zero or negative query resolution step widths are not accepted. Try a positive integer";
        return Err(ApiError::parameter("step", fault));
    }
    let range = (i128::from(end) - i128::from(start)) * 1_000_000;
    if range / i128::from(step) > MAX_STEPS {
        let fault = "exceeded maximum resolution of 11,000 points per timeseries. Try decreasing the query resolution \
                     (?step=XX)";
        return Err(ApiError::bad_data(fault));
    }
    // Timestamps are in milliseconds, so a shorter step, which is only valid for a range of a few milliseconds, counts
    // as 1 ms.
    let step_ms = (step / 1_000_000).max(1);
    Ok(QueryRequest::range(params.first("query"), start, end, step_ms))
}

/// Sets the options from the parameters and headers, and returns the timeout.
pub(crate) fn set_options(
    app: &App,
    caller: &Caller,
    params: &Params,
    request: &mut QueryRequest,
) -> Result<Duration, ApiError> {
    let timeout = duration(params.first("timeout")).map_err(|fault| ApiError::parameter("timeout", fault))?;
    if let Some(timeout) = timeout.filter(|timeout| *timeout <= 0) {
        let fault = format!("timeout must be positive, got {}", go_compat::format_nanoseconds(timeout));
        return Err(ApiError::parameter("timeout", fault));
    }
    let lookback = duration(params.first("lookback_delta"))
        .map_err(|fault| ApiError::bad_data(format!("error parsing lookback delta duration: {fault}")))?;
    request.lookback = lookback.filter(|lookback| *lookback > 0).map(nanoseconds);
    request.start_timestamps = match caller.start_timestamps.as_str() {
        "" => None,
        text => Some(parse_bool(text).map_err(|fault| {
            ApiError::bad_data(format!("error parsing X-Prometheus-Use-Start-Timestamps header: {fault}"))
        })?),
    };
    request.resolution = match params.first("resolution") {
        "" if caller.others.is_empty() && app.backend.is_approximate(&caller.tenant) => Resolution::Auto,
        "" => Resolution::Exact,
        name => name.parse().map_err(|fault| ApiError::parameter("resolution", fault))?,
    };
    let limits = read_limits(app, params)?;
    request.cost_limits = limits.map(|(limits, _)| limits);
    let trace = if params.is_set("reads")? { Trace::timed() } else { Trace::default() };
    let of_tenant = caller.limits(app);
    of_tenant.limit_series(request);
    request.budget = of_tenant.budget(trace.showing_warnings());
    let longest = limits.map_or(app.engine.options().timeout, |(_, longest)| longest);
    let limit = timeout.map(nanoseconds).map_or(longest, |timeout| timeout.min(longest));
    request.timeout = Some(limit);
    Ok(limit)
}

pub(crate) fn warn_of_statistics(params: &Params, annotations: &mut Annotations) {
    let stats = params.first("stats");
    if !matches!(stats, "" | "true" | "all") {
        annotations.warn(format!(
            "value {} for parameter \"stats\" is deprecated and will be rejected in the next major release, use \
             \"true\" or \"all\"",
            quote(stats)
        ));
    }
}

/// The cost limits of a query: those of the server, or lower ones from its parameters. `None` if costs are not limited.
fn read_limits(app: &App, params: &Params) -> Result<Option<(CostLimits, Duration)>, ApiError> {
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
        return Err(unread(name, InvalidValue::Syntax { function: "ParseUint", text: text.to_owned() }));
    }
    parse_integer("ParseUint", text).map_err(|fault| unread(name, fault))
}

fn unread(name: &str, fault: impl Display) -> ApiError {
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

/// A duration in nanoseconds; `None` for an empty text.
fn duration(text: &str) -> Result<Option<i64>, InvalidValue> {
    if text.is_empty() { Ok(None) } else { parse_duration(text).map(Some) }
}

/// A duration that is not negative.
fn nanoseconds(count: i64) -> Duration {
    Duration::from_nanos(count.unsigned_abs())
}
