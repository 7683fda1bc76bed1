//! Counts distinct series in bounded memory, and keeps examples of them.

use std::collections::BTreeMap;

use capacity::Charge;
use model::{Labels, TenantId};
use stdx::Instant;

/// The most examples that are kept. The count is exact up to this number, and within about 10 % above it.
const MOST_EXAMPLES: usize = 256;

/// A series that was refused.
#[derive(Clone, Debug)]
pub(crate) struct Example {
    pub(crate) tenant: TenantId,
    pub(crate) labels: Labels,
    /// The names of the labels whose values are new to the head.
    pub(crate) new_labels: Vec<String>,
    pub(crate) charge: Charge,
    /// By this time the sender will have offered the series again, if it still has the series.
    pub(crate) expires_at: Instant,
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

    /// Forgets the series that are no longer offered.
    pub(super) fn expire(&mut self, now: Instant) {
        self.examples.retain(|_, example| now < example.expires_at);
        // Each of few examples would stand for many series, so the sketch starts over. Senders offer their series again.
        if self.halvings > 0 && self.examples.len() < MOST_EXAMPLES / 16 {
            *self = Self::default();
        }
    }

    /// For how many series each example stands.
    pub(super) fn weight(&self) -> u64 {
        1 << self.halvings
    }

    pub(super) fn examples(&self) -> impl Iterator<Item = &Example> {
        self.examples.values()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds some series, and returns the estimated number of all series.
    fn add(sketch: &mut Sketch, numbers: std::ops::Range<u32>, expires_at: Instant) -> u64 {
        for number in numbers {
            let labels = Labels::from_pairs([("id", number.to_string().as_str())]);
            let (tenant, charge, new_labels) = (TenantId::default(), Charge::ORDINARY, Vec::new());
            sketch.add(labels.series_hash().0, || Example { tenant, labels, new_labels, charge, expires_at });
        }
        sketch.examples().count() as u64 * sketch.weight()
    }

    #[tokio::test]
    async fn a_series_counts_once_however_often_it_is_offered() {
        let (mut sketch, now) = (Sketch::default(), stdx::Clock::system().now());
        assert_eq!([0; 3].map(|_| add(&mut sketch, 0..200, now)), [200; 3]);
        let counts = [0; 3].map(|_| add(&mut sketch, 0..50_000, now));
        assert!(counts.iter().all(|count| (43_000..57_000).contains(count)), "{counts:?}");
        assert!(sketch.examples().count() <= MOST_EXAMPLES);

        sketch.expire(now);
        assert_eq!(add(&mut sketch, 0..10, now), 10, "small numbers are exact again");
    }
}
