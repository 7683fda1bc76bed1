//! Reads the values of a series at each step from its samples.

mod instant;
mod smoothed;
mod statistics;

use model::{STALE_NAN, Sample, Timestamp, Value};
use promql::Span;
use promql::ast::Extension;
use series::{Hour, HourFields, QueryError, Samples};

use crate::grid::Grid;
use crate::identity::{Identity, Naming};
use crate::ledger::Record;
use crate::range::{Frames, RangeCall};
use crate::scalar::Scalar;
use crate::table::Table;
use crate::within_hour::Shape;

pub(crate) use statistics::statistics_of;

/// The time that a selector reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Reference {
    /// This many ms before the step.
    Offset(i64),
    /// A fixed time.
    At(i64),
}

impl Reference {
    pub(crate) fn time(self, step_time: i64) -> i64 {
        match self {
            Self::Offset(offset) => step_time.saturating_sub(offset),
            Self::At(time) => time,
        }
    }
}

/// How values are read from the samples of each series.
#[derive(Clone, Debug)]
pub(crate) enum Reader {
    /// The newest sample.
    Instant { reference: Reference, lookback: i64, what: Reading },
    /// Interpolated between the neighbouring samples: `smoothed`.
    Smoothed { reference: Reference, lookback: i64, span: Span },
    /// The result of a range function.
    Range(RangeCall),
}

/// Which part of a sample is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reading {
    Value,
    /// Its time, in seconds.
    Time,
    /// Its start timestamp in seconds; 0 if it is unknown.
    StartTime,
    /// Its timestamp in ms; histograms are an error.
    InfoTime,
}

/// The properties of the query that reading depends on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadContext<'a> {
    pub(crate) grid: Grid,
    pub(crate) naming: Naming,
    /// The arguments of a range function other than the range.
    pub(crate) args: &'a [Scalar],
    /// Whether samples come from storage: those of subqueries are counted there.
    pub(crate) is_storage: bool,
    /// If floats are read as aggregates: one for each float of the series that is no staleness marker.
    pub(crate) hours: Option<&'a [Hour]>,
    /// Whether the samples within these aggregates are estimated.
    pub(crate) is_approximate: bool,
}

impl Reader {
    /// How far, in ms, it reads before a time (exclusive) and after it.
    fn reach(&self) -> (i64, i64) {
        match self {
            Self::Instant { lookback, .. } => (*lookback, 0),
            Self::Smoothed { lookback, .. } => (*lookback, *lookback),
            Self::Range(call) => {
                let before = call.lookback_if(call.extension.is_some());
                let after = call.lookback_if(call.extension == Some(Extension::Smoothed));
                (call.range.saturating_add(before), after)
            }
        }
    }

    /// The length of the window in ms, if it reads more than the newest sample.
    pub(crate) fn window_ms(&self) -> Option<i64> {
        let (before, after) = self.reach();
        (!matches!(self, Self::Instant { .. })).then(|| before.saturating_add(after))
    }

    /// Whether it reads the same range of samples at every step.
    pub(crate) fn has_fixed_range(&self) -> bool {
        matches!(self, Self::Range(RangeCall { reference: Reference::At(_), .. }))
    }

    /// The first and last ms of the samples that are needed for steps between two times.
    pub(crate) fn time_range(&self, reference: Reference, first: i64, last: i64) -> (i64, i64) {
        let (before, after) = self.reach();
        let first = reference.time(first);
        let last = reference.time(last);
        (first.saturating_sub(before).saturating_add(1), last.saturating_add(after))
    }

    /// What it reads of an aggregate; `None` if it needs raw samples.
    pub(crate) fn hour_fields(&self, is_approximate: bool) -> Option<HourFields> {
        let (fields, shape) = match self {
            Self::Instant { .. } => (HourFields::LAST, Shape::Fitted),
            Self::Range(call) if call.extension.is_none() => (call.function.hour_fields()?, call.function.shape()),
            Self::Range(_) | Self::Smoothed { .. } => return None,
        };
        Some(if is_approximate { fields | shape.fields() } else { fields })
    }

    /// Whether staleness markers affect the result. Other readers ignore them.
    pub(crate) fn sees_staleness(&self) -> bool {
        matches!(self, Self::Instant { .. })
    }

    /// Adds the values of a series to a table.
    ///
    /// # Errors
    /// If the function does not support the samples.
    pub(crate) fn read(
        &self,
        id: Identity,
        samples: &Samples,
        context: ReadContext<'_>,
        frames: &mut Frames,
        table: &mut Table,
        record: &mut Record,
    ) -> Result<(), QueryError> {
        match self {
            Self::Instant { reference, lookback, what } => {
                instant::read(id, samples, *reference, *lookback, *what, context, table)
            }
            Self::Smoothed { reference, lookback, span } => {
                let selector = smoothed::Selector { reference: *reference, lookback: *lookback, span: *span };
                smoothed::read(id, samples, selector, context.grid, table, record);
                Ok(())
            }
            Self::Range(call) => call.read(id, samples, context, frames, table, record),
        }
    }
}

/// The first position from `at` on whose time is after `bound`.
#[inline]
pub(crate) fn advance(times: &[i64], mut at: usize, bound: i64) -> usize {
    // It is usually near, but steps of hours skip many samples at once.
    const NEAR: usize = 16;
    let near = times.len().min(at + NEAR);
    while at < near && times[at] <= bound {
        at += 1;
    }
    if at == near { at + times[at..].partition_point(|time| *time <= bound) } else { at }
}

/// Makes the last values of aggregates, and their staleness markers, the floats of a series. Keeps the aggregates that have values.
pub(crate) fn add_last_values(hours: &mut Vec<Hour>, samples: &mut Samples) {
    if hours.iter().all(|hour| hour.count > 0 && hour.stale_ms.is_none() && hour.last.start_ms == 0) {
        samples.float_times.extend(hours.iter().map(|hour| hour.last.time_ms));
        samples.floats.extend(hours.iter().map(|hour| hour.last.value));
        return;
    }
    let float = |time_ms, value| Sample { timestamp: Timestamp(time_ms), value: Value::Float(value) };
    for Hour { count, last, stale_ms, .. } in &*hours {
        if *count > 0 {
            samples.push(&float(last.time_ms, last.value), last.start_ms);
        }
        stale_ms.iter().for_each(|time_ms| samples.push(&float(*time_ms, STALE_NAN), 0));
    }
    hours.retain(|hour| hour.count > 0);
}

/// Removes staleness markers.
pub(crate) fn remove_stale(samples: &mut Samples) {
    // Markers are rare. Counting NaNs is vectorized, which a search is not.
    let nan_count = samples.floats.iter().filter(|value| value.is_nan()).count();
    if nan_count > 0 && samples.floats.iter().any(|value| model::is_stale(*value)) {
        let keep: Vec<bool> = samples.floats.iter().map(|value| !model::is_stale(*value)).collect();
        retain(&mut samples.floats, &keep);
        retain(&mut samples.float_times, &keep);
        retain(&mut samples.float_starts, &keep);
    }
    if samples.histograms.iter().any(|histogram| histogram.is_stale()) {
        let keep: Vec<bool> = samples.histograms.iter().map(|histogram| !histogram.is_stale()).collect();
        retain(&mut samples.histograms, &keep);
        retain(&mut samples.histogram_times, &keep);
        retain(&mut samples.histogram_starts, &keep);
    }
}

fn retain<T>(column: &mut Vec<T>, keep: &[bool]) {
    let mut keep = keep.iter();
    column.retain(|_| keep.next().copied().unwrap_or(true));
}
