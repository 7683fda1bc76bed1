//! The times at which an expression is evaluated.

/// A range of evenly spaced steps; there may be none. Times are in ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grid {
    start: i64,
    step: i64,
    len: usize,
    is_instant: bool,
}

impl Grid {
    /// One step.
    pub(crate) fn instant(at: i64) -> Self {
        Self { start: at, step: 1, len: 1, is_instant: true }
    }

    /// All `start + i · step` up to `end`. A step below 1 ms counts as 1 ms.
    pub(crate) fn range(start: i64, end: i64, step: i64) -> Self {
        let step = step.max(1);
        let span = i128::from(end) - i128::from(start);
        let len = if span < 0 { 0 } else { span / i128::from(step) + 1 };
        Self { start, step, len: usize::try_from(len).unwrap_or(usize::MAX), is_instant: span == 0 }
    }

    /// The number of steps.
    pub(crate) fn len(self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(self) -> bool {
        self.len == 0
    }

    /// Whether it is an instant. A range may also have a single step, which Prometheus evaluates differently.
    pub(crate) fn is_instant(self) -> bool {
        self.is_instant
    }

    /// The interval between two steps.
    pub(crate) fn step(self) -> i64 {
        self.step
    }

    /// The time of the first step.
    pub(crate) fn start(self) -> i64 {
        self.start
    }

    /// The time of the last step, or of the first one if the grid is empty.
    pub(crate) fn end(self) -> i64 {
        self.time(self.len.saturating_sub(1))
    }

    /// The time of a step.
    pub(crate) fn time(self, step: usize) -> i64 {
        self.start.wrapping_add((step as i64).wrapping_mul(self.step))
    }

    pub(crate) fn times(self) -> impl Iterator<Item = i64> {
        (0..self.len).map(move |step| self.time(step))
    }

    /// The number of steps at or before a time.
    pub(crate) fn count_until(self, time: i64) -> usize {
        let span = i128::from(time) - i128::from(self.start);
        if span < 0 {
            0
        } else {
            usize::try_from(span / i128::from(self.step)).map_or(self.len, |last| self.len.min(last + 1))
        }
    }

    /// Only the first step.
    pub(crate) fn first(self) -> Self {
        Self { len: self.len.min(1), is_instant: self.len > 0, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grids_end_at_their_last_step() {
        let times = |grid: Grid| grid.times().collect::<Vec<_>>();
        assert_eq!(times(Grid::range(-5, 16, 10)), [-5, 5, 15]);
        assert_eq!(times(Grid::range(5, 5, 10)), [5]);
        assert_eq!(times(Grid::range(5, 4, 10)), []);
        assert_eq!((Grid::range(0, 25, 10).end(), Grid::instant(7).end()), (20, 7));
        let grid = Grid::range(5, 25, 10);
        assert_eq!([4, 5, 14, 15, 25, i64::MAX].map(|time| grid.count_until(time)), [0, 1, 1, 2, 3, 3]);
        assert!(Grid::range(5, 5, 10).is_instant() && !Grid::range(5, 6, 10).is_instant());
    }
}
