//! The query engine.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use series::{Budget, Charge, QueryError, Queryable, Trace};
use stdx::{Clock, CpuPool, Instant};

use crate::cost::Meter;
use crate::identity::Naming;
use crate::plan::{Plan, Settings, plan};
use crate::push_down::question;
use crate::query::{Extent, fold_bounds};
use crate::run::{Pushing, QueryOutput, Run, Workload, into_output};
use crate::watch::Watch;
use crate::{
    EngineOptions, InvalidQuery, PushDown, Query, QueryRequest, QueryResult, QueryTimes, Resolution, SliceAnnotation,
};

/// Evaluates queries. Clones share the same engine.
#[derive(Clone, Debug)]
pub struct Engine {
    options: Arc<EngineOptions>,
    clock: Clock,
    pool: CpuPool,
}

impl Engine {
    /// Creates an engine that takes the time from `clock` and computes in `pool`.
    pub fn new(options: EngineOptions, clock: Clock, pool: CpuPool) -> Self {
        Self { options: Arc::new(options), clock, pool }
    }

    /// The options.
    pub fn options(&self) -> &EngineOptions {
        &self.options
    }

    /// The budget of a query, within the memory for all queries.
    pub fn budget(&self, limit_bytes: u64, trace: Trace) -> Budget {
        self.options.memory.budget(limit_bytes, trace)
    }

    pub(crate) fn pool(&self) -> &CpuPool {
        &self.pool
    }

    /// Parses an expression and evaluates its duration expressions.
    ///
    /// # Errors
    /// If the request is invalid.
    pub fn prepare(&self, request: QueryRequest) -> Result<Query, InvalidQuery> {
        let expr = promql::parse(&request.text, &self.options.features.parse)?;
        Self::prepare_parsed(request, expr)
    }

    /// Like [`Self::prepare`], for an asynchronous task, which must not compile large regular expressions itself.
    ///
    /// # Errors
    /// If the request is invalid.
    pub async fn prepare_in_pool(&self, request: QueryRequest) -> Result<Query, InvalidQuery> {
        if re2::is_quick_to_compile(&request.text) {
            return self.prepare(request);
        }
        let engine = self.clone();
        self.pool.run(move || engine.prepare(request)).await
    }

    /// Like [`Self::prepare`], for a caller that has parsed the text of the request before.
    ///
    /// # Errors
    /// If the request is invalid.
    pub fn prepare_parsed(request: QueryRequest, mut expr: promql::Expr) -> Result<Query, InvalidQuery> {
        if let QueryTimes::Range { .. } = request.times
            && !matches!(expr.value_type(), promql::ValueType::Vector | promql::ValueType::Scalar)
        {
            return Err(InvalidQuery::NotForRange(expr.value_type()));
        }
        let (start, end) = request.times.bounds();
        expr.resolve_durations(request.times.step_ms(), end.saturating_sub(start))?;
        fold_bounds(&mut expr, request.times);
        Ok(Query { request, expr, reads: Resolution::Raw, raw_after_ms: None, extent: Extent::All })
    }

    /// Evaluates a query.
    ///
    /// Dropping the returned future cancels the work.
    ///
    /// # Errors
    /// If storage fails, a limit is reached, or the evaluation fails.
    pub async fn run(&self, mut query: Query, storage: Arc<dyn Queryable>) -> Result<QueryResult, QueryError> {
        let notice = self.resolve(&mut query, &*storage)?;
        let QueryOutput { value, annotations, statistics, charge, .. } = self.output(query, storage).await?;
        Ok(QueryResult {
            value,
            annotations: annotations.iter().map(SliceAnnotation::render).chain(notice).collect(),
            statistics,
            charge,
        })
    }

