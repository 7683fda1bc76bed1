//! Finds the samples that a wrong clock has put into the future.
//!
//! A deletion also applies to the samples that arrive for its range later. So one in the future has only the times of the stored ones.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use cluster_state::Deletion;
use futures::TryStreamExt;
use model::{Labels, Selector, TenantId, TimeRange, Timestamp};
use querier::Querier;
use series::{Budget, Consistency, Hints, Samples, Select};
use stdx::Rng;

use super::time::shown;

/// How far ahead of the present a sample may be although all clocks are right, in ms. Samples in the future that are further apart
/// belong to separate deletions.
const AHEAD_MS: i64 = 600_000;

/// The samples of some selectors that are far in the future.
#[derive(Debug, Default)]
pub(super) struct FutureSamples {
    pub(super) series: BTreeSet<Labels>,
    /// For each multiple of [`AHEAD_MS`]: the times of the first and the last sample before the next one.
    periods: BTreeMap<i64, (i64, i64)>,
}

impl FutureSamples {
    /// Reads those within a range.
    pub(super) async fn find(
        querier: &Querier,
        tenant: &TenantId,
        selectors: &[Selector],
        asked: TimeRange,
        now_ms: i64,
    ) -> Result<Self> {
        let range = asked.intersection(TimeRange::new(Timestamp(now_ms + AHEAD_MS), Timestamp::MAX));
        let storage = querier.storage(tenant, Consistency::Strong);
        let mut found = Self::default();
        for selector in selectors.iter().filter(|_| !range.is_empty()) {
            let unread = || format!("look for samples of {selector} in the future");
            let select = Select { matchers: selector.0.clone(), range, hints: Hints::default() };
            let mut selected = storage.select(select, &Budget::unlimited()).await.with_context(unread)?;
            while let Some(batch) = selected.try_next().await.with_context(unread)? {
                for series in batch {
                    let mut samples = Samples::new();
                    series.read(range, &mut samples).with_context(unread)?;
                    samples.float_times.iter().chain(&samples.histogram_times).for_each(|time| found.add(*time));
                    found.series.extend((!samples.is_empty()).then_some(series.labels));
                }
            }
        }
        Ok(found)
    }

    fn add(&mut self, time_ms: i64) {
        let (first_ms, last_ms) = self.periods.entry(time_ms.div_euclid(AHEAD_MS)).or_insert((time_ms, time_ms));
        *first_ms = time_ms.min(*first_ms);
        *last_ms = time_ms.max(*last_ms);
    }

    /// The first and the last time of each run of samples, in ms.
    fn runs(&self) -> Vec<(i64, i64)> {
        let mut runs: Vec<(i64, i64)> = Vec::new();
        for (first_ms, last_ms) in self.periods.values().copied() {
            match runs.last_mut().filter(|(_, before_ms)| first_ms - *before_ms <= AHEAD_MS) {
                Some((_, before_ms)) => *before_ms = last_ms,
                None => runs.push((first_ms, last_ms)),
            }
        }
        runs
    }

    pub(super) fn preview(&self) -> String {
        let run = |(first_ms, last_ms)| format!("from {} to {}", shown(first_ms), shown(last_ms));
        let runs: Vec<String> = self.runs().into_iter().map(run).collect();
        format!(
            "{} series have samples in the future: {}. What the selectors match at these times is deleted, also if it is stored later.",
            self.series.len(),
            runs.join(", ")
        )
    }

    /// A deletion for each run of samples. They have their times, so that meta does not end their ranges at the present.
    pub(super) fn deletions(&self, tenant: &TenantId, selectors: &[Selector], now_ms: i64) -> Vec<Deletion> {
        let deletion = |(first_ms, last_ms)| {
            let range = TimeRange::inclusive(Timestamp(first_ms), Timestamp(last_ms));
            let request = Deletion::request(Rng::from_entropy().u64(), tenant.clone(), selectors.to_vec(), range);
            Deletion { requested_ms: now_ms, due_ms: now_ms + Deletion::DELAY_MS, ..request }
        };
        self.runs().into_iter().map(deletion).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_between_two_wrong_clocks_is_not_deleted() {
        let mut samples = FutureSamples::default();
        [90 * AHEAD_MS, 610_000, 590_000, 595_000].into_iter().for_each(|time| samples.add(time));
        assert_eq!(samples.runs(), [(590_000, 610_000), (90 * AHEAD_MS, 90 * AHEAD_MS)]);
    }
}
