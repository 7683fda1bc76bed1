//! Evaluates the expressions of rules.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use engine::{CostLimits, Engine, Matrix, PushDown, QueryRequest, Repeated, SharedOperands, Value};
use frontend::PastDays;
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Labels, LabelsBuilder};
use parking_lot::Mutex;
use promql::Expr;
use rules::{Queries, QueryFailure, Restriction, Rule};
use series::{Budget, Charge, PartlyLabeled, QueryError, Queryable, Restricted, Scoped, Trace};
use stdx::{Account, ByteSize};
use template::Sample;
use tenant_settings::Settings;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;

use crate::division::Part;
use crate::failure::Failure;
use crate::outage::Outage;
use crate::query_log::{EndedQuery, GroupLog};
use crate::sets::{Found, SetQueries};
use crate::site_labels::SiteLabels;

/// The most memory for the repeated operands of a group.
const SHARED_BYTES: u64 = 8 << 20;

/// The engine over the storage of one tenant.
#[derive(Clone)]
pub(crate) struct EngineQueries {
    pub(crate) engine: Engine,
    pub(crate) storage: Arc<dyn Queryable>,
    /// The memory limit of a query.
    pub(crate) memory: ByteSize,
    pub(crate) past_days: Option<PastDays>,
    /// For the last results of all rules of the tenant.
    pub(crate) results: Budget,
    /// The tenant's limits for the memory, the series and the bucket bytes of a query apply too.
    pub(crate) settings: Arc<Settings>,
    pub(crate) account: Account,
    /// The most series in the result of a rule; 0: no limit.
    pub(crate) max_results: usize,
    /// While storage is unavailable, queries fail at once.
    pub(crate) outage: Arc<Outage>,
    /// Whether they read only sites that the outage spares.
    pub(crate) is_spared: bool,
    /// Whether the templates of the tenant must not occupy the threads of the runtime.
    pub(crate) isolates_templates: bool,
    /// For the expressions of the rules of one group at one tick.
    pub(crate) operands: Option<Arc<SharedOperands>>,
    pub(crate) log: Option<GroupLog>,
    /// The rules of a ring read these series of its site, even if they lack its other external labels.
    pub(crate) recorded_centrally: Arc<PartlyLabeled>,
    pub(crate) site_labels: SiteLabels,
}

impl EngineQueries {
    /// The same over the series that a restriction allows.
    pub(crate) fn restricted(mut self, restriction: &Restriction) -> Self {
        if !restriction.is_empty() {
            self.storage = Arc::new(Restricted::new(self.storage, restriction.matchers().clone()));
        }
        self
    }

    /// The same for one tick of a group, whose rules evaluate these operands only once.
    pub(crate) fn sharing(self, repeated: &Arc<Repeated>) -> Self {
        let budget = self.engine.budget(SHARED_BYTES.min(self.memory.bytes()), Trace::default());
        Self { operands: Some(Arc::new(SharedOperands::new(repeated.clone(), budget))), ..self }
    }

    /// Evaluates an expression with another lookback delta than the usual one.
    pub(crate) async fn evaluate(
        &self,
        expression: &str,
        time_ms: i64,
        lookback: Option<Duration>,
    ) -> Result<Vec<Sample>, Failure> {
        vector(self.run(QueryRequest { lookback, ..QueryRequest::instant(expression, time_ms) }, None).await?)
    }

    /// The series that a range selector finds.
    pub(crate) async fn matrix(&self, selector: &str, time_ms: i64) -> Result<Matrix, Failure> {
        matrix(self.run(QueryRequest::instant(selector, time_ms), None).await?)
    }

    /// Evaluates an expression also while storage is known to be unavailable.
    pub(crate) async fn ask_regardless(&self, expression: &str, time_ms: i64) -> Result<(), Failure> {
        self.run_now(QueryRequest::instant(expression, time_ms), None).await.map(drop)
    }

    async fn run(&self, request: QueryRequest, parsed: Option<&Expr>) -> Result<Value, Failure> {
        match self.outage.cause().filter(|_| !self.is_spared) {
            Some(cause) => Err(Failure::temporary(&*cause)),
            None => self.outage.backlog.run(self.run_now(request, parsed)).await,
        }
    }

    fn check_size(&self, count: usize) -> Result<(), Failure> {
        let limit = self.max_results;
        if limit > 0 && count > limit {
            return Err(Failure::permanent(format!(
                "the result has {count} series, --rules.max-results allows {limit}"
            )));
        }
        Ok(())
    }

