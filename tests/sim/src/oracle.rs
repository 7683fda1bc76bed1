//! The expected state of the storage: the scrapes that clients sent, and those that were acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use anyhow::{anyhow, bail};
use parking_lot::Mutex;

/// The outcome of a scrape.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It may be stored, now or later, or not.
    Unknown,
    /// It is stored.
    Acknowledged,
}

/// The identity of a sample: the target, the number of its series, and the tick in ms.
pub(crate) type Key = (u32, u32, i64);

/// The number of series of each target.
pub const SERIES: u32 = 3;

/// Records which scrapes were sent and acknowledged. The value of a sample is derived from its identity, so it is not stored.
#[derive(Debug)]
pub struct Oracle(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    /// The number of series of each target.
    series: u32,
    fates: BTreeMap<(u32, i64), Fate>,
    /// In the order of the acknowledgements.
    acknowledged: Vec<(u32, i64)>,
    /// Scrapes that a shard has reported as newly stored.
    stored: BTreeSet<(u32, i64)>,
}

/// The acknowledged scrapes at some moment.
#[derive(Clone, Copy, Debug)]
pub struct Moment(usize);

impl Default for Oracle {
    fn default() -> Self {
        Self::with_series(SERIES)
    }
}

impl Oracle {
    /// An oracle whose targets have this number of series each.
    pub(crate) fn with_series(series: u32) -> Self {
        Self(Mutex::new(Known { series, ..Known::default() }))
    }

    /// The expected value of a sample.
    pub(crate) fn value((target, series, tick): Key) -> f64 {
        (tick.rem_euclid(1 << 32) * 1000 + i64::from(target) * 10 + i64::from(series)) as f64
    }

    /// Records that a scrape is about to be sent.
    pub fn send(&self, target: u32, tick: i64) {
        self.0.lock().fates.insert((target, tick), Fate::Unknown);
    }

    /// Records the outcome of a scrape.
    pub fn resolve(&self, target: u32, tick: i64, fate: Fate) {
        let mut known = self.0.lock();
        // If two scrapers send the same scrape, one of them may get no answer.
        if fate == Fate::Unknown && known.fates.get(&(target, tick)) == Some(&Fate::Acknowledged) {
            return;
        }
        known.fates.insert((target, tick), fate);
        if fate == Fate::Acknowledged {
            known.acknowledged.push((target, tick));
        }
    }

    /// Records that a shard reports a scrape as newly stored. `false` if that was reported before.
    pub fn store(&self, target: u32, tick: i64) -> bool {
        self.0.lock().stored.insert((target, tick))
    }

    /// The scrapes that are acknowledged now.
    pub fn now(&self) -> Moment {
        Moment(self.0.lock().acknowledged.len())
    }

    /// The number of acknowledged scrapes.
    pub fn acknowledged(&self) -> usize {
        self.0.lock().acknowledged.len()
    }

    /// The targets and ticks of the scrapes that were acknowledged at a moment.
    pub(crate) fn acknowledged_at(&self, moment: Moment) -> BTreeSet<(u32, i64)> {
        self.0.lock().acknowledged[..moment.0].iter().copied().collect()
    }

    /// The targets and ticks of all scrapes that were sent.
    pub(crate) fn sent(&self) -> BTreeSet<(u32, i64)> {
        self.0.lock().fates.keys().copied().collect()
    }

    /// The last acknowledged tick of a target.
    pub fn last_acknowledged(&self, target: u32) -> Option<i64> {
        self.0.lock().acknowledged.iter().filter(|(of, _)| *of == target).map(|(_, tick)| *tick).max()
    }

    /// Checks that a read returned all samples in `[start, end)` that were acknowledged before `moment`.
    ///
    /// # Errors
    /// The missing samples.
    pub(crate) fn all_readable(
        &self,
        moment: Moment,
        times: Range<i64>,
        read: &BTreeMap<Key, f64>,
    ) -> anyhow::Result<()> {
        let known = self.0.lock();
        let before = &known.acknowledged[..moment.0];
        let in_range = before.iter().filter(|(_, tick)| times.contains(tick));
        let keys = in_range.flat_map(|(target, tick)| (0..known.series).map(|series| (*target, series, *tick)));
        let missing: Vec<Key> = keys.filter(|key| !read.contains_key(key)).collect();
        match missing.first() {
            None => Ok(()),
            Some((target, series, tick)) => Err(anyhow!(
                "{} acknowledged samples can't be read, such as series {series} of target {target} at {tick}; the last is of {}",
                missing.len(),
                missing.last().map_or(0, |(_, _, tick)| *tick)
            )),
        }
    }

    /// Checks that a read returned only samples that were sent, with their values.
    ///
    /// # Errors
    /// The unexpected sample.
    pub(crate) fn all_sent(&self, read: &BTreeMap<Key, f64>) -> anyhow::Result<()> {
        let known = self.0.lock();
        for (key @ (target, series, tick), value) in read {
            match known.fates.get(&(*target, *tick)) {
                None => {
                    bail!("series {series} of target {target} has a sample at {tick} that was never sent");
                }
                Some(_) if *value != Self::value(*key) => {
                    bail!(
                        "series {series} of target {target} has {value} at {tick}, which differs from the value that was sent"
                    );
                }
                Some(_) => {}
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_changed_and_unexpected_samples_are_reported() {
        let oracle = Oracle::default();
        oracle.send(1, 1000);
        oracle.resolve(1, 1000, Fate::Acknowledged);
        oracle.send(1, 2000);
        let moment = oracle.now();
        let read = |ticks: &[i64]| -> BTreeMap<Key, f64> {
            let keys = ticks.iter().flat_map(|tick| (0..SERIES).map(|series| (1, series, *tick)));
            keys.map(|key| (key, Oracle::value(key))).collect()
        };
        for ticks in [&[1000][..], &[1000, 2000]] {
            oracle.all_readable(moment, 0..10_000, &read(ticks)).unwrap();
            oracle.all_sent(&read(ticks)).unwrap();
        }
        assert!(oracle.all_readable(moment, 0..10_000, &read(&[2000])).is_err());
        oracle.all_readable(moment, 1001..10_000, &read(&[2000])).unwrap();
        assert!(oracle.all_sent(&read(&[3000])).is_err());
        let mut changed = read(&[1000]);
        changed.insert((1, 0, 1000), 7.0);
        assert!(oracle.all_sent(&changed).is_err());
    }
}
