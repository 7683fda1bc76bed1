//! Converts native histograms to and from their messages.

use std::sync::Arc;

use model::{CounterReset, Histogram, HistogramError, Span};

use crate::histogram_sample::{Count, ZeroCount};
use crate::{BucketSpan, HistogramSample, ResetHint};

/// The finest schema that is stored.
const FINEST_SCHEMA: i8 = 8;
/// The finest schema that senders may use.
const FINEST_SENT_SCHEMA: i32 = 52;
/// The most buckets, spans and bounds of a histogram that shards accept.
const MAX_CELLS: usize = 16_384;

/// Why a histogram that was sent can't be stored.
#[derive(Debug, thiserror::Error)]
pub enum InvalidHistogram {
    /// It has this many buckets, spans and bounds.
    #[error("a histogram has {0} buckets, spans and bounds; {MAX_CELLS} are allowed")]
    TooLarge(usize),
    /// Its schema is out of range.
    #[error("invalid schema {0} of a histogram")]
    Schema(i32),
    /// Its spans, buckets and counts do not fit together.
    #[error(transparent)]
    Inconsistent(#[from] HistogramError),
}

impl HistogramSample {
    /// Converts a histogram: to one in integers if all its numbers are, since storage does not record the original type.
    pub fn new(timestamp: i64, histogram: &Arc<Histogram>) -> Self {
        let reset_hint = match histogram.counter_reset {
            CounterReset::Unknown => ResetHint::Unknown,
            CounterReset::Reset => ResetHint::Reset,
            CounterReset::NotReset => ResetHint::NotReset,
            CounterReset::Gauge => ResetHint::Gauge,
        };
        let sample = Self {
            sum: histogram.sum,
            schema: i32::from(histogram.schema),
            zero_threshold: histogram.zero_threshold,
            negative_spans: spans(&histogram.negative_spans),
            positive_spans: spans(&histogram.positive_spans),
            reset_hint: reset_hint.into(),
            timestamp,
            custom_values: histogram.custom_values.clone(),
            ..Self::default()
        };
        if promchunk::is_whole(histogram) {
            Self {
                count: Some(Count::Whole(histogram.count as u64)),
                zero_count: Some(ZeroCount::WholeZeros(histogram.zero_count as u64)),
                negative_deltas: deltas(&histogram.negative_buckets),
                positive_deltas: deltas(&histogram.positive_buckets),
                ..sample
            }
        } else {
            Self {
                count: Some(Count::Float(histogram.count)),
                zero_count: Some(ZeroCount::FloatZeros(histogram.zero_count)),
                negative_counts: histogram.negative_buckets.clone(),
                positive_counts: histogram.positive_buckets.clone(),
                ..sample
            }
        }
    }

    /// The histogram, in a coarser schema if its own is too fine to be stored.
    ///
    /// # Errors
    /// If it is invalid.
    pub fn to_histogram(&self) -> Result<Histogram, InvalidHistogram> {
        let cells = self.positive_spans.len()
            + self.negative_spans.len()
            + self.positive_deltas.len().max(self.positive_counts.len())
            + self.negative_deltas.len().max(self.negative_counts.len())
            + self.custom_values.len();
        if cells > MAX_CELLS {
            return Err(InvalidHistogram::TooLarge(cells));
        }
        let schema = i8::try_from(self.schema).map_err(|_| InvalidHistogram::Schema(self.schema))?;
        let is_float = matches!(self.count, Some(Count::Float(_)));
        let counts = |floats: &[f64], deltas: &[i64]| if is_float { floats.to_vec() } else { absolute(deltas) };
        let histogram = Histogram {
            schema,
            counter_reset: match self.reset_hint() {
                ResetHint::Unknown => CounterReset::Unknown,
                ResetHint::Reset => CounterReset::Reset,
                ResetHint::NotReset => CounterReset::NotReset,
                ResetHint::Gauge => CounterReset::Gauge,
            },
            zero_threshold: self.zero_threshold,
            zero_count: match self.zero_count {
                Some(ZeroCount::WholeZeros(count)) => count as f64,
                Some(ZeroCount::FloatZeros(count)) => count,
                None => 0.0,
            },
            count: match self.count {
                Some(Count::Whole(count)) => count as f64,
                Some(Count::Float(count)) => count,
                None => 0.0,
            },
            sum: self.sum,
            positive_spans: model_spans(&self.positive_spans),
            positive_buckets: counts(&self.positive_counts, &self.positive_deltas),
            negative_spans: model_spans(&self.negative_spans),
            negative_buckets: counts(&self.negative_counts, &self.negative_deltas),
            custom_values: self.custom_values.clone(),
        };
        if histogram.is_stale() {
            return Ok(Histogram::stale());
        }
        let is_too_fine = (i32::from(FINEST_SCHEMA) + 1..=FINEST_SENT_SCHEMA).contains(&self.schema);
        let checked = if is_too_fine { Histogram { schema: FINEST_SCHEMA, ..histogram.clone() } } else { histogram };
        if is_float {
            checked.validate()?;
        } else {
            checked.validate_integers()?;
        }
        Ok(if is_too_fine { Histogram { schema, ..checked }.to_schema(FINEST_SCHEMA) } else { checked })
    }
}

/// The counts whose deltas these are.
fn absolute(deltas: &[i64]) -> Vec<f64> {
    let mut count = 0i64;
    let add = |delta: &i64| {
        count = count.wrapping_add(*delta);
        count as f64
    };
    deltas.iter().map(add).collect()
}

fn model_spans(spans: &[BucketSpan]) -> Vec<Span> {
    spans.iter().map(|span| Span { offset: span.offset, length: span.length }).collect()
}

fn deltas(counts: &[f64]) -> Vec<i64> {
    let whole = |count: &f64| *count as i64;
    let before = std::iter::once(0).chain(counts.iter().map(whole));
    counts.iter().map(whole).zip(before).map(|(count, before)| count - before).collect()
}

fn spans(spans: &[model::Span]) -> Vec<BucketSpan> {
    spans.iter().map(|span| BucketSpan { offset: span.offset, length: span.length }).collect()
}
