//! Results over recent samples, of which a dashboard that refreshes evaluates only the last steps again.
//!
//! The shards report the oldest sample that has changed since a version. The steps that read only earlier ones are still exact.
//! Asking costs a request, so only queries that have read many samples get an entry.

use std::sync::Arc;
use std::time::Duration;

use engine::{PushDown, QueryRequest, SliceResult, Steps};
use series::{DataVersion, QueryError, Work};
use stdx::Instant;

use crate::cache::Key;
use crate::evaluation::{Evaluation, Obtained, SHORT_BYTES};
use crate::split::{Slice, count_in_history};

/// The samples from which a query costs several times as much as a request to the shards.
pub(crate) const MANY_SAMPLES: u64 = 50_000;
/// After this time every bounded read has all samples of a version, whichever replica it asks.
const SETTLE_TIME: Duration = Duration::from_secs(1);

/// What is known of a query over recent samples.
#[derive(Debug)]
pub(crate) struct Recent {
    /// Its last result, and a version of which that has all samples.
    result: Option<(Arc<SliceResult>, DataVersion)>,
    /// The version for the next result, and when the shards reported it.
    next: DataVersion,
    reported: Instant,
}

impl Recent {
    pub(crate) fn size_bytes(&self) -> usize {
        self.result.as_ref().map_or(0, |(result, _)| result.size_bytes()) + 64 * self.next.shards.len()
    }
}

/// Whether a request may be answered from such a result, which has no exact statistics.
pub(crate) fn allows_refresh(request: &QueryRequest) -> bool {
    request.uses_cache && request.push_down == PushDown::Uncounted
}

impl Evaluation<'_> {
    /// The result of a slice that asks the shards.
    pub(crate) async fn refresh(&self, slice: Slice) -> Result<Option<Obtained>, QueryError> {
        let whole = || self.evaluate(slice.steps, self.storage.clone());
        let request = self.query.request();
        let (Some(cache), Some(history), true) = (&self.frontend.cache, &self.history, allows_refresh(request)) else {
            return whole().await;
        };
        let key = Key::new(&**history, self.query, &slice);
        let Some(known) = cache.recent(&key).await else {
            let obtained = whole().await?;
            if obtained.as_ref().is_some_and(|it| it.result.samples_read >= MANY_SAMPLES) {
                self.expect_refresh(slice).await?;
            }
            return Ok(obtained);
        };
        let is_settled = self.frontend.clock.now() >= known.reported + SETTLE_TIME;
        let since = known.result.as_ref().map_or(&known.next, |(_, version)| version);
        let Some(changes) = history.changes(since).await? else { return whole().await };
        let reported = self.frontend.clock.now();
        let obtained = match &known.result {
            Some((earlier, _)) => self.continue_from(earlier, slice.steps, changes.unchanged_before_ms).await?,
            None => whole().await?,
        };
        // With a warning, shards may have been left out.
        if let Some(obtained) = obtained.as_ref().filter(|_| is_settled && request.budget.trace().warnings().is_empty())
        {
            let result = Some((obtained.result.clone(), known.next.clone()));
            cache.insert_recent(key, Recent { result, next: changes.version, reported }).await;
        }
        Ok(obtained)
    }

    /// Makes the entry that lets the next result of a slice be kept.
    pub(crate) async fn expect_refresh(&self, slice: Slice) -> Result<(), QueryError> {
        if let (Some(cache), Some(history)) = (&self.frontend.cache, &self.history)
            && let Some(changes) = history.changes(&DataVersion::default()).await?
        {
            let recent = Recent { result: None, next: changes.version, reported: self.frontend.clock.now() };
            cache.insert_recent(Key::new(&**history, self.query, &slice), recent).await;
        }
        Ok(())
    }

    /// Evaluates the steps that an earlier result lacks, and those that read changed samples.
    async fn continue_from(
        &self,
        earlier: &Arc<SliceResult>,
        steps: Steps,
        unchanged_before_ms: i64,
    ) -> Result<Option<Obtained>, QueryError> {
        // Annotations do not say at which steps they occurred.
        let first = earlier.steps.positions_of(steps.part(0..1)).filter(|_| earlier.annotations.is_empty());
        // The last steps are always evaluated, as a range. That reports an outage.
        let common = first.map_or(0, |first| earlier.steps.count - first.start).min(steps.count.saturating_sub(2));
        let kept = count_in_history(self.query, Steps { count: common, ..steps }, unchanged_before_ms)?;
        let Some(newer) = self.evaluate(steps.part(kept..steps.count), self.storage.clone()).await? else {
            return Ok(None);
        };
        if kept == 0 {
            self.frontend.metrics.cache_misses.inc();
            return Ok(Some(newer));
        }
        // The totals grow with each refresh. Only an evaluation of all steps has the exact ones.
        if !self.query.start_merge()?.allows([earlier, &newer.result]) {
            drop(newer);
            self.frontend.metrics.cache_misses.inc();
            return self.evaluate(steps, self.storage.clone()).await;
        }
        self.frontend.metrics.cache_hits.inc();
        let bytes = (earlier.size_bytes() + newer.result.size_bytes()) as u64;
        let mut charge = self.budget().charge(bytes, || "the result".to_owned())?;
        let earlier = earlier.clone();
        let later = newer.result.clone();
        let result =
            self.frontend.pool.run_unless(bytes <= SHORT_BYTES, move || earlier.continued(steps, &later)).await;
        charge.resize(result.size_bytes() as u64, || "the result".to_owned())?;
        let work = Work { cached_slices: 1, ..Work::default() };
        Ok(Some(Obtained { result: Arc::new(result), peak_bytes: None, work, _charge: Some(charge) }))
    }
}
