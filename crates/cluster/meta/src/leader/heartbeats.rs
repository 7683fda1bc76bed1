//! The heartbeats of ingesters, and what follows from them: the leaders of shards and the cluster's time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, NodeState};
use model::{NodeId, ShardId};
use proto::meta;
use tokio::time::Instant;
use transport::{ErrorKind, RpcError};

use super::{LEASE, Leader, is_reusable};
use crate::time;

/// The last heartbeat of an ingester. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Heartbeat {
    pub(crate) at: Instant,
    pub(crate) request: Arc<meta::HeartbeatRequest>,
}

impl Heartbeat {
    /// The report of the node's replica of a shard.
    pub(crate) fn report(&self, shard: ShardId) -> Option<&meta::ReplicaStatus> {
        self.request.replicas.iter().find(|report| report.shard == shard.0)
    }

    /// The shards that the node leads, with their terms.
    fn led(&self) -> impl Iterator<Item = (ShardId, u64)> {
        self.request
            .replicas
            .iter()
            .filter(|report| report.is_leader)
            .map(|report| (ShardId(report.shard), report.term))
    }
}

impl Leader {
    /// Records the heartbeat of an ingester. Refuses a second process with the same node id.
    pub(crate) fn heartbeat(&self, request: meta::HeartbeatRequest) -> Result<(), RpcError> {
        let node = NodeId(request.node_id);
        let new = Heartbeat { at: self.clock.now(), request: Arc::new(request) };
        let mut observed = self.observed.lock();
        let old = observed.heartbeats.get(&node);
        if old.is_some_and(|old| old.request.incarnation != new.request.incarnation && new.at < old.at + LEASE) {
            let message = format!("another process is running as node {node}");
            return Err(RpcError::new(ErrorKind::Unavailable, message));
        }
        if old.is_none_or(|old| !old.led().eq(new.led())) {
            observed.leaders = None;
        }
        observed.heartbeats.insert(node, new);
        Ok(())
    }

    /// Drops the heartbeats of nodes whose identities have ended.
    pub(super) fn drop_gone_nodes(&self, state: &ClusterState) {
        let mut observed = self.observed.lock();
        for (node, _) in state.nodes.iter().filter(|(_, node)| node.state == NodeState::Gone) {
            if observed.heartbeats.remove(node).is_some() {
                observed.leaders = None;
            }
        }
    }

    pub(crate) fn heartbeats(&self) -> BTreeMap<NodeId, Heartbeat> {
        self.observed.lock().heartbeats.clone()
    }

    pub(crate) fn heartbeat_of(&self, node: NodeId) -> Option<Heartbeat> {
        self.observed.lock().heartbeats.get(&node).cloned()
    }

    /// The cluster's time, for answers to clients: derived from the ingesters' clocks, so that a minority of wrong clocks has
    /// no effect. 0 while too few clocks are known.
    pub(crate) fn wall_ms(&self) -> i64 {
        let now = self.clock.now();
        let after = |at: Instant, wall_ms: i64| wall_ms + now.duration_since(at).as_millis() as i64;
        let observed = self.observed.lock();
        let mut known = self.time.lock();
        if let Some((at, wall_ms)) = known.filter(|(at, _)| is_reusable(*at, now, observed.ingesters)) {
            return after(at, wall_ms);
        }
        let fresh = observed.heartbeats.values().filter(|heartbeat| now.duration_since(heartbeat.at) < LEASE);
        let reported = fresh.filter(|heartbeat| heartbeat.request.wall_ms != 0);
        let clocks = reported.map(|heartbeat| after(heartbeat.at, heartbeat.request.wall_ms)).collect();
        let time = match observed.ingesters {
            0 => None,
            ingesters => time::agreed(clocks, ingesters, known.map(|(at, wall_ms)| after(at, wall_ms))),
        };
        if let Some(time) = time {
            *known = Some((now, time));
        }
        time.unwrap_or(0)
    }

    /// The leader of each shard, by the last heartbeats. It is the same allocation for as long as they report the same leaders.
    pub(crate) fn shard_leaders(&self) -> Arc<BTreeMap<ShardId, NodeId>> {
        let mut observed = self.observed.lock();
        if let Some(known) = &observed.leaders {
            return known.clone();
        }
        let mut leaders: BTreeMap<ShardId, (u64, NodeId)> = BTreeMap::new();
        for (node, heartbeat) in &observed.heartbeats {
            for (shard, term) in heartbeat.led() {
                let newest = leaders.entry(shard).or_insert((term, *node));
                if term > newest.0 {
                    *newest = (term, *node);
                }
            }
        }
        let leaders = leaders.into_iter().map(|(shard, (_, node))| (shard, node)).collect();
        observed.leaders.insert(Arc::new(leaders)).clone()
    }

    /// The time since the last heartbeat of each ingester, or since this leader first saw it.
    pub(crate) fn silences(&self, state: &ClusterState) -> BTreeMap<NodeId, Duration> {
        let now = self.clock.now();
        let mut observed = self.observed.lock();
        let silence = |node: &NodeId| {
            let known = *observed.known_since.entry(*node).or_insert(now);
            let last = observed.heartbeats.get(node).map_or(known, |heartbeat| heartbeat.at.max(known));
            (*node, now.duration_since(last))
        };
        state.nodes.keys().map(silence).collect()
    }

    /// For how long the number of series has not grown by a quarter.
    pub(super) fn steady_for(&self) -> Duration {
        let series: u64 = self.series().values().sum();
        let now = self.clock.now();
        let steady = &mut self.observed.lock().steady;
        let (since, _) = *steady.insert(steady.filter(|(_, then)| series <= then + then / 4).unwrap_or((now, series)));
        now.duration_since(since)
    }

    /// The number of series of each shard, by its leader's last heartbeat.
    pub(super) fn series(&self) -> BTreeMap<ShardId, u64> {
        let observed = self.observed.lock();
        let replicas = observed.heartbeats.values().flat_map(|heartbeat| &heartbeat.request.replicas);
        replicas.filter(|replica| replica.is_leader).map(|it| (ShardId(it.shard), it.series_count)).collect()
    }
}
