//! The change of histograms over a range.

use std::sync::Arc;

use model::{CounterReset, Histogram};

use super::SeriesAnnotations;
use super::window::Points;
use crate::annotation::{AnnotationKind, HistogramOperation};
use series::start_time::{SampleStart, is_overlap, is_reset};

type Histograms<'a> = Points<'a, Arc<Histogram>>;

/// The change from the first to the last of at least two histograms, corrected for resets if they are counters; `None`,
/// with an annotation, if they are incompatible.
pub(super) fn histogram_rate(
    histograms: &Histograms<'_>,
    is_counter: bool,
    use_start_times: bool,
    annotations: &mut SeriesAnnotations<'_>,
) -> Option<Histogram> {
    let points = histograms.values;
    let first = &points[0];
    let last = &points[points.len() - 1];
    let is_gauge = |histogram: &Histogram| histogram.counter_reset == CounterReset::Gauge;
    if is_counter && (is_gauge(first) || is_gauge(last)) {
        annotations.add(AnnotationKind::NotACounter);
    }
    let starts_again = |at: usize, previous: &Histogram| {
        use_start_times && is_reset(began(histograms, at - 1), began(histograms, at))
            || points[at].is_reset_after(previous)
    };
    // The buckets of a histogram before a reset do not matter.
    let second = &points[1];
    let nothing;
    let mut previous: &Histogram = first;
    if is_counter && starts_again(1, first) {
        let custom_values = second.custom_values.clone();
        nothing = Histogram { schema: second.schema, custom_values, ..Histogram::default() };
        previous = &nothing;
    }
    let is_custom = previous.has_custom_buckets();
    if last.has_custom_buckets() != is_custom {
        annotations.add(AnnotationKind::MixedExponentialCustom);
        return None;
    }
    let mut schema = last.schema.min(previous.schema);
    if is_counter {
        for point in &points[1..points.len() - 1] {
            if is_gauge(point) {
                annotations.add(AnnotationKind::NotACounter);
            }
            schema = schema.min(point.schema);
            if point.has_custom_buckets() != is_custom {
                annotations.add(AnnotationKind::MixedExponentialCustom);
                return None;
            }
        }
    }
    let mut change = last.to_schema(schema);
    if !annotations.subtract_histogram(&mut change, previous) {
        return None;
    }
    if is_counter {
        let mut overlaps = false;
        for (at, point) in points.iter().enumerate().skip(1) {
            let is_overlap = use_start_times && is_overlap(began(histograms, at - 1), began(histograms, at));
            if is_overlap && !std::mem::replace(&mut overlaps, true) {
                annotations.add(AnnotationKind::OverlappingStart);
            }
            if starts_again(at, previous) && !annotations.add_histogram(&mut change, previous) {
                return None;
            }
            previous = point;
        }
    } else if !is_gauge(first) || !is_gauge(last) {
        annotations.add(AnnotationKind::NotAGauge);
    }
    change.counter_reset = CounterReset::Gauge;
    change.compact(0);
    Some(change)
}

fn began(histograms: &Histograms<'_>, at: usize) -> SampleStart {
    SampleStart { time: histograms.times[at], start: histograms.start(at) }
}

impl SeriesAnnotations<'_> {
    /// Adds a histogram to another, with annotations. Returns whether they are compatible.
    pub(super) fn add_histogram(&mut self, to: &mut Histogram, other: &Histogram) -> bool {
        let merged = to.add(other).map(|merged| merged.has_mismatched_bounds);
        self.annotate_merged(merged.ok(), HistogramOperation::Addition)
    }

    /// Subtracts a histogram from another one, otherwise like [`Self::add_histogram`].
    pub(super) fn subtract_histogram(&mut self, from: &mut Histogram, other: &Histogram) -> bool {
        let merged = from.subtract(other).map(|merged| merged.has_mismatched_bounds);
        self.annotate_merged(merged.ok(), HistogramOperation::Subtraction)
    }

    fn annotate_merged(&mut self, has_mismatched_bounds: Option<bool>, operation: HistogramOperation) -> bool {
        match has_mismatched_bounds {
            None => self.add(AnnotationKind::MixedExponentialCustom),
            Some(true) => self.add_unnamed(AnnotationKind::MismatchedBounds(operation)),
            Some(false) => {}
        }
        has_mismatched_bounds.is_some()
    }
}
