//! Functions that aggregate the samples of a range.

use std::collections::VecDeque;

use model::CompensatedSum;
use series::Samples;

use super::SeriesAnnotations;
use super::frame::Frame;
use super::histogram_over_time;
use super::window::{Outcome, Window};
use crate::annotation::AnnotationKind;
use crate::mean::Mean;
use crate::quantile::quantile_of;
use crate::scalar::seconds;
use crate::table::NewRow;

/// The oldest sample.
pub(super) fn first(window: &Window<'_>) -> Outcome {
    let floats = &window.floats;
    let histograms = &window.histograms;
    match (floats.times.first(), histograms.times.first()) {
        (float, Some(histogram)) if float.is_none_or(|float| float >= histogram) => {
            Outcome::Histogram(histograms.values[0].clone())
        }
        _ => Outcome::Float(floats.values[0]),
    }
}

/// The newest sample.
pub(super) fn last(window: &Window<'_>) -> Outcome {
    let floats = &window.floats;
    let histograms = &window.histograms;
    match (floats.times.last(), histograms.times.last()) {
        (float, Some(histogram)) if float.is_none_or(|float| float <= histogram) => {
            Outcome::Histogram(histograms.values[histograms.len() - 1].clone())
        }
        _ => Outcome::Float(floats.values[floats.len() - 1]),
    }
}

/// The time of the oldest sample, in seconds.
pub(super) fn first_time(window: &Window<'_>) -> Outcome {
    let times = [window.floats.times.first(), window.histograms.times.first()];
    times.into_iter().flatten().min().map_or(Outcome::Nothing, |time| Outcome::Float(seconds(*time)))
}

/// The time of the newest sample, in seconds.
pub(super) fn last_time(window: &Window<'_>) -> Outcome {
    let times = [window.floats.times.last(), window.histograms.times.last()];
    times.into_iter().flatten().max().map_or(Outcome::Nothing, |time| Outcome::Float(seconds(*time)))
}

/// The sum of the samples.
#[inline]
pub(super) fn sum(window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
    if !window.histograms.is_empty() {
        return histogram_over_time::sum(window, annotations);
    }
    Outcome::Float(sum_of(window.floats.values))
}

fn sum_of(values: &[f64]) -> f64 {
    let mut sum = CompensatedSum::default();
    values.iter().for_each(|value| sum.add(*value));
    if sum.sum.is_infinite() { sum.sum } else { sum.total() }
}

/// The mean of the samples.
#[inline]
pub(super) fn avg(window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
    if !window.histograms.is_empty() {
        return histogram_over_time::avg(window, annotations);
    }
    Outcome::Float(mean_of(window.floats.values))
}

fn mean_of(values: &[f64]) -> f64 {
    let mut mean = Mean::of(values[0]);
    values[1..].iter().for_each(|value| mean.add(*value));
    mean.value()
}

/// Writes the sums or the means of a series without histograms, four windows at a time. Returns their number.
pub(super) fn write_sums(frame: &Frame, floats: &[f64], is_mean: bool, row: &mut NewRow<'_>) -> u64 {
    let mut written = 0;
    for first in frame.steps.clone().step_by(4) {
        let window = |step: usize| if step < frame.steps.end { &floats[frame.from[step]..frame.to[step]] } else { &[] };
        let windows = [first, first + 1, first + 2, first + 3].map(window);
        let (sums, errors) = simd::compensated_sums(windows);
        for (lane, values) in windows.into_iter().enumerate().filter(|(_, values)| !values.is_empty()) {
            // Infinite values and overflows have rules of their own.
            let value = match (sums[lane].is_finite(), is_mean) {
                (true, false) => sums[lane] + errors[lane],
                (true, true) => Mean::of_sum(sums[lane], errors[lane], values.len() as f64).value(),
                (false, false) => sum_of(values),
                (false, true) => mean_of(values),
            };
            row.set(first + lane, value);
            written += 1;
        }
    }
    written
}

