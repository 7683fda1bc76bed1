//! The result of a slice as a message.

use std::sync::Arc;

use engine::{Decreases, Repeats, Severity, SliceAnnotation, SliceResult, SliceSeries, Steps};
use model::{CounterReset, Histogram, Labels, Span};
use proto::slice as wire;

/// More than any count of samples, so that sums of valid ones can't overflow.
const MAX_COUNT: u64 = 1 << 48;
/// The hints of histograms, by their numbers.
const HINTS: [CounterReset; 4] =
    [CounterReset::Unknown, CounterReset::Reset, CounterReset::NotReset, CounterReset::Gauge];

pub(super) fn result_to_wire(result: &SliceResult) -> wire::SliceResult {
    let (queryable_by_step, read_by_step) = result.samples_by_step.iter().copied().unzip();
    wire::SliceResult {
        first_ms: result.steps.first_ms,
        series: result.series.iter().map(series_to_wire).collect(),
        annotations: result.annotations.iter().map(annotation_to_wire).collect(),
        queryable_by_step,
        read_by_step,
        samples_read: result.samples_read,
        series_touched: result.series_touched,
        peak_samples: result.peak_samples,
    }
}

/// `None` if it is malformed.
pub(super) fn result_of_wire(message: wire::SliceResult, step_ms: i64) -> Option<SliceResult> {
    let wire::SliceResult { first_ms, samples_read, series_touched, peak_samples, .. } = message;
    let count = message.queryable_by_step.len();
    let largest = message.queryable_by_step.iter().copied().chain([samples_read, series_touched, peak_samples]).max();
    if message.read_by_step.len() != count || largest >= Some(MAX_COUNT) {
        return None;
    }
    Some(SliceResult {
        steps: Steps { first_ms, step_ms, count },
        series: message.series.into_iter().map(|series| series_of_wire(series, count)).collect::<Option<_>>()?,
        annotations: message.annotations.into_iter().map(annotation_of_wire).collect::<Option<_>>()?,
        samples_by_step: message.queryable_by_step.into_iter().zip(message.read_by_step).collect(),
        samples_read,
        series_touched,
        peak_samples,
    })
}

fn series_to_wire(series: &SliceSeries) -> wire::Series {
    wire::Series {
        labels: series.labels.canonical_bytes().to_vec().into(),
        first_step: series.first_step as u32,
        floats: series.floats.clone(),
        histograms: series.histograms.iter().map(|(step, histogram)| histogram_to_wire(*step, histogram)).collect(),
    }
}

fn series_of_wire(message: wire::Series, steps: usize) -> Option<SliceSeries> {
    let wire::Series { labels, first_step, floats, histograms } = message;
    let histograms = histograms.into_iter().map(|it| Some((it.step as usize, Arc::new(histogram_of_wire(it)?))));
    let first_step = first_step as usize;
    let histograms = histograms.collect::<Option<Vec<_>>>()?;
    let fits = first_step + floats.len() <= steps && histograms.iter().all(|(step, _)| *step < steps);
    fits.then_some(SliceSeries { labels: Labels::from_canonical_bytes(&labels)?, first_step, floats, histograms })
}

fn histogram_to_wire(step: usize, histogram: &Histogram) -> wire::Histogram {
    let numbers_of = |spans: &[Span]| spans.iter().flat_map(|it| [i64::from(it.offset), it.length.into()]).collect();
    wire::Histogram {
        step: step as u32,
        schema: histogram.schema.into(),
        hint: HINTS.iter().position(|hint| *hint == histogram.counter_reset).expect("all hints are listed") as u32,
        numbers: vec![histogram.zero_threshold, histogram.zero_count, histogram.count, histogram.sum],
        positive_spans: numbers_of(&histogram.positive_spans),
        positive_buckets: histogram.positive_buckets.clone(),
        negative_spans: numbers_of(&histogram.negative_spans),
        negative_buckets: histogram.negative_buckets.clone(),
        custom_values: histogram.custom_values.clone(),
    }
}

fn histogram_of_wire(message: wire::Histogram) -> Option<Histogram> {
    let [zero_threshold, zero_count, count, sum] = message.numbers.try_into().ok()?;
    Some(Histogram {
        schema: message.schema.try_into().ok()?,
        counter_reset: *HINTS.get(message.hint as usize)?,
        zero_threshold,
        zero_count,
        count,
        sum,
        positive_spans: spans_of(&message.positive_spans, message.positive_buckets.len())?,
        positive_buckets: message.positive_buckets,
        negative_spans: spans_of(&message.negative_spans, message.negative_buckets.len())?,
        negative_buckets: message.negative_buckets,
        custom_values: message.custom_values,
    })
}

/// `None` unless the spans have this many buckets.
fn spans_of(numbers: &[i64], buckets: usize) -> Option<Vec<Span>> {
    let span = |pair: &[i64]| Some(Span { offset: pair[0].try_into().ok()?, length: (*pair.get(1)?).try_into().ok()? });
    let spans: Vec<Span> = numbers.chunks(2).map(span).collect::<Option<_>>()?;
    (spans.iter().map(|span| span.length as usize).sum::<usize>() == buckets).then_some(spans)
}

fn annotation_to_wire(annotation: &SliceAnnotation) -> wire::Annotation {
    let SliceAnnotation { severity, message, position, repeats } = annotation.clone();
    let (count, times, numbers) = match repeats {
        Repeats::Uncounted => (None, Vec::new(), Vec::new()),
        Repeats::Occurrences(count) => (Some(count), Vec::new(), Vec::new()),
        Repeats::Decreases(count, Decreases { times, buckets, max_diff }) => {
            (Some(count), vec![times.0, times.1], vec![buckets.0, buckets.1, max_diff])
        }
    };
    wire::Annotation { is_warning: severity == Severity::Warning, message, position, count, times, numbers }
}

fn annotation_of_wire(message: wire::Annotation) -> Option<SliceAnnotation> {
    let repeats = match (message.count, message.times.as_slice(), message.numbers.as_slice()) {
        (None, [], []) => Repeats::Uncounted,
        (Some(count), [], []) => Repeats::Occurrences(count),
        (Some(count), &[first, last], &[lowest, highest, max_diff]) => {
            Repeats::Decreases(count, Decreases { times: (first, last), buckets: (lowest, highest), max_diff })
        }
        _ => return None,
    };
    let severity = if message.is_warning { Severity::Warning } else { Severity::Info };
    Some(SliceAnnotation { severity, message: message.message, position: message.position, repeats })
}
