//! Counts of sent samples whose size does not depend on the number of series.
//!
//! The next owner of a partition compares them with storage. Where both agree, everything that is stored was sent.

use std::collections::BTreeMap;

use model::{Labels, TimeRange, Timestamp};
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};

use crate::progress::{SLICE_MS, slice_of};

/// The number of classes that series are counted in. Like the lengths of periods, it is part of the format of checkpoints.
pub(crate) const CLASSES: usize = 64;
/// The length of the periods of the recent past, where late samples are common. Older periods are slices.
const SHORT_MS: i64 = 5_000;
/// How far before the position periods are short.
const RECENT_MS: i64 = 90_000;

/// A number for each class.
pub(crate) type Counts = [u64; CLASSES];
/// For each class, whether it is selected.
pub(crate) type Classes = [bool; CLASSES];

/// The numbers of sent samples, by period and class.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Census {
    /// Samples before this time may be sent and not counted: an earlier release has sent them.
    pub(crate) complete_from_ms: i64,
    /// Periods are short from this time on.
    pub(crate) recent_from_ms: i64,
    /// By the start of the period.
    pub(crate) periods: BTreeMap<i64, Counts>,
}

/// The hash of the target of a series. Samples are late together with the others of their target.
pub(crate) fn target_of(labels: &Labels) -> u64 {
    xxh3_64_with_seed(labels.value("instance").as_bytes(), xxh3_64(labels.value("job").as_bytes()))
}

pub(crate) fn class_of(labels: &Labels) -> usize {
    (target_of(labels) % CLASSES as u64) as usize
}

impl Census {
    /// Counts the samples that are sent from a position on.
    pub(crate) fn starting_at(position_ms: i64, complete_from_ms: i64) -> Self {
        Self { complete_from_ms, recent_from_ms: recent_from(position_ms), periods: BTreeMap::new() }
    }

    /// Counts samples with these ascending times.
    pub(crate) fn add(&mut self, class: usize, times: &[i64]) {
        let recent_from_ms = self.recent_from_ms;
        let start_of = |time_ms: &i64| period_of(*time_ms, recent_from_ms).0;
        for run in times.chunk_by(|a, b| start_of(a) == start_of(b)) {
            self.counts_mut(start_of(&run[0]))[class] += run.len() as u64;
        }
    }

    pub(crate) fn counts(&self, start_ms: i64) -> Counts {
        self.periods.get(&start_ms).copied().unwrap_or([0; CLASSES])
    }

    pub(crate) fn counts_mut(&mut self, start_ms: i64) -> &mut Counts {
        self.periods.entry(start_ms).or_insert([0; CLASSES])
    }

    /// Merges the periods that are not recent any more, and returns those before the floor, which it forgets.
    pub(crate) fn advance(&mut self, position_ms: i64, floor_ms: i64) -> BTreeMap<i64, Counts> {
        let from_ms = self.recent_from_ms;
        let to_ms = recent_from(position_ms).max(self.recent_from_ms);
        self.recent_from_ms = to_ms;
        for (start_ms, counts) in self.periods.extract_if(from_ms..to_ms, |_, _| true).collect::<Vec<_>>() {
            let slice = self.counts_mut(slice_of(start_ms) * SLICE_MS);
            slice.iter_mut().zip(counts).for_each(|(sum, count)| *sum += count);
        }
        self.periods.extract_if(..slice_of(floor_ms) * SLICE_MS, |_, _| true).collect()
    }

    /// The periods of a time range, each with its start and the part of the range that it has.
    pub(crate) fn periods_of(&self, range: TimeRange) -> Vec<(i64, TimeRange)> {
        let mut periods = Vec::new();
        let mut from_ms = range.start().as_ms();
        let until_ms = range.end().as_ms();
        while from_ms < until_ms {
            let (start_ms, end_ms) = period_of(from_ms, self.recent_from_ms);
            periods.push((start_ms, TimeRange::new(Timestamp(from_ms), Timestamp(end_ms.min(until_ms)))));
            from_ms = end_ms;
        }
        periods
    }
}

fn recent_from(position_ms: i64) -> i64 {
    (position_ms - RECENT_MS).div_euclid(SHORT_MS) * SHORT_MS
}

/// The start and the end of the period with a time.
fn period_of(time_ms: i64, recent_from_ms: i64) -> (i64, i64) {
    if time_ms >= recent_from_ms {
        let start_ms = time_ms - time_ms.rem_euclid(SHORT_MS);
        return (start_ms, start_ms + SHORT_MS);
    }
    let start_ms = slice_of(time_ms) * SLICE_MS;
    (start_ms, recent_from_ms.min(start_ms + SLICE_MS))
}
