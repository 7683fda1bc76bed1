//! The messages between two queriers about a slice or a key range: `proto/ringwood/slice.proto`.

mod result;
mod settings;

use std::sync::Arc;

use bytes::Bytes;
use engine::{EngineOptions, QueryRequest, QueryTimes, SliceResult, SlicedQuery, Steps};
use model::{MatchOp, Matcher, TenantId};
use prost::Message;
use proto::slice::{self as wire, SliceReply};
use select_wire::{group_of_wire, group_to_wire, keys_of_wire, keys_to_wire, partial_of_wire, partial_to_wire};
use series::{Consistency, Division, History, HistoryEnd, KeyRange, Work};

use self::result::{result_of_wire, result_to_wire};
use self::settings::settings_of;
use crate::error::{Declined, SharingError};
use crate::key_range::RangeAggregate;
use crate::split::Slice;

/// Replies up to this size are encoded in the task of the request.
const SHORT_BYTES: usize = 256 << 10;
/// The longest step that the HTTP API accepts, whose durations are nanoseconds.
const MAX_STEP_MS: i64 = i64::MAX / 1_000_000;

/// A request for a slice that reads only the history, or for a key range of an aggregation.
#[derive(Debug)]
pub struct SliceRequest(pub(crate) wire::SliceRequest);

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

/// The reply of a querier that takes no such requests.
pub(crate) fn declined(why: &Declined) -> Bytes {
    SliceReply { declined: Some(why.to_string()), ..SliceReply::default() }.encode_to_vec().into()
}

impl SliceRequest {
    pub(crate) fn new(options: &EngineOptions, query: &SlicedQuery, history: &dyn History, slice: &Slice) -> Self {
        let end = history.end();
        let (cluster_id, tenant) = history.owner();
        Self(wire::SliceRequest {
            first_ms: slice.steps.first_ms,
            count: u32::try_from(slice.steps.count).unwrap_or(u32::MAX),
            period_ms: slice.period_ms,
            history_end_ms: end.time_ms,
            catalog_version: end.catalog_version,
            resolution: query.resolution().name().to_owned(),
            ..about(options, query.request(), cluster_id, tenant, history.restriction())
        })
    }

    /// The request for a key range of a stage.
    pub(crate) fn for_keys(
        options: &EngineOptions,
        request: &QueryRequest,
        stage: u32,
        range: &KeyRange,
        division: &Division,
    ) -> Self {
        let keys = Some(wire::Keys {
            stage,
            range: Some(keys_to_wire(range)),
            consistency: division.consistency.name().to_owned(),
        });
        Self(wire::SliceRequest {
            keys,
            ..about(options, request, division.cluster_id, &division.tenant, &division.restriction)
        })
    }

