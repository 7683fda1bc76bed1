//! `changes` and `resets`.

use std::sync::Arc;

use model::Histogram;
use promql::ast::Extension;

use super::RangeCall;
use super::window::{Outcome, Points, Window};
use series::start_time::{SampleStart, is_reset};

/// The number of changes of the value.
pub(super) fn changes(call: &RangeCall, window: &Window<'_>) -> Outcome {
    count(
        call,
        window,
        |values, at| {
            let before = values.values[at - 1];
            let now = values.values[at];
            now != before && !(now.is_nan() && before.is_nan())
        },
        |histograms, at| !histograms.values[at].equals(&histograms.values[at - 1]),
    )
}

/// The number of counter resets.
pub(super) fn resets(call: &RangeCall, window: &Window<'_>) -> Outcome {
    let starts_again = |before, now| call.use_start_times && is_reset(before, now);
    count(
        call,
        window,
        |floats, at| {
            floats.values[at] < floats.values[at - 1] || starts_again(began(floats, at - 1), began(floats, at))
        },
        |histograms, at| {
            starts_again(began(histograms, at - 1), began(histograms, at))
                || histograms.values[at].is_reset_after(&histograms.values[at - 1])
        },
    )
}

fn began<T>(points: &Points<'_, T>, at: usize) -> SampleStart {
    SampleStart { time: points.times[at], start: points.start(at) }
}

/// Counts the samples for which a predicate holds, given the samples and the position of a sample that directly follows
/// one of the same type; and the changes between floats and histograms.
fn count(
    call: &RangeCall,
    window: &Window<'_>,
    float_counts: impl Fn(&Points<'_, f64>, usize) -> bool,
    histogram_counts: impl Fn(&Points<'_, Arc<Histogram>>, usize) -> bool,
) -> Outcome {
    let Some((floats, histograms)) = from_anchor(call, window) else { return Outcome::Nothing };
    let mut float = 0;
    let mut histogram = 0;
    let mut last_is_float = None;
    let mut count = 0u64;
    while float < floats.len() || histogram < histograms.len() {
        let is_float = match (floats.times.get(float), histograms.times.get(histogram)) {
            (Some(float), Some(histogram)) => float < histogram,
            (float, _) => float.is_some(),
        };
        let counts = match last_is_float {
            None => false,
            Some(last) if last != is_float => true,
            Some(true) => float_counts(&floats, float),
            Some(false) => histogram_counts(&histograms, histogram),
        };
        count += u64::from(counts);
        last_is_float = Some(is_float);
        if is_float {
            float += 1;
        } else {
            histogram += 1;
        }
    }
    Outcome::Float(count as f64)
}

/// The samples of a range and, if it is `anchored`, the last sample before it. `None` if the range itself has no
/// samples.
fn from_anchor<'a>(call: &RangeCall, window: &Window<'a>) -> Option<(Points<'a, f64>, Points<'a, Arc<Histogram>>)> {
    let floats = window.floats;
    let histograms = window.histograms;
    if call.extension != Some(Extension::Anchored) {
        return Some((floats, histograms));
    }
    let before = |times: &[i64]| times.partition_point(|time| *time <= window.start);
    let float = before(floats.times);
    let histogram = before(histograms.times);
    if float == floats.len() && histogram == histograms.len() {
        return None;
    }
    let time = |times: &[i64], at: usize| at.checked_sub(1).map(|at| times[at]);
    let float_time = time(floats.times, float);
    let histogram_time = time(histograms.times, histogram);
    Some(match (float_time, histogram_time) {
        (None, None) => (floats, histograms),
        (Some(_), _) if float_time >= histogram_time => (floats.skip(float - 1), histograms.skip(histogram)),
        _ => (floats.skip(float), histograms.skip(histogram - 1)),
    })
}
