//! Evaluates the expressions of rules.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use engine::{Engine, PushDown, QueryRequest, Value};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::Labels;
use rules::Queries;
use series::{Budget, QueryError, Queryable};
use stdx::ByteSize;
use template::Sample;

use crate::failure::Failure;
use crate::outage::Outage;
use crate::scope::{Scoped, with_scope};

/// The engine over the storage of one tenant.
#[derive(Clone)]
pub(crate) struct EngineQueries {
    pub(crate) engine: Engine,
    pub(crate) storage: Arc<dyn Queryable>,
    /// The memory limit of a query.
    pub(crate) memory: ByteSize,
    /// While storage is unavailable, queries fail at once.
    pub(crate) outage: Arc<Outage>,
}

impl EngineQueries {
    /// Evaluates an expression with another lookback delta than the usual one.
    pub(crate) async fn evaluate(
        &self,
        expression: &str,
        time_ms: i64,
        lookback: Option<Duration>,
    ) -> Result<Vec<Sample>, Failure> {
        match self.run(expression, time_ms, lookback).await? {
            Value::Vector(samples) => {
                Ok(samples.into_iter().map(|sample| Sample { labels: sample.labels, value: sample.value }).collect())
            }
            Value::Scalar(value) => Ok(vec![Sample { labels: Labels::empty(), value: model::Value::Float(value) }]),
            Value::String(_) | Value::Matrix(_) => Err(Failure::permanent("rule result is not a vector or scalar")),
        }
    }

    /// The floats of the series that a range selector finds, with their times in ms.
    pub(crate) async fn samples(&self, selector: &str, time_ms: i64) -> Result<Vec<(i64, f64)>, Failure> {
        match self.run(selector, time_ms, None).await? {
            Value::Matrix(series) => Ok(series.iter().flat_map(|series| series.floats).collect()),
            _ => Err(Failure::permanent("the expression is no range selector")),
        }
    }

    /// Evaluates an expression also while storage is known to be unavailable.
    pub(crate) async fn ask_regardless(&self, expression: &str, time_ms: i64) -> Result<(), Failure> {
        self.run_now(expression, time_ms, None).await.map(drop)
    }

    async fn run(&self, expression: &str, time_ms: i64, lookback: Option<Duration>) -> Result<Value, Failure> {
        match self.outage.cause() {
            Some(cause) => Err(Failure::temporary(&*cause)),
            None => self.run_now(expression, time_ms, lookback).await,
        }
    }

    async fn run_now(&self, expression: &str, time_ms: i64, lookback: Option<Duration>) -> Result<Value, Failure> {
        let mut request = QueryRequest::instant(expression, time_ms);
        request.budget = Budget::new(self.memory.bytes());
        request.push_down = PushDown::Uncounted;
        request.lookback = lookback;
        let query = self.engine.prepare(request).map_err(|error| Failure::permanent(error.to_string()))?;
        let result = self.engine.run(query, self.storage.clone()).await.map_err(|error| match error {
            QueryError::Unavailable(_) => Failure::temporary(error.to_string()),
            _ => Failure::permanent(error.to_string()),
        })?;
        Ok(result.value)
    }
}

/// The queries of one evaluation of a rule.
pub(crate) struct RuleQueries<'a> {
    queries: EngineQueries,
    scope: &'a Labels,
    storage_failed: AtomicBool,
}

impl<'a> RuleQueries<'a> {
    /// The queries see only series with the labels in `scope`, and their results have them.
    pub(crate) fn new(queries: &EngineQueries, scope: &'a Labels) -> Self {
        let mut queries = queries.clone();
        if !scope.is_empty() {
            queries.storage = Arc::new(Scoped { all: queries.storage, scope: scope.clone() });
        }
        Self { queries, scope, storage_failed: AtomicBool::new(false) }
    }

    /// Whether a query failed because storage was unavailable.
    pub(crate) fn storage_failed(&self) -> bool {
        self.storage_failed.load(Ordering::Relaxed)
    }
}

impl Queries for RuleQueries<'_> {
    fn query<'a>(&'a self, expression: &'a str, time_ms: i64) -> BoxFuture<'a, Result<Vec<Sample>, String>> {
        async move {
            let found = self.queries.evaluate(expression, time_ms, None).await.map_err(|failure| {
                self.storage_failed.fetch_or(failure.is_temporary, Ordering::Relaxed);
                failure.to_string()
            })?;
            Ok(found
                .into_iter()
                .map(|sample| Sample { labels: with_scope(sample.labels, self.scope), ..sample })
                .collect())
        }
        .boxed()
    }
}
