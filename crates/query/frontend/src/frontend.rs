//! Decides how a query is evaluated.

use std::sync::Arc;
use std::time::Duration;

use engine::{Annotation, Engine, Query, QueryResult, QueryTimes, Resolution, SlicedQuery, Timings};
use futures::future::BoxFuture;
use series::{Budget, HistoryEnd, QueryError, Queryable};
use stdx::{Clock, CpuPool};
use telemetry::Registry;

use crate::FrontendConfig;
use crate::cache::{Outlook, ResultsCache};
use crate::dividing::Dividing;
use crate::evaluation::Evaluation;
use crate::metrics::Metrics;
use crate::refresh::{MANY_SAMPLES, allows_refresh};
use crate::sharing::Sharing;
use crate::split::{Slice, period_ms, split, window_ms};

/// How often, and how long each time, a query waits for abandoned work to return its memory.
const RELEASE_CHECKS: usize = 200;
const RELEASE_PAUSE: Duration = Duration::from_millis(5);
/// A range of at most this many windows has too few slices to be spread evenly, and these read most samples twice.
const FEW_WINDOWS: u64 = 2;

/// The days that a file of aggregates has. Shorter slices would each decode all of them.
const AGGREGATED_SLICE_MS: u64 = 32 * 86_400_000;

/// Evaluates queries, the long ones in slices. Clones share the cache.
#[derive(Clone, Debug)]
pub struct Frontend {
    pub(crate) engine: Engine,
    /// The length of a slice; 0: queries are not sliced.
    slice_ms: u64,
    /// The fewest samples for each key range; 0: aggregations are not divided.
    pub(crate) key_range_samples: u64,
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
        cache.iter().for_each(|cache| cache.give_way_to(&engine.options().memory));
        let slice_ms = u64::try_from(config.slice.as_millis()).unwrap_or(u64::MAX);
        let sharing = config.queriers.map(|queriers| Sharing::new(queriers, clock.clone(), metrics.clone()));
        let key_range_samples = if slice_ms == 0 { 0 } else { config.key_range_samples };
        Self { engine, slice_ms, key_range_samples, cache, sharing, clock, pool, metrics }
    }

    /// Evaluates a query, with the result of [`Engine::run`]. The trace of its budget gets the numbers of slices and key ranges.
    ///
    /// The query's timeout applies to each slice. To limit their total, the caller drops the future.
    ///
    /// # Errors
    /// As [`Engine::run`].
    pub fn run(&self, mut query: Query, storage: Arc<dyn Queryable>) -> BoxFuture<'_, Result<QueryResult, QueryError>> {
        Box::pin(async move {
            let notice = self.engine.resolve(&mut query, &*storage)?;
            if query.resolution() != Resolution::Raw && (1..AGGREGATED_SLICE_MS).contains(&self.slice_ms) {
                match self.run_in(AGGREGATED_SLICE_MS, query.clone(), notice.clone(), storage.clone()).await {
                    // Days without aggregates are read raw.
                    Err(QueryError::OverBudget { .. }) => self.released(&query.request().budget).await,
                    outcome => return outcome,
                }
            }
            self.run_in(self.slice_ms, query, notice, storage).await
        })
    }

    /// Evaluates a resolved query in slices of at least `slice_ms`, or as a whole.
    async fn run_in(
        &self,
        slice_ms: u64,
        query: Query,
        notice: Option<Annotation>,
        storage: Arc<dyn Queryable>,
    ) -> Result<QueryResult, QueryError> {
        let started = self.clock.now();
        let dividing = Dividing::new(self, query.request(), &storage).map(Arc::new);
        let storage = dividing.clone().map_or(storage, |dividing| dividing);
        let Some((sliced, period_ms)) = self.slice(&query, slice_ms)? else {
            return self.run_short(query, notice, storage).await;
        };
        let history = storage.history(None).await?;
        if let Some(dividing) = dividing
            && self.prefers_key_ranges(&query, &sliced, &dividing).await?
        {
            match self.engine.run(query.clone(), storage.clone()).await {
                // Slices need less memory.
                Err(QueryError::OverBudget { .. }) => self.released(&query.request().budget).await,
                outcome => return outcome,
            }
        }
        let slices = split(&sliced, period_ms, history.as_ref().map(|history| history.end().time_ms))?;
        let prepared = self.clock.now();
        let evaluation = Evaluation { frontend: self, query: &sliced, storage: storage.clone(), history };
        let mut result = match evaluation.run(&slices).await {
            Ok(Some(mut result)) => {
                result.annotations.extend(notice);
                result
            }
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
        let query_preparation = prepared - started;
        let total = self.clock.now() - started;
        let inner_eval = total.saturating_sub(query_preparation);
        result.statistics.timings =
            Timings { query_preparation, inner_eval, eval_total: total, exec_total: total, ..Timings::default() };
        Ok(result)
    }

    /// Evaluates a query without dividing its steps, with the help of its last result if that was expensive.
    async fn run_short(
        &self,
        query: Query,
        notice: Option<Annotation>,
        storage: Arc<dyn Queryable>,
    ) -> Result<QueryResult, QueryError> {
        let request = query.request();
        let may_refresh =
            matches!(request.times, QueryTimes::Range { .. }) && allows_refresh(request) && notice.is_none();
        let Some(cache) = self.cache.as_ref().filter(|_| may_refresh && self.slice_ms > 0) else {
            return self.engine.run(query, storage).await;
        };
        let outlook = cache.outlook(&request.text).await;
        if outlook == Some(Outlook::Refreshes)
            && let Some(sliced) = self.engine.slice(&query)
        {
            match self.short_evaluation(&sliced, &storage).await?.run(&[Slice::whole(sliced.steps())]).await {
                Ok(Some(result)) => return Ok(result),
                // The whole query needs no second copy of its result, and may meet another error first.
                Ok(None) | Err(QueryError::OverBudget { .. } | QueryError::Execution(_)) => {}
                Err(error) => return Err(error),
            }
            cache.set_outlook(&request.text, Outlook::NeedsWhole).await;
            return self.repeat(query, storage).await;
        }
        let result = self.engine.run(query.clone(), storage.clone()).await?;
        if outlook.is_none()
            && result.statistics.samples_read >= MANY_SAMPLES
            && let Some(sliced) = self.engine.slice(&query)
        {
            self.short_evaluation(&sliced, &storage).await?.expect_refresh(Slice::whole(sliced.steps())).await?;
            cache.set_outlook(&request.text, Outlook::Refreshes).await;
        }
        Ok(result)
    }

    async fn short_evaluation<'a>(
        &'a self,
        query: &'a SlicedQuery,
        storage: &Arc<dyn Queryable>,
    ) -> Result<Evaluation<'a>, QueryError> {
        let history = storage.history(Some(HistoryEnd::EMPTY)).await?;
        Ok(Evaluation { frontend: self, query, storage: storage.clone(), history })
    }

    /// A query that is evaluated in slices, with the length of their periods in ms.
    fn slice(&self, query: &Query, slice_ms: u64) -> Result<Option<(SlicedQuery, u64)>, QueryError> {
        let (start_ms, end_ms) = query.request().times.bounds();
        let is_long = slice_ms > 0 && end_ms.abs_diff(start_ms) >= slice_ms;
        let Some(sliced) = is_long.then(|| self.engine.slice(query)).flatten() else { return Ok(None) };
        Ok(period_ms(&sliced, slice_ms)?.map(|period_ms| (sliced, period_ms)))
    }

    /// Whether a query has so few slices that it is spread better as a whole, by key range.
    async fn prefers_key_ranges(
        &self,
        query: &Query,
        sliced: &SlicedQuery,
        dividing: &Dividing,
    ) -> Result<bool, QueryError> {
        let span_ms = sliced.steps().last_ms().abs_diff(sliced.steps().first_ms);
        if window_ms(sliced)?.is_none_or(|window_ms| span_ms > window_ms.saturating_mul(FEW_WINDOWS)) {
            return Ok(false);
        }
        for select in self.engine.aggregated_selections(query)? {
            if dividing.divides(select, &query.request().budget).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Waits until abandoned work has returned its memory to a budget: in other threads it ends with a delay.
    pub(crate) async fn released(&self, budget: &Budget) {
        for _ in 0..RELEASE_CHECKS {
            if budget.used() == 0 {
                return;
            }
            self.clock.sleep(RELEASE_PAUSE).await;
        }
    }

    async fn repeat(&self, query: Query, storage: Arc<dyn Queryable>) -> Result<QueryResult, QueryError> {
        self.metrics.repeated.inc();
        self.engine.run(query, storage).await
    }
}
