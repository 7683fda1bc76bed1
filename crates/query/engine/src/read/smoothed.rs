//! Interpolated values: `smoothed` on an instant selector.

use std::ops::Range;
use std::sync::Arc;

use model::{CounterReset, Histogram};
use promql::Span;
use series::Samples;

use super::{Reference, advance};
use crate::annotation::AnnotationKind;
use crate::grid::Grid;
use crate::identity::Identity;
use crate::ledger::Record;
use crate::range::interpolate::{Point, interpolate, interpolate_histograms};
use crate::table::Table;
use crate::tally::{MemoryUse, histogram_weight};

/// An instant selector with `smoothed`.
#[derive(Clone, Copy)]
pub(super) struct Selector {
    pub(super) reference: Reference,
    pub(super) lookback: i64,
    pub(super) span: Span,
}

/// Adds the value of a series at each step: that of the sample at that time, or interpolated between its neighbours, or
/// that of the sample before. Only samples within the lookback delta on either side count.
pub(super) fn read(
    id: Identity,
    samples: &Samples,
    selector: Selector,
    grid: Grid,
    table: &mut Table,
    record: &mut Record,
) {
    let Selector { reference, lookback, span } = selector;
    let metric = id.metric().to_owned();
    let mut row = table.start_row(grid.len());
    let mut memory_use = MemoryUse::default();
    let mut float = (0, 0);
    let mut histogram = (0, 0);
    for (step, time) in grid.times().enumerate() {
        let at = reference.time(time);
        let oldest = at.saturating_sub(lookback);
        let newest = at.saturating_add(lookback);
        let last = (float.1, histogram.1);
        for (times, bounds) in [(&samples.float_times, &mut float), (&samples.histogram_times, &mut histogram)] {
            *bounds = (advance(times, bounds.0, oldest), advance(times, bounds.1, newest));
        }
        let floats = float.0..float.1;
        let histograms = histogram.0..histogram.1;
        let weigh = |range: Range<usize>| samples.histograms[range].iter().map(|value| weight(value)).sum::<u64>();
        memory_use.rest = floats.len() as u64 + weigh(histograms.clone());
        record.smoothed += (float.1 - last.0.max(float.0)) as u64 + weigh(last.1.max(histogram.0)..histogram.1);
        memory_use.peak = memory_use.peak.max(memory_use.rest);
        match (floats.is_empty(), histograms.is_empty()) {
            (true, true) => {}
            (false, false) => record.annotations.add(span, AnnotationKind::MixedFloatsHistograms, &metric),
            (false, true) => {
                let times = &samples.float_times[floats.clone()];
                let values = &samples.floats[floats];
                if let Some(value) = float_at(times, values, at) {
                    row.set(step, value);
                }
            }
            (true, false) => {
                let times = &samples.histogram_times[histograms.clone()];
                let values = &samples.histograms[histograms];
                if let Some(value) = histogram_at(times, values, at, span, &metric, record) {
                    row.push_histogram(step, value);
                }
            }
        }
    }
    record.memory_use.then(memory_use);
    row.finish(id);
}

fn weight(histogram: &Histogram) -> u64 {
    histogram_weight(histogram.size_bytes())
}

fn float_at(times: &[i64], values: &[f64], at: i64) -> Option<f64> {
    let next = times.partition_point(|time| *time < at);
    if times.get(next) == Some(&at) {
        return Some(values[next]);
    }
    let before = next.checked_sub(1)?;
    let Some(after) = times.get(next) else { return Some(values[before]) };
    Some(interpolate(
        Point { time: times[before], value: values[before] },
        Point { time: *after, value: values[next] },
        at,
        false,
    ))
}

fn histogram_at(
    times: &[i64],
    values: &[Arc<Histogram>],
    at: i64,
    span: Span,
    metric: &str,
    record: &mut Record,
) -> Option<Arc<Histogram>> {
    let next = times.partition_point(|time| *time < at);
    if times.get(next) == Some(&at) {
        return Some(values[next].clone());
    }
    let before = next.checked_sub(1)?;
    let previous = &values[before];
    let Some(after) = times.get(next) else {
        // The sample's reset hint is about the preceding sample, so it does not apply to the copy.
        let executed = Histogram { counter_reset: CounterReset::Unknown, ..(**previous).clone() };
        return Some(Arc::new(executed));
    };
    let following = &values[next];
    if previous.has_custom_buckets() != following.has_custom_buckets() {
        record.annotations.add(span, AnnotationKind::MixedExponentialCustom, metric);
        return None;
    }
    // Unless both are marked as gauges, they are treated as counters.
    let is_gauge = [previous, following].iter().all(|value| value.counter_reset == CounterReset::Gauge);
    let from = Point { time: times[before], value: &**previous };
    let to = Point { time: *after, value: &**following };
    let interpolated = interpolate_histograms(from, to, at, !is_gauge, span, &mut record.annotations);
    match interpolated {
        Ok(histogram) => Some(Arc::new(histogram)),
        Err(_) => {
            record.annotations.add(span, AnnotationKind::MixedExponentialCustom, metric);
            None
        }
    }
}
