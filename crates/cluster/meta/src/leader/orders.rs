//! Operators' orders about replicas. An accepted order is written to the shard map and then carried out like any other move.

use cluster_state::ClusterState;
use model::{NodeId, ShardId};
use proto::meta;
use proto::meta::command::Command;
use proto::meta::place_request::Order;
use ring::Shard;
use transport::RpcError;

use super::{LEASE, Leader};
use crate::placement;
use crate::refusal::Refusal;

impl Leader {
    /// Accepts an order if the nodes that it needs are reachable. Conditions on the replicated state are checked again when the
    /// order is applied.
    ///
    /// # Errors
    /// [`transport::ErrorKind::Rejected`] with the reason.
    pub(crate) async fn place(
        &self,
        state: &ClusterState,
        request: meta::PlaceRequest,
    ) -> Result<meta::PlaceReply, RpcError> {
        let order = request.order.ok_or(Refusal::UnknownOrder)?;
        let id = ShardId(request.shard);
        // A permanent reason is a better answer than a temporary one, so it is checked first.
        let next = placement::ordered(state, id, &order)?;
        let before = state.shard_map.as_ref().and_then(|map| map.shards.get(&id));
        if before != Some(&next) {
            self.check(state, id, &order)?;
            if let (Order::Recover(meta::RecoverShard { survivor: 0 }), Some(shard)) = (&order, before) {
                self.remove_former_replicas(state, id, shard).await?;
            }
        }
        if let (ShardId::META, Order::Lead(node)) = (id, &order) {
            // The metadata group has no preferred leader: the transfer is done once, and later elections may undo it.
            self.group.transfer_leader(NodeId(*node)).await?;
            return Ok(meta::PlaceReply { version: state.version });
        }
        let _placing = self.placing.lock().await;
        let answer = self.propose(Command::Place(request)).await?;
        Ok(meta::PlaceReply { version: answer.version })
    }

    fn check(&self, state: &ClusterState, id: ShardId, order: &Order) -> Result<(), Refusal> {
        if let Order::Recover(order) = order {
            self.check_is_lost(state, id, NodeId(order.survivor))?;
            return match order.survivor {
                0 => Ok(()),
                survivor => self.check_none_is_ahead(id, NodeId(survivor)),
            };
        }
        if id != ShardId::META && !self.shard_leaders().contains_key(&id) {
            return Err(Refusal::Leaderless(id));
        }
        match order {
            Order::Move(order) => self.check_is_reachable(NodeId(order.to)),
            Order::Lead(node) => self.check_can_lead(id, NodeId(*node)),
            Order::Rebuild(node) => self.check_can_miss(state, id, NodeId(*node)),
            Order::Release(_) | Order::Recover(_) => Ok(()),
        }
    }

    /// Checks that a shard has no leader and that the survivor, if there is one, has an intact replica.
    fn check_is_lost(&self, state: &ClusterState, id: ShardId, survivor: NodeId) -> Result<(), Refusal> {
        // The last heartbeat of a node that was just removed may be recent.
        self.drop_gone_nodes(state);
        let now = self.clock.now();
        let heartbeats = self.heartbeats();
        let mut fresh = heartbeats.iter().filter(|(_, heartbeat)| now.duration_since(heartbeat.at) < LEASE);
        if survivor != NodeId(0) && !self.has_intact(survivor, id) {
            return Err(Refusal::SurvivorUnusable { survivor, shard: id });
        }
        let leads =
            |heartbeat: &super::Heartbeat| heartbeat.request.replicas.iter().any(|it| it.shard == id.0 && it.is_leader);
        match fresh.find(|(node, heartbeat)| **node != survivor && leads(heartbeat)) {
            Some((node, _)) => Err(Refusal::StillLed { node: *node, shard: id }),
            None => Ok(()),
        }
    }

