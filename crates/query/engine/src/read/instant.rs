//! The newest sample at each step.

use model::is_stale;
use series::{Edge, Hour, QueryError, Samples};

use super::{ReadContext, Reading, Reference, advance};
use crate::identity::{Identity, in_braces};
use crate::scalar::seconds;
use crate::table::Table;
use crate::within_hour::{Estimate, Shape};

/// Adds the value of a series' newest sample at each step, unless the sample is too old or a staleness marker.
pub(super) fn read(
    mut id: Identity,
    samples: &Samples,
    reference: Reference,
    lookback: i64,
    what: Reading,
    context: ReadContext<'_>,
    table: &mut Table,
) -> Result<(), QueryError> {
    let grid = context.grid;
    let mut row = table.start_row(grid.len());
    if what == Reading::Value && samples.histograms.is_empty() && context.hours.is_none() {
        write_floats(samples, grid.times().map(|time| reference.time(time)), lookback, row.floats());
        row.finish(id);
        return Ok(());
    }
    let mut float = 0;
    let mut histogram = 0;
    let mut hours = context.hours.filter(|_| context.is_approximate).unwrap_or_default();
    for (step, time) in grid.times().enumerate() {
        let newest = reference.time(time);
        let oldest = newest.saturating_sub(lookback);
        float = advance(&samples.float_times, float, newest);
        histogram = advance(&samples.histogram_times, histogram, newest);
        let estimated = estimate(&mut hours, newest).filter(|sample| sample.time_ms > oldest);
        let float_time = estimated.map(|sample| sample.time_ms).or_else(|| before(&samples.float_times, float, oldest));
        let histogram_time = before(&samples.histogram_times, histogram, oldest);
        if histogram_time > float_time {
            let value = &samples.histograms[histogram - 1];
            if value.is_stale() {
                continue;
            }
            match what {
                Reading::Value => row.push_histogram(step, value.clone()),
                Reading::InfoTime => {
                    row.abandon();
                    let message =
                        format!("this should be an info metric, with float samples: {}", in_braces(&id.labels()));
                    return Err(QueryError::Execution(message));
                }
                Reading::Time => row.set(step, seconds(samples.histogram_times[histogram - 1])),
                Reading::StartTime => row.set(step, start_time(&samples.histogram_starts, histogram - 1)),
            }
        } else if let Some(sample) = estimated {
            let value = match what {
                Reading::Value => sample.value,
                Reading::InfoTime => sample.time_ms as f64,
                Reading::Time => seconds(sample.time_ms),
                Reading::StartTime => seconds(sample.start_ms),
            };
            row.set(step, value);
        } else if float_time.is_some() && !is_stale(samples.floats[float - 1]) {
            let value = match what {
                Reading::Value => samples.floats[float - 1],
                Reading::InfoTime => samples.float_times[float - 1] as f64,
                Reading::Time => seconds(samples.float_times[float - 1]),
                Reading::StartTime => start_time(&samples.float_starts, float - 1),
            };
            row.set(step, value);
        }
    }
    if matches!(what, Reading::Time | Reading::StartTime) {
        id.drop_name(context.naming);
    }
    row.finish(id);
    Ok(())
}

/// Writes the newest float up to each time. A staleness marker is written too, because it stands for no value.
fn write_floats(samples: &Samples, times: impl Iterator<Item = i64>, lookback: i64, row: &mut [f64]) {
    let mut end = 0;
    for (value, time) in row.iter_mut().zip(times) {
        end = advance(&samples.float_times, end, time);
        if before(&samples.float_times, end, time.saturating_sub(lookback)).is_some() {
            *value = samples.floats[end - 1];
        }
    }
}

/// The newest sample up to a time, if an aggregate has samples before and after it. Skips the aggregates that end earlier.
#[inline]
fn estimate(hours: &mut &[Hour], time_ms: i64) -> Option<Edge> {
    while let [hour, later @ ..] = *hours {
        if hour.last.time_ms > time_ms {
            return Estimate::new(hour, Shape::Fitted).newest(time_ms);
        }
        *hours = later;
    }
    None
}

/// The time before the position `at`, if it is after `oldest`.
fn before(times: &[i64], at: usize, oldest: i64) -> Option<i64> {
    times[..at].last().copied().filter(|time| *time > oldest)
}

fn start_time(starts: &[i64], at: usize) -> f64 {
    seconds(starts.get(at).copied().unwrap_or_default())
}
