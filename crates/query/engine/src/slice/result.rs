//! The result of a slice.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use foldhash::fast::RandomState;
use model::{Histogram, Labels};

use super::Steps;
use crate::table::{ABSENT, is_present};
use crate::{Matrix, MatrixSeries, SliceAnnotation, Statistics};

/// The result of some steps of a query.
#[derive(Clone, Debug)]
pub struct SliceResult {
    /// The steps.
    pub steps: Steps,
    /// The series with values, without duplicate labels.
    pub series: Vec<SliceSeries>,
    /// The annotations.
    pub annotations: Vec<SliceAnnotation>,
    /// [`Statistics::queryable_samples`] and [`Statistics::samples_read`] of each step.
    pub samples_by_step: Vec<(u64, u64)>,
    /// [`Statistics::samples_read`].
    pub samples_read: u64,
    /// [`Statistics::series_touched`].
    pub series_touched: u64,
    /// [`Statistics::peak_samples`].
    pub peak_samples: u64,
}

/// A series of a slice. Steps are positions in the slice.
#[derive(Clone, Debug, Default)]
pub struct SliceSeries {
    /// Its labels.
    pub labels: Labels,
    /// The step of its first float.
    pub first_step: usize,
    /// A float for each step from there on; the staleness marker where there is none.
    pub floats: Vec<f64>,
    /// Its histograms, ascending by step.
    pub histograms: Vec<(usize, Arc<Histogram>)>,
}

impl SliceResult {
    pub(super) fn new(
        steps: Steps,
        matrix: &Matrix,
        annotations: Vec<SliceAnnotation>,
        statistics: &Statistics,
    ) -> Self {
        let by_step = statistics.queryable_samples_by_step.iter().zip(&statistics.samples_read_by_step);
        let mut series = Vec::with_capacity(matrix.len());
        series.extend(matrix.iter().map(|series| SliceSeries::new(series, steps)));
        Self {
            steps,
            series,
            annotations,
            samples_by_step: by_step.map(|((_, queryable), (_, read))| (*queryable, *read)).collect(),
            samples_read: statistics.samples_read,
            series_touched: statistics.series_touched,
            peak_samples: statistics.peak_samples,
        }
    }

    /// Whether it has the result of these steps. That of fewer steps can't be derived if there are annotations, which do not say at
    /// which steps they occurred.
    pub fn answers(&self, steps: Steps) -> bool {
        self.steps == steps || self.annotations.is_empty() && self.steps.positions_of(steps).is_some()
    }

    /// The result of `steps`: the last of them are those of `newer`, and this result [answers](Self::answers) the others. It has the
    /// annotations of `newer`. Its totals are the sums of both, and thus upper bounds.
    pub fn continued(&self, steps: Steps, newer: &Self) -> Self {
        let count = steps.count - newer.steps.count;
        let taken = self.steps.positions_of(steps.part(0..count)).expect("the result answers the steps");
        let mut series: Vec<_> = self.series.iter().filter_map(|series| series.part(&taken)).collect();
        let positions: HashMap<Labels, usize, RandomState> =
            series.iter().map(|it| it.labels.clone()).zip(0..).collect();
        for later in &newer.series {
            let at = positions.get(&later.labels).copied().unwrap_or(series.len());
            if at == series.len() {
                series.push(SliceSeries { labels: later.labels.clone(), ..SliceSeries::default() });
            }
            series[at].append(count, later);
        }
        let samples_by_step =
            self.samples_by_step.iter().take(taken.end).skip(taken.start).chain(&newer.samples_by_step);
        Self {
            steps,
            series,
            annotations: newer.annotations.clone(),
            samples_by_step: samples_by_step.copied().collect(),
            samples_read: self.samples_read + newer.samples_read,
            series_touched: self.series_touched + newer.series_touched,
            peak_samples: self.peak_samples + newer.peak_samples,
        }
    }

    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        let annotations = self.annotations.iter().map(|it| size_of_val(it) + it.message.len() + it.position.len());
        let series = self.series.iter().map(SliceSeries::size_bytes);
        size_of::<Self>() + size_of_val(self.samples_by_step.as_slice()) + annotations.chain(series).sum::<usize>()
    }
}

impl SliceSeries {
    fn new(series: MatrixSeries, steps: Steps) -> Self {
        let step_at = |time_ms: i64| ((time_ms - steps.first_ms) / steps.step_ms) as usize;
        let first_step = series.floats.first().map_or(0, |(time_ms, _)| step_at(*time_ms));
        let end = series.floats.last().map_or(0, |(time_ms, _)| step_at(*time_ms) + 1);
        let mut floats = vec![ABSENT; end - first_step];
        if floats.len() == series.floats.len() {
            floats.iter_mut().zip(&series.floats).for_each(|(float, (_, value))| *float = *value);
        } else {
            series.floats.iter().for_each(|(time_ms, value)| floats[step_at(*time_ms) - first_step] = *value);
        }
        let histograms = series.histograms.into_iter().map(|(time_ms, histogram)| (step_at(time_ms), histogram));
        Self { labels: series.labels, first_step, floats, histograms: histograms.collect() }
    }

    /// The values of some steps, which are counted from the first of them; `None` if there are none.
    fn part(&self, steps: &Range<usize>) -> Option<Self> {
        let within = |step: usize| step.saturating_sub(self.first_step).min(self.floats.len());
        let floats = self.floats[within(steps.start)..within(steps.end)].to_vec();
        let histograms = self.histograms.iter().filter(|(step, _)| steps.contains(step));
        let histograms: Vec<_> = histograms.map(|(step, histogram)| (step - steps.start, histogram.clone())).collect();
        let has_values = !histograms.is_empty() || floats.iter().any(|value| is_present(*value));
        let first_step = self.first_step.saturating_sub(steps.start).min(steps.len());
        has_values.then(|| Self { labels: self.labels.clone(), first_step, floats, histograms })
    }

    /// Adds the values of a slice that begins at a later step.
    fn append(&mut self, step: usize, later: &Self) {
        if self.floats.is_empty() {
            self.first_step = step + later.first_step;
        }
        let start = step + later.first_step - self.first_step;
        self.floats.reserve_exact(start + later.floats.len() - self.floats.len());
        self.floats.resize(start, ABSENT);
        self.floats.extend_from_slice(&later.floats);
        self.histograms.extend(later.histograms.iter().map(|(own, histogram)| (step + own, histogram.clone())));
    }

    fn size_bytes(&self) -> usize {
        let histograms: usize = self.histograms.iter().map(|(_, histogram)| histogram.size_bytes() + 16).sum();
        size_of::<Self>() + self.labels.size_bytes() + size_of_val(self.floats.as_slice()) + histograms
    }
}