    /// Checks that no other replica has committed entries that the survivor lacks. They would be lost, and that replica could join
    /// again with a state that the others don't have.
    fn check_none_is_ahead(&self, id: ShardId, survivor: NodeId) -> Result<(), Refusal> {
        let heartbeats = self.heartbeats();
        let own = heartbeats.get(&survivor).and_then(|it| it.report(id)).map_or(0, |report| report.log_count);
        let is_ahead = |heartbeat: &super::Heartbeat| heartbeat.report(id).is_some_and(|it| it.committed_count > own);
        match heartbeats.iter().find(|(node, heartbeat)| is_ahead(heartbeat) && self.has_intact(**node, id)) {
            Some((node, _)) => Err(Refusal::SurvivorBehind { survivor, node: *node, shard: id }),
            None => Ok(()),
        }
    }

    /// Fails while a node has a replica of a lost shard, because it would join the recreated shard with a log that the new leader does
    /// not have. A node keeps one for some seconds after the shard has moved away. A move to it can't end any more, and is canceled.
    async fn remove_former_replicas(&self, state: &ClusterState, id: ShardId, shard: &Shard) -> Result<(), Refusal> {
        let mut nodes = state.nodes_in_service().map(|(node, _)| node);
        let Some(node) = nodes.find(|node| self.has_intact(*node, id)) else { return Ok(()) };
        if !shard.joining.is_empty() {
            let canceled = Shard { joining: Vec::new(), leaving: Vec::new(), ..shard.clone() };
            // If this fails, the repeated order does it.
            self.set_replicas(id, shard, &canceled).await;
        }
        Err(Refusal::FormerReplicaRemains { node, shard: id })
    }

    pub(super) fn is_reachable(&self, node: NodeId) -> bool {
        let now = self.clock.now();
        self.heartbeat_of(node).is_some_and(|heartbeat| now.duration_since(heartbeat.at) < LEASE)
    }

    /// Whether a node has sent a heartbeat recently and has an intact, open replica of a shard.
    pub(super) fn has_intact(&self, node: NodeId, id: ShardId) -> bool {
        let is_intact = |report: &meta::ReplicaStatus| report.shard == id.0 && report.damage.is_empty();
        let has = self.heartbeat_of(node).is_some_and(|heartbeat| heartbeat.request.replicas.iter().any(is_intact));
        has && self.is_reachable(node)
    }

    fn check_is_reachable(&self, node: NodeId) -> Result<(), Refusal> {
        if self.is_reachable(node) { Ok(()) } else { Err(Refusal::NodeUnreachable(node)) }
    }

    fn check_can_lead(&self, id: ShardId, node: NodeId) -> Result<(), Refusal> {
        self.check_is_reachable(node)?;
        let heartbeats = self.heartbeats();
        let report_of =
            |heartbeat: &super::Heartbeat| heartbeat.request.replicas.iter().find(|it| it.shard == id.0).cloned();
        let committed =
            heartbeats.values().filter_map(report_of).map(|report| report.committed_count).max().unwrap_or(0);
        let own = heartbeats.get(&node).and_then(report_of);
        let own = own.ok_or(Refusal::ReplicaNotOpen { node, shard: id })?;
        match own.log_count.saturating_add(consensus::CAUGHT_UP_ENTRIES) < committed {
            false => Ok(()),
            true => Err(Refusal::ReplicaBehind { node, shard: id, entries: committed - own.log_count }),
        }
    }

    /// Checks that the other replicas of a shard are a majority without that of a node.
    fn check_can_miss(&self, state: &ClusterState, id: ShardId, node: NodeId) -> Result<(), Refusal> {
        self.check_is_reachable(node)?;
        let replicas = state.shard_map.as_ref().map_or(&[][..], |map| map.replicas(id));
        let others = replicas.iter().copied().filter(|other| *other != node);
        let (whole, missed): (Vec<NodeId>, Vec<NodeId>) = others.partition(|other| self.has_intact(*other, id));
        match 2 * whole.len() > replicas.len() {
            true => Ok(()),
            false => Err(Refusal::TooFewIntact { node, shard: id, missed: placement::ids(&missed) }),
        }
    }
}
