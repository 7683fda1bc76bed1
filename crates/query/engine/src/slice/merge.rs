//! Merges the results of slices.

use std::collections::{HashMap, VecDeque};
use std::ops::Range;

use foldhash::fast::RandomState;
use model::Labels;
use series::{Charge, QueryError};

use super::{SliceResult, SliceSeries, Steps};
use crate::grid::Grid;
use crate::identity::Identity;
use crate::table::{ABSENT, HistogramAt, Table, is_present};
use crate::{CostLimits, Matrix, QueryRequest, QueryResult, SliceAnnotation, Statistics, Value};

/// The result of a query so far. Slices are added in any order, and take no more memory here than in the result of the whole query.
#[derive(Debug)]
pub struct SliceMerge {
    steps: Steps,
    columns: HashMap<Labels, Column, RandomState>,
    /// The annotations by their messages, each with the step of its first slice and its position there.
    annotations: HashMap<String, ((usize, usize), SliceAnnotation), RandomState>,
    statistics: Statistics,
    max_samples: u64,
    cost_limits: CostLimits,
    charge: Charge,
}

/// The values of a series.
#[derive(Debug, Default)]
struct Column {
    /// The step of the first float.
    first: usize,
    floats: VecDeque<f64>,
    histograms: Vec<HistogramAt>,
}

impl SliceMerge {
    pub(super) fn new(steps: Steps, request: &QueryRequest, max_samples: u64) -> Result<Self, QueryError> {
        let zeros: Vec<(i64, u64)> = (0..steps.count).map(|at| (steps.time_ms(at), 0)).collect();
        Ok(Self {
            steps,
            columns: HashMap::default(),
            annotations: HashMap::default(),
            statistics: Statistics {
                queryable_samples_by_step: zeros.clone(),
                samples_read_by_step: zeros,
                ..Statistics::default()
            },
            max_samples,
            cost_limits: request.cost_limits.unwrap_or_default(),
            charge: request.budget.charge(0, String::new)?,
        })
    }

    /// Adds some steps from a result that [answers](SliceResult::answers) them. `None` if only the evaluation of the whole query can
    /// decide about its annotations or its limits.
    ///
    /// # Errors
    /// If the budget is exceeded.
    pub fn add(mut self, steps: Steps, result: &SliceResult) -> Result<Option<Self>, QueryError> {
        let taken = result.steps.positions_of(steps).expect("the result answers the steps");
        let first = self.steps.positions_of(steps).expect("a slice has steps of its query").start;
        self.add_counts(result, taken.clone(), first);
        if self.may_exceed_limits() || !self.add_annotations(&result.annotations, first) {
            return Ok(None);
        }
        let mut bytes = 0;
        for series in &result.series {
            bytes += self.add_series(series, &taken, first);
        }
        self.charge.grow(bytes as u64, || "the result".to_owned())?;
        Ok(Some(self))
    }

    /// Whether the totals of these results together are within the limits of the query.
    pub fn allows(mut self, results: [&SliceResult; 2]) -> bool {
        results.into_iter().for_each(|result| self.add_counts(result, 0..0, 0));
        !self.may_exceed_limits()
    }

    /// The result, once all steps are added. It has no timings.
    ///
    /// # Errors
    /// If the budget is exceeded.
    pub fn finish(self) -> Result<QueryResult, QueryError> {
        let Self { steps, columns, annotations, statistics, mut charge, .. } = self;
        let mut table = Table::new();
        for (labels, Column { first, floats, mut histograms }) in columns {
            histograms.sort_unstable_by_key(|(step, _)| *step);
            table.push_floats(Identity::new(labels), first, floats.into(), histograms);
        }
        let matrix = Matrix::of_table(table, Grid::range(steps.first_ms, steps.last_ms(), steps.step_ms))?;
        charge.resize(matrix.size_bytes() as u64, || "the result".to_owned())?;
        let mut annotations: Vec<_> = annotations.into_values().collect();
        annotations.sort_unstable_by_key(|(place, _)| *place);
        let annotations = annotations.iter().map(|(_, annotation)| annotation.render()).collect();
        Ok(QueryResult { value: Value::Matrix(matrix), annotations, statistics, charge })
    }

