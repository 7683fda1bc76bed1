//! The result of a slice as a message.
//!
//! Floats are only in repeated fields: protobuf leaves out a single −0, which it takes for the default.

use std::sync::Arc;

use engine::{Decreases, Repeats, Severity, SliceAnnotation, SliceResult, SliceSeries, Steps};
use model::{CounterReset, Histogram, Labels, Span};
use prost::Message;

/// More than any count of samples, so that sums of valid ones can't overflow.
const MAX_COUNT: u64 = 1 << 48;
/// The hints of histograms, by their numbers.
const HINTS: [CounterReset; 4] =
    [CounterReset::Unknown, CounterReset::Reset, CounterReset::NotReset, CounterReset::Gauge];

#[derive(Clone, PartialEq, Message)]
pub(super) struct ResultMessage {
    #[prost(int64, tag = "1")]
    first_ms: i64,
    #[prost(message, repeated, tag = "2")]
    series: Vec<SeriesMessage>,
    #[prost(message, repeated, tag = "3")]
    annotations: Vec<AnnotationMessage>,
    /// One count for each step.
    #[prost(uint64, repeated, tag = "4")]
    queryable_by_step: Vec<u64>,
    #[prost(uint64, repeated, tag = "5")]
    read_by_step: Vec<u64>,
    #[prost(uint64, tag = "6")]
    samples_read: u64,
    #[prost(uint64, tag = "7")]
    series_touched: u64,
    #[prost(uint64, tag = "8")]
    peak_samples: u64,
}

#[derive(Clone, PartialEq, Message)]
struct SeriesMessage {
    /// In canonical form.
    #[prost(bytes = "vec", tag = "1")]
    labels: Vec<u8>,
    #[prost(uint32, tag = "2")]
    first_step: u32,
    #[prost(double, repeated, tag = "3")]
    floats: Vec<f64>,
    #[prost(message, repeated, tag = "4")]
    histograms: Vec<HistogramMessage>,
}

#[derive(Clone, PartialEq, Message)]
struct HistogramMessage {
    #[prost(uint32, tag = "1")]
    step: u32,
    #[prost(sint32, tag = "2")]
    schema: i32,
    #[prost(uint32, tag = "3")]
    hint: u32,
    /// The zero threshold, the zero count, the count and the sum.
    #[prost(double, repeated, tag = "4")]
    numbers: Vec<f64>,
    /// The offset and the length of each span.
    #[prost(sint64, repeated, tag = "5")]
    positive_spans: Vec<i64>,
    #[prost(double, repeated, tag = "6")]
    positive_buckets: Vec<f64>,
    #[prost(sint64, repeated, tag = "7")]
    negative_spans: Vec<i64>,
    #[prost(double, repeated, tag = "8")]
    negative_buckets: Vec<f64>,
    #[prost(double, repeated, tag = "9")]
    custom_values: Vec<f64>,
}

#[derive(Clone, PartialEq, Message)]
struct AnnotationMessage {
    #[prost(bool, tag = "1")]
    is_warning: bool,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(string, tag = "3")]
    position: String,
    #[prost(uint64, optional, tag = "4")]
    count: Option<u64>,
    /// For decreases of buckets: the first and the last time, ...
    #[prost(int64, repeated, tag = "5")]
    times: Vec<i64>,
    /// ... the lowest and the highest bound, and the largest decrease.
    #[prost(double, repeated, tag = "6")]
    numbers: Vec<f64>,
}

impl ResultMessage {
    pub(super) fn of(result: &SliceResult) -> Self {
        let (queryable_by_step, read_by_step) = result.samples_by_step.iter().copied().unzip();
        Self {
            first_ms: result.steps.first_ms,
            series: result.series.iter().map(SeriesMessage::of).collect(),
            annotations: result.annotations.iter().map(AnnotationMessage::of).collect(),
            queryable_by_step,
            read_by_step,
            samples_read: result.samples_read,
            series_touched: result.series_touched,
            peak_samples: result.peak_samples,
        }
    }