/// The largest or smallest float of a moving window.
///
/// A monotonic queue holds the positions of floats that may still become the extreme. Each float enters and leaves it
/// at most once, so that the cost does not depend on the number of windows.
#[derive(Default)]
pub(super) struct Extreme<const IS_LARGEST: bool> {
    queue: VecDeque<usize>,
    /// The position after the last float that was read.
    seen: usize,
}

impl<const IS_LARGEST: bool> Extreme<IS_LARGEST> {
    /// The extreme of a window; NaN only if every value is NaN.
    #[inline]
    pub(super) fn of(
        &mut self,
        samples: &Samples,
        window: &Window<'_>,
        annotations: &mut SeriesAnnotations<'_>,
    ) -> Outcome {
        if !has_floats(window, annotations) {
            return Outcome::Nothing;
        }
        let start = window.floats.first;
        let end = window.floats.first + window.floats.len();
        for at in self.seen.max(start)..end {
            let value = samples.floats[at];
            if value.is_nan() {
                continue;
            }
            let beats = |last: &mut usize| {
                let last = samples.floats[*last];
                if IS_LARGEST { value > last } else { value < last }
            };
            while self.queue.pop_back_if(beats).is_some() {}
            self.queue.push_back(at);
        }
        self.seen = end;
        while self.queue.pop_front_if(|first| *first < start).is_some() {}
        Outcome::Float(self.queue.front().map_or(f64::NAN, |at| samples.floats[*at]))
    }
}

/// The timestamp of the last extreme float, in seconds.
pub(super) fn extreme_time(
    window: &Window<'_>,
    beats: impl Fn(f64, f64) -> bool,
    annotations: &mut SeriesAnnotations<'_>,
) -> Outcome {
    if !has_floats(window, annotations) {
        return Outcome::Nothing;
    }
    let floats = &window.floats;
    let mut time = floats.times[0];
    let mut extreme = floats.values[0];
    for (at, value) in floats.times.iter().zip(floats.values) {
        if beats(*value, extreme) || extreme.is_nan() {
            time = *at;
            extreme = *value;
        }
    }
    Outcome::Float(seconds(time))
}

/// The variance of the floats, passed through a function.
pub(super) fn variance(
    window: &Window<'_>,
    result: impl Fn(f64) -> f64,
    annotations: &mut SeriesAnnotations<'_>,
) -> Outcome {
    if !has_floats(window, annotations) {
        return Outcome::Nothing;
    }
    let mut mean = CompensatedSum::default();
    let mut squares = CompensatedSum::default();
    let mut count = 0.0;
    for value in window.floats.values {
        count += 1.0;
        let delta = value - mean.total();
        mean.add(delta / count);
        squares.add(delta * (value - mean.total()));
    }
    Outcome::Float(result(squares.total() / count))
}

/// The median absolute deviation of the floats.
pub(super) fn mad(window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
    if !has_floats(window, annotations) {
        return Outcome::Nothing;
    }
    let mut values = window.floats.values.to_vec();
    if values.iter().any(|value| value.is_nan()) {
        return Outcome::Float(f64::NAN);
    }
    let median = quantile_of(0.5, &mut values);
    values.iter_mut().for_each(|value| *value = (*value - median).abs());
    Outcome::Float(quantile_of(0.5, &mut values))
}

/// A quantile of the floats.
pub(super) fn quantile(window: &Window<'_>, q: f64, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
    if window.floats.is_empty() {
        return Outcome::Nothing;
    }
    if !(0.0..=1.0).contains(&q) {
        annotations.add_unnamed(AnnotationKind::InvalidQuantile(q.into()));
    }
    has_floats(window, annotations);
    Outcome::Float(quantile_of(q, &mut window.floats.values.to_vec()))
}

/// Whether there are floats. Annotates histograms that are mixed with them, which are ignored.
#[inline]
pub(super) fn has_floats(window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> bool {
    let has_floats = !window.floats.is_empty();
    if has_floats && !window.histograms.is_empty() {
        annotations.add(AnnotationKind::IgnoredInMixedRange);
    }
    has_floats
}
