//! The messages of a client: parts of `prompb/remote.proto` and `prompb/types.proto` of Prometheus.

use bytes::Bytes;
use model::MatchOp;
use prost::Message;
use receiver::{FloatSample, HistogramSample};
use series::Select;

/// `STREAMED_XOR_CHUNKS`, or else `SAMPLES`.
const RESPONSE_TYPES: [i32; 2] = [1, 0];

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ReadRequest {
    #[prost(message, repeated, tag = "1")]
    pub(crate) queries: Vec<Query>,
    #[prost(int32, repeated, tag = "2")]
    accepted_response_types: Vec<i32>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Query {
    #[prost(int64, tag = "1")]
    pub(crate) start_ms: i64,
    /// Inclusive.
    #[prost(int64, tag = "2")]
    pub(crate) end_ms: i64,
    #[prost(message, repeated, tag = "3")]
    pub(crate) matchers: Vec<LabelMatcher>,
    #[prost(message, optional, tag = "4")]
    hints: Option<ReadHints>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct LabelMatcher {
    #[prost(int32, tag = "1")]
    op: i32,
    #[prost(string, tag = "2")]
    pub(crate) name: String,
    #[prost(string, tag = "3")]
    pub(crate) value: String,
}

#[derive(Clone, PartialEq, Message)]
struct ReadHints {
    #[prost(int64, tag = "1")]
    step_ms: i64,
    #[prost(string, tag = "2")]
    function: String,
    #[prost(int64, tag = "3")]
    start_ms: i64,
    #[prost(int64, tag = "4")]
    end_ms: i64,
    #[prost(int64, tag = "7")]
    range_ms: i64,
}

/// `ReadResponse`, `QueryResult` or `ChunkedReadResponse`: a list of messages, which are decoded one at a time.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct List {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub(crate) items: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct TimeSeries {
    #[prost(message, repeated, tag = "1")]
    pub(crate) labels: Vec<Label>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) samples: Vec<FloatSample>,
    #[prost(message, repeated, tag = "4")]
    pub(crate) histograms: Vec<HistogramSample>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct ChunkedSeries {
    #[prost(message, repeated, tag = "1")]
    pub(crate) labels: Vec<Label>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) chunks: Vec<EncodedChunk>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct EncodedChunk {
    #[prost(int32, tag = "3")]
    pub(crate) encoding: i32,
    #[prost(bytes = "bytes", tag = "4")]
    pub(crate) bytes: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Label {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(string, tag = "2")]
    pub(crate) value: String,
}

impl ReadRequest {
    pub(crate) fn new(Select { matchers, range, hints }: &Select) -> Self {
        let (start_ms, end_ms) = (range.start().as_ms(), range.end().as_ms().saturating_sub(1));
        let matchers = matchers.iter().map(|matcher| LabelMatcher {
            op: match matcher.op() {
                MatchOp::Equal => 0,
                MatchOp::NotEqual => 1,
                MatchOp::Regex => 2,
                MatchOp::NotRegex => 3,
            },
            name: matcher.name().to_owned(),
            value: matcher.value().to_owned(),
        });
        let function = hints.function.to_owned();
        let hints = ReadHints { step_ms: hints.step_ms, function, start_ms, end_ms, range_ms: hints.range_ms };
        let query = Query { start_ms, end_ms, matchers: matchers.collect(), hints: Some(hints) };
        Self { queries: vec![query], accepted_response_types: RESPONSE_TYPES.into() }
    }
}
