//! `rate`, `increase` and `delta`.

use series::Samples;

use super::extrapolation::{Extrapolation, Sampled};
use super::frame::Frame;
use super::rate_histogram::histogram_rate;
use super::window::{Outcome, Window};
use super::{RangeCall, RateKind, SeriesAnnotations};
use crate::annotation::AnnotationKind;
use series::start_time::{SampleStart, is_overlap, is_reset};

/// The rate of a series over moving windows.
pub(super) struct Rate<'a> {
    call: &'a RangeCall,
    kind: RateKind,
    range_seconds: f64,
    /// The positions of the floats that follow a counter reset.
    resets: Vec<usize>,
    /// The number of resets before the window.
    passed: usize,
    /// The positions of the floats whose start timestamp is before the previous float, but differs from that float's
    /// own.
    overlaps: Vec<usize>,
}

impl<'a> Rate<'a> {
    pub(super) fn new(call: &'a RangeCall, kind: RateKind, samples: &Samples) -> Self {
        let mut rate =
            Self { call, kind, range_seconds: call.range_seconds(), resets: vec![], passed: 0, overlaps: vec![] };
        if kind.is_counter() {
            rate.resets = resets(&samples.floats);
            if call.use_start_times && !samples.float_starts.is_empty() {
                rate.apply_start_times(samples);
            }
        }
        rate
    }

    fn apply_start_times(&mut self, samples: &Samples) {
        let began = |at: usize| SampleStart {
            time: samples.float_times[at],
            start: samples.float_starts.get(at).copied().unwrap_or_default(),
        };
        for at in 1..samples.floats.len() {
            let before = began(at - 1);
            let now = began(at);
            if is_reset(before, now) {
                self.resets.push(at);
            }
            if is_overlap(before, now) {
                self.overlaps.push(at);
            }
        }
        self.resets.sort_unstable();
        self.resets.dedup();
    }

    #[inline]
    pub(super) fn of(&mut self, window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
        match (window.floats.is_empty(), window.histograms.is_empty()) {
            (false, true) => self.of_floats(window, annotations).map_or(Outcome::Nothing, Outcome::Float),
            (true, _) => self.of_histograms(window, annotations),
            (false, false) => {
                annotations.add(AnnotationKind::MixedFloatsHistograms);
                Outcome::Nothing
            }
        }
    }

