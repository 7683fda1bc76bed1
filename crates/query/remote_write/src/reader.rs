//! Reads the samples of a partition that are not sent yet, and sends them.
//!
//! Storage is ordered by the timestamps of samples, not by their arrival. So time ranges are read several times, and the newest sent
//! sample of each series tells what is new.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::TryStreamExt;
use model::{Matcher, TimeRange, Timestamp};
use parking_lot::Mutex;
use series::{Budget, ExemplarQuery, Hints, QueryError, Queryable, Select};

use crate::census::Counts;
use crate::delivery::{Repeats, deliver};
use crate::endpoint::Endpoint;
use crate::progress::{Progress, SLICE_MS, Tally};
use crate::scan::{Scan, Wanted};
use crate::selection::SeriesSet;

/// How much is collected before it is sent. No response of a shard stays open meanwhile: it would hold memory of the ingester, and a
/// share of the connection that queries use, for as long as the endpoint is down.
const MAX_COLLECTED_BYTES: usize = if cfg!(test) { 16 << 10 } else { 64 << 20 };
/// How much older than the samples that are read an exemplar may be: it has the time of its event, not that of the scrape.
const EXEMPLAR_AGE_MS: i64 = 5 * 60_000;

/// Reads and sends the series of one partition. The progress is right whenever a method returns, also with an error.
pub(crate) struct Reader {
    pub(crate) endpoint: Arc<Endpoint>,
    pub(crate) storage: Arc<dyn Queryable>,
    pub(crate) matchers: Arc<[Matcher]>,
    pub(crate) progress: Arc<Mutex<Progress>>,
    /// A former owner may have sent samples before this time without saving its progress.
    pub(crate) uncertain_until_ms: i64,
}

impl Reader {
    /// Sends the samples of a time range that are newer than the sent ones of their series, after all earlier ones of these series.
    /// Returns how many others there are, by metric and by class.
    pub(crate) async fn send_new(&self, start_ms: i64, end_ms: i64) -> Result<(Tally, Counts), QueryError> {
        let range = self.range(start_ms, end_ms);
        let scan = self.pass(&self.matchers, Scan::new(range, Wanted::Unsent)).await?;
        let before = self.range(i64::MIN, range.start().as_ms());
        let has_returned = self.has_samples(&scan.new, before).await?;
        // Current samples do not wait for the bucket. The audit of the settled periods makes up for a failure.
        if has_returned && let Err(error) = self.send_start_of_outage(&scan.new).await {
            self.endpoint.warn(format!("read a backlog: {error}"));
        }
        let new_from = if has_returned { before.start() } else { range.start() };
        self.send_deferred(scan.resumed, scan.resumed_from_ms, end_ms).await?;
        self.send_deferred(scan.new, new_from.as_ms(), end_ms).await?;
        Ok((scan.seen, scan.seen_classes))
    }

    /// Sends everything of a slice that is not sent yet. A metric with samples that were stored out of order is sent again as a
    /// whole, because only their number is known.
    pub(crate) async fn audit(&self, slice: i64) -> Result<(), QueryError> {
        let start_ms = slice * SLICE_MS;
        let end_ms = (slice + 1) * SLICE_MS;
        let sent: Tally =
            self.progress.lock().tally.range((slice, 0)..(slice + 1, 0)).map(|(key, count)| (*key, *count)).collect();
        let counted = self.progress.lock().census.counts(start_ms);
        let (seen, seen_classes) = self.send_new(start_ms, end_ms).await?;
        let incomplete = seen.iter().filter(|(key, count)| Some(*count) > sent.get(key));
        let metrics: BTreeSet<u32> = incomplete.map(|((_, metric), _)| *metric).collect();
        if !metrics.is_empty() {
            let scan = Scan::new(self.range(start_ms, end_ms), Wanted::SentOf(metrics));
            let repeated = self.pass(&self.matchers, scan).await?.seen;
            self.progress.lock().tally.extend(repeated);
        }
        // Everything that was seen is sent. A slice that still has short periods is corrected by its next audit.
        let census = &mut self.progress.lock().census;
        if end_ms <= census.recent_from_ms {
            let missing = seen_classes.into_iter().zip(counted).map(|(seen, counted)| seen.saturating_sub(counted));
            census.counts_mut(start_ms).iter_mut().zip(missing).for_each(|(count, missing)| *count += missing);
        }
        Ok(())
    }

