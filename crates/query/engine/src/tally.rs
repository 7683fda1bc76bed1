//! Sample counts, as Prometheus counts them.
//!
//! Prometheus evaluates one operation after the other, over all series and steps, and limits the number of samples in
//! memory meanwhile. This engine streams series through many operations at once; so each operation counts its output,
//! and the memory use of Prometheus is derived from the counts.

use series::PartialCounts;

use crate::grid::Grid;
use crate::table::{Row, Table};

/// The number of values of a vector at each step.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// The change in the number of values from one step to the next.
    changes: Vec<i64>,
    /// The additional weight of histograms, by step; empty if there are none.
    histograms: Vec<HistogramWeight>,
    /// The total weight.
    size: u64,
}

/// The weight of the histograms at a step, in samples of 16 bytes. Prometheus rounds in two ways.
#[derive(Clone, Copy, Debug, Default)]
struct HistogramWeight {
    count: u64,
    /// Rounded down, plus one: as part of a vector.
    as_vector: u64,
    /// Rounded to nearest: as part of a series.
    as_series: u64,
}

impl Tally {
    /// One value at each step.
    pub(crate) fn of_scalar(grid: Grid) -> Self {
        let mut changes = vec![0; grid.len() + 1];
        changes[0] = 1;
        Self { changes, histograms: Vec::new(), size: grid.len() as u64 }
    }

    pub(crate) fn of(table: &Table, grid: Grid) -> Self {
        let mut tally = Self { changes: vec![0; grid.len() + 1], ..Self::default() };
        table.rows().for_each(|row| tally.add(row, grid));
        tally
    }

    fn add(&mut self, row: Row<'_>, grid: Grid) {
        // Values are usually contiguous, which is detected faster by counting than by searching for a gap.
        let absent: usize = row.floats.iter().map(|value| usize::from(!crate::table::is_present(*value))).sum();
        let mut at = 0;
        if absent == 0 && !row.floats.is_empty() {
            at = row.floats.len();
            self.changes[row.first] += 1;
            self.changes[row.first + at] -= 1;
            self.size += at as u64;
        }
        while let Some(start) = row.floats[at..].iter().position(|value| crate::table::is_present(*value)) {
            let start = at + start;
            let run = row.floats[start..].iter().position(|value| !crate::table::is_present(*value));
            at = run.map_or(row.floats.len(), |run| start + run);
            self.changes[row.first + start] += 1;
            self.changes[row.first + at] -= 1;
            self.size += (at - start) as u64;
        }
        if !row.histograms.is_empty() {
            self.histograms.resize(grid.len(), HistogramWeight::default());
        }
        for (step, histogram) in row.histograms {
            let bytes = histogram.size_bytes() as u64;
            let weight = &mut self.histograms[*step as usize];
            weight.count += 1;
            weight.as_vector += 1 + bytes / 16;
            weight.as_series += histogram_weight(bytes as usize);
            self.size += histogram_weight(bytes as usize);
        }
    }

    /// Adds the values of other series.
    pub(crate) fn absorb(&mut self, other: &Self) {
        self.changes.resize(self.changes.len().max(other.changes.len()), 0);
        for (own, other) in self.changes.iter_mut().zip(&other.changes) {
            *own += other;
        }
        self.histograms.resize(self.histograms.len().max(other.histograms.len()), HistogramWeight::default());
        for (own, other) in self.histograms.iter_mut().zip(&other.histograms) {
            own.count += other.count;
            own.as_vector += other.as_vector;
            own.as_series += other.as_series;
        }
        self.size += other.size;
    }

    /// The changes from step to step and the total weight; `None` if there are histograms.
    pub(crate) fn into_changes(self) -> Option<(Vec<i64>, u64)> {
        self.histograms.is_empty().then_some((self.changes, self.size))
    }

    /// Adds floats counted elsewhere: their changes from step to step and their total weight.
    pub(crate) fn absorb_changes(&mut self, changes: &[i64], size: u64) {
        self.absorb(&Self { changes: changes.to_vec(), histograms: Vec::new(), size });
    }

    /// The weight of all values as series.
    pub(crate) fn size(&self) -> u64 {
        self.size
    }

