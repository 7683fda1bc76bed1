//! `rate`, `increase` and `delta` of histograms in `anchored` and `smoothed` ranges.

use std::sync::Arc;

use model::{CounterReset, Histogram};
use promql::ast::Extension;

use super::extended::edges;
use super::interpolate::{Point, interpolate_histograms};
use super::window::{Outcome, Points, Window};
use super::{RangeCall, RateKind, SeriesAnnotations};
use crate::annotation::AnnotationKind;

/// The change between the edges of the range, corrected for counter resets.
pub(super) fn rate(
    call: &RangeCall,
    kind: RateKind,
    window: &Window<'_>,
    annotations: &mut SeriesAnnotations<'_>,
) -> Outcome {
    let times = window.histograms.times;
    // A `smoothed` range may have samples only after its end.
    let change = edges(call, window.start, window.end, times)
        .filter(|(first, _)| times[*first] <= window.end)
        .and_then(|(first, last)| change(call, kind, window, first, last, annotations));
    change.map_or(Outcome::Nothing, Outcome::histogram)
}

fn change(
    call: &RangeCall,
    kind: RateKind,
    window: &Window<'_>,
    first: usize,
    last: usize,
    annotations: &mut SeriesAnnotations<'_>,
) -> Option<Histogram> {
    let histograms = &window.histograms;
    let is_counter = kind.is_counter();
    let is_smoothed = call.extension == Some(Extension::Smoothed);
    if !fit_each_other(&histograms.values[first..=last], is_counter, annotations) {
        return None;
    }
    let is_interpolated = is_smoothed && histograms.times[first] < window.start;
    let left = if is_interpolated {
        annotations.interpolate(histograms, first, window.start, is_counter)?
    } else {
        (*histograms.values[first]).clone()
    };
    let right = if is_smoothed && last > 0 && histograms.times[last] > window.end {
        annotations.interpolate(histograms, last - 1, window.end, is_counter)?
    } else {
        (*histograms.values[last]).clone()
    };
    let is_gauge = |histogram: &Histogram| histogram.counter_reset == CounterReset::Gauge;
    if !is_counter && (!is_gauge(&left) || !is_gauge(&right)) {
        annotations.add(AnnotationKind::NotAGauge);
    }
    let mut change = right.clone();
    if !annotations.subtract_histogram(&mut change, &left) {
        return None;
    }
    if is_counter {
        let correction = correction(&histograms.values[first..=last], is_interpolated, &left, &right, annotations)?;
        if let Some(correction) = correction
            && !annotations.add_histogram(&mut change, &correction)
        {
            return None;
        }
    }
    if kind == RateKind::PerSecond {
        change.divide(call.range_seconds());
    }
    change.counter_reset = CounterReset::Gauge;
    change.compact(0);
    Some(change)
}

/// Whether all histograms have exponential or all have custom buckets. Annotates histograms that are not counters.
fn fit_each_other(histograms: &[Arc<Histogram>], is_counter: bool, annotations: &mut SeriesAnnotations<'_>) -> bool {
    for histogram in histograms {
        if histogram.has_custom_buckets() != histograms[0].has_custom_buckets() {
            annotations.add(AnnotationKind::MixedExponentialCustom);
            return false;
        }
        if is_counter && histogram.counter_reset == CounterReset::Gauge {
            annotations.add(AnnotationKind::NotACounter);
        }
    }
    true
}

/// The sum of the histograms before each counter reset, if there is one, from the left edge, which replaces the first
/// histogram or is after it, to the right edge, which replaces the last one. `None` if the histograms are incompatible.
fn correction(
    histograms: &[Arc<Histogram>],
    is_left_interpolated: bool,
    left: &Histogram,
    right: &Histogram,
    annotations: &mut SeriesAnnotations<'_>,
) -> Option<Option<Histogram>> {
    let mut previous = left;
    let mut next = 1;
    if is_left_interpolated
        && let [first, second, ..] = histograms
        && second.is_reset_after(first)
    {
        // The left edge is already after that reset.
        previous = second;
        next = 2;
    }
    let between = histograms.len().saturating_sub(1);
    if next > between {
        return Some(None);
    }
    let mut correction: Option<Histogram> = None;
    let inner = histograms[next..between].iter().map(|histogram| &**histogram);
    for histogram in inner.chain([right]) {
        if histogram.is_reset_after(previous) {
            match &mut correction {
                None => correction = Some(previous.clone()),
                Some(correction) => {
                    if !annotations.add_histogram(correction, previous) {
                        return None;
                    }
                }
            }
        }
        previous = histogram;
    }
    Some(correction)
}

impl SeriesAnnotations<'_> {
    /// The histogram at a time between two others; `None`, with an annotation, if they are incompatible.
    fn interpolate(
        &mut self,
        histograms: &Points<'_, Arc<Histogram>>,
        at: usize,
        time: i64,
        is_counter: bool,
    ) -> Option<Histogram> {
        let point = |at: usize| Point { time: histograms.times[at], value: &*histograms.values[at] };
        let span = self.span;
        let annotations = &mut *self.inner;
        let result = interpolate_histograms(point(at), point(at + 1), time, is_counter, span, annotations);
        if result.is_err() {
            self.add(AnnotationKind::MixedExponentialCustom);
        }
        result.ok()
    }
}
