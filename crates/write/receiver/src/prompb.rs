//! Samples as Prometheus' remote protocols have them: parts of `prompb/types.proto` and `io/prometheus/write/v2/types.proto`.

use std::sync::Arc;

use model::{CounterReset, Histogram, Span};
use prost::{Message, Oneof};

use crate::footprint::{Part, Shape};

/// The header of remote write requests that has the id of the cluster which sends them.
pub const CLUSTER_HEADER: &str = "x-ringwood-cluster";

/// A float.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct FloatSample {
    #[prost(double, tag = "1")]
    /// Its value.
    pub value: f64,
    #[prost(int64, tag = "2")]
    /// Its time, in ms.
    pub timestamp: i64,
    /// Its start timestamp, in ms; only in remote write 2.0. 0: unknown.
    #[prost(int64, tag = "3")]
    pub start_timestamp: i64,
}

/// A native histogram.
#[derive(Clone, PartialEq, Message)]
pub struct HistogramSample {
    #[prost(oneof = "Count", tags = "1, 2")]
    count: Option<Count>,
    #[prost(double, tag = "3")]
    sum: f64,
    #[prost(sint32, tag = "4")]
    schema: i32,
    #[prost(double, tag = "5")]
    zero_threshold: f64,
    #[prost(oneof = "ZeroCount", tags = "6, 7")]
    zero_count: Option<ZeroCount>,
    #[prost(message, repeated, tag = "8")]
    negative_spans: Vec<BucketSpan>,
    /// The deltas between buckets of an integer histogram.
    #[prost(sint64, repeated, tag = "9")]
    negative_deltas: Vec<i64>,
    #[prost(double, repeated, tag = "10")]
    negative_counts: Vec<f64>,
    #[prost(message, repeated, tag = "11")]
    positive_spans: Vec<BucketSpan>,
    #[prost(sint64, repeated, tag = "12")]
    positive_deltas: Vec<i64>,
    #[prost(double, repeated, tag = "13")]
    positive_counts: Vec<f64>,
    #[prost(int32, tag = "14")]
    reset_hint: i32,
    #[prost(int64, tag = "15")]
    /// Its time, in ms.
    pub timestamp: i64,
    #[prost(double, repeated, tag = "16")]
    custom_values: Vec<f64>,
    /// Its start timestamp, in ms; only in remote write 2.0. 0: unknown.
    #[prost(int64, tag = "17")]
    pub start_timestamp: i64,
}

/// The variant distinguishes integer from float histograms, so it is written even if the value is 0.
#[derive(Clone, Copy, PartialEq, Oneof)]
enum Count {
    #[prost(uint64, tag = "1")]
    Whole(u64),
    #[prost(double, tag = "2")]
    Float(f64),
}

#[derive(Clone, Copy, PartialEq, Oneof)]
enum ZeroCount {
    #[prost(uint64, tag = "6")]
    Whole(u64),
    #[prost(double, tag = "7")]
    Float(f64),
}

#[derive(Clone, Copy, PartialEq, Message)]
struct BucketSpan {
    #[prost(sint32, tag = "1")]
    offset: i32,
    #[prost(uint32, tag = "2")]
    length: u32,
}

impl HistogramSample {
    /// Converts a histogram: to one in integers if all its numbers are, since storage does not record the original type.
    pub fn new(timestamp: i64, histogram: &Arc<Histogram>) -> Self {
        let sample = Self {
            sum: histogram.sum,
            schema: i32::from(histogram.schema),
            zero_threshold: histogram.zero_threshold,
            negative_spans: spans(&histogram.negative_spans),
            positive_spans: spans(&histogram.positive_spans),
            reset_hint: match histogram.counter_reset {
                CounterReset::Unknown => 0,
                CounterReset::Reset => 1,
                CounterReset::NotReset => 2,
                CounterReset::Gauge => 3,
            },
            timestamp,
            custom_values: histogram.custom_values.clone(),
            ..Self::default()
        };
        if promchunk::is_whole(histogram) {
            Self {
                count: Some(Count::Whole(histogram.count as u64)),
                zero_count: Some(ZeroCount::Whole(histogram.zero_count as u64)),
                negative_deltas: deltas(&histogram.negative_buckets),
                positive_deltas: deltas(&histogram.positive_buckets),
                ..sample
            }
        } else {
            Self {
                count: Some(Count::Float(histogram.count)),
                zero_count: Some(ZeroCount::Float(histogram.zero_count)),
                negative_counts: histogram.negative_buckets.clone(),
                positive_counts: histogram.positive_buckets.clone(),
                ..sample
            }
        }
    }
}

/// The parts of a histogram that take more memory than their encoding.
pub(crate) const HISTOGRAM: Shape = Shape(&[
    (8, Part::Messages(size_of::<BucketSpan>(), &Shape(&[]))),
    (9, Part::Numbers),
    (10, Part::Numbers),
    (11, Part::Messages(size_of::<BucketSpan>(), &Shape(&[]))),
    (12, Part::Numbers),
    (13, Part::Numbers),
    (16, Part::Numbers),
]);

/// The finest schema that is stored.
const FINEST_SCHEMA: i8 = 8;
/// The finest schema that senders may use.
const FINEST_SENT_SCHEMA: i32 = 52;
/// The most buckets, spans and bounds of a histogram that shards accept.
const MAX_CELLS: usize = 16_384;

impl HistogramSample {
    /// The histogram, in a coarser schema if its own is too fine to be stored.
    ///
    /// # Errors
    /// If it is invalid.
    pub fn to_histogram(&self) -> Result<Histogram, String> {
        let cells = self.positive_spans.len()
            + self.negative_spans.len()
            + self.positive_deltas.len().max(self.positive_counts.len())
            + self.negative_deltas.len().max(self.negative_counts.len())
            + self.custom_values.len();
        if cells > MAX_CELLS {
            return Err(format!("a histogram has {cells} buckets, spans and bounds; {MAX_CELLS} are allowed"));
        }
        let schema = i8::try_from(self.schema).map_err(|_| format!("invalid schema {} of a histogram", self.schema))?;
        let is_float = matches!(self.count, Some(Count::Float(_)));
        let counts = |floats: &[f64], deltas: &[i64]| if is_float { floats.to_vec() } else { absolute(deltas) };
        let histogram = Histogram {
            schema,
            counter_reset: match self.reset_hint {
                1 => CounterReset::Reset,
                2 => CounterReset::NotReset,
                3 => CounterReset::Gauge,
                _ => CounterReset::Unknown,
            },
            zero_threshold: self.zero_threshold,
            zero_count: match self.zero_count {
                Some(ZeroCount::Whole(count)) => count as f64,
                Some(ZeroCount::Float(count)) => count,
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
        let valid = if is_float { checked.validate() } else { checked.validate_integers() };
        valid.map_err(|error| error.to_string())?;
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