    async fn run_now(&self, mut request: QueryRequest, parsed: Option<&Expr>) -> Result<Value, Failure> {
        let own_memory = self.settings.max_estimated_memory_consumption_per_query.0;
        let own_memory = Some(own_memory).filter(|own| (1..self.memory.bytes()).contains(own));
        let trace = Trace::default().with_max_bucket_bytes(self.settings.max_bucket_bytes_per_query.0);
        request.budget = self.engine.budget(own_memory.unwrap_or(self.memory.bytes()), trace);
        let series = self.settings.max_fetched_series_per_query;
        request.cost_limits = (series > 0).then_some(CostLimits { series, samples: 0 });
        request.push_down = if self.log.is_some() { PushDown::Counted } else { PushDown::Uncounted };
        let logged = self.log.as_ref().map(|log| (log, request.clone()));
        let query = match parsed {
            Some(expr) => Engine::prepare_parsed(request, expr.clone()),
            None => self.engine.prepare_in_pool(request).await,
        };
        let query = query.map_err(|error| Failure::permanent(error.to_string()))?;
        let result = self.account.clone().run(self.engine.run(query, self.storage.clone())).await;
        if let Some((GroupLog { write, tenant, group }, request)) = logged {
            let outcome = result.as_ref().map(|result| (&result.statistics, request.budget.trace().work()));
            write(EndedQuery { tenant, group, text: &request.text, times: request.times, outcome });
        }
        let result = result.map_err(|error| match error {
            QueryError::Unavailable(_) => Failure::temporary(error.to_string()),
            QueryError::TooManySeries => {
                Failure::permanent(format!("{error} (the tenant's limit max_fetched_series_per_query is {series})"))
            }
            QueryError::OverBudget { .. } if own_memory.is_some() => {
                Failure::permanent(format!("{error} (the tenant's limit max_estimated_memory_consumption_per_query)"))
            }
            _ => Failure::permanent(error.to_string()),
        })?;
        Ok(result.value)
    }
}

fn matrix(value: Value) -> Result<Matrix, Failure> {
    match value {
        Value::Matrix(series) => Ok(series),
        _ => Err(Failure::permanent("the result is not a matrix")),
    }
}

fn vector(value: Value) -> Result<Vec<Sample>, Failure> {
    match value {
        Value::Vector(samples) => {
            Ok(samples.into_iter().map(|sample| Sample { labels: sample.labels, value: sample.value }).collect())
        }
        Value::Scalar(value) => Ok(vec![Sample { labels: Labels::empty(), value: model::Value::Float(value) }]),
        Value::String(_) | Value::Matrix(_) => Err(Failure::permanent("rule result is not a vector or scalar")),
    }
}

/// The queries of one evaluation of a rule. They see only series that the rule may read and that have the labels in `scope`, and
/// their results have these labels.
pub(crate) struct RuleQueries<'a> {
    queries: &'a EngineQueries,
    /// The parts that the rule's expression sees; `None`: all that `queries` have.
    set: Option<(&'a SetQueries, &'a [Part])>,
    /// The result of that expression, if it was evaluated together with other parts.
    found: Mutex<Option<Found>>,
    rule: &'a Rule,
    scope: &'a Labels,
    storage_failed: AtomicBool,
    has_asked: AtomicBool,
    charge: Arc<Mutex<Charge>>,
}

/// Adds the labels of a scope to a result.
pub(crate) fn with_scope(labels: Labels, scope: &Labels) -> Labels {
    if scope.is_empty() {
        return labels;
    }
    let mut all = LabelsBuilder::from(labels);
    for (name, value) in scope.iter() {
        all.set(name, value);
    }
    all.build()
}

impl<'a> RuleQueries<'a> {
    pub(crate) fn new(queries: &'a EngineQueries, rule: &'a Rule, scope: &'a Labels) -> Self {
        Self {
            queries,
            set: None,
            found: Mutex::default(),
            rule,
            scope,
            storage_failed: AtomicBool::new(false),
            has_asked: AtomicBool::new(false),
            charge: Arc::new(Mutex::new(queries.results.empty_charge())),
        }
    }

    /// The same for an expression that sees only the series of some parts.
    pub(crate) fn of_set(queries: &'a SetQueries, set: &'a [Part], rule: &'a Rule, scope: &'a Labels) -> Self {
        Self { set: Some((queries, set)), ..Self::new(&queries.whole, rule, scope) }
    }

    /// The same with the result of the rule's expression, if that is known.
    pub(crate) fn having(self, found: Option<Found>) -> Self {
        Self { found: Mutex::new(found), ..self }
    }

