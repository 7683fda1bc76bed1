//! What a scraper reports with its lease: the membership version that it has applied, and the targets that it knows.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use membership::{ItemDigest, LeaseEvent, ScraperReport, WorkReport, Worker};
use model::{TargetId, TenantId};
use parking_lot::Mutex;
use row_writer::Outbox;
use stdx::Clock;
use tokio::sync::Notify;

use crate::metrics::Metrics;
use crate::page::Counts;

/// A scraper as the holder of a lease.
pub(crate) struct ScrapeWorker {
    pub(crate) progress: Arc<Progress>,
    pub(crate) tenant: TenantId,
    pub(crate) is_behind_gateway: bool,
    pub(crate) outbox: Outbox,
    pub(crate) metrics: Metrics,
    pub(crate) clock: Clock,
}

impl ScrapeWorker {
    /// See [`ScraperReport::idle`].
    fn idle(&self) -> Duration {
        // In this order, because a scrape is in the outbox before it is no longer planned.
        let planned_ms = self.progress.first_planned_ms().unwrap_or(i64::MAX);
        let idle_ms = if self.outbox.is_empty() { planned_ms.saturating_sub(self.clock.wall_ms()) } else { 0 };
        Duration::from_millis(idle_ms.max(0).unsigned_abs())
    }
}

impl Worker for ScrapeWorker {
    fn report(&self) -> WorkReport {
        let has_backlog = self.outbox.has_backlog();
        let jobs = self.progress.jobs.lock();
        WorkReport {
            owned: self.progress.owned.load(Ordering::Relaxed),
            applied_epoch: jobs.applied_epoch(),
            known: ItemDigest::of(jobs.targets()),
            has_backlog,
            scraper: Some(ScraperReport {
                tenant: self.tenant.clone(),
                external_labels: jobs.external_labels.clone(),
                is_behind_gateway: self.is_behind_gateway,
                refused_series: self.progress.refused_series.load(Ordering::Relaxed),
                backlog_age: self.outbox.backlog_age(),
                shortfall: self.outbox.shortfall(),
                shortest_interval: jobs.shortest_interval(),
                idle: self.idle(),
            }),
        }
    }

    fn known_items(&self) -> Vec<TargetId> {
        self.progress.jobs.lock().targets().copied().collect()
    }

    fn costs(&self) -> Vec<(TargetId, u64)> {
        let known = self.known_items();
        let mut pages = self.progress.pages.lock();
        let present: Vec<_> = known.into_iter().filter_map(|target| pages.remove_entry(&target)).collect();
        *pages = present.iter().copied().collect();
        present.into_iter().map(|(target, page)| (target, page.cost)).collect()
    }

    fn series_count(&self, owns: &dyn Fn(TargetId) -> bool) -> Option<u64> {
        let known = self.known_items();
        let pages = self.progress.pages.lock();
        Some(
            known
                .into_iter()
                .filter_map(|target| pages.get(&target).filter(|_| owns(target)))
                .map(|page| page.series)
                .sum(),
        )
    }

    fn plans_changed(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.progress.changed.notified())
    }

    fn observe(&self, event: LeaseEvent) {
        self.metrics.observe_lease(event);
    }
}

/// The progress of each job.
///
/// Other scrapers stop scraping targets that moved to this scraper once it reports the version. Hence it reports a version only
/// when each of its own targets has a scrape loop.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The number of targets that this scraper owns, in all jobs.
    pub(crate) owned: AtomicU32,
    /// The sum of all [`RefusedCount`]s.
    refused_series: AtomicU64,
    jobs: Mutex<Jobs>,
    /// The page of each target at its last successful scrape.
    pages: Mutex<BTreeMap<TargetId, PageSize>>,
    /// The number of scrapes that are planned and have not ended, by their time in ms and their timeout.
    planned: Mutex<BTreeMap<(i64, Duration), u32>>,
    /// The number of [`UnfinishedSums`], by their interval.
    summing: Mutex<BTreeMap<Duration, u32>>,
    /// Is notified when the targets or their intervals change.
    changed: Notify,
}

