//! What a query returns of some samples.

use std::collections::BTreeSet;
use std::ops::AddAssign;

use model::Labels;

/// What a query returns of some samples. Each sample counts in one field. An hourly aggregate counts as its samples.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// It returns them as they are, or within an hourly aggregate.
    pub present: u64,
    /// It returns nothing in their place.
    pub missing: Tally,
    /// It returns another value for their series and time.
    pub conflicting: Tally,
    /// The retention removes them at once, whether they are stored or not.
    pub expired: Tally,
    /// A deletion that is not completed hides them, whether they are stored or not.
    pub hidden: Tally,
    /// The ids of these deletions.
    pub deletions: BTreeSet<u64>,
}

/// A number of samples.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number.
    pub samples: u64,
    /// The series of one of them.
    pub example: Option<Labels>,
}

impl Comparison {
    /// The number of all samples.
    pub fn total(&self) -> u64 {
        self.present + self.missing.samples + self.conflicting.samples + self.expired.samples + self.hidden.samples
    }
}

impl Tally {
    /// Counts samples of a series.
    pub fn add(&mut self, labels: &Labels, samples: u64) {
        self.samples += samples;
        if samples > 0 && self.example.is_none() {
            self.example = Some(labels.clone());
        }
    }
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.samples += other.samples;
        self.example = self.example.take().or(other.example);
    }
}

impl AddAssign for Comparison {
    fn add_assign(&mut self, other: Self) {
        self.present += other.present;
        self.missing += other.missing;
        self.conflicting += other.conflicting;
        self.expired += other.expired;
        self.hidden += other.hidden;
        self.deletions.extend(other.deletions);
    }
}