    /// Plans and evaluates a query.
    pub(crate) fn output(
        &self,
        query: Query,
        storage: Arc<dyn Queryable>,
    ) -> BoxFuture<'_, Result<QueryOutput, QueryError>> {
        Box::pin(async move {
            let started = self.clock.now();
            let (plan, _charge) = self.plan_within_budget(&query).await?;
            let prepared = self.clock.now();
            let request = &query.request;
            let allowed = if self.options.push_down { request.push_down } else { PushDown::Never };
            let pushing = Some(Pushing {
                query: question(&self.options, request, &plan),
                allowed,
                reads_order: request.reads_order,
            });
            let (run, watch) = self.start(request, plan, storage, pushing.filter(|_| allowed != PushDown::Never));
            let evaluating = async {
                match self.evaluate_by_site(&query, &run).await? {
                    Some(answer) => Ok((answer, self.clock.now())),
                    None => self.evaluate(run, Arc::new(query.request)).await,
                }
            };
            let (mut answer, evaluated) = watch.until_deadline(evaluating).await?;
            let statistics = &mut answer.statistics;
            let total = self.clock.now().saturating_duration_since(started);
            statistics.timings.query_preparation = prepared.saturating_duration_since(started);
            statistics.timings.inner_eval = evaluated.saturating_duration_since(prepared);
            statistics.timings.eval_total = total;
            statistics.timings.exec_total = total;
            Ok(answer)
        })
    }

    /// Executes a plan and builds the result. Also returns when the execution ended.
    async fn evaluate(&self, mut run: Run, request: Arc<QueryRequest>) -> Result<(QueryOutput, Instant), QueryError> {
        loop {
            let error = match self.try_evaluate(&run, &request).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            // Whether and how a query fails depends on all series, so partial aggregates can't decide it.
            if !depends_on_series(&error) || !run.pushed.swap(false, Ordering::Relaxed) {
                return Err(error);
            }
            run.pushing = None;
            run.meter.iter().for_each(|meter| meter.reset());
        }
    }

    async fn try_evaluate(&self, run: &Run, request: &Arc<QueryRequest>) -> Result<(QueryOutput, Instant), QueryError> {
        let executed = run.execute().await?;
        let evaluated = self.clock.now();
        let clock = self.clock.clone();
        let max_samples = self.options.max_samples;
        let plan = run.plan.clone();
        let request = request.clone();
        let meter = run.meter.clone();
        let mut answer = run.workload.run(move || into_output(executed, &plan, &request, max_samples, &clock)).await?;
        if let Some(meter) = meter {
            (answer.statistics.series_touched, answer.statistics.samples_read) = meter.total();
        }
        Ok((answer, evaluated))
    }

    /// # Errors
    /// If a function has an invalid argument.
    pub(crate) fn plan(&self, query: &Query) -> Result<Arc<Plan>, QueryError> {
        let recent = query.raw_after_ms.map(|after_ms| (after_ms, query.request.resolution));
        let settings = Settings { resolution: query.reads, recent, ..self.settings(&query.request) };
        Ok(Arc::new(Plan { extent: query.extent, ..plan(&query.expr, &query.request.text, settings)? }))
    }

    /// The plan, and the charge for the regular expressions of its functions.
    pub(crate) async fn plan_within_budget(&self, query: &Query) -> Result<(Arc<Plan>, Charge), QueryError> {
        let plan = if re2::is_quick_to_compile(&query.request.text) {
            self.plan(query)?
        } else {
            let engine = self.clone();
            let query = query.clone();
            self.pool.run(move || engine.plan(&query)).await?
        };
        let charge = query.request.budget.charge(plan.regexes.taken_bytes() as u64, || "label_replace".to_owned())?;
        Ok((plan, charge))
    }

    /// Starts to execute a plan.
    pub(crate) fn start(
        &self,
        request: &QueryRequest,
        plan: Arc<Plan>,
        storage: Arc<dyn Queryable>,
        pushing: Option<Pushing>,
    ) -> (Run, Watch) {
        let limit = request.timeout.unwrap_or(self.options.timeout);
        let watch = Watch::start(&self.clock, limit, request.cancel.clone(), request.budget.clone());
        let run = Run {
            workload: Workload::new(self.pool.clone(), &plan),
            plan,
            storage,
            watch: watch.clone(),
            budget: request.budget.clone(),
            max_samples: self.options.max_samples,
            meter: request.cost_limits.map(|limits| Arc::new(Meter::new(limits))),
            pushing,
            pushed: AtomicBool::new(false),
            shared: request.shared.clone(),
        };
        (run, watch)
    }

    pub(crate) fn settings(&self, request: &QueryRequest) -> Settings {
        let options = &*self.options;
        let naming = if options.features.delayed_name_removal { Naming::Delayed } else { Naming::Eager };
        Settings {
            times: request.times,
            lookback: milliseconds(request.lookback.unwrap_or(options.lookback)),
            subquery_step: milliseconds(options.subquery_step.get()),
            naming,
            use_start_times: request.start_timestamps.unwrap_or(options.features.start_timestamps),
            use_types: options.features.type_and_unit_labels,
            resolution: Resolution::Raw,
            recent: None,
        }
    }
}

/// Whether the series of a query have caused an error, and not its storage or its caller.
pub(crate) fn depends_on_series(error: &QueryError) -> bool {
    matches!(error, QueryError::Execution(_) | QueryError::TooManySamples | QueryError::OverBudget { .. })
}

fn milliseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
