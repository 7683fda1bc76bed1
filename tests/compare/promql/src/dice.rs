//! A seeded random number generator.

use std::ops::Range;

/// A random number generator, which is deterministic for a given seed.
#[derive(Clone, Debug)]
pub struct Dice(fastrand::Rng);

impl Dice {
    /// Creates a generator from a seed.
    pub fn from_seed(seed: u64) -> Self {
        Self(fastrand::Rng::with_seed(seed))
    }

    /// A random element of a non-empty slice.
    pub fn pick<'a, T: ?Sized>(&mut self, from: &[&'a T]) -> &'a T {
        from[self.0.usize(..from.len())]
    }

    /// A random index below `bound`, which must not be 0.
    pub fn index(&mut self, bound: usize) -> usize {
        self.0.usize(..bound)
    }

    /// A random integer in a non-empty range.
    pub fn within(&mut self, range: Range<i64>) -> i64 {
        self.0.i64(range)
    }

    /// True with a probability of 1 in `times`.
    pub fn one_in(&mut self, times: usize) -> bool {
        self.0.usize(..times) == 0
    }

    /// A random number in `[0, 1)`.
    pub fn unit(&mut self) -> f64 {
        self.0.f64()
    }

    /// A random subset in the original order, with a probability of one half per element.
    pub fn some_of<'a>(&mut self, from: &[&'a str]) -> Vec<&'a str> {
        from.iter().copied().filter(|_| self.0.bool()).collect()
    }

    /// An independent generator.
    pub fn fork(&mut self) -> Self {
        Self(self.0.fork())
    }
}
