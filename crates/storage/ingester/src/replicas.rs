//! The replicas that are open on this node, and the services that they share.
//!
//! The jobs of an ingester find their replica here. Only the [`crate::supervisor`] adds and removes replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use consensus::{GroupEnv, Groups};
use futures::future::join_all;
use head::HeadView;
use model::{NodeId, ShardId};
use parking_lot::{Mutex, RwLock};
use ring::Shard;
use series::MemoryPool;
use stdx::{Clock, CpuPool, Tasks};
use tokio::sync::watch;
use transport::{ErrorKind, Nodes, RpcError};

use crate::damage::Damage;
use crate::memory::HeadMemory;
use crate::memory::budget::MemoryBudget;
use crate::memory::survey::{Heads, ShardHead};
use crate::metrics::Metrics;
use crate::placement::nodes_of;
use crate::quotas::Quotas;
use crate::replica::Replica;

/// The services that all replicas of a node share.
pub(crate) struct ReplicasEnv {
    pub(crate) group: GroupEnv,
    pub(crate) groups: Groups,
    pub(crate) nodes: Nodes,
    pub(crate) client: Client,
    pub(crate) metrics: Metrics,
    pub(crate) memory: HeadMemory,
    pub(crate) quotas: Quotas,
    /// The pool that runs reads.
    pub(crate) reading: CpuPool,
    pub(crate) query_memory: MemoryPool,
    pub(crate) damage: Damage,
    /// Why the node stores no samples.
    pub(crate) refusal_of_samples: watch::Receiver<Option<String>>,
}

/// The replicas of this node.
pub(crate) struct Replicas {
    env: ReplicasEnv,
    open: RwLock<BTreeMap<ShardId, Arc<Replica>>>,
    /// Shards that will be rebuilt on this node, and whose old data are removed.
    pub(crate) dropped: Mutex<BTreeSet<ShardId>>,
}

impl Replicas {
    pub(crate) fn new(env: ReplicasEnv) -> Arc<Self> {
        Arc::new(Self { env, open: RwLock::default(), dropped: Mutex::default() })
    }

    pub(crate) fn refusal_of_samples(&self) -> Option<String> {
        self.env.refusal_of_samples.borrow().clone()
    }

    /// Makes a replica that was just opened available to requests.
    pub(crate) fn register(&self, replica: Arc<Replica>) {
        self.open.write().insert(replica.shard, replica);
    }

    /// Keeps further requests away from the replica of a shard.
    pub(crate) fn unregister(&self, shard: ShardId) {
        self.open.write().remove(&shard);
    }

    pub(crate) fn get(&self, shard: ShardId) -> Option<Arc<Replica>> {
        self.open.read().get(&shard).cloned()
    }

    pub(crate) fn require(&self, shard: ShardId) -> Result<Arc<Replica>, RpcError> {
        let missing = || match self.damage().description(shard) {
            Some(what) => {
                RpcError::new(ErrorKind::Unavailable, format!("shard {shard} can't be opened on this node: {what}"))
            }
            None => RpcError::new(ErrorKind::NotLeader(None), format!("shard {shard} is not on this node")),
        };
        self.get(shard).ok_or_else(missing)
    }

    /// The replica of a shard that this node leads.
    pub(crate) fn require_leader(&self, shard: ShardId) -> Result<Arc<Replica>, RpcError> {
        let replica = self.require(shard)?;
        if !replica.leads() {
            let leader = replica.group.status().leader;
            return Err(RpcError::new(ErrorKind::NotLeader(leader), "this node does not lead the shard"));
        }
        Ok(replica)
    }

    pub(crate) fn all(&self) -> Vec<Arc<Replica>> {
        self.open.read().values().cloned().collect()
    }

