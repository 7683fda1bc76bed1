//! Operations on each series of an instant vector.

mod labels;
mod scalar_operation;
pub(crate) mod sort;

use std::sync::Arc;

use model::{CompensatedSum, Histogram};
use promql::Span;
use series::QueryError;

use crate::annotation::AnnotationKind;
use crate::arithmetic::{MathFunction, max, min, round};
use crate::date::DatePart;
use crate::grid::Grid;
use crate::identity::{Identity, Naming};
use crate::ledger::Record;
use crate::scalar::{Scalar, ScalarExpr, StageId, seconds};
use crate::table::{ABSENT, HistogramAt, RowMut, Table, is_present};
use crate::unique::Unique;
use crate::watch::Reservation;

pub(crate) use labels::{LabelJoin, LabelReplace};
pub(crate) use scalar_operation::WithScalar;

/// An operation on each series of an instant vector.
#[derive(Clone, Debug)]
pub(crate) enum RowOp {
    /// A function of one float.
    Math(MathFunction),
    /// `round`
    Round(ScalarExpr),
    /// `clamp`, `clamp_min` and `clamp_max`: the minimum and the maximum.
    Clamp(ScalarExpr, ScalarExpr),
    /// A part of the date of a timestamp.
    Date(DatePart),
    /// The time of the step: `timestamp` of anything but a selector.
    Time,
    /// No result: `start_timestamp` of anything but a selector.
    Nothing,
    /// The unary minus.
    Negate,
    /// A number derived from a histogram.
    Histogram(HistogramFunction),
    /// An operator between a vector and a scalar.
    WithScalar(WithScalar),
    LabelReplace(Arc<LabelReplace>),
    LabelJoin(Arc<LabelJoin>),
    /// Keeps all values, except that histograms may be dropped. The annotation is always added.
    Pass {
        only_floats: bool,
        annotation: Option<(Span, AnnotationKind)>,
    },
    /// Repeats the only step at every step.
    Repeat,
}

/// A number derived from a histogram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HistogramFunction {
    Count,
    Sum,
    Avg,
    Stddev,
    Stdvar,
}

/// The properties of the query that operations depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VectorContext<'a> {
    /// The steps of the result.
    pub(crate) grid: Grid,
    pub(crate) naming: Naming,
    /// The values of [`RowOp::scalars`].
    pub(crate) scalars: &'a [Scalar],
}

impl HistogramFunction {
    pub(crate) fn find(name: &str) -> Option<Self> {
        Some(match name {
            "histogram_count" => Self::Count,
            "histogram_sum" => Self::Sum,
            "histogram_avg" => Self::Avg,
            "histogram_stddev" => Self::Stddev,
            "histogram_stdvar" => Self::Stdvar,
            _ => return None,
        })
    }

    fn apply(self, histogram: &Histogram) -> f64 {
        match self {
            Self::Count => histogram.count,
            Self::Sum => histogram.sum,
            Self::Avg => histogram.sum / histogram.count,
            Self::Stddev => variance(histogram).sqrt(),
            Self::Stdvar => variance(histogram),
        }
    }
}

/// The variance of the observations, assuming that each is in the middle of its bucket: the arithmetic mean for custom
/// buckets, the geometric mean for exponential ones, 0 for the zero bucket.
fn variance(histogram: &Histogram) -> f64 {
    let mean = histogram.sum / histogram.count;
    let mut squares = CompensatedSum::default();
    for bucket in histogram.buckets().filter(|bucket| bucket.count != 0.0) {
        let middle = if histogram.has_custom_buckets() {
            (bucket.upper + bucket.lower) / 2.0
        } else if bucket.lower <= 0.0 && bucket.upper >= 0.0 {
            0.0
        } else {
            let middle = (bucket.upper * bucket.lower).sqrt();
            if bucket.upper < 0.0 { -middle } else { middle }
        };
        let delta = middle - mean;
        squares.add(bucket.count * delta * delta);
    }
    squares.total() / histogram.count
}

impl RowOp {
    /// The scalars that it depends on.
    pub(crate) fn scalars(&self) -> Vec<&ScalarExpr> {
        match self {
            Self::Round(scalar) => vec![scalar],
            Self::Clamp(least, largest) => vec![least, largest],
            Self::WithScalar(operation) => vec![&operation.scalar],
            _ => Vec::new(),
        }
    }

    /// The stages that must finish first.
    pub(crate) fn needs(&self, needs: &mut Vec<StageId>) {
        self.scalars().into_iter().for_each(|scalar| scalar.needs(needs));
    }

    /// Adds annotations that do not depend on the series.
    pub(crate) fn annotation(&self) -> Option<(Span, &AnnotationKind)> {
        match self {
            Self::Pass { annotation: Some((span, annotation)), .. } => Some((*span, annotation)),
            _ => None,
        }
    }

    /// Whether it sets a label.
    pub(crate) fn sets_label(&self) -> bool {
        matches!(self, Self::LabelReplace(_) | Self::LabelJoin(_))
    }

