//! Counts of series that shards in other processes find.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use model::ShardId;
use proto::select as wire;
use proto::select::select_frame::Frame;
use select_wire::add_counted;
use series::{Budget, Charge, CountPart, CountParts, CountRequest, CountedSeries};

use crate::frames::Frames;
use crate::node_stream::{NodeResponse, ask_nodes};
use crate::shard_stream::ShardSelection;
use crate::shards::Shards;

/// The approximate size of a group without its labels.
const GROUP_BYTES: usize = 32;

/// The counted series of all shards, and the last move of a slot that these took part in.
///
/// `None` unless each shard answers at the first attempt, has exactly the samples of the range, and knows no deletion after
/// `state_version`. The aggregation that is pushed down next tries other replicas, and reports errors.
pub(crate) async fn count(
    shards: &Shards,
    selections: &[ShardSelection],
    request: &CountRequest,
    state_version: u64,
) -> Option<(CountParts, u64)> {
    let budget = &selections.first()?.budget;
    let count = Some(wire::CountQuery { by: request.by.to_vec() });
    let request_of = |any: &ShardSelection| wire::SelectRequest { count: count.clone(), ..any.to_wire(None) };
    let (responses, last_move) = if_exact(ask_nodes(shards, selections, request_of).await, selections, state_version)?;
    let reading = responses.into_iter().map(|frames| async { read(shards, frames, budget).await.ok_or(()) });
    let mut parts = Vec::new();
    let mut charge = budget.charge(0, String::new).ok()?;
    for (of_node, own) in try_join_all(reading.collect::<Vec<_>>()).await.ok()? {
        let bytes = own.bytes();
        drop(own);
        charge.grow(bytes, String::new).ok()?;
        parts.extend(of_node.into_values());
    }
    shards.metrics.pushdowns.inc();
    Some((CountParts { parts, charge }, last_move))
}

/// The rest of each response, and the last move that the shards took part in. `None` unless the responses are for all selections, and
/// exact as in [`count`].
pub(crate) fn if_exact(
    nodes: Vec<NodeResponse>,
    selections: &[ShardSelection],
    state_version: u64,
) -> Option<(Vec<Frames>, u64)> {
    let start_ms = selections.first()?.range.start().as_ms();
    let (headers, responses): (Vec<_>, Vec<_>) = nodes.into_iter().map(|it| (it.headers, it.frames)).unzip();
    let headers: BTreeMap<ShardId, wire::Header> = headers.into_iter().flatten().collect();
    let is_exact = |header: &wire::Header| header.held_from_ms <= start_ms && header.deletions_version <= state_version;
    if !selections.iter().all(|selection| headers.get(&selection.shard).is_some_and(is_exact)) {
        return None;
    }
    Some((responses, headers.values().map(|header| header.last_move).max()?))
}

/// The parts in the response of a node. `None` if it declines or fails, or they exceed the budget.
async fn read(shards: &Shards, mut frames: Frames, budget: &Budget) -> Option<(BTreeMap<ShardId, CountPart>, Charge)> {
    let mut parts = BTreeMap::<ShardId, CountPart>::new();
    let mut charge = budget.charge(0, String::new).ok()?;
    loop {
        match frames.next_with_shard(&shards.clock).await.ok()? {
            (_, Frame::End(_)) => return Some((parts, charge)),
            (shard, Frame::Counted(batch)) => {
                let part = parts.entry(shard).or_default();
                let before = part.series.len();
                add_counted(&batch, part)?;
                let groups: usize = batch.groups.iter().map(|labels| labels.len() + GROUP_BYTES).sum();
                let bytes = groups + (part.series.len() - before) * size_of::<CountedSeries>();
                // The parts are copied when they are merged.
                charge.grow(2 * bytes as u64, String::new).ok()?;
            }
            _ => return None,
        }
    }
}
