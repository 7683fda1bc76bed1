//! Counts distinct series in bounded memory, and keeps examples of them.

use std::collections::BTreeMap;
use std::time::Duration;

use capacity::Charge;
use model::{Labels, TenantId};
use stdx::Instant;

use super::scope::Scope;

/// How long a series is remembered. A scraper offers refused series again after a minute, or after four intervals.
pub(super) const MEMORY: Duration = Duration::from_secs(300);
/// The most examples that are kept. The count is exact up to this number, and within about 5 % above it.
const MOST_EXAMPLES: usize = 1024;

/// A series that a sender has offered.
#[derive(Clone, Debug)]
pub(super) struct Example {
    pub(super) tenant: TenantId,
    pub(super) labels: Labels,
    pub(super) leaf: Scope,
    pub(super) charge: Charge,
    pub(super) seen_at: Instant,
}

/// The series whose hashes are below a bound, which is halved whenever they become too many.
#[derive(Debug, Default)]
pub(super) struct Sketch {
    examples: BTreeMap<u64, Example>,
    halvings: u32,
}

impl Sketch {
    /// Adds the series with a hash. `example` is called only if the series is kept.
    pub(super) fn add(&mut self, hash: u64, example: impl FnOnce() -> Example) {
        if hash.leading_zeros() < self.halvings {
            return;
        }
        self.examples.insert(hash, example());
        while self.examples.len() > MOST_EXAMPLES {
            self.halvings += 1;
            self.examples.retain(|hash, _| hash.leading_zeros() >= self.halvings);
        }
    }

    pub(super) fn remove(&mut self, hash: u64) {
        self.examples.remove(&hash);
    }

    /// Moves the series of a scope into a sketch of their own.
    pub(super) fn split_off(&mut self, scope: Scope) -> Self {
        let examples = self.examples.extract_if(.., |_, example| scope.contains(example.leaf)).collect();
        let split = Self { examples, halvings: self.halvings };
        self.refine();
        split
    }

    /// Forgets the series that have not been seen lately.
    pub(super) fn expire(&mut self, now: Instant) {
        self.examples.retain(|_, example| now < example.seen_at + MEMORY);
        self.refine();
    }

    /// Starts over if few examples are left, because each of them would stand for many series. Senders offer the series again.
    fn refine(&mut self) {
        if self.halvings > 0 && self.examples.len() < MOST_EXAMPLES / 16 {
            *self = Self::default();
        }
    }

    /// For how many series each example stands.
    pub(super) fn weight(&self) -> u64 {
        1 << self.halvings
    }

    /// About how many units the distinct series that were added would be charged.
    pub(super) fn units(&self) -> u64 {
        self.examples.values().map(|example| u64::from(example.charge.units())).sum::<u64>() * self.weight()
    }

    /// The examples by their hashes.
    pub(super) fn examples(&self) -> &BTreeMap<u64, Example> {
        &self.examples
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(sketch: &mut Sketch, numbers: std::ops::Range<u32>, seen_at: Instant) {
        for number in numbers {
            let labels = Labels::from_pairs([("id", number.to_string().as_str())]);
            let leaf = Scope::leaf("", "", "", "");
            let (tenant, charge) = (TenantId::default(), Charge::ORDINARY);
            sketch.add(labels.series_hash().0, || Example { tenant, labels, leaf, charge, seen_at });
        }
    }

    #[tokio::test]
    async fn a_series_counts_once_however_often_it_is_offered() {
        let (mut sketch, now) = (Sketch::default(), stdx::Clock::system().now());
        (0..3).for_each(|_| add(&mut sketch, 0..700, now));
        assert_eq!(sketch.units(), 700);
        (0..3).for_each(|_| add(&mut sketch, 0..50_000, now));
        assert!((43_000..57_000).contains(&sketch.units()), "{}", sketch.units());
        assert!(sketch.examples().len() <= MOST_EXAMPLES);

        sketch.expire(now + MEMORY);
        add(&mut sketch, 0..10, now + MEMORY);
        assert_eq!(sketch.units(), 10, "small numbers are exact again");
    }
}
