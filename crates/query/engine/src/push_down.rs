//! Evaluates pushed-down parts of queries.

use std::sync::Arc;
use std::time::Duration;

use series::{Budget, GroupOrder, PartialAggregate, PushDownQuery, QueryError, QueryFuture, Queryable, Select};
use stdx::{Clock, CpuPool};

use crate::plan::Plan;
use crate::{Engine, EngineOptions, Features, PushDown, Query, QueryRequest, QueryTimes};

/// Evaluates part of another engine's query over the series of `storage`, which are a subset of the query's series.
///
/// Returns `None` if the result can't be merged with those of other subsets, or would differ from the result over all
/// series; or if this version does not support the request.
///
/// # Errors
/// As [`Engine::run`]. The caller should then select the series instead, which returns the same error if the query
/// causes it.
pub fn evaluate_push_down<'a>(
    select: &'a Select,
    asked: &'a PushDownQuery,
    storage: Arc<dyn Queryable>,
    budget: Budget,
    clock: Clock,
    pool: CpuPool,
) -> QueryFuture<'a, Option<PartialAggregate>> {
    Box::pin(async move {
        let Some(features) = Features::named(&asked.features) else { return Ok(None) };
        let engine = Engine::new(options(asked, features), clock, pool);
        let Ok(query) = engine.prepare_in_pool(request(asked, budget)).await else { return Ok(None) };
        let _matchers = query.charge_matchers(&query.request.budget)?;
        let (plan, _charge) = engine.plan_within_budget(&query).await?;
        let (run, watch) = engine.start(&query.request, plan, storage, None);
        let stage = asked.stage as usize;
        if !run.plan.is_push_down(stage, select) {
            return Ok(None);
        }
        watch.until_deadline(run.aggregate_here(stage, asked.order, &*run.storage)).await
    })
}

impl Engine {
    /// The selections of a query, if storage may aggregate every one of them; otherwise none.
    ///
    /// # Errors
    /// If a function has an invalid argument.
    pub fn aggregated_selections(&self, query: &Query) -> Result<Vec<Select>, QueryError> {
        let plan = self.plan(query)?;
        let is_allowed = self.options().push_down && query.request.push_down != PushDown::Never;
        let are_all = is_allowed && (0..plan.selections.len()).all(|at| plan.pushable_stage(at).is_some());
        Ok(plan.selections.iter().filter(|_| are_all).map(|selection| selection.question()).collect())
    }

    /// Like [`evaluate_push_down`], with the options of this engine, for a stage that an engine of the same version has pushed down.
    ///
    /// # Errors
    /// As [`evaluate_push_down`].
    pub async fn aggregate_part(
        &self,
        query: &Query,
        stage: u32,
        storage: Arc<dyn Queryable>,
    ) -> Result<Option<PartialAggregate>, QueryError> {
        let (plan, _charge) = self.plan_within_budget(query).await?;
        let (run, watch) = self.start(&query.request, plan, storage, None);
        if run.plan.pushed_selection(stage as usize).is_none() {
            return Ok(None);
        }
        watch.until_deadline(run.aggregate_here(stage as usize, GroupOrder::FirstSeries, &*run.storage)).await
    }
}

/// The request with which another engine evaluates part of a query with these options.
pub(crate) fn question(options: &EngineOptions, request: &QueryRequest, plan: &Plan) -> PushDownQuery {
    let (start_ms, end_ms) = request.times.bounds();
    let timeout = request.timeout.unwrap_or(options.timeout);
    let start_timestamps = request.start_timestamps.unwrap_or(options.features.start_timestamps);
    let features = Features { start_timestamps, ..options.features };
    PushDownQuery {
        text: request.text.clone(),
        start_ms,
        end_ms,
        step_ms: request.times.step_ms(),
        lookback_ms: plan.lookback_ms,
        subquery_step_ms: i64::try_from(options.subquery_step.get().as_millis()).unwrap_or(i64::MAX),
        timeout_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX),
        max_samples: options.max_samples,
        features: features.names(),
        // Each selection has its own stage and order.
        stage: 0,
        order: GroupOrder::FirstSeries,
        scope_matchers: 0,
        restricting_matchers: 0,
    }
}

pub(crate) fn options(query: &PushDownQuery, features: Features) -> EngineOptions {
    EngineOptions {
        lookback: milliseconds(query.lookback_ms),
        max_samples: query.max_samples,
        timeout: Duration::from_millis(query.timeout_ms),
        subquery_step: milliseconds(query.subquery_step_ms).into(),
        features,
        push_down: false,
        // The budget of the request belongs to the pool of the process.
        ..EngineOptions::default()
    }
}

pub(crate) fn request(query: &PushDownQuery, budget: Budget) -> QueryRequest {
    let start = query.start_ms;
    let end = query.end_ms;
    let times = match query.step_ms {
        ..=0 => QueryTimes::Instant(start),
        step => QueryTimes::Range { start, end, step },
    };
    QueryRequest { budget, push_down: PushDown::Never, ..QueryRequest::new(query.text.clone(), times) }
}

fn milliseconds(ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or_default())
}
