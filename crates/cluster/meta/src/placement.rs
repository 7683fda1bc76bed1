//! Decides on which nodes the replicas of each shard should be.

mod by_hand;
mod sites;
mod slots;
mod tenants;

use std::collections::{BTreeMap, BTreeSet};

use cluster_state::{ClusterState, Node, NodeState};
use imbl::OrdMap;
use model::{NodeId, ShardId};
use ring::{Phase, Shard};

pub(crate) use by_hand::{ids, ordered};
pub(crate) use sites::{Fleet, SiteSize};
pub(crate) use slots::{ShardLoad, hot_shards, ordered as slot_ordered, settled, slot_to_move};
pub(crate) use tenants::slot_count;

/// The number of metadata voters, if there are enough nodes.
pub(crate) const META_VOTERS: usize = 3;

/// The fixed cost of a shard, for its log and its Raft group, in series.
const EMPTY_SHARD: f64 = 1000.0;

/// A replica moves to a less loaded node if their loads differ by at least this multiple of its weight. A lower value would let
/// replicas flap between nodes.
const MIN_GAIN: f64 = 1.5;

/// Whether the numbers of series can be trusted to stay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trend {
    Steady,
    /// The load is arriving, and its distribution is noise. Replicas move only to nodes that have fewer of them.
    Growing,
}

/// The shards to change, including the metadata group; at most `room` of those that are not moving yet. Pure.
///
/// In this order: replicas on nodes that are not up are replaced, and missing ones are added; replicas that share a zone are
/// spread over free zones; replicas move from nodes with a high load to nodes with a low one, by the number of series of each
/// shard (`series`); preferred leaders are spread. Replicas that an operator placed are only repaired. A move under way
/// continues, unless its target is lost.
///
/// A replica moves for the load only to a node whose `free_series` suffice for it, because no limit can refuse its series there.
///
/// A shard whose nodes have all gone is not changed, since its data are lost.
pub(crate) fn changes(
    state: &ClusterState,
    series: &BTreeMap<ShardId, u64>,
    free_series: &BTreeMap<NodeId, u64>,
    trend: Trend,
    room: usize,
) -> BTreeMap<ShardId, Shard> {
    let (Some(map), Some(params)) = (&state.shard_map, state.params) else { return BTreeMap::new() };
    let mut plan = Plan::new(state, &map.shards, series, room);
    for id in map.shards.keys() {
        let count = if *id == ShardId::META { META_VOTERS } else { params.replication as usize };
        plan.repair(*id, count);
    }
    map.shards.keys().for_each(|id| plan.spread_over_zones(*id));
    let has_room = |plan: &Plan<'_>, id: ShardId, node: NodeId| {
        let is_added = |shard_id: &ShardId, shard: &Shard| *shard_id == id || shard.joining.contains(&node);
        let added = plan.shards.iter().filter(|(shard_id, shard)| is_added(shard_id, shard));
        free_series.get(&node).is_none_or(|free| added.filter_map(|(id, _)| series.get(id)).sum::<u64>() <= *free)
    };
    plan.balance_replicas(trend, has_room);
    plan.balance_leaders();
    plan.changed
}

/// Whether an unreachable node can be replaced: every shard on it still has a majority, and the `reachable` nodes suffice for
/// the replication factor. Pure.
pub(crate) fn can_do_without(state: &ClusterState, lost: NodeId, reachable: &BTreeSet<NodeId>) -> bool {
    let (Some(map), Some(params)) = (&state.shard_map, state.params) else { return false };
    let mut held = map.shards.values().filter(|shard| shard.replicas.contains(&lost));
    let has_most = |shard: &Shard| {
        let there = shard.replicas.iter().filter(|node| reachable.contains(node)).count();
        2 * there > shard.replicas.len()
    };
    reachable.len() >= params.replication as usize && held.all(has_most)
}

/// The plan so far.
struct Plan<'a> {
    state: &'a ClusterState,
    /// All shards, as planned.
    shards: OrdMap<ShardId, Shard>,
    weights: BTreeMap<ShardId, f64>,
    /// The load of each node that is up, after all moves.
    loads: BTreeMap<NodeId, f64>,
    /// The number of zones with a node that is up.
    up_zones: usize,
    changed: BTreeMap<ShardId, Shard>,
    room: usize,
}

