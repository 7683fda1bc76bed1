//! Aggregations that shards run.

use futures::future::try_join_all;
use proto::select as wire;
use proto::select::select_frame::Frame;
use select_wire::{group_of_wire, partial_of_wire};
use series::{
    Charge, PartialAggregate, PartialAggregates, PartialGroup, PushDownQuery, PushDownRequest, QueryError, Source,
};

use crate::divide::Dropped;
use crate::frames::{Begun, Frames, prefetch};
use crate::shard_stream::ShardSelection;
use crate::shards::{ReplicaError, Shards};
use crate::timer::Timer;

/// The number of attempts per shard, if replicas fail in the middle of a response.
const ATTEMPTS: usize = 3;

/// The partial aggregates of all shards. `None` if a shard declines.
///
/// The requests run concurrently, and are canceled as soon as one shard declines. One that has dropped samples of the range notes that
/// in `dropped`. One that knows a deletion after `state_version` declines as well.
pub(crate) async fn push_down(
    shards: &Shards,
    selections: Vec<ShardSelection>,
    request: &PushDownRequest,
    (dropped, state_version): (&Dropped, u64),
) -> Result<Option<PartialAggregates>, QueryError> {
    let Some(budget) = selections.first().map(|selection| selection.budget.clone()) else { return Ok(None) };
    let query = &query_to_wire(&request.query);
    let mut prefetched = prefetch(shards, &selections, Some(query)).await;
    let responses = selections.into_iter().map(|selection| {
        let timer = Timer::new(&shards.clock, &budget, Source::PushDown(selection.shard));
        let prefetched = prefetched.remove(&selection.shard);
        async move { timer.wait(one(shards, selection, query, prefetched, (dropped, state_version))).await }
    });
    let (mut parts, mut charge) = (Vec::new(), budget.charge(0, String::new)?);
    match try_join_all(responses).await {
        Ok(all) => {
            for (partial, own) in all {
                // A single charge for all shards.
                let bytes = own.bytes();
                drop(own);
                charge.grow(bytes, || "groups".to_owned())?;
                parts.push(partial);
            }
            shards.metrics.pushdowns.inc();
            Ok(Some(PartialAggregates { parts, are_in_order: false, charge }))
        }
        Err(NoPartial::Declined) => {
            shards.metrics.pushdowns_declined.inc();
            Ok(None)
        }
        Err(NoPartial::Failed(error)) => Err(error),
    }
}

/// Why a shard returns no partial aggregate.
enum NoPartial {
    /// The shard declines, but its series can be selected.
    Declined,
    /// The series are unavailable too.
    Failed(QueryError),
}

/// Why a response ends early.
enum ReadError {
    Declined,
    Replica(ReplicaError),
}

impl From<ReplicaError> for ReadError {
    fn from(error: ReplicaError) -> Self {
        Self::Replica(error)
    }
}

/// The partial aggregate of a shard. An interrupted response is discarded, and another replica starts from the
/// beginning.
async fn one(
    shards: &Shards,
    selection: ShardSelection,
    query: &wire::PushDownQuery,
    mut prefetched: Option<Begun>,
    (dropped, state_version): (&Dropped, u64),
) -> Result<(PartialAggregate, Charge), NoPartial> {
    let mut failure = String::new();
    for _ in 0..ATTEMPTS {
        let (header, frames) = match prefetched.take() {
            Some(begun) => begun,
            None => {
                Frames::begin(shards, &selection, &selection.to_wire(Some(query))).await.map_err(NoPartial::Failed)?
            }
        };
        if header.held_from_ms > selection.range.start().as_ms() {
            dropped.note(header.held_from_ms);
            return Err(NoPartial::Declined);
        }
        if header.deletions_version > state_version {
            return Err(NoPartial::Declined);
        }
        let why = match read(shards, &selection, frames).await {
            Ok(part) => return Ok(part),
            Err(ReadError::Declined) => return Err(NoPartial::Declined),
            // A partial aggregate may need more memory than series that are streamed: selecting them shows whether the
            // limit is really exceeded.
            Err(ReadError::Replica(ReplicaError::Query(_))) => return Err(NoPartial::Declined),
            Err(ReadError::Replica(ReplicaError::Replica(why))) => why,
        };
        tracing::info!(shard = %selection.shard, why, "a replica failed in the middle of an aggregation");
        shards.metrics.failovers.inc();
        failure = why;
    }
    let message = format!("shard {} can't be read: {failure}", selection.shard);
    Err(NoPartial::Failed(QueryError::Unavailable(message)))
}

async fn read(
    shards: &Shards,
    selection: &ShardSelection,
    mut frames: Frames,
) -> Result<(PartialAggregate, Charge), ReadError> {
    let over = |error| ReadError::Replica(ReplicaError::Query(error));
    let mut charge = selection.budget.charge(0, String::new).map_err(over)?;
    let mut groups = Vec::new();
    loop {
        match frames.next(&shards.clock).await? {
            Frame::Working(_) => {}
            Frame::Groups(batch) => {
                let before = groups.len();
                for group in batch.groups {
                    groups.push(group_of_wire(group).ok_or_else(malformed)?);
                }
                let bytes = groups[before..].iter().map(PartialGroup::size_bytes).sum::<usize>();
                charge.grow(bytes as u64, || selection.to_string()).map_err(over)?;
            }
            Frame::Partial(partial) => {
                let partial = partial_of_wire(partial, groups).ok_or_else(malformed)?;
                charge.resize(partial.size_bytes() as u64, || selection.to_string()).map_err(over)?;
                return Ok((partial, charge));
            }
            // An older ingester does not support this request, and returns its series.
            Frame::Declined(_) | Frame::Series(_) | Frame::End(_) => return Err(ReadError::Declined),
            Frame::Error(error) => {
                let limit_bytes = selection.budget.limit();
                return Err(ReplicaError::of_shard(&error, limit_bytes, || selection.to_string()).into());
            }
            Frame::Header(_) => return Err(ReplicaError::Replica("the response has two headers".to_owned()).into()),
        }
    }
}

fn malformed() -> ReadError {
    ReplicaError::Replica("the response is malformed".to_owned()).into()
}

fn query_to_wire(query: &PushDownQuery) -> wire::PushDownQuery {
    wire::PushDownQuery {
        text: query.text.clone(),
        start_ms: query.start_ms,
        end_ms: query.end_ms,
        step_ms: query.step_ms,
        lookback_ms: query.lookback_ms,
        subquery_step_ms: query.subquery_step_ms,
        timeout_ms: query.timeout_ms,
        max_samples: query.max_samples,
        features: query.features.clone(),
        stage: query.stage,
    }
}
