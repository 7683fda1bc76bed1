//! Runs the PromQL queries of callers within their limits, and counts and logs them.

pub(crate) mod log;
pub(crate) mod request;
pub(crate) mod statistics;

use std::time::Duration;

use engine::{Query, QueryRequest, QueryResult, Value};
use futures::FutureExt;
use model::{Labels, Timestamp};
use series::QueryError;
use telemetry::Span;

use self::log::{LoggedQuery, Sender};
use self::request::{EXECUTION, set_options};
use crate::answer::Annotations;
use crate::app::App;
use crate::app::metrics::GaugeGuard;
use crate::caller::Caller;
use crate::error::ApiError;
use crate::params::Params;

/// The phase in the error if a query ends during its evaluation, worded as in Prometheus.
const EVALUATION: &str = "expression evaluation";

/// Evaluates an instant query as an unlisted query of the caller. Returns the labels of the resulting series.
pub(crate) async fn labels_of_result(
    app: &App,
    caller: &Caller,
    text: String,
    at: Timestamp,
) -> Result<(Vec<Labels>, Annotations), ApiError> {
    let mut request = QueryRequest::instant(text, at.as_ms());
    let limit = set_options(app, caller, &Params::default(), &mut request)?;
    let trace = request.budget.trace().clone();
    let query = app.engine.prepare_in_pool(request).await?;
    let _matchers = caller.charge_waiting(app, &query)?;
    caller.limits(app).check(&query)?;
    let mut result = evaluate(app, caller, query, limit, true).await?;
    let mut annotations = Annotations::new(std::mem::take(&mut result.annotations));
    app.backend.storage_warnings(&trace).into_iter().for_each(|warning| annotations.warn(warning));
    let labels = match &result.value {
        Value::Vector(samples) => samples.iter().map(|sample| sample.labels.clone()).collect(),
        Value::Scalar(_) | Value::String(_) | Value::Matrix(_) => Vec::new(),
    };
    Ok((labels, annotations))
}

/// Waits in the queue and runs the query. `limit` is the timeout for both together.
pub(crate) async fn evaluate(
    app: &App,
    caller: &Caller,
    query: Query,
    limit: Duration,
    is_unlisted: bool,
) -> Result<QueryResult, ApiError> {
    if limit.is_zero() {
        return Err(QueryError::Timeout { during: EXECUTION, limit }.into());
    }
    let _counted = GaugeGuard::of(&app.engine_metrics.queries);
    let limits = caller.limits(app);
    let costs = query.request().cost_limits;
    let text = query.request().text.clone();
    let times = query.request().times;
    let (turn, waited) = app.gate.enter(&caller.tenant, limits.concurrency(), &app.clock, limit, &app.metrics).await?;
    let running = app.backend.query_began(&text, &caller.tenant);
    let mut listed = app.queries.add(&text, caller.asker(), &app.clock);
    listed.is_kept = !is_unlisted;
    let storage = caller.storage_with_remote(app);
    let trace = query.request().budget.trace().clone();
    let left = limit.saturating_sub(waited);
    let evaluation =
        if caller.slices { app.frontend.run(query, storage) } else { app.engine.run(query, storage).boxed() };
    let span = Span::child("evaluate a query").with("query", &text).with("tenant", &caller.tenant);
    let result = tokio::select! {
        result = app.clock.timeout(left, span.run(evaluation)) => result,
        () = listed.canceled() => Some(Err(QueryError::Canceled { during: EVALUATION })),
    };
    drop((turn, running, listed));
    let mut result = result.unwrap_or(Err(QueryError::Timeout { during: EVALUATION, limit }));
    match &mut result {
        Ok(result) => {
            result.statistics.timings.exec_queue = waited;
            result.statistics.timings.exec_total += waited;
            app.engine_metrics.observe(&result.statistics.timings);
        }
        Err(error) => {
            span.fail(error);
            app.metrics.failed(error);
        }
    }
    if let Some(log) = app.backend.query_log() {
        let sender = Sender::Client { request: &caller.request, user: caller.user() };
        let outcome = result.as_ref().map(|result| (&result.statistics, trace.work()));
        log.write(&LoggedQuery { text: &text, times, tenant: &caller.tenant, sender, outcome }.into_line(app.now()));
    }
    result.map_err(|error| limits.explain(error, costs))
}