    /// `None` if it is malformed.
    pub(super) fn into_result(self, step_ms: i64) -> Option<SliceResult> {
        let Self { first_ms, samples_read, series_touched, peak_samples, .. } = self;
        let count = self.queryable_by_step.len();
        let largest = self.queryable_by_step.iter().copied().chain([samples_read, series_touched, peak_samples]).max();
        if self.read_by_step.len() != count || largest >= Some(MAX_COUNT) {
            return None;
        }
        Some(SliceResult {
            steps: Steps { first_ms, step_ms, count },
            series: self.series.into_iter().map(|series| series.into_series(count)).collect::<Option<_>>()?,
            annotations: self.annotations.into_iter().map(AnnotationMessage::into_annotation).collect::<Option<_>>()?,
            samples_by_step: self.queryable_by_step.into_iter().zip(self.read_by_step).collect(),
            samples_read,
            series_touched,
            peak_samples,
        })
    }
}

impl SeriesMessage {
    fn of(series: &SliceSeries) -> Self {
        Self {
            labels: series.labels.canonical_bytes().to_vec(),
            first_step: series.first_step as u32,
            floats: series.floats.clone(),
            histograms: series
                .histograms
                .iter()
                .map(|(step, histogram)| HistogramMessage::of(*step, histogram))
                .collect(),
        }
    }

    fn into_series(self, steps: usize) -> Option<SliceSeries> {
        let Self { labels, first_step, floats, histograms } = self;
        let histograms = histograms.into_iter().map(|it| Some((it.step as usize, Arc::new(it.into_histogram()?))));
        let first_step = first_step as usize;
        let histograms = histograms.collect::<Option<Vec<_>>>()?;
        let fits = first_step + floats.len() <= steps && histograms.iter().all(|(step, _)| *step < steps);
        fits.then_some(SliceSeries { labels: Labels::from_canonical_bytes(&labels)?, first_step, floats, histograms })
    }
}

impl HistogramMessage {
    fn of(step: usize, histogram: &Histogram) -> Self {
        let numbers_of =
            |spans: &[Span]| spans.iter().flat_map(|it| [i64::from(it.offset), it.length.into()]).collect();
        Self {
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

    fn into_histogram(self) -> Option<Histogram> {
        let [zero_threshold, zero_count, count, sum] = self.numbers.try_into().ok()?;
        Some(Histogram {
            schema: self.schema.try_into().ok()?,
            counter_reset: *HINTS.get(self.hint as usize)?,
            zero_threshold,
            zero_count,
            count,
            sum,
            positive_spans: spans_of(&self.positive_spans, self.positive_buckets.len())?,
            positive_buckets: self.positive_buckets,
            negative_spans: spans_of(&self.negative_spans, self.negative_buckets.len())?,
            negative_buckets: self.negative_buckets,
            custom_values: self.custom_values,
        })
    }
}

/// `None` unless the spans have this many buckets.
fn spans_of(numbers: &[i64], buckets: usize) -> Option<Vec<Span>> {
    let span = |pair: &[i64]| Some(Span { offset: pair[0].try_into().ok()?, length: (*pair.get(1)?).try_into().ok()? });
    let spans: Vec<Span> = numbers.chunks(2).map(span).collect::<Option<_>>()?;
    (spans.iter().map(|span| span.length as usize).sum::<usize>() == buckets).then_some(spans)
}

impl AnnotationMessage {
    fn of(annotation: &SliceAnnotation) -> Self {
        let SliceAnnotation { severity, message, position, repeats } = annotation.clone();
        let (count, times, numbers) = match repeats {
            Repeats::Uncounted => (None, Vec::new(), Vec::new()),
            Repeats::Occurrences(count) => (Some(count), Vec::new(), Vec::new()),
            Repeats::Decreases(count, Decreases { times, buckets, max_diff }) => {
                (Some(count), vec![times.0, times.1], vec![buckets.0, buckets.1, max_diff])
            }
        };
        Self { is_warning: severity == Severity::Warning, message, position, count, times, numbers }
    }

    fn into_annotation(self) -> Option<SliceAnnotation> {
        let repeats = match (self.count, self.times.as_slice(), self.numbers.as_slice()) {
            (None, [], []) => Repeats::Uncounted,
            (Some(count), [], []) => Repeats::Occurrences(count),
            (Some(count), &[first, last], &[lowest, highest, max_diff]) => {
                Repeats::Decreases(count, Decreases { times: (first, last), buckets: (lowest, highest), max_diff })
            }
            _ => return None,
        };
        let severity = if self.is_warning { Severity::Warning } else { Severity::Info };
        Some(SliceAnnotation { severity, message: self.message, position: self.position, repeats })
    }
}
