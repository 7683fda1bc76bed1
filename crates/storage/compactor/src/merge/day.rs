//! Merges the samples of one day.

use model::{TimeRange, Timestamp};
use runs::DayFilter;
use series::{Chunk, QueryError, Samples, Series};

use super::{Convert, MergeError, Output};

/// Writes the samples of a day that a filter leaves.
pub(super) struct MergeDay {
    day: TimeRange,
    filter: DayFilter,
    samples: Samples,
    pub(super) input_samples: u64,
    pub(super) dropped_samples: u64,
    /// The first timestamp after the day that was seen.
    pub(super) later: Option<Timestamp>,
}

impl MergeDay {
    pub(super) fn new(day: TimeRange, filter: DayFilter) -> Self {
        Self { day, filter, samples: Samples::new(), input_samples: 0, dropped_samples: 0, later: None }
    }

    /// Days are taken from samples, because one late sample can stretch a block over many days without any.
    fn note_later(&mut self, series: &Series) -> Result<(), QueryError> {
        for chunk in &series.chunks {
            if let Chunk::Encoded { times, .. } = chunk {
                let times = times.get()?;
                let later = times.get(times.partition_point(|time| *time < self.day.end().as_ms()));
                self.later = self.later.into_iter().chain(later.copied().map(Timestamp)).min();
            }
        }
        Ok(())
    }
}

impl Convert for MergeDay {
    fn add(&mut self, series: &Series, output: &mut Output) -> Result<usize, MergeError> {
        self.note_later(series)?;
        let read = series.read_stored(self.day, &mut self.samples)?;
        let merged = self.samples.len();
        if !stdx::bug_injected("merge without the filter") {
            self.samples.delete(&self.filter.removed(&series.labels));
        }
        // The staleness markers of a series of histograms may be floats.
        if self.filter.drops_floats {
            let keeps_markers = !self.samples.histograms.is_empty();
            self.samples.retain_floats(|value| keeps_markers && model::is_stale(value));
        }
        self.input_samples += read as u64;
        self.dropped_samples += (merged - self.samples.len()) as u64;
        output.add(&series.labels, &self.samples)?;
        Ok(read)
    }
}