    /// The assigned replicas of a shard, if this node has a newer map than `map_epoch`. 0: the sender gave no epoch.
    pub(crate) fn wanted_since(&self, shard: ShardId, map_epoch: u64) -> Option<BTreeSet<NodeId>> {
        let state = self.env.client.state();
        let map = state.shard_map.as_ref().filter(|map| map_epoch != 0 && map.epoch > map_epoch)?;
        Some(map.shards.get(&shard)?.wanted().into_iter().collect())
    }

    pub(crate) fn client(&self) -> &Client {
        &self.env.client
    }

    pub(crate) fn group_env(&self) -> &GroupEnv {
        &self.env.group
    }

    pub(crate) fn groups(&self) -> &Groups {
        &self.env.groups
    }

    pub(crate) fn feature_level(&self) -> u32 {
        self.env.client.state().feature_level
    }

    /// The damaged data on this node.
    pub(crate) fn damage(&self) -> &Damage {
        &self.env.damage
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.env.group.clock
    }

    pub(crate) fn tasks(&self) -> &Tasks {
        &self.env.group.tasks
    }

    pub(crate) fn nodes(&self) -> &Nodes {
        &self.env.nodes
    }

    pub(crate) fn metrics(&self) -> &Metrics {
        &self.env.metrics
    }

    pub(crate) fn budget(&self) -> &MemoryBudget {
        &self.env.memory.budget
    }

    pub(crate) fn memory(&self) -> &HeadMemory {
        &self.env.memory
    }

    /// The nodes that have a replica of a shard, or are getting one.
    pub(crate) fn nodes_of(&self, shard: ShardId) -> Vec<NodeId> {
        nodes_of(&self.env.client.state(), shard)
    }

    /// Whether each shard that the map assigns to this node is open, and has caught up since.
    pub(crate) fn are_loaded(&self) -> bool {
        let Some(map) = self.env.client.state().shard_map.clone() else { return false };
        let mut assigned = map.shards.iter().filter(|(id, shard)| **id != ShardId::META && self.is_here(shard));
        assigned.all(|(id, _)| self.get(*id).is_some_and(|replica| replica.is_loaded()))
    }

    pub(crate) fn quotas(&self) -> &Quotas {
        &self.env.quotas
    }

    pub(crate) fn reading(&self) -> &CpuPool {
        &self.env.reading
    }

    pub(crate) fn query_memory(&self) -> &MemoryPool {
        &self.env.query_memory
    }

    pub(crate) fn node(&self) -> NodeId {
        self.env.group.node
    }

    /// Whether the map gives this node a replica of a shard, or is about to.
    pub(crate) fn is_here(&self, shard: &Shard) -> bool {
        shard.replicas.contains(&self.node()) || shard.joining.contains(&self.node())
    }

    /// Transfers the leadership of every shard that this node leads and that has another voter. Returns when that is done, or
    /// after `limit`.
    pub(crate) async fn transfer_all_leaders(&self, limit: Duration) {
        let replicas = self.all();
        let handing = join_all(replicas.iter().map(|replica| replica.group.give_up_leadership()));
        if self.clock().timeout(limit, handing).await.is_none() {
            tracing::warn!(?limit, "timed out transferring leaderships");
        }
    }

    /// Stops all replicas. Committed data stay committed.
    pub(crate) async fn shutdown(&self) {
        join_all(self.all().iter().map(|replica| replica.stop())).await;
    }

    /// The heads of all replicas of a node, for a survey.
    pub(crate) async fn view_heads(&self) -> Heads {
        let seen_at = self.clock().now();
        let mut shards = Vec::new();
        for replica in self.all() {
            let view = HeadView::clone(&replica.group.view().await.1);
            shards.push(ShardHead { shard: replica.shard, view });
        }
        Heads { shards, endings: self.quotas().endings(), seen_at }
    }

    /// The shards that will be rebuilt on this node, and whose old data are removed.
    pub(crate) fn dropped(&self) -> Vec<ShardId> {
        self.dropped.lock().iter().copied().collect()
    }
}
