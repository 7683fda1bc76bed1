//! Finds the leaders of shards.

use std::sync::Arc;

use cluster_state::Refused;
use model::{NodeId, ShardId};
use ring::ShardMap;

/// The shard map, and hints about the leaders of shards.
pub trait Routes: Send + Sync + 'static {
    /// The newest shard map; `None` until the first one is loaded.
    fn shard_map(&self) -> Option<Arc<ShardMap>>;

    /// The last known leader of a shard, if any. It may be outdated.
    fn leader_hint(&self, shard: ShardId) -> Option<NodeId>;

    /// Stores the leader of a shard; `None` clears an outdated hint.
    fn set_leader_hint(&self, shard: ShardId, leader: Option<NodeId>);

    /// Stores why the cluster refuses records until an operator acts; `None`: it accepts them again.
    fn set_refusal(&self, _why: Option<&str>) {}
}

impl Routes for cluster_state::Client {
    fn shard_map(&self) -> Option<Arc<ShardMap>> {
        self.state().shard_map.clone()
    }

    fn leader_hint(&self, shard: ShardId) -> Option<NodeId> {
        cluster_state::Client::leader_hint(self, shard)
    }

    fn set_leader_hint(&self, shard: ShardId, leader: Option<NodeId>) {
        cluster_state::Client::set_leader_hint(self, shard, leader);
    }

    fn set_refusal(&self, why: Option<&str>) {
        match why {
            Some(why) => self.note_refusal(Refused::Samples, why),
            None => self.note_accepted(Refused::Samples),
        }
    }
}

/// One round of attempts to find the leader of a shard: the hinted node first, then each replica once.
#[derive(Debug, Default)]
pub(crate) struct Round {
    tried: Vec<NodeId>,
    /// The first of them whose connection has failed.
    lost: Option<NodeId>,
}

impl Round {
    /// The next node to try; `None` when all were tried, after which the next round starts.
    pub(crate) fn next(&mut self, routes: &dyn Routes, shard: ShardId) -> Option<NodeId> {
        let map = routes.shard_map();
        let replicas = map.iter().flat_map(|map| map.replicas(shard)).copied();
        let candidate = routes.leader_hint(shard).into_iter().chain(replicas).find(|node| !self.tried.contains(node));
        match candidate {
            Some(node) => self.tried.push(node),
            None => self.restart(),
        }
        candidate
    }

    pub(crate) fn note_lost(&mut self, node: NodeId) {
        self.lost.get_or_insert(node);
    }

    /// The field of that name in the next request. Followers replace a leader that senders keep losing.
    pub(crate) fn lost_node(&self) -> u64 {
        self.lost.map_or(0, |node| node.0)
    }

    pub(crate) fn is_under_way(&self) -> bool {
        !self.tried.is_empty()
    }

    /// Allows a node to be tried again in this round, because it is the leader but busy.
    pub(crate) fn forgive(&mut self, node: NodeId) {
        self.tried.retain(|tried| *tried != node);
    }

    /// Starts another round.
    pub(crate) fn restart(&mut self) {
        self.tried.clear();
        self.lost = None;
    }
}
