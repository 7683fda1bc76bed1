//! Aggregations that shards run.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::future::try_join_all;
use model::ShardId;
use proto::select as wire;
use proto::select::select_frame::Frame;
use select_wire::{group_of_wire, partial_of_wire};
use series::{
    Charge, PartialAggregate, PartialAggregates, PartialGroup, PushDownQuery, PushDownRequest, QueryError, Source,
};

use crate::divide::Dropped;
use crate::frames::Frames;
use crate::node_stream::{NodeResponse, ask_nodes};
use crate::shard_stream::ShardSelection;
use crate::shards::{ReplicaError, Shards};
use crate::timer::Timer;

/// The number of attempts per shard, if replicas fail in the middle of a response.
const ATTEMPTS: usize = 3;

/// The partial aggregates of all shards, and the last move of a slot that these took part in. `None` if a shard declines.
///
/// The requests run concurrently, and are canceled as soon as one shard declines. One that has dropped samples of the range notes that
/// in `dropped`. One that knows a deletion after `state_version` declines as well.
pub(crate) async fn push_down(
    shards: &Shards,
    selections: Vec<ShardSelection>,
    request: &PushDownRequest,
    (dropped, state_version): (&Dropped, u64),
) -> Result<Option<(PartialAggregates, u64)>, QueryError> {
    let Some(first) = selections.first() else { return Ok(None) };
    let aggregation = Aggregation {
        shards,
        any: first,
        query: query_to_wire(&request.query),
        dropped,
        state_version,
        last_move: AtomicU64::new(0),
    };
    match aggregation.of_all(&selections).await {
        Ok(all) => {
            let mut parts = Vec::new();
            let mut charge = first.budget.charge(0, String::new)?;
            for (partial, own) in all.into_values().flatten() {
                // A single charge for all shards.
                let bytes = own.bytes();
                drop(own);
                charge.grow(bytes, || "groups".to_owned())?;
                parts.push(partial);
            }
            shards.metrics.pushdowns.inc();
            Ok(Some((PartialAggregates { parts, are_in_order: false, charge }, aggregation.last_move.into_inner())))
        }
        Err(NoPartial::Declined) => {
            shards.metrics.pushdowns_declined.inc();
            Ok(None)
        }
        Err(NoPartial::Failed(error)) => Err(error),
    }
}

type Part = (PartialAggregate, Charge);
/// The parts of shards; `None` for a shard without series.
type Parts = BTreeMap<ShardId, Option<Part>>;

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
    /// Another replica may succeed.
    Replica(String),
}

impl From<ReplicaError> for ReadError {
    fn from(error: ReplicaError) -> Self {
        match error {
            ReplicaError::Replica(why) => Self::Replica(why),
            // A partial aggregate may need more memory than series that are streamed: selecting them shows whether the limit is
            // really exceeded.
            ReplicaError::Query(_) => Self::Declined,
        }
    }
}

/// One aggregation in all shards.
struct Aggregation<'a> {
    shards: &'a Shards,
    /// The selection of any shard.
    any: &'a ShardSelection,
    query: wire::PushDownQuery,
    dropped: &'a Dropped,
    state_version: u64,
    last_move: AtomicU64,
}