    #[inline]
    fn of_floats(&mut self, window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Option<f64> {
        let floats = window.floats;
        let last = floats.len() - 1;
        let first_value = floats.values[0];
        let mut change = floats.values[last] - first_value;
        if self.kind.is_counter() {
            if !self.overlaps.is_empty() && contains(&self.overlaps, floats.first + 1, floats.first + last) {
                annotations.add(AnnotationKind::OverlappingStart);
            }
            change = self.without_resets(change, floats.values, floats.first);
        }
        let sampled = sampled(window, floats.times);
        let beginning =
            if self.kind.is_counter() && self.call.use_start_times { sampled.beginning(floats.start(0)) } else { None };
        if beginning.is_some() {
            change += first_value;
        } else if last == 0 {
            return None;
        }
        let extrapolation = sampled.extrapolation(self.kind, self.range_seconds, beginning);
        Some(change * self.factor(&extrapolation, first_value, change))
    }

    #[inline]
    fn factor(&self, extrapolation: &Extrapolation, first: f64, change: f64) -> f64 {
        if self.kind.is_counter() { extrapolation.factor_of_counter(first, change) } else { extrapolation.factor() }
    }

    /// Whether the rates of a series depend only on its floats and their timestamps.
    pub(super) fn is_plain(&self, samples: &Samples) -> bool {
        samples.histograms.is_empty() && !self.call.use_start_times
    }

    /// Writes the rates of a series for which [`Self::is_plain`] holds. Returns their number.
    pub(super) fn write_plain(&mut self, frame: &Frame, floats: &[f64], row: &mut [f64]) -> u64 {
        let mut written = 0;
        // Most counters of a cluster never change.
        if let [first, rest @ ..] = floats
            && first.is_finite()
            && rest.iter().rev().all(|value| value.to_bits() == first.to_bits())
        {
            for ((from, to), rate) in frame.from.iter().zip(&frame.to).zip(row) {
                *rate = if to - from > 1 { 0.0 } else { *rate };
                written += u64::from(to - from > 1);
            }
            return written;
        }
        let windows = frame.from.iter().zip(&frame.to).zip(&frame.extrapolations);
        for (((from, to), extrapolation), rate) in windows.zip(row) {
            let [first, .., last] = floats[*from..*to] else { continue };
            let mut change = last - first;
            if !self.resets.is_empty() {
                change = self.without_resets(change, &floats[*from..*to], *from);
            }
            *rate = change * self.factor(extrapolation, first, change);
            written += 1;
        }
        written
    }

    /// The change of a counter from the first to the last float, corrected for resets. `first` is the position of the
    /// first float.
    #[inline]
    fn without_resets(&mut self, mut change: f64, floats: &[f64], first: usize) -> f64 {
        if self.resets.is_empty() {
            return change;
        }
        while self.resets.get(self.passed).is_some_and(|at| *at <= first) {
            self.passed += 1;
        }
        for at in &self.resets[self.passed..] {
            let Some(before) = floats[..floats.len() - 1].get(at - first - 1) else { break };
            change += before;
        }
        change
    }

    fn of_histograms(&self, window: &Window<'_>, annotations: &mut SeriesAnnotations<'_>) -> Outcome {
        let histograms = window.histograms;
        let mut change = None;
        if histograms.len() > 1 {
            let use_start_times = self.call.use_start_times;
            change = histogram_rate(&histograms, self.kind.is_counter(), use_start_times, annotations);
            if change.is_none() {
                return Outcome::Nothing;
            }
        }
        let sampled = sampled(window, histograms.times);
        let first = &histograms.values[0];
        let beginning = if self.kind.is_counter() && self.call.use_start_times {
            sampled.beginning(histograms.start(0))
        } else {
            None
        };
        let mut change = match (change, beginning) {
            (Some(mut change), Some(_)) => {
                if !annotations.add_histogram(&mut change, first) {
                    return Outcome::Nothing;
                }
                change
            }
            (Some(change), None) => change,
            (None, Some(_)) => (**first).clone(),
            (None, None) => return Outcome::Nothing,
        };
        let extrapolation = sampled.extrapolation(self.kind, self.range_seconds, beginning);
        change.multiply(self.factor(&extrapolation, first.count, change.count));
        Outcome::histogram(change)
    }
}

/// The positions of the values that are less than the previous one.
fn resets(values: &[f64]) -> Vec<usize> {
    let pairs = || values.iter().zip(values.get(1..).unwrap_or_default());
    // Usually there are none, and counting them is vectorized: much faster than searching.
    let count = pairs().map(|(before, value)| usize::from(value < before)).sum::<usize>();
    if count == 0 {
        return Vec::new();
    }
    // Each position is written, and kept only if it is a reset: that costs less than mispredicted branches.
    let mut resets = vec![0; count + 1];
    let mut found = 0;
    for (before, (one, other)) in pairs().enumerate() {
        resets[found] = before + 1;
        found += usize::from(other < one);
    }
    resets.truncate(count);
    resets
}

fn sampled(window: &Window<'_>, times: &[i64]) -> Sampled {
    let first = times[0];
    let last = times[times.len() - 1];
    Sampled { start: window.start, end: window.end, first, last, gaps: times.len() - 1 }
}

/// Whether an ascending list has something in an inclusive range.
fn contains(list: &[usize], from: usize, to: usize) -> bool {
    let at = list.partition_point(|at| *at < from);
    list.get(at).is_some_and(|at| *at <= to)
}
