//! `rate`, `increase` and `delta` of `anchored` and `smoothed` ranges.

use promql::ast::Extension;

use super::extended_histogram;
use super::interpolate::{Point, interpolate};
use super::window::{Outcome, Points, Window};
use super::{RangeCall, RateKind, SeriesAnnotations};
use crate::annotation::AnnotationKind;
use series::start_time::{SampleStart, is_reset, is_reset_after};

/// The change between the edges of the range, corrected for counter resets.
pub(super) fn rate(
    call: &RangeCall,
    kind: RateKind,
    window: &Window<'_>,
    annotations: &mut SeriesAnnotations<'_>,
) -> Outcome {
    match (window.floats.is_empty(), window.histograms.is_empty()) {
        (false, false) => {
            annotations.add(AnnotationKind::MixedFloatsHistograms);
            Outcome::Nothing
        }
        (true, _) => extended_histogram::rate(call, kind, window, annotations),
        (false, true) => of_floats(call, kind, window).map_or(Outcome::Nothing, Outcome::Float),
    }
}

/// The positions of the samples that determine the values at the edges of a range: the last sample at or before the
/// left edge, or else the first one; the last sample, or, if it is `smoothed`, the first one at or after the right
/// edge. `None` if all samples precede the range.
pub(super) fn edges(call: &RangeCall, start: i64, end: i64, times: &[i64]) -> Option<(usize, usize)> {
    let mut last = times.len().checked_sub(1)?;
    let first = times[..last].partition_point(|time| *time <= start).saturating_sub(1);
    if call.extension == Some(Extension::Smoothed) {
        last = times[..last].partition_point(|time| *time < end);
    }
    (times[last] > start).then_some((first, last))
}

fn of_floats(call: &RangeCall, kind: RateKind, window: &Window<'_>) -> Option<f64> {
    let times = window.floats.times;
    let values = window.floats.values;
    let (mut first, mut last) = edges(call, window.start, window.end, times)?;
    let lookback_start = window.start.saturating_sub(call.lookback);
    let is_smoothed = call.extension == Some(Extension::Smoothed);
    let points = if call.use_start_times { window.floats } else { Points::without_starts(times, values) };
    let floats = Floats { points, is_smoothed, is_counter: kind.is_counter(), lookback_start };
    if is_smoothed && times[first] > window.end && !floats.began_within(lookback_start, window.end, first) {
        return None;
    }
    let left = floats.left(first, window.start);
    let right = floats.right(last, window.end);
    let mut change = right.value - left.value;
    if kind.is_counter() {
        // Samples exactly at an edge are used as they are.
        if times[first] <= window.start {
            first += 1;
        }
        let end = if times[last] >= window.end { last } else { last + 1 };
        last = end.max(first);
        let between = (first..last).map(|at| Edge { value: values[at], began: floats.began(at) });
        change += resets(left, between.chain([right]));
    }
    Some(if kind == RateKind::PerSecond { change / call.range_seconds() } else { change })
}

/// The floats in and around a range.
struct Floats<'a> {
    points: Points<'a, f64>,
    is_smoothed: bool,
    is_counter: bool,
    /// The time before which samples are ignored.
    lookback_start: i64,
}

/// The value of a metric at an edge of a range.
#[derive(Clone, Copy, Debug)]
struct Edge {
    value: f64,
    began: SampleStart,
}

impl Floats<'_> {
    fn point(&self, at: usize) -> Point<f64> {
        Point { time: self.points.times[at], value: self.points.values[at] }
    }

    fn began(&self, at: usize) -> SampleStart {
        SampleStart { time: self.points.times[at], start: self.points.start(at) }
    }

    /// Whether the start timestamp of a sample is after the first time and not after the second one.
    fn began_within(&self, after: i64, until: i64, at: usize) -> bool {
        let began = self.began(at);
        self.is_counter && is_reset_after(after, began) && !is_reset_after(until, began)
    }

    /// The value at the start of the range, where `first` is the last sample at or before it, or else the first one.
    fn left(&self, first: usize, time: i64) -> Edge {
        let own = self.began(first);
        if own.time == time {
            return Edge { value: self.points.values[first], began: own };
        }
        if own.time > time { self.before_all(first, time) } else { self.between(first, own, time) }
    }

    /// The value at the end of the range, where `last` is the last sample in it or the first one after it.
    fn right(&self, last: usize, time: i64) -> Edge {
        let own = self.began(last);
        if own.time <= time {
            return Edge { value: self.points.values[last], began: known_at(time, own.start) };
        }
        if last == 0 { self.before_all(last, time) } else { self.between(last - 1, own, time) }
    }

    /// The value at a time before the first sample: interpolated from 0 if the counter is known to have started
    /// recently, otherwise the sample's value.
    fn before_all(&self, first: usize, time: i64) -> Edge {
        let own = self.began(first);
        let value = if !self.is_counter || !is_reset_after(self.lookback_start, own) {
            self.points.values[first]
        } else if self.is_smoothed && !is_reset_after(time, own) {
            interpolate(Point { time: own.start, value: 0.0 }, self.point(first), time, true)
        } else {
            0.0
        };
        Edge { value, began: known_at(time, own.start) }
    }

    /// The value at a time between two samples, of which the edge is assigned to `own`. A counter that started between
    /// them was 0 then.
    fn between(&self, at: usize, own: SampleStart, time: i64) -> Edge {
        let mut before = self.point(at);
        let mut after = self.point(at + 1);
        let began_before = self.began(at);
        let began_after = self.began(at + 1);
        let mut start = own.start;
        if self.is_counter && is_reset_after(time, began_after) {
            after = Point { time: began_after.start, value: 0.0 };
            start = began_before.start;
        } else if self.is_counter && is_reset(began_before, began_after) {
            before = Point { time: began_after.start, value: 0.0 };
            start = began_after.start;
        }
        let value = if self.is_smoothed { interpolate(before, after, time, self.is_counter) } else { before.value };
        Edge { value, began: known_at(time, start) }
    }
}

/// The start timestamp of a counter, as far as it is known at a time.
fn known_at(time: i64, start: i64) -> SampleStart {
    SampleStart { time, start: if start > time { 0 } else { start } }
}

/// The sum of the values before each counter reset.
fn resets(left: Edge, rest: impl Iterator<Item = Edge>) -> f64 {
    let mut correction = 0.0;
    let mut previous = left;
    for edge in rest {
        if edge.value < previous.value || is_reset(previous.began, edge.began) {
            correction += previous.value;
        }
        previous = edge;
    }
    correction
}

/// The samples of a range, with values exactly at its start and end, as returned for a range selector.
pub(crate) fn with_edges(call: &RangeCall, times: &[i64], values: &[f64], end: i64) -> Vec<(i64, f64)> {
    let start = end.saturating_sub(call.range);
    let Some((first, last)) = edges(call, start, end, times) else { return Vec::new() };
    let points = Points::without_starts(times, values);
    let is_smoothed = call.extension == Some(Extension::Smoothed);
    // The type of the metric is unknown here.
    let floats = Floats { points, is_smoothed, is_counter: false, lookback_start: start };
    let left = floats.left(first, start).value;
    let right = floats.right(last, end).value;
    let within = (first..=last).map(|at| (times[at], values[at])).filter(|(time, _)| *time > start && *time < end);
    std::iter::once((start, left)).chain(within).chain([(end, right)]).collect()
}