/// A scrape that counts as planned until this is dropped.
pub(crate) struct PlannedScrape {
    progress: Arc<Progress>,
    tick_ms: i64,
    timeout: Duration,
}

impl Drop for PlannedScrape {
    fn drop(&mut self) {
        count_down(&mut self.progress.planned.lock(), (self.tick_ms, self.timeout));
    }
}

/// Sums that count as unfinished until this is dropped.
pub(crate) struct UnfinishedSums {
    progress: Arc<Progress>,
    interval: Duration,
}

impl Drop for UnfinishedSums {
    fn drop(&mut self) {
        count_down(&mut self.progress.summing.lock(), self.interval);
    }
}

fn count_down<K: Ord>(counts: &mut BTreeMap<K, u32>, key: K) {
    if let Entry::Occupied(mut count) = counts.entry(key) {
        *count.get_mut() -= 1;
        if *count.get() == 0 {
            count.remove();
        }
    }
}

/// The number of refused series of one target, which counts for the scraper until this is dropped.
pub(crate) struct RefusedCount {
    progress: Arc<Progress>,
    count: u64,
}

impl RefusedCount {
    pub(crate) fn new(progress: Arc<Progress>) -> Self {
        Self { progress, count: 0 }
    }

    pub(crate) fn set(&mut self, count: u64) {
        let before = std::mem::replace(&mut self.count, count);
        if count != before {
            self.progress.refused_series.fetch_add(count.wrapping_sub(before), Ordering::Relaxed);
        }
    }
}

impl Drop for RefusedCount {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[derive(Clone, Copy, Debug)]
struct PageSize {
    /// The series that are left after relabelling, dropping and summing.
    series: u64,
    /// In samples per minute.
    cost: u64,
}

#[derive(Debug, Default)]
struct Jobs {
    /// `None` until jobs are configured.
    by_name: Option<BTreeMap<String, JobProgress>>,
    external_labels: String,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct JobProgress {
    /// The membership version that the job has applied to its targets.
    pub(crate) epoch: u64,
    /// The discovered targets, whichever scraper owns them.
    pub(crate) targets: Arc<[TargetId]>,
    /// The shortest interval of the job and of these.
    pub(crate) shortest_interval: Duration,
}

impl Progress {
    /// Sets the names and intervals of the configured jobs. New ones have not applied any version.
    pub(crate) fn set_jobs<'a>(
        &self,
        configured: impl Iterator<Item = (&'a String, Duration)>,
        external_labels: String,
    ) {
        let mut jobs = self.jobs.lock();
        let before = jobs.by_name.take().unwrap_or_default();
        let progress = |(name, shortest_interval): (&String, Duration)| {
            let new = JobProgress { shortest_interval, ..JobProgress::default() };
            (name.clone(), before.get(name).cloned().unwrap_or(new))
        };
        jobs.by_name = Some(configured.map(progress).collect());
        jobs.external_labels = external_labels;
        self.changed.notify_one();
    }

    /// Records that a target will be scraped at a time.
    pub(crate) fn plan(self: &Arc<Self>, tick_ms: i64, timeout: Duration) -> PlannedScrape {
        *self.planned.lock().entry((tick_ms, timeout)).or_default() += 1;
        PlannedScrape { progress: self.clone(), tick_ms, timeout }
    }

    /// The time of the earliest scrape that has not ended, in ms. That time is in the past while a scrape is running.
    pub(crate) fn first_planned_ms(&self) -> Option<i64> {
        self.planned.lock().keys().next().map(|(tick_ms, _)| *tick_ms)
    }

    /// The longest timeout of the scrapes that are planned or running.
    pub(crate) fn longest_timeout(&self) -> Duration {
        self.planned.lock().keys().map(|(_, timeout)| *timeout).max().unwrap_or_default()
    }

    /// Records that sums with an interval have to be handed over.
    pub(crate) fn begin_sums(self: &Arc<Self>, interval: Duration) -> UnfinishedSums {
        *self.summing.lock().entry(interval).or_default() += 1;
        UnfinishedSums { progress: self.clone(), interval }
    }