    /// Adds the counts of the steps `taken`, the first of which is step `first` of the query.
    fn add_counts(&mut self, result: &SliceResult, taken: Range<usize>, first: usize) {
        let all = &mut self.statistics;
        all.samples_read += result.samples_read;
        for (step, (queryable, read)) in result.samples_by_step.iter().enumerate() {
            if taken.contains(&step) {
                all.queryable_samples += queryable;
                all.queryable_samples_by_step[first + step - taken.start].1 = *queryable;
                all.samples_read_by_step[first + step - taken.start].1 = *read;
            }
        }
        all.series_touched += result.series_touched;
        all.peak_samples += result.peak_samples;
    }

    /// The sums over the slices are upper bounds of the counts of the whole query.
    fn may_exceed_limits(&self) -> bool {
        let Statistics { peak_samples, series_touched, samples_read, .. } = self.statistics;
        let exceeds = |count: u64, limit: u64| limit > 0 && count > limit;
        peak_samples > self.max_samples
            || exceeds(series_touched, self.cost_limits.series)
            || exceeds(samples_read, self.cost_limits.samples)
    }

    /// Returns false if slices have the same annotation at different positions, of which the whole query reports one.
    fn add_annotations(&mut self, annotations: &[SliceAnnotation], first: usize) -> bool {
        for (at, annotation) in annotations.iter().enumerate() {
            match self.annotations.get_mut(&annotation.message) {
                None => drop(self.annotations.insert(annotation.message.clone(), ((first, at), annotation.clone()))),
                Some((_, known)) if known.position != annotation.position => return false,
                Some((place, known)) => {
                    *place = (*place).min((first, at));
                    known.absorb(annotation.repeats);
                }
            }
        }
        true
    }

    /// Adds the values of the steps `taken`, and returns the number of bytes that this has allocated.
    fn add_series(&mut self, series: &SliceSeries, taken: &Range<usize>, first: usize) -> usize {
        let within = |step: usize| step.saturating_sub(series.first_step).min(series.floats.len());
        let floats = &series.floats[within(taken.start)..within(taken.end)];
        let has_floats = floats.iter().any(|value| is_present(*value));
        let mut histograms = series.histograms.iter().filter(|(step, _)| taken.contains(step)).peekable();
        if !has_floats && histograms.peek().is_none() {
            return 0;
        }
        let mut bytes = 0;
        let column = self.columns.entry(series.labels.clone()).or_insert_with(|| {
            bytes += series.labels.size_bytes() + size_of::<(Labels, Column)>();
            Column::default()
        });
        if has_floats {
            bytes += column.set(first + series.first_step.saturating_sub(taken.start), floats, self.steps.count);
        }
        for (step, histogram) in histograms {
            bytes += histogram.size_bytes() + size_of::<HistogramAt>();
            column.histograms.push(((first + step - taken.start) as u32, histogram.clone()));
        }
        bytes
    }
}

impl Column {
    /// Sets the floats from a step on, of `steps` in all. Returns the number of bytes that this has allocated.
    fn set(&mut self, step: usize, floats: &[f64], steps: usize) -> usize {
        if self.floats.is_empty() {
            self.first = step;
        }
        let first = self.first.min(step);
        let end = (self.first + self.floats.len()).max(step + floats.len());
        let capacity = self.floats.capacity();
        if end - first > capacity {
            self.floats.reserve_exact((capacity + capacity / 4).min(steps).max(end - first) - self.floats.len());
        }
        (first..self.first).for_each(|_| self.floats.push_front(ABSENT));
        self.floats.resize(end - first, ABSENT);
        self.first = first;
        self.floats.range_mut(step - first..).zip(floats).for_each(|(own, value)| *own = *value);
        (self.floats.capacity() - capacity) * size_of::<f64>()
    }
}
