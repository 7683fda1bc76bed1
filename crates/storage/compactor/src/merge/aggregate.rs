//! Computes the hourly aggregates of a period.

use std::collections::BTreeSet;

use cluster_state::{PERIOD_DAYS, day_range};
use model::{Labels, TimeRange};
use runs::{DayFilter, Filter};
use series::{Hour, HourEncoder, Samples, Series};

use super::{Convert, MergeError, Output};

/// Writes aggregates of one period.
pub(crate) struct HourWriter {
    pub(super) period: TimeRange,
    encoder: HourEncoder,
}

impl HourWriter {
    pub(crate) fn new(period: i64) -> Self {
        let first_day = period * PERIOD_DAYS;
        let period = day_range(first_day).union(day_range(first_day + PERIOD_DAYS - 1));
        Self { period, encoder: HourEncoder::new(period.start().as_ms(), PERIOD_DAYS as usize) }
    }

    /// Adds the ascending aggregates of a series, if it has any.
    pub(crate) fn add(&mut self, labels: &Labels, hours: &[Hour], output: &mut Output) -> Result<(), MergeError> {
        Ok(output.add_hours(labels, hours, &mut self.encoder, self.period)?)
    }
}

/// Writes the aggregates of raw floats, together with those that are kept from earlier.
pub(super) struct Aggregate {
    writer: HourWriter,
    /// The filters of the days without raw floats. Other days are aggregated again when their runs have been filtered.
    filters: Vec<DayFilter>,
    hours: Vec<Hour>,
    samples: Samples,
    /// The metrics that have native histograms in the runs.
    pub(super) histogram_metrics: BTreeSet<String>,
}

impl Aggregate {
    pub(super) fn new(period: i64, filter: &Filter) -> Self {
        Self {
            writer: HourWriter::new(period),
            filters: filter.raw_gone_days.iter().map(|day| filter.of_day(*day)).collect(),
            hours: Vec::new(),
            samples: Samples::new(),
            histogram_metrics: BTreeSet::new(),
        }
    }
}

impl Convert for Aggregate {
    fn add(&mut self, series: &Series, output: &mut Output) -> Result<usize, MergeError> {
        let labels = &series.labels;
        series.read_hours(self.writer.period, &mut self.hours, &mut self.samples)?;
        let read = self.samples.len() + self.hours.iter().map(|hour| hour.count as usize).sum::<usize>();
        if !self.samples.is_empty() && !self.histogram_metrics.contains(labels.metric()) {
            self.histogram_metrics.insert(labels.metric().to_owned());
        }
        for removed in self.filters.iter().flat_map(|filter| filter.removed(labels)) {
            self.hours.retain(|hour| !removed.overlaps(hour.range()));
        }
        self.writer.add(labels, &self.hours, output)?;
        Ok(read)
    }
}
