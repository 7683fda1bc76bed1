//! Random choices.

use stdx::Rng;

/// Is separate from the random numbers of the cluster, so that a seed has the same rules and faults with every ruler.
pub(super) struct Dice(Rng);

impl Dice {
    pub(super) fn new(seed: u64) -> Self {
        Self(Rng::from_seed(seed ^ 0x5eed).fork())
    }

    /// Both ends are included.
    pub(super) fn between(&self, least: i64, most: i64) -> i64 {
        least + self.0.below(most.abs_diff(least) + 1) as i64
    }

    pub(super) fn one_in(&self, count: u64) -> bool {
        self.0.below(count) == 0
    }

    pub(super) fn pick<T: Clone>(&self, choices: &[T]) -> T {
        choices[self.0.below(choices.len() as u64) as usize].clone()
    }
}