    /// The number of values at each step.
    pub(crate) fn counts(&self) -> impl Iterator<Item = u64> + '_ {
        self.per_step(|weight| weight.count)
    }

    /// The weight of each step's values as a vector.
    pub(crate) fn vector_sizes(&self) -> impl Iterator<Item = u64> + '_ {
        self.per_step(|weight| weight.as_vector)
    }

    /// The weight of each step's values as points of series.
    pub(crate) fn series_sizes(&self) -> impl Iterator<Item = u64> + '_ {
        self.per_step(|weight| weight.as_series)
    }

    fn per_step(&self, of_histograms: fn(&HistogramWeight) -> u64) -> impl Iterator<Item = u64> + '_ {
        let mut floats = 0i64;
        let steps = self.changes.len().saturating_sub(1);
        self.changes[..steps].iter().enumerate().map(move |(step, change)| {
            floats += change;
            floats as u64 + self.histograms.get(step).map_or(0, of_histograms)
        })
    }
}

/// The weight of a histogram as a point of a series, in samples.
pub(crate) fn histogram_weight(size_bytes: usize) -> u64 {
    (size_bytes as u64 + 8) / 16
}

/// The peak of samples in memory while series are processed one by one, and the number that remains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemoryUse {
    pub(crate) peak: u64,
    pub(crate) rest: u64,
}

impl MemoryUse {
    /// Adds a subsequent operation, whose memory is used in addition to what remains.
    pub(crate) fn then(&mut self, next: Self) {
        self.peak = self.peak.max(self.rest + next.peak);
        self.rest += next.rest;
    }
}

/// Whether all series with samples in memory had the same number: their total then does not depend on their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Uniformity {
    /// No series had any.
    #[default]
    None,
    /// The number of series, and the samples of each.
    All(u64, MemoryUse),
    /// The series differed.
    Not,
}

impl Uniformity {
    /// Adds the samples of a series.
    pub(crate) fn see(&mut self, memory_use: MemoryUse) {
        if memory_use != MemoryUse::default() {
            self.absorb(Self::All(1, memory_use));
        }
    }

    /// The value for series that were counted elsewhere.
    pub(crate) fn of(counts: &PartialCounts) -> Self {
        let PartialCounts { alike, peak, rest, .. } = *counts;
        match alike {
            0 if peak == 0 && rest == 0 => Self::None,
            0 => Self::Not,
            // The last series has its peak in addition to what all previous ones left.
            count => Self::All(
                count,
                MemoryUse { peak: peak.saturating_sub(rest / count * (count - 1)), rest: rest / count },
            ),
        }
    }

    /// Adds other series.
    pub(crate) fn absorb(&mut self, other: Self) {
        *self = match (*self, other) {
            (Self::None, other) => other,
            (own, Self::None) => own,
            (Self::All(count, memory_use), Self::All(more, other)) if memory_use == other => {
                Self::All(count + more, memory_use)
            }
            _ => Self::Not,
        };
    }
}

/// The number of samples read at each step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reads {
    /// All samples of every window.
    pub(crate) queryable: Vec<u64>,
    /// Only samples that are in no earlier window.
    pub(crate) new: Vec<u64>,
}

impl Reads {
    pub(crate) fn none(grid: Grid) -> Self {
        Self { queryable: vec![0; grid.len()], new: vec![0; grid.len()] }
    }

    /// Counts every value of a vector as a sample.
    pub(crate) fn of_values(tally: &Tally) -> Self {
        let sizes: Vec<u64> = tally.series_sizes().collect();
        Self { queryable: sizes.clone(), new: sizes }
    }

    pub(crate) fn absorb(&mut self, other: &Self) {
        for (own, other) in [(&mut self.queryable, &other.queryable), (&mut self.new, &other.new)] {
            own.resize(own.len().max(other.len()), 0);
            own.iter_mut().zip(other).for_each(|(own, other)| *own += other);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{Histogram, Labels};

    use super::*;
    use crate::identity::Identity;
    use crate::table::ABSENT;

    #[test]
    fn values_are_counted_step_by_step() {
        let grid = Grid::range(0, 3, 1);
        let mut table = Table::new();
        for floats in [[1.0, ABSENT, 1.0, 1.0], [ABSENT, 1.0, ABSENT, ABSENT], [ABSENT; 4]] {
            let mut row = table.start_row(4);
            row.floats().copy_from_slice(&floats);
            if floats[1] == 1.0 {
                row.push_histogram(3, Arc::new(Histogram::default()));
            }
            row.finish(Identity::new(Labels::empty()));
        }
        let mut tally = Tally::of(&table, grid);
        assert_eq!(tally.counts().collect::<Vec<_>>(), [1, 1, 1, 2]);
        assert_eq!(tally.vector_sizes().collect::<Vec<_>>(), [1, 1, 1, 1 + 11]);
        assert_eq!(tally.size(), 4 + 11);
        tally.absorb(&Tally::of_scalar(grid));
        assert_eq!(tally.counts().collect::<Vec<_>>(), [2, 2, 2, 3]);
    }
}