    /// How long the hand-over of all sums may take: an interval until the last scrape, another until the end of its row, and a
    /// third until the staleness markers.
    pub(crate) fn time_for_sums(&self) -> Duration {
        let delay = Duration::from_millis(membership::HANDOVER_DELAY_MS.unsigned_abs());
        self.summing.lock().keys().next_back().map_or(Duration::ZERO, |interval| delay + 3 * *interval)
    }

    /// Records the size of a target's page.
    pub(crate) fn note_page(&self, target: TargetId, counts: &Counts, interval_ms: i64) {
        /// A request costs as much as parsing this many samples.
        const REQUEST_SAMPLES: u64 = 1000;
        let cost = (u64::from(counts.scraped) + REQUEST_SAMPLES) * 60_000 / interval_ms.unsigned_abs().max(1);
        self.pages.lock().insert(target, PageSize { series: counts.post_relabel.into(), cost });
    }

    /// Removes a job without targets.
    pub(crate) fn forget_job(&self, name: &str) {
        if let Some(jobs) = &mut self.jobs.lock().by_name {
            jobs.remove(name);
        }
    }

    /// Records that all targets of a job that this scraper owns in a membership version have a loop.
    pub(crate) fn note(&self, job: &str, new: JobProgress) {
        if let Some(progress) = self.jobs.lock().by_name.as_mut().and_then(|jobs| jobs.get_mut(job)) {
            if progress.targets != new.targets || progress.shortest_interval != new.shortest_interval {
                self.changed.notify_one();
            }
            *progress = new;
        }
    }
}

impl Jobs {
    /// The version that all jobs have applied: see [`WorkReport::applied_epoch`].
    fn applied_epoch(&self) -> u64 {
        self.by_name.as_ref().map_or(0, |jobs| jobs.values().map(|job| job.epoch).fold(u64::MAX, u64::min))
    }

    /// See [`ScraperReport::shortest_interval`].
    fn shortest_interval(&self) -> Duration {
        let Some(jobs) = &self.by_name else { return Duration::ZERO };
        jobs.values().map(|job| job.shortest_interval).fold(Duration::MAX, Duration::min)
    }

    fn targets(&self) -> impl Iterator<Item = &TargetId> {
        self.by_name.iter().flat_map(BTreeMap::values).flat_map(|job| job.targets.iter())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slowest_job_determines_the_epoch() {
        let progress = Progress::default();
        let names = ["a".to_owned(), "b".to_owned()];
        let note = |job: &str, epoch| progress.note(job, JobProgress { epoch, ..JobProgress::default() });
        let set =
            |count: usize| progress.set_jobs(names[..count].iter().map(|name| (name, Duration::MAX)), String::new());
        let applied = || progress.jobs.lock().applied_epoch();
        assert_eq!(applied(), 0, "no jobs are configured yet");
        set(0);
        assert_eq!(applied(), u64::MAX, "there are none");
        set(1);
        note("a", 7);
        assert_eq!(applied(), 7);
        set(2);
        assert_eq!(applied(), 0, "one is new");
        note("b", 6);
        note("c", 1);
        assert_eq!(applied(), 6);
        progress.forget_job("b");
        assert_eq!(applied(), 7);
    }

    #[test]
    fn scrapers_with_the_same_targets_report_the_same_digest() {
        let digest = |jobs: [&[u128]; 2]| {
            let progress = Progress::default();
            let names = ["a".to_owned(), "b".to_owned()];
            progress.set_jobs(names.iter().map(|name| (name, Duration::MAX)), "{}".to_owned());
            for (name, targets) in names.iter().zip(jobs) {
                let targets = targets.iter().copied().map(TargetId).collect();
                progress.note(name, JobProgress { targets, ..JobProgress::default() });
            }
            ItemDigest::of(progress.jobs.lock().targets())
        };
        assert_eq!(digest([&[1, 2], &[3]]), digest([&[2, 1], &[3]]));
        assert_eq!(digest([&[1, 2], &[3]]).count, 3);
        assert_ne!(digest([&[1, 2], &[3]]), digest([&[1, 2], &[4]]));
    }
}
