//! Obtains the results of a query's slices, and merges them.

use std::sync::Arc;
use std::time::Duration;

use engine::{QueryResult, SliceResult, SlicedQuery, Steps};
use futures::StreamExt;
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use series::{Budget, Charge, History, QueryError, Queryable, Work};

use crate::Frontend;
use crate::cache::Key;
use crate::pace::Pace;
use crate::split::Slice;

/// Results up to this size are merged in the task of the query.
const SHORT_BYTES: u64 = 256 << 10;
/// How often, and how long each time, a query waits for abandoned slices to return their memory.
const RELEASE_CHECKS: usize = 200;
const RELEASE_PAUSE: Duration = Duration::from_millis(5);

/// A query that is evaluated in slices.
pub(crate) struct Evaluation<'a> {
    pub(crate) frontend: &'a Frontend,
    pub(crate) query: &'a SlicedQuery,
    pub(crate) storage: Arc<dyn Queryable>,
    pub(crate) history: Option<Arc<dyn History>>,
}

/// The result of a slice.
struct Obtained {
    result: Arc<SliceResult>,
    /// The peak memory of its evaluation; `None` if it came from the cache.
    peak_bytes: Option<u64>,
    /// The charge of a result that was evaluated.
    _charge: Option<Charge>,
}

impl Evaluation<'_> {
    /// The merged result of all slices. `None` if the query must be evaluated as a whole.
    pub(crate) async fn run(&self, slices: &[Slice]) -> Result<Option<QueryResult>, QueryError> {
        let mut pace = Pace::new(self.budget().limit());
        loop {
            let mut widest = 0;
            let outcome = self.attempt(slices, &mut pace, &mut widest).await;
            if outcome.is_err() || matches!(outcome, Ok(None)) {
                self.released().await;
            }
            match outcome {
                // Only a slice that exceeds the budget by itself fails the query.
                Err(QueryError::OverBudget { .. }) if widest > 1 => pace.reduce(widest),
                outcome => return outcome,
            }
        }
    }

    /// Runs all slices. `widest` is raised to the number that ran at once.
    async fn attempt(
        &self,
        slices: &[Slice],
        pace: &mut Pace,
        widest: &mut usize,
    ) -> Result<Option<QueryResult>, QueryError> {
        let mut merge = self.query.start_merge()?;
        let mut work = Work { slices: slices.len() as u64, ..Work::default() };
        let (mut waiting, mut running) = (slices.iter().copied().peekable(), FuturesUnordered::new());
        loop {
            while let Some(slice) = waiting.next_if(|slice| running.len() < pace.width(slice.is_history)) {
                running.push(async move { (slice.steps, self.obtain(slice).await) });
            }
            *widest = running.len().max(*widest);
            let Some((steps, obtained)) = running.next().await else { break };
            let Some(obtained) = obtained? else { return Ok(None) };
            match obtained.peak_bytes {
                Some(bytes) => pace.measure(bytes),
                None => work.cached_slices += 1,
            }
            let is_short = obtained.result.size_bytes() as u64 <= SHORT_BYTES;
            let result = obtained.result.clone();
            let added = self.frontend.pool.run_unless(is_short, move || merge.add(steps, &result)).await?;
            let Some(added) = added else { return Ok(None) };
            merge = added;
        }
        let result = self.frontend.pool.run_unless(self.budget().used() <= SHORT_BYTES, move || merge.finish()).await?;
        self.budget().trace().add_work(work);
        Ok(Some(result))
    }

    /// The result of a slice, from the cache if possible.
    async fn obtain(&self, slice: Slice) -> Result<Option<Obtained>, QueryError> {
        let Some(history) = self.history.as_deref().filter(|_| slice.is_history) else {
            return self.evaluate(slice.steps, self.storage.clone()).await;
        };
        let Some(cache) = &self.frontend.cache else { return self.evaluate(slice.steps, history.storage()).await };
        let key = Key::new(history, self.query, slice.period);
        let reads = self.query.reads(slice.period)?;
        let fingerprints = || try_join_all(reads.iter().map(|range| history.fingerprint(*range)));
        let before = fingerprints().await?;
        if let Some(result) = cache.get(&key, &before, slice.steps).await {
            return Ok(Some(Obtained { result, peak_bytes: None, _charge: None }));
        }
        let Some(obtained) = self.evaluate(slice.steps, history.storage()).await? else { return Ok(None) };
        // If the catalog has changed meanwhile, it is not known which of its versions was read.
        if fingerprints().await? == before {
            cache.insert(key, before, obtained.result.clone()).await;
        }
        Ok(Some(obtained))
    }

    async fn evaluate(&self, steps: Steps, storage: Arc<dyn Queryable>) -> Result<Option<Obtained>, QueryError> {
        let budget = self.budget().part();
        let evaluated = self.query.evaluate(steps, storage, &budget).await?;
        self.frontend.metrics.slices.inc();
        let peak_bytes = Some(budget.peak());
        Ok(evaluated.map(|(result, charge)| Obtained { result: Arc::new(result), peak_bytes, _charge: Some(charge) }))
    }

    /// Waits until abandoned slices have returned their memory: their work in other threads ends with a delay.
    async fn released(&self) {
        for _ in 0..RELEASE_CHECKS {
            if self.budget().used() == 0 {
                return;
            }
            self.frontend.clock.sleep(RELEASE_PAUSE).await;
        }
    }

    fn budget(&self) -> &Budget {
        &self.query.request().budget
    }
}
