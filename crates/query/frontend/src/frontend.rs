//! Decides how a query is evaluated.

use std::sync::Arc;

use engine::{Engine, Query, QueryResult, SlicedQuery, Timings};
use series::{QueryError, Queryable};
use stdx::{Clock, CpuPool};
use telemetry::Registry;

use crate::FrontendConfig;
use crate::cache::ResultsCache;
use crate::evaluation::Evaluation;
use crate::metrics::Metrics;
use crate::sharing::Sharing;
use crate::split::{period_ms, split};

/// Evaluates queries, the long ones in slices. Clones share the cache.
#[derive(Clone, Debug)]
pub struct Frontend {
    pub(crate) engine: Engine,
    /// The length of a slice; 0: queries are not sliced.
    slice_ms: u64,
    pub(crate) cache: Option<ResultsCache>,
    pub(crate) sharing: Option<Sharing>,
    pub(crate) clock: Clock,
    pub(crate) pool: CpuPool,
    pub(crate) metrics: Metrics,
}

impl Frontend {
    /// Creates a frontend that merges large results in `pool`.
    pub fn new(config: FrontendConfig, engine: Engine, clock: Clock, pool: CpuPool, registry: &Registry) -> Self {
        let metrics = Metrics::register(registry);
        let cache = ResultsCache::new(config.cache.bytes(), metrics.clone());
        let slice_ms = u64::try_from(config.slice.as_millis()).unwrap_or(u64::MAX);
        let sharing = config.queriers.map(|queriers| Sharing::new(queriers, clock.clone(), metrics.clone()));
        Self { engine, slice_ms, cache, sharing, clock, pool, metrics }
    }

    /// Evaluates a query, with the result of [`Engine::run`]. The trace of its budget gets the number of slices.
    ///
    /// The query's timeout applies to each slice. To limit their total, the caller drops the future.
    ///
    /// # Errors
    /// As [`Engine::run`].
    pub async fn run(&self, query: Query, storage: Arc<dyn Queryable>) -> Result<QueryResult, QueryError> {
        let started = self.clock.now();
        let Some((sliced, period_ms)) = self.slice(&query)? else { return self.engine.run(query, storage).await };
        let history = storage.history(None).await?;
        let slices = split(&sliced, period_ms, history.as_ref().map(|history| history.end().time_ms))?;
        let prepared = self.clock.now();
        let evaluation = Evaluation { frontend: self, query: &sliced, storage: storage.clone(), history };
        let mut result = match evaluation.run(&slices).await {
            Ok(Some(result)) => result,
            Ok(None) => self.repeat(query, storage).await?,
            // Of several errors, the order of the operations decides, and that of the steps only then.
            Err(error @ (QueryError::Execution(_) | QueryError::TooManySamples)) => {
                match self.repeat(query, storage).await {
                    Err(QueryError::OverBudget { .. }) => return Err(error),
                    outcome => outcome?,
                }
            }
            Err(error) => return Err(error),
        };
        let (query_preparation, total) = (prepared - started, self.clock.now() - started);
        let inner_eval = total.saturating_sub(query_preparation);
        result.statistics.timings =
            Timings { query_preparation, inner_eval, eval_total: total, exec_total: total, ..Timings::default() };
        Ok(result)
    }

    /// A query that is evaluated in slices, with the length of their periods in ms.
    fn slice(&self, query: &Query) -> Result<Option<(SlicedQuery, u64)>, QueryError> {
        let (start_ms, end_ms) = query.request().times.bounds();
        let is_long = self.slice_ms > 0 && end_ms.abs_diff(start_ms) >= self.slice_ms;
        let Some(sliced) = is_long.then(|| self.engine.slice(query)).flatten() else { return Ok(None) };
        Ok(period_ms(&sliced, self.slice_ms)?.map(|period_ms| (sliced, period_ms)))
    }

    async fn repeat(&self, query: Query, storage: Arc<dyn Queryable>) -> Result<QueryResult, QueryError> {
        self.metrics.repeated.inc();
        self.engine.run(query, storage).await
    }
}