    /// Checks that storage can be read at a time.
    pub(crate) async fn probe(&self, time_ms: i64) -> Result<(), QueryError> {
        let select = Select {
            matchers: self.matchers.clone(),
            range: self.range(time_ms, time_ms + 1),
            hints: Hints::default(),
        };
        self.storage.select(select, &Budget::unlimited()).await?.try_for_each(|_| async { Ok(()) }).await
    }

    pub(crate) async fn has_samples(&self, series: &SeriesSet, range: TimeRange) -> Result<bool, QueryError> {
        if series.hashes.is_empty() {
            return Ok(false);
        }
        let hints = Hints { labels_only: true, ..Hints::default() };
        let select = Select { matchers: self.matchers_of(series), range, hints };
        let mut found = self.storage.select(select, &Budget::unlimited()).await?;
        while let Some(batch) = found.try_next().await? {
            if batch.iter().any(|found| series.hashes.contains(&found.labels.series_hash().0)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn send_deferred(&self, series: SeriesSet, start_ms: i64, end_ms: i64) -> Result<(), QueryError> {
        if series.hashes.is_empty() {
            return Ok(());
        }
        let matchers = self.matchers_of(&series);
        let mut wanted = Wanted::UnsentOf(series.hashes);
        for from_ms in (start_ms..end_ms).step_by(SLICE_MS as usize) {
            let range = self.range(from_ms, end_ms.min(from_ms + SLICE_MS));
            wanted = self.pass(&matchers, Scan::new(range, wanted)).await?.wanted;
        }
        Ok(())
    }

    /// Scans all matching series, and sends what is collected.
    pub(crate) async fn pass(&self, matchers: &Arc<[Matcher]>, mut scan: Scan) -> Result<Scan, QueryError> {
        if scan.range.is_empty() {
            return Ok(scan);
        }
        let repeats = match scan.wanted {
            Wanted::SentOf(_) => Repeats::Most,
            // Any of these samples may be missing at the endpoint, so all that it rejects count as failed.
            Wanted::AllOf(_) => Repeats::Before(i64::MIN),
            _ => Repeats::Before(self.uncertain_until_ms),
        };
        if self.endpoint.remote().send_exemplars && !matches!(scan.wanted, Wanted::AllOf(_)) {
            let start_ms = scan.range.start().as_ms();
            // The first samples of a series take along exemplars of any age.
            let may_begin = matches!(scan.wanted, Wanted::UnsentOf(_)) || start_ms <= self.progress.lock().floor_ms;
            let start = Timestamp(if may_begin { 0 } else { start_ms - EXEMPLAR_AGE_MS });
            let query = ExemplarQuery { selectors: [matchers.to_vec()].into(), start, end: scan.range.end() };
            let found = self.storage.exemplars(query, &Budget::unlimited()).await?;
            scan.exemplars = found.into_iter().map(|found| (found.labels.series_hash().0, found.exemplars)).collect();
        }
        loop {
            let outcome;
            (scan, outcome) = self.fill(matchers, scan).await;
            let is_interrupted = scan.bytes >= MAX_COLLECTED_BYTES;
            deliver(&self.endpoint, scan.take(), repeats).await;
            outcome?;
            if !is_interrupted {
                return Ok(scan);
            }
        }
    }

    /// Scans until all series are seen, enough is collected, or storage fails.
    async fn fill(&self, matchers: &Arc<[Matcher]>, mut scan: Scan) -> (Scan, Result<(), QueryError>) {
        let select = Select { matchers: matchers.clone(), range: scan.range, hints: Hints::default() };
        let mut found = match self.storage.select(select, &Budget::unlimited()).await {
            Ok(found) => found,
            Err(error) => return (scan, Err(error)),
        };
        let mut outcome = Ok(());
        while outcome.is_ok() && scan.bytes < MAX_COLLECTED_BYTES {
            let batch = match found.try_next().await {
                Ok(Some(batch)) => batch,
                ended => return (scan, ended.map(drop)),
            };
            let progress = self.progress.clone();
            let add = move || (scan.add(batch, &mut progress.lock()), scan);
            (outcome, scan) = self.endpoint.shared.env.cpu.run(add).await;
        }
        (scan, outcome)
    }

    fn matchers_of(&self, series: &SeriesSet) -> Arc<[Matcher]> {
        self.matchers.iter().cloned().chain(series.matchers()).collect()
    }

    fn range(&self, start_ms: i64, end_ms: i64) -> TimeRange {
        self.progress.lock().range(start_ms, end_ms)
    }
}
