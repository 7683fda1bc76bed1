//! The messages of remote read: the used parts of `prompb/remote.proto` and `prompb/types.proto` of Prometheus.

use model::Labels;
use prost::Message;
use receiver::{FloatSample, HistogramSample};
use series::Samples;

/// A response type, with its number in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum ResponseType {
    /// Uncompressed samples in a single response, which is the default.
    Samples = 0,
    /// Streamed chunks in frames.
    StreamedXorChunks = 1,
}

/// A remote read request.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ReadRequest {
    #[prost(message, repeated, tag = "1")]
    pub(crate) queries: Vec<ReadQuery>,
    /// The supported response types.
    #[prost(int32, repeated, tag = "2")]
    accepted_response_types: Vec<i32>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ReadQuery {
    #[prost(int64, tag = "1")]
    pub(crate) start_timestamp_ms: i64,
    /// Inclusive.
    #[prost(int64, tag = "2")]
    pub(crate) end_timestamp_ms: i64,
    #[prost(message, repeated, tag = "3")]
    pub(crate) matchers: Vec<LabelMatcher>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct LabelMatcher {
    /// `=`, `!=`, `=~`, `!~`, numbered from 0.
    #[prost(int32, tag = "1")]
    pub(crate) op: i32,
    #[prost(string, tag = "2")]
    pub(crate) name: String,
    #[prost(string, tag = "3")]
    pub(crate) value: String,
}

/// A series with its selected samples.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct TimeSeries {
    #[prost(message, repeated, tag = "1")]
    labels: Vec<LabelPair>,
    #[prost(message, repeated, tag = "2")]
    samples: Vec<FloatSample>,
    #[prost(message, repeated, tag = "4")]
    histograms: Vec<HistogramSample>,
}

/// A part of the response to a query: some or all chunks of one series.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct ChunkedReadResponse {
    #[prost(message, repeated, tag = "1")]
    pub(crate) chunked_series: Vec<ChunkedSeries>,
    /// The index of the query, starting at 0.
    #[prost(int64, tag = "2")]
    pub(crate) query_index: i64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ChunkedSeries {
    #[prost(message, repeated, tag = "1")]
    pub(crate) labels: Vec<LabelPair>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) chunks: Vec<ChunkMessage>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ChunkMessage {
    #[prost(int64, tag = "1")]
    pub(crate) min_time_ms: i64,
    /// Inclusive.
    #[prost(int64, tag = "2")]
    pub(crate) max_time_ms: i64,
    /// The number of [`promchunk::Encoding`].
    #[prost(int32, tag = "3")]
    pub(crate) encoding: i32,
    #[prost(bytes = "vec", tag = "4")]
    pub(crate) bytes: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct LabelPair {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
}

impl ReadRequest {
    /// The client's first response type that is supported.
    ///
    /// # Errors
    /// The message if none is supported.
    pub(crate) fn response_type(&self) -> Result<ResponseType, String> {
        let accepted = &self.accepted_response_types;
        if accepted.is_empty() {
            return Ok(ResponseType::Samples);
        }
        let known = accepted.iter().find_map(|number| ResponseType::try_from(*number).ok());
        known.ok_or_else(|| {
            let accepted: Vec<String> = accepted.iter().map(i32::to_string).collect();
            format!(
                "server does not support any of the requested response types: [{}]; supported: map[SAMPLES:{{}} \
                 STREAMED_XOR_CHUNKS:{{}}]",
                accepted.join(" ")
            )
        })
    }
}

impl ChunkMessage {
    pub(crate) fn new(chunk: promchunk::Chunk) -> Self {
        Self {
            min_time_ms: chunk.min_time_ms,
            max_time_ms: chunk.max_time_ms,
            encoding: chunk.encoding as i32,
            bytes: chunk.bytes,
        }
    }
}

/// Labels in wire format.
pub(crate) fn label_pairs(labels: &Labels) -> Vec<LabelPair> {
    labels.iter().map(|(name, value)| LabelPair { name: name.to_owned(), value: value.to_owned() }).collect()
}

impl TimeSeries {
    pub(crate) fn new(labels: &Labels, samples: &Samples) -> Self {
        let floats = samples.float_times.iter().zip(&samples.floats);
        let histograms = samples.histogram_times.iter().zip(&samples.histograms);
        Self {
            labels: label_pairs(labels),
            samples: floats
                .map(|(time, value)| FloatSample { value: *value, timestamp: *time, start_timestamp: 0 })
                .collect(),
            histograms: histograms.map(|(time, histogram)| HistogramSample::new(*time, histogram)).collect(),
        }
    }
}
