//! Operators' orders about replicas and leaders: computes the shard that an order leads to.

use cluster_state::{ClusterState, NodeState};
use model::{NodeId, ShardId};
use proto::meta::place_request::Order;
use proto::meta::{MoveReplica, RecoverShard, Release};
use ring::{Host, Phase, Shard, place};

use super::{swapped, zones};
use crate::refusal::Refusal;

/// The shard after an order. An order that was carried out already changes nothing. Pure.
///
/// # Errors
/// Why the order is impossible.
pub(crate) fn ordered(state: &ClusterState, id: ShardId, order: &Order) -> Result<Shard, Refusal> {
    let map = state.shard_map.as_ref().ok_or(Refusal::NotFormed)?;
    let shard = map.shards.get(&id).ok_or(Refusal::UnknownShard(id))?;
    match *order {
        Order::Move(MoveReplica { from, to, force }) => moved(state, id, shard, NodeId(from), NodeId(to), force),
        Order::Lead(node) => led(state, id, shard, NodeId(node)),
        Order::Rebuild(node) => rebuilt(state, id, shard, NodeId(node)),
        Order::Recover(RecoverShard { survivor: 0 }) => recreated(state, id, shard),
        Order::Recover(RecoverShard { survivor }) => forced(state, id, shard, NodeId(survivor)),
        Order::Release(Release {}) => Ok(Shard { by_hand: false, ..shard.clone() }),
    }
}

fn moved(
    state: &ClusterState,
    id: ShardId,
    shard: &Shard,
    from: NodeId,
    to: NodeId,
    force: bool,
) -> Result<Shard, Refusal> {
    let is_under_way = shard.joining == [to] && shard.leaving == [from];
    let is_done = shard.is_stable() && shard.replicas.contains(&to) && !shard.replicas.contains(&from);
    if from != to && (is_under_way || is_done) {
        return Ok(shard.clone());
    }
    is_settled(id, shard)?;
    takes_part(state, to)?;
    holds(id, shard, from)?;
    if shard.replicas.contains(&to) {
        return Err(Refusal::HasReplica { node: to, shard: id });
    }
    let next = swapped(&shard.replicas, from, to);
    if zones(state, &next).len() < zones(state, &shard.replicas).len() && !force {
        return Err(Refusal::SameZone { zone: state.nodes[&to].zone.clone(), node: to, shard: id });
    }
    Ok(Shard { joining: vec![to], leaving: vec![from], by_hand: true, ..shard.clone() })
}

fn led(state: &ClusterState, id: ShardId, shard: &Shard, node: NodeId) -> Result<Shard, Refusal> {
    takes_part(state, node)?;
    holds(id, shard, node)?;
    if shard.leaving.contains(&node) {
        return Err(Refusal::ReplicaLeaving { node, shard: id });
    }
    let others = shard.replicas.iter().copied().filter(|other| *other != node);
    Ok(Shard { replicas: std::iter::once(node).chain(others).collect(), by_hand: true, ..shard.clone() })
}

fn rebuilt(state: &ClusterState, id: ShardId, shard: &Shard, node: NodeId) -> Result<Shard, Refusal> {
    if id == ShardId::META {
        return Err(Refusal::RebuildOfMeta);
    }
    if shard.rebuilding == [node] {
        return Ok(shard.clone());
    }
    is_settled(id, shard)?;
    takes_part(state, node)?;
    holds(id, shard, node)?;
    // The other replicas must have a majority to remove this one and to add it again.
    if shard.replicas.len() < 3 {
        return Err(Refusal::TooFewReplicas { node, shard: id, count: shard.replicas.len() });
    }
    Ok(Shard { leaving: vec![node], rebuilding: vec![node], ..shard.clone() })
}

/// The replicas on nodes whose identities have not ended. These nodes may come back.
fn remaining(state: &ClusterState, shard: &Shard) -> Vec<u64> {
    let remains = |node: &&NodeId| state.nodes.get(node).is_some_and(|known| known.state != NodeState::Gone);
    shard.replicas.iter().filter(remains).map(|node| node.0).collect()
}

/// Recovers a shard from one replica. Others are added once that replica leads.
fn forced(state: &ClusterState, id: ShardId, shard: &Shard, survivor: NodeId) -> Result<Shard, Refusal> {
    if id == ShardId::META {
        return Err(Refusal::RecoveryOfMeta);
    }
    if shard.forced && shard.replicas == [survivor] {
        return Ok(shard.clone());
    }
    takes_part(state, survivor)?;
    holds(id, shard, survivor)?;
    let remaining = remaining(state, shard);
    if 2 * remaining.len() > shard.replicas.len() {
        return Err(Refusal::MajorityRemains { shard: id, remaining });
    }
    Ok(Shard { forced: true, initial_voters: Vec::new(), ..Shard::initial(vec![survivor]) })
}

/// Replaces a shard without any replicas by an empty one on other nodes.
fn recreated(state: &ClusterState, id: ShardId, shard: &Shard) -> Result<Shard, Refusal> {
    let remaining = remaining(state, shard);
    if id == ShardId::META || !remaining.is_empty() {
        return Err(Refusal::ReplicasRemain { shard: id, remaining });
    }
    let hosts: Vec<Host> =
        state.nodes_in_service().map(|(node, known)| Host { node, zone: known.zone.clone() }).collect();
    let replication = state.params.map_or(1, |params| params.replication as usize);
    let homes = place(id.0, replication, &hosts).remove(&id).unwrap_or_default();
    if homes.is_empty() { Err(Refusal::NoNodeUp) } else { Ok(Shard::initial(homes)) }
}

fn is_settled(id: ShardId, shard: &Shard) -> Result<(), Refusal> {
    let activity = match shard.phase() {
        Phase::Stable => return Ok(()),
        Phase::Moving => "are moving",
        Phase::Rebuilding => "are being rebuilt",
        Phase::Recovering => "are being recovered",
    };
    Err(Refusal::ReplicasChanging { shard: id, activity })
}

fn takes_part(state: &ClusterState, node: NodeId) -> Result<(), Refusal> {
    let known = state.nodes.get(&node).ok_or(Refusal::UnknownNode(node))?;
    match known.state {
        NodeState::Up => Ok(()),
        NodeState::Draining => Err(Refusal::NodeDraining(node)),
        NodeState::Gone => Err(Refusal::NodeEnded(node)),
    }
}

fn holds(id: ShardId, shard: &Shard, node: NodeId) -> Result<(), Refusal> {
    match shard.replicas.contains(&node) {
        true => Ok(()),
        false => Err(Refusal::LacksReplica { node, shard: id, holders: ids(&shard.replicas) }),
    }
}

/// The numbers of nodes, for messages.
pub(crate) fn ids(nodes: &[NodeId]) -> Vec<u64> {
    nodes.iter().map(|node| node.0).collect()
}