impl<'a> Plan<'a> {
    fn new(
        state: &'a ClusterState,
        shards: &OrdMap<ShardId, Shard>,
        series: &BTreeMap<ShardId, u64>,
        room: usize,
    ) -> Self {
        let weights = weights(shards.keys().copied(), series);
        let mut loads: BTreeMap<NodeId, f64> = state.nodes_in_service().map(|(node, _)| (node, 0.0)).collect();
        for (id, shard) in shards {
            for node in shard.wanted() {
                loads.entry(node).and_modify(|load| *load += weights[id]);
            }
        }
        let up_zones = zones(state, &loads.keys().copied().collect::<Vec<_>>()).len();
        Self { state, shards: shards.clone(), weights, loads, up_zones, changed: BTreeMap::new(), room }
    }

    fn is_up(&self, node: NodeId) -> bool {
        self.loads.contains_key(&node)
    }

    fn node(&self, node: NodeId) -> &Node {
        &self.state.nodes[&node]
    }

    /// Whether a shard is not moving and all its nodes are up.
    fn is_settled(&self, shard: &Shard) -> bool {
        shard.is_stable() && shard.replicas.iter().all(|node| self.is_up(*node))
    }

    fn zone(&self, node: NodeId) -> Zone<'_> {
        zone(self.state, node)
    }

    fn zones(&self, nodes: &[NodeId]) -> BTreeSet<Zone<'_>> {
        zones(self.state, nodes)
    }

    /// Plans the move of a shard to the `wanted` nodes; `false` if there is no room for another move.
    fn move_to(&mut self, id: ShardId, wanted: &[NodeId]) -> bool {
        let shard = &self.shards[&id];
        // When a move is reversed, its progress is unknown. A joining node may have a vote already and must keep its replica; a
        // leaving node may have been removed already and must be added again.
        let stays = |node: &NodeId| {
            shard.replicas.contains(node) && !shard.leaving.contains(node) && !shard.joining.contains(node)
        };
        let forgets = stdx::bug_injected("forget who was to join");
        let stranded =
            shard.joining.iter().filter(|node| !forgets && !wanted.contains(node) && !shard.replicas.contains(node));
        let replicas: Vec<NodeId> = shard.replicas.iter().chain(stranded).copied().collect();
        let next = Shard {
            joining: wanted.iter().copied().filter(|node| !stays(node)).collect(),
            leaving: replicas.iter().copied().filter(|node| !wanted.contains(node)).collect(),
            rebuilding: shard.rebuilding.iter().copied().filter(|node| self.is_up(*node)).collect(),
            replicas,
            ..shard.clone()
        };
        if next == *shard {
            return true;
        }
        // The operator's placement is impossible, so it ends.
        let next = Shard { by_hand: false, ..next };
        if shard.is_stable() {
            let Some(room) = self.room.checked_sub(1) else { return false };
            self.room = room;
        }
        let weight = self.weights[&id];
        for (nodes, sign) in [(shard.wanted(), -1.0), (next.wanted(), 1.0)] {
            for node in nodes {
                self.loads.entry(node).and_modify(|load| *load += sign * weight);
            }
        }
        self.shards.insert(id, next.clone());
        self.changed.insert(id, next);
        true
    }

    /// Replaces replicas on nodes that are not up, adds missing ones, and removes surplus ones.
    fn repair(&mut self, id: ShardId, count: usize) {
        let shard = &self.shards[&id];
        if shard.phase() == Phase::Recovering || shard.is_stable() && self.room == 0 {
            return;
        }
        let has_data = |node: &NodeId| self.node(*node).state != NodeState::Gone;
        if !shard.replicas.iter().any(has_data) {
            return;
        }
        let mut wanted: Vec<NodeId> = shard.wanted().into_iter().filter(|node| self.is_up(*node)).collect();
        // Nodes that rebuild their replica keep their places.
        let rebuilt: Vec<NodeId> = shard.rebuilding.iter().copied().filter(|node| self.is_up(*node)).collect();
        while wanted.len() + rebuilt.len() > count {
            let Some(surplus) = self.surplus(&wanted) else { break };
            wanted.retain(|node| *node != surplus);
        }
        while wanted.len() + rebuilt.len() < count {
            let held = [&wanted[..], &rebuilt[..]].concat();
            let Some(best) = self.best(&held, |_| true) else { break };
            wanted.push(best);
        }
        // If all nodes are draining, replicas stay where they are.
        if !wanted.is_empty() {
            self.move_to(id, &wanted);
        }
    }

    /// The least loaded node outside `held`, preferably in a zone without any of `held`.
    fn best(&self, held: &[NodeId], accept: impl Fn(NodeId) -> bool) -> Option<NodeId> {
        let zones = self.zones(held);
        let free = self.loads.iter().filter(|(node, _)| !held.contains(node) && accept(**node));
        let order = |node: NodeId, load: f64| (zones.contains(&self.zone(node)), load, node);
        let best = free.min_by(|(a, a_load), (b, b_load)| {
            let a = order(**a, **a_load);
            let b = order(**b, **b_load);
            a.0.cmp(&b.0).then(a.1.total_cmp(&b.1)).then(a.2.cmp(&b.2))
        });
        best.map(|(node, _)| *node)
    }

    /// The best node to remove: preferably one that shares its zone with another, and then the most loaded.
    fn surplus(&self, held: &[NodeId]) -> Option<NodeId> {
        let shares = |node: NodeId| held.iter().filter(|other| self.zone(**other) == self.zone(node)).count() > 1;
        let load = |node: NodeId| self.loads.get(&node).copied().unwrap_or(f64::INFINITY);
        let worst = |a: &NodeId, b: &NodeId| shares(*a).cmp(&shares(*b)).then(load(*a).total_cmp(&load(*b)));
        held.iter().copied().max_by(worst)
    }

    /// Moves one of two replicas that share a zone to a zone without a replica, if there is one.
    fn spread_over_zones(&mut self, id: ShardId) {
        if self.room == 0 {
            return;
        }
        let shard = &self.shards[&id];
        let held = shard.wanted();
        let zones = self.zones(&held);
        if !self.is_settled(shard) || shard.by_hand || zones.len() == held.len() || self.up_zones <= zones.len() {
            return;
        }
        let elsewhere = self.best(&held, |node| !zones.contains(&self.zone(node)));
        if let (Some(to), Some(from)) = (elsewhere, self.surplus(&held)) {
            self.move_to(id, &swapped(&held, from, to));
        }
    }

    /// Moves replicas from loaded nodes to less loaded ones, as long as that pays off.
    fn balance_replicas(&mut self, trend: Trend, has_room: impl Fn(&Self, ShardId, NodeId) -> bool) {
        while self.room > 0 {
            let Some((id, wanted)) = self.best_move(trend, |id, node| has_room(self, id, node)) else { return };
            if !self.move_to(id, &wanted) {
                return;
            }
        }
    }

    /// The move that balances loads best: it reduces the sum of their squares most.
    fn best_move(&self, trend: Trend, has_room: impl Fn(ShardId, NodeId) -> bool) -> Option<(ShardId, Vec<NodeId>)> {
        let mut best: Option<(f64, ShardId, NodeId, NodeId)> = None;
        let may_move = |id: ShardId, shard: &Shard| id != ShardId::META && self.is_settled(shard) && !shard.by_hand;
        let targets = self.targets();
        let mut counts = BTreeMap::<NodeId, usize>::new();
        for (_, shard) in self.shards.iter().filter(|(id, _)| trend == Trend::Growing && **id != ShardId::META) {
            shard.wanted().into_iter().for_each(|node| *counts.entry(node).or_default() += 1);
        }
        let count = |node: &NodeId| counts.get(node).copied().unwrap_or(0);
        let is_due = |from: &NodeId, to: &NodeId| trend == Trend::Steady || count(from) >= count(to) + 2;
        for (id, shard) in self.shards.iter().filter(|(id, shard)| may_move(**id, shard)) {
            let weight = self.weights[id];
            for from in &shard.replicas {
                let free = targets.iter().filter(|(to, _)| !shard.replicas.contains(to));
                let surpluses = free.map(|(to, load)| (*to, self.loads[from] - load));
                let gain = |surplus: f64| weight * (surplus - weight);
                let is_better =
                    |surplus: f64| surplus >= MIN_GAIN * weight && best.is_none_or(|(most, ..)| gain(surplus) > most);
                let mut better = surpluses.take_while(|(_, surplus)| is_better(*surplus));
                if let Some((to, surplus)) = better.find(|(to, _)| {
                    is_due(from, to) && self.keeps_zones(&shard.replicas, *from, *to) && has_room(*id, *to)
                }) {
                    best = Some((gain(surplus), *id, *from, to));
                }
            }
        }
        best.map(|(_, id, from, to)| (id, swapped(&self.shards[&id].replicas, from, to)))
    }

    /// The nodes that may be the best for a replica with their loads, the least loaded first. Of each zone that is one more than a shard
    /// has replicas.
    fn targets(&self) -> Vec<(NodeId, f64)> {
        let most_replicas = self.shards.values().map(|shard| shard.replicas.len()).max().unwrap_or(0);
        let mut targets: Vec<(NodeId, f64)> = self.loads.iter().map(|(node, load)| (*node, *load)).collect();
        targets.sort_by(|(_, a), (_, b)| a.total_cmp(b));
        let mut taken: BTreeMap<Zone<'_>, usize> = BTreeMap::new();
        targets.retain(|(node, _)| {
            let count = taken.entry(self.zone(*node)).or_default();
            *count += 1;
            *count <= most_replicas + 1
        });
        targets
    }

    fn keeps_zones(&self, held: &[NodeId], from: NodeId, to: NodeId) -> bool {
        self.zones(&swapped(held, from, to)).len() >= self.zones(held).len()
    }

    /// Changes preferred leaders where one node has at least two more than another one.
    fn balance_leaders(&mut self) {
        let mut led: BTreeMap<NodeId, usize> = self.loads.keys().map(|node| (*node, 0)).collect();
        for shard in self.shards.values() {
            shard.wanted().first().and_then(|node| led.get_mut(node)).into_iter().for_each(|count| *count += 1);
        }
        let settled: Vec<ShardId> = self
            .shards
            .iter()
            .filter(|(_, shard)| self.is_settled(shard) && !shard.by_hand)
            .map(|(id, _)| *id)
            .collect();
        for id in settled.into_iter().filter(|id| *id != ShardId::META) {
            let replicas = &self.shards[&id].replicas;
            let Some(target) = replicas.iter().copied().min_by_key(|node| led[node]) else { continue };
            if self.room == 0 || led[&replicas[0]] < led[&target] + 2 {
                continue;
            }
            self.room -= 1;
            led.entry(replicas[0]).and_modify(|count| *count -= 1);
            led.entry(target).and_modify(|count| *count += 1);
            let mut next = self.shards[&id].clone();
            next.replicas.retain(|node| *node != target);
            next.replicas.insert(0, target);
            self.shards.insert(id, next.clone());
            self.changed.insert(id, next);
        }
    }
}

/// A failure domain: the zone of a node, or the node itself if it has no zone.
type Zone<'a> = (&'a str, Option<NodeId>);

fn zone(state: &ClusterState, node: NodeId) -> Zone<'_> {
    let zone = state.nodes[&node].zone.as_str();
    (zone, zone.is_empty().then_some(node))
}

fn zones<'a>(state: &'a ClusterState, nodes: &[NodeId]) -> BTreeSet<Zone<'a>> {
    nodes.iter().map(|node| zone(state, *node)).collect()
}

fn swapped(held: &[NodeId], from: NodeId, to: NodeId) -> Vec<NodeId> {
    held.iter().map(|node| if *node == from { to } else { *node }).collect()
}

/// The weight of each shard, in series. The metadata group weighs nothing: its voters are chosen first.
fn weights(shards: impl Iterator<Item = ShardId>, series: &BTreeMap<ShardId, u64>) -> BTreeMap<ShardId, f64> {
    let weight = |id: ShardId| match id {
        ShardId::META => 0.0,
        _ => EMPTY_SHARD + series.get(&id).copied().unwrap_or(0) as f64,
    };
    shards.map(|id| (id, weight(id))).collect()
}

#[cfg(test)]
mod tests;
