//! Computes the hourly aggregates of a period.

use std::collections::BTreeSet;

use cluster_state::{PERIOD_DAYS, day_range};
use model::TimeRange;
use runs::{DayFilter, Filter};
use series::{Hour, HourEncoder, Samples, Series};

use super::{Convert, MergeError, Output};

/// Writes the aggregates of raw floats, and those that are kept from earlier.
pub(super) struct Aggregate {
    period: TimeRange,
    /// The filters of the days without raw floats. Other days are aggregated again when their runs have been filtered.
    filters: Vec<DayFilter>,
    encoder: HourEncoder,
    hours: Vec<Hour>,
    samples: Samples,
    /// The metrics that have native histograms in the runs.
    pub(super) histogram_metrics: BTreeSet<String>,
}

impl Aggregate {
    pub(super) fn new(period: i64, filter: &Filter) -> Self {
        let first_day = period * PERIOD_DAYS;
        let period = day_range(first_day).union(day_range(first_day + PERIOD_DAYS - 1));
        Self {
            period,
            filters: filter.raw_gone_days.iter().map(|day| filter.of_day(*day)).collect(),
            encoder: HourEncoder::new(period.start().as_ms(), PERIOD_DAYS as usize),
            hours: Vec::new(),
            samples: Samples::new(),
            histogram_metrics: BTreeSet::new(),
        }
    }
}

impl Convert for Aggregate {
    fn add(&mut self, series: &Series, output: &mut Output) -> Result<usize, MergeError> {
        let labels = &series.labels;
        series.read_hours(self.period, &mut self.hours, &mut self.samples)?;
        let read = self.samples.len() + self.hours.iter().map(|hour| hour.count as usize).sum::<usize>();
        if !self.samples.is_empty() && !self.histogram_metrics.contains(labels.metric()) {
            self.histogram_metrics.insert(labels.metric().to_owned());
        }
        for removed in self.filters.iter().flat_map(|filter| filter.removed(labels)) {
            self.hours.retain(|hour| !removed.overlaps(hour.range()));
        }
        output.add_hours(labels, &self.hours, &mut self.encoder, self.period)?;
        Ok(read)
    }
}
