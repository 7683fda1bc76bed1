//! The messages between two queriers about a slice or a key range, in protobuf.
//!
//! A querier declines the requests of other versions, whose engines may compute other results. So only the field `settings` of a
//! request and the field `declined` of a reply must stay the same.

mod key_range;
mod restriction;
mod result;

use std::sync::Arc;

use bytes::Bytes;
use engine::{EngineOptions, QueryRequest, QueryTimes, SliceResult, SlicedQuery, Steps};
use model::{Matcher, TenantId};
use prost::Message;
use series::{Consistency, Division, History, HistoryEnd, KeyRange, Work};

use self::key_range::{AggregateMessage, KeysMessage};
use self::restriction::MatcherMessage;
use self::result::ResultMessage;
use crate::key_range::RangeAggregate;
use crate::split::Slice;

/// Replies up to this size are encoded in the task of the request.
const SHORT_BYTES: usize = 256 << 10;
/// The longest step that the HTTP API accepts, whose durations are nanoseconds.
const MAX_STEP_MS: i64 = i64::MAX / 1_000_000;

/// A request for a slice that reads only the history, or for a key range of an aggregation.
#[derive(Clone, PartialEq, Message)]
pub struct SliceRequest {
    /// See [`settings_of`].
    #[prost(string, tag = "1")]
    pub(crate) settings: String,
    /// Big endian.
    #[prost(bytes = "vec", tag = "2")]
    cluster_id: Vec<u8>,
    /// The tenant of the request's header must be this one, which a proxy may have changed.
    #[prost(string, tag = "3")]
    tenant: String,
    #[prost(string, tag = "4")]
    pub(crate) text: String,
    /// The times of the whole query. The step of an instant query is 0.
    #[prost(int64, tag = "5")]
    start_ms: i64,
    #[prost(int64, tag = "6")]
    end_ms: i64,
    #[prost(int64, tag = "7")]
    step_ms: i64,
    #[prost(uint64, tag = "8")]
    pub(crate) lookback_ms: u64,
    #[prost(bool, tag = "9")]
    pub(crate) use_start_times: bool,
    /// The steps of the slice.
    #[prost(int64, tag = "10")]
    first_ms: i64,
    #[prost(uint32, tag = "11")]
    count: u32,
    #[prost(uint64, tag = "12")]
    pub(crate) period_ms: u64,
    /// The end of the history, as the shards have reported it to the sender.
    #[prost(int64, tag = "13")]
    history_end_ms: i64,
    #[prost(uint64, tag = "14")]
    catalog_version: u64,
    /// A key range, instead of the steps and the history of a slice.
    #[prost(message, optional, tag = "15")]
    keys: Option<KeysMessage>,
    /// The name of the resolution that the sender has resolved; empty: raw.
    #[prost(string, tag = "16")]
    pub(crate) resolution: String,
    /// The matchers of the user of the query.
    #[prost(message, repeated, tag = "17")]
    restriction: Vec<MatcherMessage>,
}

/// What a querier says about a slice or a key range, unless it declines.
pub(crate) enum Reply {
    /// `peak_bytes` is `None` if the result came from the cache.
    Result { result: Arc<SliceResult>, peak_bytes: Option<u64>, work: Work },
    /// The answer for a key range.
    Partial { aggregate: Box<RangeAggregate>, work: Work },
    /// The query must be evaluated as a whole.
    NeedsWhole,
    /// The evaluation failed. The sender repeats it, with its own limits.
    Failed,
}

#[derive(Clone, PartialEq, Message)]
struct ReplyMessage {
    /// Why the querier takes no such requests.
    #[prost(string, optional, tag = "1")]
    declined: Option<String>,
    #[prost(bool, tag = "2")]
    needs_whole: bool,
    #[prost(bool, tag = "3")]
    has_failed: bool,
    #[prost(message, optional, tag = "4")]
    result: Option<ResultMessage>,
    #[prost(uint64, optional, tag = "5")]
    peak_bytes: Option<u64>,
    #[prost(bool, tag = "6")]
    was_cached: bool,
    #[prost(uint64, tag = "7")]
    bucket_requests: u64,
    #[prost(uint64, tag = "8")]
    bucket_bytes: u64,
    #[prost(message, optional, tag = "9")]
    aggregate: Option<AggregateMessage>,
}

/// The version and the settings of a process that results depend on, and that requests can't set.
pub(crate) fn settings_of(options: &EngineOptions, request: &QueryRequest, restriction: &[Matcher]) -> String {
    // A querier that does not know the field `restriction` must decline, or it would answer with all series.
    let matchers = if restriction.is_empty() { "" } else { ", with matchers" };
    let costs = if request.cost_limits.is_some() { "with" } else { "without" };
    format!(
        "{}, {:?}, subqueries every {:?}, {costs} costs, with resolutions{matchers}",
        env!("CARGO_PKG_VERSION"),
        options.features,
        options.subquery_step
    )
}

/// The reply of a querier that takes no such requests.
pub(crate) fn declined(why: String) -> Bytes {
    ReplyMessage { declined: Some(why), ..ReplyMessage::default() }.encode_to_vec().into()
}

impl SliceRequest {
    pub(crate) fn new(options: &EngineOptions, query: &SlicedQuery, history: &dyn History, slice: &Slice) -> Self {
        let end = history.end();
        Self {
            first_ms: slice.steps.first_ms,
            count: u32::try_from(slice.steps.count).unwrap_or(u32::MAX),
            period_ms: slice.period_ms,
            history_end_ms: end.time_ms,
            catalog_version: end.catalog_version,
            resolution: query.resolution().name().to_owned(),
            ..Self::about(options, query.request(), history.owner(), history.restriction())
        }
    }

