//! Counts the pushed series that each entry drops.
//!
//! The requests of one sender are spread over all receivers, so their counts can't be added. Each receiver therefore keeps the
//! smallest hashes of the series that it has dropped. The smallest hashes of all receivers together tell how many series there are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{SeriesHash, Timestamp};
use parking_lot::Mutex;

use crate::entry::EntryId;

/// How many hashes are kept for an entry. Fewer series are counted exactly, and more with a standard error of 9 %.
const KEPT_HASHES: usize = 128;
/// A series counts for at least this long after its last sample, and for at most twice as long.
const PERIOD: Duration = Duration::from_secs(120);

/// The smallest hashes of some series.
pub type SeriesSample = BTreeSet<u32>;

/// The pushed series that this process has lately dropped. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct DroppedPushes(Arc<Mutex<Periods>>);

#[derive(Debug, Default)]
struct Periods {
    /// The number of the current period since the epoch.
    number: i64,
    current: BTreeMap<EntryId, SeriesSample>,
    previous: BTreeMap<EntryId, SeriesSample>,
}

impl DroppedPushes {
    /// Notes the series that entries have dropped from one request.
    pub fn note(&self, dropped: &[(EntryId, SeriesHash)], now: Timestamp) {
        if dropped.is_empty() {
            return;
        }
        let mut periods = self.0.lock();
        periods.advance_to(now);
        for (entry, series) in dropped {
            add(periods.current.entry(*entry).or_default(), (series.0 >> 32) as u32);
        }
    }

    /// A sample of the series that each entry has dropped in the last two to four minutes.
    pub fn samples(&self, now: Timestamp) -> BTreeMap<EntryId, SeriesSample> {
        let mut periods = self.0.lock();
        periods.advance_to(now);
        let mut samples = periods.previous.clone();
        for (entry, hashes) in &periods.current {
            let sample = samples.entry(*entry).or_default();
            hashes.iter().for_each(|hash| add(sample, *hash));
        }
        samples
    }
}

impl Periods {
    fn advance_to(&mut self, now: Timestamp) {
        let number = now.as_ms().div_euclid(PERIOD.as_millis() as i64);
        // A request may have read the clock just before another one began the current period.
        if number == self.number || number + 1 == self.number {
            return;
        }
        let ended = std::mem::take(&mut self.current);
        self.previous = if number == self.number + 1 { ended } else { BTreeMap::new() };
        self.number = number;
    }
}

fn add(sample: &mut SeriesSample, hash: u32) {
    if sample.len() < KEPT_HASHES {
        sample.insert(hash);
    } else if sample.last().is_some_and(|largest| hash < *largest) && sample.insert(hash) {
        sample.pop_last();
    }
}

/// The number of distinct series, from the hashes in the [samples](DroppedPushes::samples) of all receivers.
pub fn estimate_series(hashes: impl IntoIterator<Item = u32>) -> u64 {
    let mut sample = SeriesSample::new();
    hashes.into_iter().for_each(|hash| add(&mut sample, hash));
    match sample.last() {
        Some(largest) if sample.len() == KEPT_HASHES => ((KEPT_HASHES as u64 - 1) << 32) / u64::from(*largest),
        _ => sample.len() as u64,
    }
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;

    fn series(numbers: std::ops::Range<u32>) -> Vec<(EntryId, SeriesHash)> {
        numbers.map(|n| (EntryId(1), Labels::from_pairs([("user", &*n.to_string())]).series_hash())).collect()
    }

    fn estimate(receivers: &[DroppedPushes], now_ms: i64) -> u64 {
        estimate_series(receivers.iter().flat_map(|it| it.samples(Timestamp(now_ms)).into_values().flatten()))
    }

    #[test]
    fn a_series_that_several_receivers_drop_counts_once() {
        for (count, tolerance) in [(90, 0), (30_000, 8000)] {
            let receivers = [DroppedPushes::default(), DroppedPushes::default()];
            receivers[0].note(&series(0..count / 3 * 2), Timestamp(0));
            receivers[1].note(&series(count / 3..count), Timestamp(0));
            let found = estimate(&receivers, 0);
            assert!(found.abs_diff(count.into()) <= tolerance, "{found} instead of {count}");
        }
    }

    #[test]
    fn series_count_for_two_periods_at_most() {
        let receiver = [DroppedPushes::default()];
        receiver[0].note(&series(0..5), Timestamp(119_000));
        receiver[0].note(&series(3..7), Timestamp(121_000));
        assert_eq!([239_000, 240_000, 360_000].map(|now_ms| estimate(&receiver, now_ms)), [7, 4, 0]);
    }
}
