//! Consecutive steps of a range query.

use std::ops::Range;

/// Consecutive steps of a range query, at least one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Steps {
    /// The time of the first step, in ms.
    pub first_ms: i64,
    /// The interval between two steps, in ms; positive.
    pub step_ms: i64,
    /// The number of steps.
    pub count: usize,
}

impl Steps {
    /// The time of the step at a position, in ms.
    pub fn time_ms(self, at: usize) -> i64 {
        self.first_ms + at as i64 * self.step_ms
    }

    /// The time of the last step, in ms.
    pub fn last_ms(self) -> i64 {
        self.time_ms(self.count - 1)
    }

    /// The steps at these positions, of which there must be some.
    pub fn part(self, positions: Range<usize>) -> Self {
        debug_assert!(!positions.is_empty() && positions.end <= self.count);
        Self { first_ms: self.time_ms(positions.start), count: positions.len(), ..self }
    }

    /// The positions of other steps among these; `None` unless all of them are.
    pub fn positions_of(self, part: Self) -> Option<Range<usize>> {
        let since = part.first_ms.checked_sub(self.first_ms)?;
        let first = usize::try_from(since / self.step_ms).ok()?;
        let end = first.checked_add(part.count)?;
        (part.step_ms == self.step_ms && since % self.step_ms == 0 && end <= self.count).then_some(first..end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_have_the_same_times() {
        let steps = Steps { first_ms: -15, step_ms: 10, count: 4 };
        assert_eq!((steps.part(1..3).first_ms, steps.part(1..3).last_ms()), (-5, 5));
        let find = |first_ms, step_ms, count| steps.positions_of(Steps { first_ms, step_ms, count });
        assert_eq!([find(-15, 10, 4), find(5, 10, 2)], [Some(0..4), Some(2..4)]);
        assert_eq!(
            [find(-25, 10, 2), find(-20, 10, 1), find(0, 10, 1), find(5, 10, 3), find(5, 5, 1)],
            [const { None }; 5]
        );
    }
}
