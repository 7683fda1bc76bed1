//! What was sent of the time before the late window.
//!
//! Shards accept backlogs for a week. A week of state for each series would be large, and the next owner of a partition would have to
//! read the whole week to rebuild that state. So a partition keeps only a few counts of the time that has left the late window.

use std::collections::BTreeMap;

use model::{TimeRange, Timestamp};
use record::BACKLOG_MS;

use crate::census::{CLASSES, Counts};

/// The length of a period. It is part of the format of checkpoints.
const PERIOD_MS: i64 = 6 * 3_600_000;
/// For how long a period is kept. The further day lets the oldest backlog that a shard accepts reach the bucket, and be noticed there.
const KEPT_MS: i64 = BACKLOG_MS + 24 * 3_600_000;

/// The periods before the late window, by their start. Only the first one may start at another time than a multiple of the length.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Settled(pub(crate) BTreeMap<i64, Period>);

/// What was sent of one period.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Period {
    /// The numbers of sent samples, by class.
    pub(crate) counts: Counts,
    /// Identifies what the bucket had when the counts were last compared with storage. It is 0 before the first comparison.
    pub(crate) fingerprint: u64,
}

impl Settled {
    /// Adds a range that has left the late window, with the counts of the census for it, by the start of their periods.
    pub(crate) fn extend(&mut self, range: TimeRange, census: BTreeMap<i64, Counts>) {
        let mut from_ms = range.start().as_ms().max(range.end().as_ms() - KEPT_MS);
        while from_ms < range.end().as_ms() {
            let (aligned_ms, end_ms) = (end_of(from_ms) - PERIOD_MS, end_of(from_ms));
            let start_ms = self.0.range(aligned_ms..end_ms).next().map_or(from_ms, |(start_ms, _)| *start_ms);
            let period = self.0.entry(start_ms).or_insert(Period { counts: [0; CLASSES], fingerprint: 0 });
            for (_, counts) in census.range(aligned_ms..end_ms) {
                period.counts.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
            }
            from_ms = end_ms;
        }
    }

    /// Forgets the periods for which shards accept no backlog any more.
    pub(crate) fn expire(&mut self, position_ms: i64) {
        self.0.retain(|start_ms, _| end_of(*start_ms) > position_ms - KEPT_MS);
    }

    /// The periods with their time ranges, the oldest first. The late window begins at `floor_ms`.
    pub(crate) fn periods(&self, floor_ms: i64) -> Vec<(TimeRange, Period)> {
        let range = |start_ms| TimeRange::new(Timestamp(start_ms), Timestamp(end_of(start_ms).min(floor_ms)));
        self.0.range(..floor_ms).map(|(start_ms, period)| (range(*start_ms), period.clone())).collect()
    }
}

/// Whether the range of a period is wholly before the late window.
pub(crate) fn is_complete(range: TimeRange) -> bool {
    range.end().as_ms() == end_of(range.start().as_ms())
}

/// The end of the period with this time.
fn end_of(time_ms: i64) -> i64 {
    (time_ms.div_euclid(PERIOD_MS) + 1) * PERIOD_MS
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::checkpoint::{Claim, encode};
    use crate::progress::{Progress, SLICE_MS};

    #[test]
    fn a_checkpoint_covers_the_longest_backlog_and_stays_small() {
        let mut progress = Progress::starting_at(0);
        for start_ms in (0..3 * KEPT_MS).step_by(SLICE_MS as usize) {
            *progress.census.counts_mut(start_ms) = [100_000; CLASSES];
            progress.advance(start_ms + SLICE_MS, Duration::from_hours(6));
            progress.settled.expire(progress.position_ms);
        }
        let periods = progress.settled.periods(progress.floor_ms);
        assert!(periods[0].0.start().as_ms() < progress.position_ms - BACKLOG_MS);
        assert!(periods.iter().all(|(_, period)| period.counts == [2_400_000; CLASSES]));
        assert!(encode(&progress, Claim { until_ms: 0, is_released: false }).len() < 16 << 10);
    }
}
