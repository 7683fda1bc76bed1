//! The messages of remote write: `prometheus.WriteRequest` and `io.prometheus.write.v2.Request`.
//!
//! Texts are slices of the request, and are checked series by series: one that is not UTF-8 makes its own series invalid only.

use bytes::Bytes;
use prost::Message;

use crate::footprint::{Part, Shape};
use crate::prompb::{FloatSample, HISTOGRAM, HistogramSample};

/// Version 1.
#[derive(Clone, PartialEq, Message)]
pub(super) struct WriteRequest {
    #[prost(message, repeated, tag = "1")]
    pub(super) series: Vec<PlainSeries>,
    #[prost(message, repeated, tag = "3")]
    pub(super) metadata: Vec<PlainMetadata>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PlainMetadata {
    /// The number of a metric type.
    #[prost(int32, tag = "1")]
    pub(super) metric_type: i32,
    #[prost(bytes = "bytes", tag = "2")]
    pub(super) family: Bytes,
    #[prost(bytes = "bytes", tag = "4")]
    pub(super) help: Bytes,
    #[prost(bytes = "bytes", tag = "5")]
    pub(super) unit: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PlainSeries {
    #[prost(message, repeated, tag = "1")]
    pub(super) labels: Vec<PlainLabel>,
    #[prost(message, repeated, tag = "2")]
    pub(super) samples: Vec<FloatSample>,
    #[prost(message, repeated, tag = "3")]
    pub(super) exemplars: Vec<PlainExemplar>,
    #[prost(message, repeated, tag = "4")]
    pub(super) histograms: Vec<HistogramSample>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PlainLabel {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) name: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub(super) value: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PlainExemplar {
    #[prost(message, repeated, tag = "1")]
    pub(super) labels: Vec<PlainLabel>,
    #[prost(double, tag = "2")]
    pub(super) value: f64,
    #[prost(int64, tag = "3")]
    pub(super) timestamp: i64,
}

/// Version 2: texts are in one list, to which numbers refer.
#[derive(Clone, PartialEq, Message)]
pub(super) struct SymbolRequest {
    #[prost(bytes = "bytes", repeated, tag = "4")]
    pub(super) symbols: Vec<Bytes>,
    #[prost(message, repeated, tag = "5")]
    pub(super) series: Vec<SymbolSeries>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct SymbolSeries {
    #[prost(uint32, repeated, tag = "1")]
    pub(super) labels: Vec<u32>,
    #[prost(message, repeated, tag = "2")]
    pub(super) samples: Vec<FloatSample>,
    #[prost(message, repeated, tag = "3")]
    pub(super) histograms: Vec<HistogramSample>,
    #[prost(message, repeated, tag = "4")]
    pub(super) exemplars: Vec<SymbolExemplar>,
    #[prost(message, optional, tag = "5")]
    pub(super) metadata: Option<SymbolMetadata>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct SymbolExemplar {
    #[prost(uint32, repeated, tag = "1")]
    pub(super) labels: Vec<u32>,
    #[prost(double, tag = "2")]
    pub(super) value: f64,
    #[prost(int64, tag = "3")]
    pub(super) timestamp: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Message)]
pub(super) struct SymbolMetadata {
    /// The number of a metric type.
    #[prost(int32, tag = "1")]
    pub(super) metric_type: i32,
    #[prost(uint32, tag = "3")]
    pub(super) help: u32,
    #[prost(uint32, tag = "4")]
    pub(super) unit: u32,
}

/// The memory of a request of version 1.
pub(super) const PLAIN: Shape = Shape(&[
    (1, Part::Messages(size_of::<PlainSeries>(), &PLAIN_SERIES)),
    (3, Part::Messages(size_of::<PlainMetadata>(), &NOTHING)),
]);
const PLAIN_SERIES: Shape = Shape(&[
    (1, Part::Messages(size_of::<PlainLabel>(), &NOTHING)),
    (2, Part::Messages(size_of::<FloatSample>(), &NOTHING)),
    (3, Part::Messages(size_of::<PlainExemplar>(), &PLAIN_EXEMPLAR)),
    (4, Part::Messages(size_of::<HistogramSample>(), &HISTOGRAM)),
]);
const PLAIN_EXEMPLAR: Shape = Shape(&[(1, Part::Messages(size_of::<PlainLabel>(), &NOTHING))]);

/// The memory of a request of version 2.
pub(super) const SYMBOLS: Shape =
    Shape(&[(4, Part::Texts), (5, Part::Messages(size_of::<SymbolSeries>(), &SYMBOL_SERIES))]);
const SYMBOL_SERIES: Shape = Shape(&[
    (1, Part::Numbers),
    (2, Part::Messages(size_of::<FloatSample>(), &NOTHING)),
    (3, Part::Messages(size_of::<HistogramSample>(), &HISTOGRAM)),
    (4, Part::Messages(size_of::<SymbolExemplar>(), &SYMBOL_EXEMPLAR)),
]);
const SYMBOL_EXEMPLAR: Shape = Shape(&[(1, Part::Numbers)]);

const NOTHING: Shape = Shape(&[]);