    /// The result of the rule's expression, or of a query of a template.
    pub(crate) async fn samples(&self, expression: &str, time_ms: i64) -> Found {
        let parsed = (expression == self.rule.query).then_some(&self.rule.expr);
        // Later queries are those of templates, which have another time.
        let is_first = !self.has_asked.swap(true, Ordering::Relaxed) && parsed.is_some();
        if let Some(found) = self.found.lock().take_if(|_| is_first) {
            return found;
        }
        let mut queries = self.storage_for(expression)?;
        let shared = queries.operands.take().filter(|_| is_first);
        let request = QueryRequest { shared, ..QueryRequest::instant(expression, time_ms) };
        let found = queries.run(request, parsed).await.and_then(vector)?;
        queries.check_size(found.len())?;
        let complete = |labels| if parsed.is_some() { self.with_site_labels(labels, time_ms) } else { labels };
        let complete = |sample: Sample| Sample { labels: with_scope(complete(sample.labels), self.scope), ..sample };
        Ok(found.into_iter().map(complete).collect())
    }

    /// Adds to a result of the rule's expression the labels that it gets from its site at a time in ms.
    pub(crate) fn with_site_labels(&self, result: Labels, time_ms: i64) -> Labels {
        self.queries.site_labels.complete(self.rule, result, time_ms)
    }

    fn storage_for(&self, expression: &str) -> Result<EngineQueries, Failure> {
        let queries = match self.set.filter(|_| self.rule.is_own_query(expression)) {
            Some((queries, set)) => queries.of(set)?,
            None => self.queries.clone(),
        };
        let mut queries = queries.restricted(&self.rule.restriction);
        if let Some(past_days) = queries.past_days.as_ref().filter(|_| expression == self.rule.query) {
            queries.storage = past_days.over(queries.storage, &self.rule.expr, queries.engine.options().lookback);
        }
        if self.rule.is_own_query(expression) || !self.scope.is_empty() {
            let (asked_for, hidden) = queries.site_labels.names_for(self.rule, self.scope);
            // The other rules of the group see other labels.
            queries.operands.take_if(|_| !asked_for.is_empty());
            queries.storage = queries.site_labels.hide(hidden, queries.storage);
        }
        if !self.scope.is_empty() {
            queries.storage = Arc::new(Scoped {
                all: queries.storage,
                scope: self.scope.clone(),
                partly_labeled: queries.recorded_centrally.clone(),
            });
        }
        Ok(queries)
    }

    /// The same for results that replace those of a charge, and stay after the evaluation.
    pub(crate) fn charging(self, charge: Arc<Mutex<Charge>>) -> Self {
        Self { charge, ..self }
    }

    /// The results of the rule's expression at several times, without the labels of the scope and of the site.
    pub(crate) async fn range(&self, start_ms: i64, end_ms: i64, step_ms: i64) -> Result<Matrix, Failure> {
        let request = QueryRequest::range(&self.rule.query, start_ms, end_ms, step_ms);
        let found = matrix(self.storage_for(&self.rule.query)?.run(request, Some(&self.rule.expr)).await?)?;
        self.queries.check_size(found.len()).map(|()| found)
    }

    /// Runs work that expands the rule's templates. One expansion may compute for a second without a pause, for each of many
    /// alerts, so the runtime moves its other tasks to another thread meanwhile. The work borrows the state of the rule, and can't
    /// move to a pool itself.
    pub(crate) async fn expanding<T>(&self, work: impl Future<Output = T>) -> T {
        let is_isolated = self.queries.isolates_templates && self.rule.alerting().is_some();
        if !is_isolated || Handle::current().runtime_flavor() != RuntimeFlavor::MultiThread {
            return work.await;
        }
        let mut work = pin!(work);
        poll_fn(|context| block_in_place(|| work.as_mut().poll(context))).await
    }

    /// Whether a query failed because storage was unavailable.
    pub(crate) fn storage_failed(&self) -> bool {
        self.storage_failed.load(Ordering::Relaxed)
    }
}

impl Queries for RuleQueries<'_> {
    fn reserve(&self, bytes: usize) -> Result<(), QueryFailure> {
        let mut charge = self.charge.lock();
        let more_bytes = (bytes as u64).saturating_sub(charge.bytes());
        charge.grow(more_bytes, String::new).map_err(|_| {
            let limit = ByteSize(self.queries.results.limit()).rounded();
            let why = format!(
                "the results of the tenant's rules exceed their part of this ruler's memory, which is up to {limit}: give it more \
                 memory, or add rulers"
            );
            Failure::permanent(why).into()
        })
    }

    fn query<'a>(&'a self, expression: &'a str, time_ms: i64) -> BoxFuture<'a, Result<Vec<Sample>, QueryFailure>> {
        async move {
            let found = self.samples(expression, time_ms).await;
            Ok(found.inspect_err(|failure| {
                self.storage_failed.fetch_or(failure.is_temporary, Ordering::Relaxed);
            })?)
        }
        .boxed()
    }
}