    /// The request for a key range of a stage.
    pub(crate) fn for_keys(
        options: &EngineOptions,
        request: &QueryRequest,
        part: (u32, &KeyRange),
        division: &Division,
    ) -> Self {
        let keys = Some(KeysMessage::new(part, division.consistency));
        Self { keys, ..Self::about(options, request, (division.cluster_id, &division.tenant), &division.restriction) }
    }

    fn about(
        options: &EngineOptions,
        request: &QueryRequest,
        (cluster_id, tenant): (u128, &TenantId),
        restriction: &[Matcher],
    ) -> Self {
        let (start_ms, end_ms) = request.times.bounds();
        Self {
            settings: settings_of(options, request, restriction),
            restriction: restriction.iter().map(MatcherMessage::of).collect(),
            cluster_id: cluster_id.to_be_bytes().to_vec(),
            tenant: tenant.as_str().to_owned(),
            text: request.text.clone(),
            start_ms,
            end_ms,
            step_ms: request.times.step_ms(),
            lookback_ms: u64::try_from(request.lookback.unwrap_or(options.lookback).as_millis()).unwrap_or(u64::MAX),
            use_start_times: request.start_timestamps.unwrap_or(options.features.start_timestamps),
            ..Self::default()
        }
    }

    /// Decodes a request. `None` if it is malformed.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let least_step_ms = |request: &Self| i64::from(request.keys.is_none());
        let is_valid = |it: &Self| it.start_ms <= it.end_ms && (least_step_ms(it)..=MAX_STEP_MS).contains(&it.step_ms);
        Self::decode(bytes).ok().filter(is_valid)
    }

    /// The times of the whole query.
    pub fn times(&self) -> QueryTimes {
        match self.step_ms {
            0 => QueryTimes::Instant(self.start_ms),
            step => QueryTimes::Range { start: self.start_ms, end: self.end_ms, step },
        }
    }

    /// The consistency with which shards must be read. `None` for a slice, which asks no shard.
    pub fn consistency(&self) -> Option<Consistency> {
        self.keys.as_ref()?.consistency()
    }

    /// The stage and the key range, if it asks for a valid one.
    pub(crate) fn keys(&self) -> Option<(u32, KeyRange)> {
        self.keys.as_ref().filter(|keys| keys.consistency().is_some())?.part()
    }

    /// The matchers to add to all selections. `None` if one is malformed.
    pub(crate) fn restriction(&self) -> Option<Arc<[Matcher]>> {
        self.restriction.iter().map(MatcherMessage::to_matcher).collect()
    }

    pub(crate) fn to_bytes(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    pub(crate) fn steps(&self) -> Option<Steps> {
        (self.count > 0).then_some(Steps { first_ms: self.first_ms, step_ms: self.step_ms, count: self.count as usize })
    }

    pub(crate) fn history_end(&self) -> HistoryEnd {
        HistoryEnd { time_ms: self.history_end_ms, catalog_version: self.catalog_version }
    }

    /// Whether it is about the cluster and the tenant of a history.
    pub(crate) fn is_for(&self, history: &dyn History) -> bool {
        let (cluster_id, tenant) = history.owner();
        self.cluster_id == cluster_id.to_be_bytes() && self.tenant == tenant.as_str()
    }
}

impl Reply {
    pub(crate) fn is_small(&self) -> bool {
        match self {
            Self::Result { result, .. } => result.size_bytes() <= SHORT_BYTES,
            Self::Partial { aggregate, .. } => aggregate.partial.size_bytes() <= SHORT_BYTES,
            Self::NeedsWhole | Self::Failed => true,
        }
    }

    pub(crate) fn into_bytes(self) -> Bytes {
        let message = match self {
            Self::Result { result, peak_bytes, work } => ReplyMessage {
                result: Some(ResultMessage::of(&result)),
                peak_bytes,
                was_cached: work.cached_slices > 0,
                bucket_requests: work.bucket_requests,
                bucket_bytes: work.bucket_bytes,
                ..ReplyMessage::default()
            },
            Self::Partial { aggregate, work } => ReplyMessage {
                aggregate: Some(AggregateMessage::of(*aggregate)),
                bucket_requests: work.bucket_requests,
                bucket_bytes: work.bucket_bytes,
                ..ReplyMessage::default()
            },
            Self::NeedsWhole => ReplyMessage { needs_whole: true, ..ReplyMessage::default() },
            Self::Failed => ReplyMessage { has_failed: true, ..ReplyMessage::default() },
        };
        message.encode_to_vec().into()
    }

    /// # Errors
    /// If the querier declines, or the reply does not answer the request.
    pub(crate) fn from_bytes(bytes: &[u8], request: &SliceRequest) -> Result<Self, String> {
        let message = ReplyMessage::decode(bytes).map_err(|error| error.to_string())?;
        if let Some(why) = message.declined {
            return Err(format!("it declined: {why}"));
        }
        if message.needs_whole || message.has_failed {
            return Ok(if message.needs_whole { Self::NeedsWhole } else { Self::Failed });
        }
        let reads =
            Work { bucket_requests: message.bucket_requests, bucket_bytes: message.bucket_bytes, ..Work::default() };
        if request.keys.is_some() {
            let aggregate = message.aggregate.and_then(AggregateMessage::into_aggregate);
            return Ok(Self::Partial { aggregate: Box::new(aggregate.ok_or("the reply is malformed")?), work: reads });
        }
        let result = message.result.and_then(|result| result.into_result(request.step_ms));
        let result = result.filter(|result| request.steps().is_some_and(|steps| result.answers(steps)));
        let work = Work { cached_slices: message.was_cached.into(), shared_slices: 1, ..reads };
        Ok(Self::Result {
            result: Arc::new(result.ok_or("the reply is malformed")?),
            peak_bytes: message.peak_bytes,
            work,
        })
    }
}