    /// Decodes a request. `None` if it is malformed.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let request = wire::SliceRequest::decode(bytes).ok()?;
        let least_step_ms = i64::from(request.keys.is_none());
        let is_valid = request.start_ms <= request.end_ms && (least_step_ms..=MAX_STEP_MS).contains(&request.step_ms);
        is_valid.then_some(Self(request))
    }

    /// The times of the whole query.
    pub fn times(&self) -> QueryTimes {
        match self.0.step_ms {
            0 => QueryTimes::Instant(self.0.start_ms),
            step => QueryTimes::Range { start: self.0.start_ms, end: self.0.end_ms, step },
        }
    }

    /// The consistency with which shards must be read. `None` for a slice, which asks no shard.
    pub fn consistency(&self) -> Option<Consistency> {
        Consistency::find(&self.0.keys.as_ref()?.consistency)
    }

    /// The stage and the key range, if it asks for a valid one.
    pub(crate) fn keys(&self) -> Option<(u32, KeyRange)> {
        let keys = self.0.keys.as_ref().filter(|_| self.consistency().is_some())?;
        Some((keys.stage, keys_of_wire(keys.range.as_ref()?)?))
    }

    /// The matchers to add to all selections. `None` if one is malformed.
    pub(crate) fn restriction(&self) -> Option<Arc<[Matcher]>> {
        self.0.restriction.iter().map(matcher_of_wire).collect()
    }

    /// Declines the request unless its sender computes the same results as this process, whose limits `own` has.
    pub(crate) fn check_settings(&self, options: &EngineOptions, own: &QueryRequest) -> Result<(), Declined> {
        let settings = settings_of(options, own);
        match &self.0.settings {
            Some(asked) if *asked == settings => Ok(()),
            Some(asked) => Err(Declined::Settings { own: settings, asked: asked.clone() }),
            None => Err(Declined::NoRevision),
        }
    }

    pub(crate) fn to_bytes(&self) -> Bytes {
        self.0.encode_to_vec().into()
    }

    pub(crate) fn steps(&self) -> Option<Steps> {
        (self.0.count > 0).then_some(Steps {
            first_ms: self.0.first_ms,
            step_ms: self.0.step_ms,
            count: self.0.count as usize,
        })
    }

    pub(crate) fn history_end(&self) -> HistoryEnd {
        HistoryEnd { time_ms: self.0.history_end_ms, catalog_version: self.0.catalog_version }
    }

    /// Whether it is about the cluster and the tenant of a history.
    pub(crate) fn is_for(&self, history: &dyn History) -> bool {
        let (cluster_id, tenant) = history.owner();
        *self.0.cluster_id == cluster_id.to_be_bytes() && self.0.tenant == tenant.as_str()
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
            Self::Result { result, peak_bytes, work } => SliceReply {
                result: Some(result_to_wire(&result)),
                peak_bytes,
                was_cached: work.cached_slices > 0,
                bucket_requests: work.bucket_requests,
                bucket_bytes: work.bucket_bytes,
                ..SliceReply::default()
            },
            Self::Partial { aggregate, work } => SliceReply {
                aggregate: Some(aggregate_to_wire(*aggregate)),
                bucket_requests: work.bucket_requests,
                bucket_bytes: work.bucket_bytes,
                ..SliceReply::default()
            },
            Self::NeedsWhole => SliceReply { needs_whole: true, ..SliceReply::default() },
            Self::Failed => SliceReply { has_failed: true, ..SliceReply::default() },
        };
        message.encode_to_vec().into()
    }

    /// # Errors
    /// If the querier declines, or the reply does not answer the request.
    pub(crate) fn from_bytes(bytes: &[u8], request: &SliceRequest) -> Result<Self, SharingError> {
        let message = SliceReply::decode(bytes)?;
        if let Some(why) = message.declined {
            return Err(SharingError::Declined(why));
        }
        if message.needs_whole || message.has_failed {
            return Ok(if message.needs_whole { Self::NeedsWhole } else { Self::Failed });
        }
        let reads =
            Work { bucket_requests: message.bucket_requests, bucket_bytes: message.bucket_bytes, ..Work::default() };
        if request.0.keys.is_some() {
            let aggregate = message.aggregate.and_then(aggregate_of_wire);
            return Ok(Self::Partial { aggregate: Box::new(aggregate.ok_or(SharingError::Malformed)?), work: reads });
        }
        let result = message.result.and_then(|result| result_of_wire(result, request.0.step_ms));
        let result = result.filter(|result| request.steps().is_some_and(|steps| result.answers(steps)));
        let work = Work { cached_slices: message.was_cached.into(), shared_slices: 1, ..reads };
        Ok(Self::Result {
            result: Arc::new(result.ok_or(SharingError::Malformed)?),
            peak_bytes: message.peak_bytes,
            work,
        })
    }
}

/// The fields that requests for slices and for key ranges have in common.
fn about(
    options: &EngineOptions,
    request: &QueryRequest,
    cluster_id: u128,
    tenant: &TenantId,
    restriction: &[Matcher],
) -> wire::SliceRequest {
    let (start_ms, end_ms) = request.times.bounds();
    wire::SliceRequest {
        settings: Some(settings_of(options, request)),
        restriction: restriction.iter().map(matcher_to_wire).collect(),
        cluster_id: cluster_id.to_be_bytes().to_vec().into(),
        tenant: tenant.as_str().to_owned(),
        text: request.text.clone(),
        start_ms,
        end_ms,
        step_ms: request.times.step_ms(),
        lookback_ms: u64::try_from(request.lookback.unwrap_or(options.lookback).as_millis()).unwrap_or(u64::MAX),
        use_start_times: request.start_timestamps.unwrap_or(options.features.start_timestamps),
        ..wire::SliceRequest::default()
    }
}

fn matcher_to_wire(matcher: &Matcher) -> wire::Matcher {
    wire::Matcher {
        name: matcher.name().to_owned(),
        op: matcher.op().as_str().to_owned(),
        value: matcher.value().to_owned(),
    }
}

fn matcher_of_wire(message: &wire::Matcher) -> Option<Matcher> {
    Matcher::new(MatchOp::parse(&message.op)?, &message.name, &message.value).ok()
}

fn aggregate_to_wire(RangeAggregate { partial, has_names_first }: RangeAggregate) -> wire::RangeAggregate {
    let groups = partial.groups.iter().map(group_to_wire).collect();
    wire::RangeAggregate { groups, has_names_first, rest: Some(partial_to_wire(partial)) }
}

fn aggregate_of_wire(message: wire::RangeAggregate) -> Option<RangeAggregate> {
    let groups = message.groups.into_iter().map(group_of_wire).collect::<Option<_>>()?;
    Some(RangeAggregate { partial: partial_of_wire(message.rest?, groups)?, has_names_first: message.has_names_first })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_of_another_revision_or_of_none_is_declined() {
        let options = EngineOptions::default();
        let own = QueryRequest::instant("up", 0);
        let mut request = SliceRequest(about(&options, &own, 1, &TenantId::new("a").unwrap(), &[]));
        request.check_settings(&options, &own).unwrap();
        request.0.settings.as_mut().unwrap().revision = 1;
        assert!(request.check_settings(&options, &own).is_err());

        request.0.settings = None;
        assert!(request.check_settings(&options, &own).is_err());
    }
}
