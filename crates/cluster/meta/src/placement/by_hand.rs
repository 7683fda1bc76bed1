//! Operators' orders about replicas and leaders: computes the shard that an order leads to.

use cluster_state::{ClusterState, NodeState};
use model::{NodeId, ShardId};
use proto::meta::place_request::Order;
use proto::meta::{MoveReplica, RecoverShard, Release};
use ring::{Host, Phase, Shard, place};

use super::{swapped, zones};

/// The shard after an order. An order that was carried out already changes nothing. Pure.
///
/// # Errors
/// Why the order is impossible, as text for the operator.
pub(crate) fn ordered(state: &ClusterState, id: ShardId, order: &Order) -> Result<Shard, String> {
    let map = state.shard_map.as_ref().ok_or("the cluster is not formed yet")?;
    let shard = map.shards.get(&id).ok_or_else(|| format!("there is no shard {id}"))?;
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
) -> Result<Shard, String> {
    let is_under_way = shard.joining == [to] && shard.leaving == [from];
    let is_done = shard.is_stable() && shard.replicas.contains(&to) && !shard.replicas.contains(&from);
    if from != to && (is_under_way || is_done) {
        return Ok(shard.clone());
    }
    is_settled(id, shard)?;
    takes_part(state, to)?;
    holds(id, shard, from)?;
    if shard.replicas.contains(&to) {
        return Err(format!("node {to} holds a replica of shard {id} already"));
    }
    let next = swapped(&shard.replicas, from, to);
    if zones(state, &next).len() < zones(state, &shard.replicas).len() && !force {
        let zone = &state.nodes[&to].zone;
        return Err(format!(
            "zone {zone:?} of node {to} holds a replica of shard {id} already, and both would fail together; --force moves it anyway"
        ));
    }
    Ok(Shard { joining: vec![to], leaving: vec![from], by_hand: true, ..shard.clone() })
}

fn led(state: &ClusterState, id: ShardId, shard: &Shard, node: NodeId) -> Result<Shard, String> {
    takes_part(state, node)?;
    holds(id, shard, node)?;
    if shard.leaving.contains(&node) {
        return Err(format!("node {node} is about to leave shard {id}"));
    }
    let others = shard.replicas.iter().copied().filter(|other| *other != node);
    Ok(Shard { replicas: std::iter::once(node).chain(others).collect(), by_hand: true, ..shard.clone() })
}

fn rebuilt(state: &ClusterState, id: ShardId, shard: &Shard, node: NodeId) -> Result<Shard, String> {
    if id == ShardId::META {
        return Err("a metadata replica can't be rebuilt in place: move it to another node".to_owned());
    }
    if shard.rebuilding == [node] {
        return Ok(shard.clone());
    }
    is_settled(id, shard)?;
    takes_part(state, node)?;
    holds(id, shard, node)?;
    // The other replicas must have a majority to remove this one and to add it again.
    if shard.replicas.len() < 3 {
        let count = shard.replicas.len();
        return Err(format!("shard {id} has {count} replicas, and needs that of node {node} for a majority"));
    }
    Ok(Shard { leaving: vec![node], rebuilding: vec![node], ..shard.clone() })
}

/// The replicas on nodes whose identities have not ended. These nodes may come back.
fn remaining(state: &ClusterState, shard: &Shard) -> Vec<u64> {
    let remains = |node: &&NodeId| state.nodes.get(node).is_some_and(|known| known.state != NodeState::Gone);
    shard.replicas.iter().filter(remains).map(|node| node.0).collect()
}

/// Recovers a shard from one replica. Others are added once that replica leads.
fn forced(state: &ClusterState, id: ShardId, shard: &Shard, survivor: NodeId) -> Result<Shard, String> {
    if id == ShardId::META {
        return Err("the metadata group accepts orders only with a majority, so there is nothing to recover".to_owned());
    }
    if shard.forced && shard.replicas == [survivor] {
        return Ok(shard.clone());
    }
    takes_part(state, survivor)?;
    holds(id, shard, survivor)?;
    let remaining = remaining(state, shard);
    if 2 * remaining.len() > shard.replicas.len() {
        return Err(format!(
            "nodes {remaining:?} may still have most replicas of shard {id}: start them, or end the identities of those that are lost with `ringwood ctl remove NODE --force`"
        ));
    }
    Ok(Shard { forced: true, initial_voters: Vec::new(), ..Shard::initial(vec![survivor]) })
}

/// Replaces a shard without any replicas by an empty one on other nodes.
fn recreated(state: &ClusterState, id: ShardId, shard: &Shard) -> Result<Shard, String> {
    let remaining = remaining(state, shard);
    if id == ShardId::META || !remaining.is_empty() {
        return Err(format!(
            "nodes {remaining:?} may still have shard {id}: start them, let one be the survivor, or end the identities of those that are lost with `ringwood ctl remove NODE --force`"
        ));
    }
    let hosts: Vec<Host> = state.nodes_up().map(|(node, known)| Host { node, zone: known.zone.clone() }).collect();
    let replication = state.params.map_or(1, |params| params.replication as usize);
    let homes = place(id.0, replication, &hosts).remove(&id).unwrap_or_default();
    if homes.is_empty() { Err("no node is up".to_owned()) } else { Ok(Shard::initial(homes)) }
}

fn is_settled(id: ShardId, shard: &Shard) -> Result<(), String> {
    let what = match shard.phase() {
        Phase::Stable => return Ok(()),
        Phase::Moving => "are moving",
        Phase::Rebuilding => "are being rebuilt",
        Phase::Recovering => "are being recovered",
    };
    Err(format!("the replicas of shard {id} {what} already: `ringwood ctl shards` shows how far they are"))
}

fn takes_part(state: &ClusterState, node: NodeId) -> Result<(), String> {
    let known = state.nodes.get(&node).ok_or_else(|| format!("node {node} was never part of this cluster"))?;
    match known.state {
        NodeState::Up => Ok(()),
        NodeState::Draining => Err(format!("node {node} is draining; `ringwood ctl drain {node} --cancel` stops that")),
        NodeState::Gone => Err(format!("the identity of node {node} has ended")),
    }
}

fn holds(id: ShardId, shard: &Shard, node: NodeId) -> Result<(), String> {
    match shard.replicas.contains(&node) {
        true => Ok(()),
        false => Err(format!("node {node} holds no replica of shard {id}, which is on {:?}", ids(&shard.replicas))),
    }
}

/// The numbers of nodes, for messages.
pub(crate) fn ids(nodes: &[NodeId]) -> Vec<u64> {
    nodes.iter().map(|node| node.0).collect()
}