impl Aggregation<'_> {
    async fn of_all(&self, selections: &[ShardSelection]) -> Result<Parts, NoPartial> {
        let nodes = ask_nodes(self.shards, selections, |any| any.to_wire(Some(&self.query))).await;
        let of_nodes = try_join_all(nodes.into_iter().map(|response| self.of_node(response))).await?;
        let mut parts: Parts = of_nodes.into_iter().flatten().collect();
        let others = selections.iter().filter(|it| !parts.contains_key(&it.shard)).map(|selection| async move {
            let timer = Timer::new(&self.shards.clock, &selection.budget, Source::PushDown(selection.shard));
            timer.wait(self.of_shard(selection)).await.map(|part| (selection.shard, Some(part)))
        });
        let others = try_join_all(others.collect::<Vec<_>>()).await?;
        parts.extend(others);
        Ok(parts)
    }

    /// The parts in the response of a node. If it fails, only those that are complete.
    async fn of_node(&self, NodeResponse { headers, frames }: NodeResponse) -> Result<Parts, NoPartial> {
        headers.values().try_for_each(|header| self.check(header))?;
        let mut parts = Parts::new();
        match self.read_node(frames, &mut parts).await {
            Ok(()) => headers.into_keys().for_each(|shard| _ = parts.entry(shard).or_default()),
            Err(ReadError::Declined) => return Err(NoPartial::Declined),
            Err(ReadError::Replica(why)) => {
                tracing::info!(shards = headers.len(), why, "a node failed in the middle of an aggregation");
                self.shards.metrics.failovers.inc();
            }
        }
        Ok(parts)
    }

    async fn read_node(&self, mut frames: Frames, parts: &mut Parts) -> Result<(), ReadError> {
        let mut unfinished = BTreeMap::<ShardId, Groups>::new();
        loop {
            match frames.next_with_shard(&self.shards.clock).await? {
                (_, Frame::End(_)) if unfinished.is_empty() => return Ok(()),
                (shard, frame) => {
                    if let Some(part) = unfinished.entry(shard).or_default().add(frame, self.any)? {
                        unfinished.remove(&shard);
                        parts.insert(shard, Some(part));
                    }
                }
            }
        }
    }

    /// The part of one shard. An interrupted response is discarded, and another replica starts from the beginning.
    async fn of_shard(&self, selection: &ShardSelection) -> Result<Part, NoPartial> {
        let mut failure = String::new();
        for _ in 0..ATTEMPTS {
            let request = selection.to_wire(Some(&self.query));
            let (header, frames) = Frames::begin(self.shards, selection, &request).await.map_err(NoPartial::Failed)?;
            self.check(&header)?;
            failure = match self.read_shard(frames).await {
                Ok(part) => return Ok(part),
                Err(ReadError::Declined) => return Err(NoPartial::Declined),
                Err(ReadError::Replica(why)) => why,
            };
            tracing::info!(shard = %selection.shard, why = failure, "a replica failed in the middle of an aggregation");
            self.shards.metrics.failovers.inc();
        }
        let message = format!("shard {} can't be read: {failure}", selection.shard);
        Err(NoPartial::Failed(QueryError::Unavailable(message)))
    }

    async fn read_shard(&self, mut frames: Frames) -> Result<Part, ReadError> {
        let mut groups = Groups::default();
        loop {
            if let Some(part) = groups.add(frames.next(&self.shards.clock).await?, self.any)? {
                return Ok(part);
            }
        }
    }

    /// Declines unless a replica has exactly the samples of the range.
    fn check(&self, header: &wire::Header) -> Result<(), NoPartial> {
        self.last_move.fetch_max(header.last_move, Ordering::Relaxed);
        if header.held_from_ms > self.any.range.start().as_ms() {
            self.dropped.note(header.held_from_ms);
            return Err(NoPartial::Declined);
        }
        if header.deletions_version > self.state_version { Err(NoPartial::Declined) } else { Ok(()) }
    }
}

/// The groups that a shard has sent so far.
#[derive(Default)]
struct Groups {
    groups: Vec<PartialGroup>,
    charge: Option<Charge>,
}

impl Groups {
    /// Takes the next frame of the shard. Returns its part after the last one.
    fn add(&mut self, frame: Frame, selection: &ShardSelection) -> Result<Option<Part>, ReadError> {
        let malformed = || ReadError::Replica("the response is malformed".to_owned());
        let mut charge = match self.charge.take() {
            Some(charge) => charge,
            None => selection.budget.charge(0, String::new).map_err(ReplicaError::Query)?,
        };
        match frame {
            Frame::Working(_) => {}
            Frame::Groups(batch) => {
                let before = self.groups.len();
                for group in batch.groups {
                    self.groups.push(group_of_wire(group).ok_or_else(malformed)?);
                }
                let bytes = self.groups[before..].iter().map(PartialGroup::size_bytes).sum::<usize>();
                charge.grow(bytes as u64, String::new).map_err(ReplicaError::Query)?;
            }
            Frame::Partial(partial) => {
                let partial = partial_of_wire(partial, std::mem::take(&mut self.groups)).ok_or_else(malformed)?;
                charge.resize(partial.size_bytes() as u64, String::new).map_err(ReplicaError::Query)?;
                return Ok(Some((partial, charge)));
            }
            // An older ingester does not support this request, and returns its series.
            Frame::Declined(_) | Frame::Series(_) | Frame::End(_) => return Err(ReadError::Declined),
            Frame::Error(error) => {
                return Err(ReplicaError::of_shard(&error, selection.budget.limit(), String::new).into());
            }
            Frame::Header(_) | Frame::Headers(_) | Frame::Counted(_) | Frame::Pairs(_) => return Err(malformed()),
        }
        self.charge = Some(charge);
        Ok(None)
    }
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
        scope_matchers: query.scope_matchers,
        restricting_matchers: query.restricting_matchers,
    }
}
