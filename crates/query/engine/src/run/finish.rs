//! Builds the result of a query from the outcome of its plan.

use model::Labels;
use series::{Charge, QueryError};
use stdx::Clock;

use super::outputs::Charged;
use super::{Executed, RootOutput};
use crate::annotation::SliceAnnotation;
use crate::grid::Grid;
use crate::ledger::Counted;
use crate::matrix::Matrix;
use crate::plan::{Plan, Root};
use crate::query::{QueryRequest, QueryTimes};
use crate::result::{MatrixSeries, Value, VectorSample};
use crate::statistics::Statistics;
use crate::table::Table;
use crate::unique::same_labels;

/// The parts of a result that do not depend on the clock.
pub(crate) struct QueryOutput {
    pub(crate) value: Value,
    pub(crate) annotations: Vec<SliceAnnotation>,
    /// Whether the same steps may have another output as a part of a longer range.
    pub(crate) depends_on_range: bool,
    pub(crate) statistics: Statistics,
    pub(crate) charge: Charge,
}

/// Builds the result from the outcome of a plan.
///
/// # Errors
/// If two series of the result have the same labels at the same time, or the result is too big.
pub(crate) fn into_output(
    executed: Executed,
    plan: &Plan,
    request: &QueryRequest,
    max_samples: u64,
    clock: &Clock,
) -> Result<QueryOutput, QueryError> {
    let Executed { output, ledger, raw_reads } = executed;
    let mut raw_series = 0;
    let counted = if request.cost_limits.is_some() { Counted::All } else { Counted::Used };
    let settlement = ledger.settle(&plan.nodes, &plan.scopes, counted);
    let mut reads = settlement.reads;
    let mut peak_samples = settlement.peak_samples;
    if let Some((raw, series)) = raw_reads {
        raw_series = series;
        peak_samples = raw.queryable.iter().sum();
        reads.absorb(&raw);
    }
    if peak_samples > max_samples {
        return Err(QueryError::TooManySamples);
    }
    let grid = plan.scopes[0].grid;
    let by_step = |counts: &[u64]| grid.times().zip(counts.iter().copied()).collect();
    let mut statistics = Statistics {
        queryable_samples: reads.queryable.iter().sum(),
        samples_read: reads.new.iter().sum(),
        series_touched: settlement.series + raw_series,
        peak_samples,
        queryable_samples_by_step: by_step(&reads.queryable),
        samples_read_by_step: by_step(&reads.new),
        ..Statistics::default()
    };
    let value_grid = match plan.root {
        Root::Subquery(_, steps) => steps,
        _ => grid,
    };
    let before_sorting = clock.now();
    let value = into_value(output, request.times, value_grid, plan)?;
    statistics.timings.result_sort = clock.now().saturating_duration_since(before_sorting);
    let charge = request.budget.charge(size_bytes(&value), || "the result".to_owned())?;
    let annotations = settlement.annotations.word(&request.text);
    Ok(QueryOutput { value, annotations, depends_on_range: settlement.depends_on_range, statistics, charge })
}

fn into_value(output: RootOutput, times: QueryTimes, grid: Grid, plan: &Plan) -> Result<Value, QueryError> {
    let is_instant = matches!(times, QueryTimes::Instant(_));
    Ok(match output {
        RootOutput::String(text) => Value::String(text),
        RootOutput::Samples(mut series) => {
            series.sort_by(|a, b| a.labels.cmp(&b.labels));
            Value::Matrix(series.into_iter().collect())
        }
        RootOutput::Scalar(values) if is_instant => Value::Scalar(values.first().copied().unwrap_or(f64::NAN)),
        RootOutput::Scalar(values) => {
            let floats = grid.times().zip(values).collect();
            let series = MatrixSeries { labels: Labels::empty(), floats, histograms: Vec::new() };
            Value::Matrix(std::iter::once(series).collect())
        }
        RootOutput::Table(Charged { table, .. }) if is_instant && !matches!(plan.root, Root::Subquery(..)) => {
            Value::Vector(into_vector(&table)?)
        }
        RootOutput::Table(Charged { table, .. }) => Value::Matrix(Matrix::of_table(table, grid)?),
    })
}

/// The single value of each series.
fn into_vector(table: &Table) -> Result<Vec<VectorSample>, QueryError> {
    let mut vector = Vec::with_capacity(table.len());
    for row in table.rows() {
        let value = match row.present_floats().next() {
            Some((_, value)) => model::Value::Float(value),
            None => match row.histograms.first() {
                Some((_, histogram)) => model::Value::Histogram(histogram.clone()),
                None => continue,
            },
        };
        vector.push(VectorSample { labels: row.id.clone().into_labels(), value });
    }
    let mut all: Vec<&Labels> = vector.iter().map(|sample| &sample.labels).collect();
    all.sort_unstable();
    if all.windows(2).any(|pair| pair[0] == pair[1]) { Err(same_labels()) } else { Ok(vector) }
}

/// The approximate size of a result in memory.
pub(crate) fn size_bytes(value: &Value) -> u64 {
    let bytes = match value {
        Value::Scalar(_) => 8,
        Value::String(text) => text.len(),
        Value::Vector(vector) => vector.iter().map(|sample| sample.labels.size_bytes() + 32).sum(),
        Value::Matrix(matrix) => matrix.size_bytes(),
    };
    bytes as u64
}
