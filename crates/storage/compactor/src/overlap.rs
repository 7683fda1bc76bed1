//! What becomes of samples that are added beside aggregates.

use std::ops::AddAssign;

use series::Covered;

/// The numbers of some samples, by how they relate to those that a cluster has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overlap {
    /// The samples that nothing covers.
    pub added: u64,
    /// The samples that the cluster has already.
    pub known: u64,
    /// The samples that are not stored: the cluster has others of their series at their time, and one side has only an aggregate.
    pub conflicting: u64,
}

impl Overlap {
    /// That of `count` raw samples, of which some are covered.
    pub(crate) fn of_raw(count: usize, covered: &[Covered]) -> Self {
        let sum = |is_known: bool| covered.iter().filter(|it| it.is_known == is_known).map(|it| it.count).sum::<u64>();
        let known = sum(true);
        let conflicting = sum(false);
        Self { added: count as u64 - known - conflicting, known, conflicting }
    }
}

impl AddAssign for Overlap {
    fn add_assign(&mut self, other: Self) {
        self.added += other.added;
        self.known += other.known;
        self.conflicting += other.conflicting;
    }
}