    /// Whether two series may get the same labels, which is an error if both have a value at a step.
    pub(crate) fn may_merge_series(&self, naming: Naming) -> bool {
        match self {
            Self::LabelReplace(_) | Self::LabelJoin(_) => true,
            Self::Nothing | Self::Pass { .. } | Self::Repeat => false,
            Self::WithScalar(operation) if !operation.drops_name() => false,
            _ => naming == Naming::Eager,
        }
    }

    /// Applies the operation to all series.
    ///
    /// # Errors
    /// If `memory` can't grow by what it adds to the table.
    pub(crate) fn apply(
        &self,
        table: &mut Table,
        context: VectorContext<'_>,
        record: &mut Record,
        unique: &mut Unique,
        memory: &mut Reservation,
    ) -> Result<(), QueryError> {
        let VectorContext { grid, naming, scalars } = context;
        let scalar = |at: usize| scalars.get(at).unwrap_or(&Scalar::Constant(f64::NAN));
        match self {
            Self::Math(function) => map(table, naming, |_, value| function.apply(value)),
            Self::Round(_) => map(table, naming, |step, value| round(value, scalar(0).at(step))),
            Self::Clamp(..) => map(table, naming, |step, value| {
                let least = scalar(0).at(step);
                let largest = scalar(1).at(step);
                if largest < least { ABSENT } else { max(least, min(largest, value)) }
            }),
            Self::Date(part) => map(table, naming, |_, value| part.of_seconds(value)),
            Self::Time => times(table, grid, naming),
            Self::Nothing => *table = Table::new(),
            Self::Negate => negate(table, naming),
            Self::Histogram(function) => histogram_numbers(table, *function, grid, naming),
            Self::WithScalar(operation) => operation.apply(table, scalar(0), naming, record),
            Self::LabelReplace(operation) => operation.apply(table, memory)?,
            Self::LabelJoin(operation) => operation.apply(table, memory)?,
            Self::Pass { only_floats, .. } => {
                if *only_floats {
                    table.change(|row| row.histograms.clear());
                }
            }
            Self::Repeat => {
                let value_bytes = if table.has_only_floats() { size_of::<f64>() } else { size_of::<HistogramAt>() };
                memory.add(table.len().saturating_mul(grid.len() * value_bytes))?;
                *table = repeat(table, grid);
            }
        }
        match self {
            // These operations build new labels, from which the original names can't be restored.
            Self::LabelReplace(_) | Self::LabelJoin(_) => unique.see_changed(table),
            _ if self.may_merge_series(naming) => unique.see(table),
            _ => {}
        }
        Ok(())
    }
}

/// Changes all floats; histograms are dropped, and so are floats that become [`ABSENT`].
fn map(table: &mut Table, naming: Naming, change: impl Fn(usize, f64) -> f64) {
    table.change(|row| {
        row.histograms.clear();
        row.id.drop_name(naming);
        for (at, value) in row.floats.iter_mut().enumerate() {
            if is_present(*value) {
                *value = change(row.first + at, *value);
            }
        }
    });
}

fn negate(table: &mut Table, naming: Naming) {
    table.change(|row: RowMut<'_>| {
        row.id.drop_name(naming);
        for value in row.floats.iter_mut().filter(|value| is_present(**value)) {
            *value = -*value;
        }
        for (_, histogram) in row.histograms {
            Arc::make_mut(histogram).multiply(-1.0);
        }
    });
}

/// New series with a float at each step at which the old ones have a value.
fn rebuild(table: &mut Table, grid: Grid, mut change: impl FnMut(crate::table::Row<'_>, &mut [f64]) -> Identity) {
    let mut changed = Table::new();
    for row in table.rows() {
        let mut new = changed.start_row(grid.len());
        let id = change(row, new.floats());
        new.finish(id);
    }
    *table = changed;
}

fn times(table: &mut Table, grid: Grid, naming: Naming) {
    rebuild(table, grid, |row, floats| {
        row.present_steps().for_each(|step| floats[step] = seconds(grid.time(step)));
        let mut id = row.id.clone();
        id.drop_name(naming);
        id
    });
}

fn histogram_numbers(table: &mut Table, function: HistogramFunction, grid: Grid, naming: Naming) {
    rebuild(table, grid, |row, floats| {
        for (step, histogram) in row.histograms {
            floats[*step as usize] = function.apply(histogram);
        }
        let mut id = row.id.clone();
        id.drop_name(naming);
        id
    });
}

fn repeat(table: &Table, grid: Grid) -> Table {
    let mut repeated = Table::new();
    for row in table.rows() {
        let mut new = repeated.start_row(grid.len());
        if let Some((_, value)) = row.present_floats().next() {
            new.floats().fill(value);
        } else if let Some((_, histogram)) = row.histograms.first() {
            (0..grid.len()).for_each(|step| new.push_histogram(step, histogram.clone()));
        }
        new.finish(row.id.clone());
    }
    repeated
}
