//! Evaluates the expressions of rules.

use std::sync::Arc;
use std::time::Duration;

use engine::{CostLimits, Engine, Matrix, PushDown, QueryRequest, Repeated, SharedOperands, Value};
use frontend::PastDays;
use model::{Labels, Matcher, TimeRange};
use promql::Expr;
use rules::Restriction;
use series::{Budget, Hints, PartlyLabeled, QueryError, Queryable, Restricted, Select, SeriesStream, Trace};
use stdx::{Account, ByteSize};
use template::Sample;
use tenant_settings::Settings;

use super::query_log::{EndedQuery, GroupLog};
use super::site_labels::SiteLabels;
use crate::failure::Failure;
use crate::sites::PushedRecordings;
use crate::waits::outage::Outage;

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
    pub(crate) pushed_recordings: Arc<PushedRecordings>,
}

impl EngineQueries {
    /// Limits these queries to the series that a restriction allows.
    pub(crate) fn restricted(mut self, restriction: &Restriction) -> Self {
        if !restriction.is_empty() {
            self.storage = Arc::new(Restricted::new(self.storage, restriction.matchers().clone()));
        }
        self
    }

    /// Lets the rules of a group evaluate these operands only once during one tick.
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

    /// Selects only series that are pushed, and so none that a ruler has recorded. A matcher is `None` if it would list too many values.
    pub(crate) async fn select_pushed(
        &self,
        matchers: [Option<Matcher>; 2],
        range: TimeRange,
        hints: Hints,
    ) -> Result<SeriesStream, Failure> {
        let matchers = matchers.into_iter().collect::<Option<_>>();
        let matchers = matchers.ok_or_else(|| Failure::permanent("too many sites or metrics for one selector"))?;
        let select = Select { matchers, range, hints: Hints { pushed_only: true, ..hints } };
        Ok(self.storage.select(select, &self.engine.budget(self.memory.bytes(), Trace::default())).await?)
    }

    /// Evaluates an expression also while storage is known to be unavailable.
    pub(crate) async fn ask_regardless(&self, expression: &str, time_ms: i64) -> Result<(), Failure> {
        self.run_now(QueryRequest::instant(expression, time_ms), None).await.map(drop)
    }

    pub(crate) async fn run(&self, request: QueryRequest, parsed: Option<&Expr>) -> Result<Value, Failure> {
        match self.outage.cause() {
            Some(cause) if !self.is_spared => Err(Failure::temporary(&*cause)),
            _ => self.outage.backlog.run(self.run_now(request, parsed)).await,
        }
    }

    pub(crate) fn check_size(&self, count: usize) -> Result<(), Failure> {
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
        request.reads_annotations = false;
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
            QueryError::TooManySeries => {
                Failure::permanent(format!("{error} (the tenant's limit max_fetched_series_per_query is {series})"))
            }
            QueryError::OverBudget { .. } if own_memory.is_some() => {
                Failure::permanent(format!("{error} (the tenant's limit max_estimated_memory_consumption_per_query)"))
            }
            _ => error.into(),
        })?;
        Ok(result.value)
    }
}

pub(crate) fn matrix(value: Value) -> Result<Matrix, Failure> {
    match value {
        Value::Matrix(series) => Ok(series),
        _ => Err(Failure::permanent("the result is not a matrix")),
    }
}

pub(crate) fn vector(value: Value) -> Result<Vec<Sample>, Failure> {
    match value {
        Value::Vector(samples) => {
            Ok(samples.into_iter().map(|sample| Sample { labels: sample.labels, value: sample.value }).collect())
        }
        Value::Scalar(value) => Ok(vec![Sample { labels: Labels::empty(), value: model::Value::Float(value) }]),
        Value::String(_) | Value::Matrix(_) => Err(Failure::permanent("rule result is not a vector or scalar")),
    }
}
