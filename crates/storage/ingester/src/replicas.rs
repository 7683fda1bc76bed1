//! The replicas of this node: those that the shard map assigns to it, and no others.

mod forced;
mod preferred;
mod rebuild;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClusterParams, ClusterState};
use consensus::{Group, GroupEnv, GroupError, Groups};
use futures::future::join_all;
use model::{NodeId, ShardId};
use parking_lot::{Mutex, RwLock};
use raftlog::{forget_group, remove_group};
use ring::{Shard, ShardMap};
use series::MemoryPool;
use shard::ShardMachine;
use stdx::{Clock, CpuPool, Tasks};
use tokio::sync::watch;
use tokio::time::Instant;
use transport::{ErrorKind, Nodes, RpcError};

use self::preferred::prefer_leader;
use crate::admission::Admission;
use crate::batch::Batcher;
use crate::budget::MemoryBudget;
use crate::damage::Damage;
use crate::digests;
use crate::fatal::FatalErrors;
use crate::limits::{ConfiguredLimits, limits_of};
use crate::metrics::Metrics;
use crate::quotas::Quotas;
use crate::replica::Replica;
use crate::resizes::forget_fences;
use crate::retirement::note_when_shipped;
use crate::scrub::scrub;
use crate::ship::Shipper;
use crate::snapshots::{ReplayLimit, StateSize, take_snapshots};
use crate::time::ClusterTime;

/// How long a replica is kept after the map has removed it from this node, for pending reads.
const LINGER: Duration = Duration::from_secs(5);
/// How often to check for replicas to open or close if the map does not change.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout for the newest map from the leader of meta.
const ASK_LIMIT: Duration = Duration::from_secs(2);

/// The environment of a node's replicas.
pub(crate) struct ReplicasEnv {
    pub(crate) group: GroupEnv,
    pub(crate) groups: Groups,
    /// The directory of all snapshots, with a subdirectory for each shard.
    pub(crate) folder: PathBuf,
    pub(crate) nodes: Nodes,
    pub(crate) client: Client,
    pub(crate) metrics: Metrics,
    pub(crate) admission: Admission,
    pub(crate) quotas: Quotas,
    /// The pool that runs reads.
    pub(crate) reading: CpuPool,
    pub(crate) query_memory: MemoryPool,
    pub(crate) shipper: Shipper,
    pub(crate) damage: Damage,
    /// Receives the failures of groups.
    pub(crate) fatal_errors: FatalErrors,
    pub(crate) digest_every: Duration,
    pub(crate) scrub_every: Duration,
    /// The cluster's time.
    pub(crate) time: ClusterTime,
    pub(crate) replay_limit: ReplayLimit,
    /// How many exemplars all shards keep together; `None` until the configuration is loaded.
    pub(crate) max_exemplars: watch::Receiver<Option<u64>>,
}

/// The replicas of this node.
pub(crate) struct Replicas {
    env: ReplicasEnv,
    open: RwLock<BTreeMap<ShardId, Arc<Replica>>>,
    /// Shards that will be rebuilt on this node, and whose old data are removed.
    dropped: Mutex<BTreeSet<ShardId>>,
    /// Why the node stores no samples.
    refusal_of_samples: RwLock<Option<String>>,
}

impl Replicas {
    pub(crate) fn new(env: ReplicasEnv) -> Arc<Self> {
        Arc::new(Self {
            env,
            open: RwLock::default(),
            dropped: Mutex::default(),
            refusal_of_samples: RwLock::default(),
        })
    }

    pub(crate) fn refusal_of_samples(&self) -> Option<String> {
        self.refusal_of_samples.read().clone()
    }

    pub(crate) fn set_refusal_of_samples(&self, reason: Option<String>) {
        *self.refusal_of_samples.write() = reason;
    }

    pub(crate) fn get(&self, shard: ShardId) -> Option<Arc<Replica>> {
        self.open.read().get(&shard).cloned()
    }

    pub(crate) fn require(&self, shard: ShardId) -> Result<Arc<Replica>, RpcError> {
        let missing = || match self.damage().of(shard) {
            Some(what) => {
                RpcError::new(ErrorKind::Unavailable, format!("shard {shard} can't be opened on this node: {what}"))
            }
            None => RpcError::new(ErrorKind::NotLeader(None), format!("shard {shard} is not on this node")),
        };
        self.get(shard).ok_or_else(missing)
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
        &self.env.admission.budget
    }

    pub(crate) fn admission(&self) -> &Admission {
        &self.env.admission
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

    fn node(&self) -> NodeId {
        self.env.group.node
    }

    /// Opens and closes replicas as the map requires. Returns when the client of meta stops.
    pub(crate) async fn follow_map(self: Arc<Self>) {
        if let Err(error) = self.finish_removals().await {
            tracing::error!(%error, "can't finish interrupted removals of replicas");
        }
        let mut states = self.env.client.watch();
        // When to close the replicas that the map has removed from this node.
        let mut closing: BTreeMap<ShardId, Instant> = BTreeMap::new();
        // Shards with data on disk that were not opened since the start.
        let mut stored: Option<BTreeSet<ShardId>> = None;
        loop {
            let state = states.borrow_and_update().clone();
            if let (Some(map), Some(params)) = (&state.shard_map, state.params) {
                self.open_wanted(map, params).await;
                self.close_unwanted(map, &mut closing).await;
                if stored.is_none() {
                    stored = self
                        .stored(map)
                        .await
                        .inspect_err(|error| tracing::error!(%error, "can't list the shards on disk"))
                        .ok();
                }
                self.remove_leftovers(map, stored.as_mut()).await;
                self.drop_rebuilt(map).await;
                self.recover_forced(map).await;
            }
            let next_check = self.clock().sleep_about(CHECK_INTERVAL);
            tokio::select! {
                changed = states.changed() => if changed.is_err() { return },
                () = next_check => {}
            }
        }
    }

    fn is_here(&self, shard: &Shard) -> bool {
        shard.replicas.contains(&self.node()) || shard.joining.contains(&self.node())
    }

    async fn open_wanted(&self, map: &ShardMap, params: ClusterParams) {
        let wanted = map.shards.iter().filter(|(id, shard)| **id != ShardId::META && self.is_here(shard));
        for (id, shard) in wanted {
            match self.get(*id) {
                None if self.damage().of(*id).is_none() => self.open_and_report(*id, params).await,
                // The replica was opened before its shard was reset.
                Some(replica) if shard.initial_voters.contains(&self.node()) => self.initialize_open(&replica).await,
                _ => {}
            }
        }
    }

    /// Closes replicas that have been unassigned for a while, if the leader of meta confirms it.
    async fn close_unwanted(&self, map: &ShardMap, closing: &mut BTreeMap<ShardId, Instant>) {
        let now = self.clock().now();
        let is_wanted = |map: &ShardMap, id: ShardId| map.shards.get(&id).is_some_and(|shard| self.is_here(shard));
        let unwanted: Vec<_> = self.all().into_iter().filter(|replica| !is_wanted(map, replica.shard)).collect();
        closing.retain(|id, _| unwanted.iter().any(|replica| replica.shard == *id));
        for replica in unwanted {
            if *closing.entry(replica.shard).or_insert(now + LINGER) > now {
                continue;
            }
            let id = replica.shard;
            let is_unwanted = || self.is_confirmed(id, |newest| !is_wanted(newest, id));
            if stdx::bug_injected("close on hearsay") {
                self.close(replica).await;
            } else if is_unwanted().await {
                // The shard may have added the replica again since that answer. The next answer counts, because the replica
                // acknowledges nothing while that one is under way.
                self.env.groups.remove(id);
                match is_unwanted().await {
                    true => self.close(replica).await,
                    false => self.env.groups.insert(&replica.group),
                }
            }
        }
    }

    /// Whether `holds` is true for the current map of meta's leader.
    ///
    /// A replica that is added back without its data would break the guarantees of its shard. So nothing is removed because of
    /// a map that may be stale.
    async fn is_confirmed(&self, id: ShardId, holds: impl Fn(&ShardMap) -> bool) -> bool {
        match self.env.client.newest_shard_map(ASK_LIMIT).await {
            Ok(newest) => holds(&newest),
            Err(error) => {
                tracing::debug!(shard = %id, %error, "can't confirm the shard map with meta");
                false
            }
        }
    }

    async fn open_and_report(&self, id: ShardId, params: ClusterParams) {
        match self.open(id, params).await {
            Ok(()) => {}
            Err(OpenError::Group(GroupError::Damaged(_, what))) => self.damage().reporter(id).report(&what),
            // The next check retries; until then the shard depends on its other replicas.
            Err(OpenError::Meta(error)) => tracing::warn!(shard = %id, %error, "can't open replica until meta answers"),
            Err(error) => tracing::error!(shard = %id, error = %stdx::error_chain(&error), "can't open replica"),
        }
    }

    async fn open(&self, id: ShardId, params: ClusterParams) -> Result<(), OpenError> {
        let env = &self.env;
        let tasks = env.group.tasks.child();
        let folder = env.folder.join(id.to_string());
        let machine = ShardMachine::new(limits_of(params));
        self.budget().count(machine.series_counts());
        let initial_voters = self.initial_voters_if_empty(id).await?;
        let group = Group::open(id, machine, folder, env.group.clone()).await?;
        env.groups.insert(&group);
        if initial_voters.contains(&self.node()) {
            group.initialize(initial_voters).await?;
        }
        let clock = env.group.clock.clone();
        let budget = self.budget().clone();
        let quotas = env.quotas.clone();
        let limits = ConfiguredLimits { max_exemplars: env.max_exemplars.clone(), client: env.client.clone() };
        let batcher = Batcher::start(
            group.clone(),
            budget,
            quotas,
            env.metrics.clone(),
            env.time.clone(),
            limits.clone(),
            &tasks,
        );
        let replica = Replica::new(group, batcher, env.damage.reporter(id), env.nodes.clone(), clock, tasks.clone());
        tasks.spawn_until_stopped(
            "shard-snapshots",
            take_snapshots(
                replica.group.clone(),
                env.replay_limit.share(),
                |view| StateSize { series: view.series_count(), unsaved_bytes: view.unsaved_segment_bytes() },
                replica.clock().clone(),
                env.metrics.clone(),
            ),
        );
        let preferring =
            prefer_leader(replica.clone(), env.client.clone(), env.groups.clone(), env.group.network.clone());
        tasks.spawn_until_stopped("shard-preferred", preferring);
        env.fatal_errors.watch(&replica.group, &tasks);
        tasks.spawn_until_stopped(
            "shard-digests",
            digests::keep(replica.clone(), env.digest_every, env.reading.clone()),
        );
        let scrubbing = scrub(replica.clone(), env.scrub_every, env.reading.clone());
        tasks.spawn_until_stopped("shard-scrub", scrubbing);
        tasks.spawn_until_stopped("shard-limits", limits.keep(replica.group.clone()));
        tasks.spawn_until_stopped("shard-fences", forget_fences(replica.clone(), env.shipper.client.clone()));
        tasks.spawn_until_stopped(
            "shard-sites",
            crate::site_hints::keep_registered(replica.clone(), env.client.clone()),
        );
        let client = env.shipper.client.clone();
        let clock = env.shipper.clock.clone();
        tasks.spawn_until_stopped("shard-deletions", crate::deletions::announce(replica.clone(), client, clock));
        tasks.spawn_until_stopped("shard-retirement", note_when_shipped(replica.clone(), env.client.clone()));
        tasks.spawn_until_stopped("shard-ship", env.shipper.clone().run(replica.clone()));
        self.open.write().insert(id, replica);
        tracing::info!(shard = %id, "replica opened");
        Ok(())
    }

    /// The initial voters of a shard; empty if this node has entries of it.
    async fn initial_voters_if_empty(&self, id: ShardId) -> Result<Vec<NodeId>, OpenError> {
        let log = self.env.group.log.clone();
        let state = self.env.group.saving.run(move || log.state(id.0)).await?;
        if state.entries.is_some() || state.purged.is_some() {
            return Ok(Vec::new());
        }
        let initial_voters = self.initial_voters(id).await?;
        if state.promised.is_some() && initial_voters.contains(&self.node()) {
            // All former replicas are permanently lost, so the vote that is stored here no longer counts.
            forget_group(&*self.env.group.log, id.0).await?;
        }
        Ok(initial_voters)
    }

    /// The initial voters of a shard that is empty on this node, from the newest map. By a stale map, a shard that has moved to
    /// other nodes could be initialized a second time, without its data.
    async fn initial_voters(&self, id: ShardId) -> Result<Vec<NodeId>, RpcError> {
        let newest = self.env.client.newest_shard_map(ASK_LIMIT).await?;
        Ok(newest.shards.get(&id).map(|shard| shard.initial_voters.clone()).unwrap_or_default())
    }

    /// Closes and removes a replica that the map has removed from this node: its data are on the shard's other replicas.
    async fn close(&self, replica: Arc<Replica>) {
        let id = replica.shard;
        let removed = match self.detach(&replica).await {
            Ok(()) => self.remove(id).await,
            failed => failed,
        };
        match removed {
            Ok(()) => tracing::info!(shard = %id, "replica removed"),
            Err(error) => tracing::error!(shard = %id, %error, "can't remove the files of replica"),
        }
    }

    /// Stops a replica and unregisters it; the next check opens it again if it is assigned. Returns when its last write has
    /// finished.
    async fn detach(&self, replica: &Replica) -> io::Result<()> {
        self.open.write().remove(&replica.shard);
        self.env.groups.remove(replica.shard);
        stop(replica).await;
        replica.group.released().await
    }

    /// Removes the data of a closed replica from disk, except for the vote that its other replicas depend on.
    async fn remove(&self, id: ShardId) -> io::Result<()> {
        remove_group(&*self.env.group.log, id.0).await?;
        let disk = self.env.group.disk.clone();
        let folder = self.env.folder.join(id.to_string());
        self.env.group.saving.run(move || disk.remove_folder(&folder)).await?;
        self.damage().forget(id);
        Ok(())
    }

    /// The shards that have data on disk.
    async fn stored(&self, map: &ShardMap) -> io::Result<BTreeSet<ShardId>> {
        let disk = self.env.group.disk.clone();
        let log = self.env.group.log.clone();
        let folder = self.env.folder.clone();
        // A shard may have been removed while this node was down.
        let last = map.shards.keys().next_back().map_or(0, |id| id.0).max(map.scaling.last_removed);
        let shards: Vec<ShardId> = (1..=last).map(ShardId).collect();
        let look = move || {
            let folders: BTreeSet<String> = disk.entries(&folder)?.into_iter().map(|entry| entry.name).collect();
            let mut stored = BTreeSet::new();
            for id in shards {
                let state = log.state(id.0)?;
                if state.entries.is_some() || state.purged.is_some() || folders.contains(&id.to_string()) {
                    stored.insert(id);
                }
            }
            Ok(stored)
        };
        self.env.group.saving.run(look).await
    }

    /// Removes the data of replicas that moved to other nodes while this one was down.
    async fn remove_leftovers(&self, map: &ShardMap, stored: Option<&mut BTreeSet<ShardId>>) {
        let Some(stored) = stored else { return };
        // `close_unwanted` removes the open replicas.
        stored.retain(|id| self.get(*id).is_none());
        let is_wanted = |map: &ShardMap, id: ShardId| map.shards.get(&id).is_some_and(|shard| self.is_here(shard));
        for id in stored.clone().into_iter().filter(|id| !is_wanted(map, *id)) {
            if !self.is_confirmed(id, |newest| !is_wanted(newest, id)).await {
                continue;
            }
            match self.remove(id).await {
                Ok(()) => {
                    tracing::info!(shard = %id, "removed the files of a replica that moved while this node was down");
                    stored.remove(&id);
                }
                Err(error) => tracing::error!(shard = %id, %error, "can't remove the files of replica"),
            }
        }
    }

    /// Removes the directories of replicas whose removal was interrupted. Must be called before any replica is opened.
    async fn finish_removals(&self) -> io::Result<()> {
        let disk = self.env.group.disk.clone();
        let log = self.env.group.log.clone();
        let folder = self.env.folder.clone();
        let finish = move || {
            for entry in disk.entries(&folder)?.into_iter().filter(|entry| entry.is_folder) {
                let Ok(shard) = entry.name.parse::<u32>() else { continue };
                if log.state(shard)?.is_removed() {
                    disk.remove_folder(&folder.join(&entry.name))?;
                }
            }
            Ok(())
        };
        self.env.group.saving.run(finish).await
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
        join_all(self.all().iter().map(|replica| stop(replica))).await;
    }
}

/// The nodes that have a replica of a shard, or are getting one.
pub(crate) fn nodes_of(state: &ClusterState, shard: ShardId) -> Vec<NodeId> {
    let shard = state.shard_map.as_ref().and_then(|map| map.shards.get(&shard));
    shard.map_or_else(Vec::new, |shard| shard.replicas.iter().chain(&shard.joining).copied().collect())
}

/// Stops a replica. Its group stops first, because tasks may wait for entries that can't be committed any more.
async fn stop(replica: &Replica) {
    replica.tasks.stop();
    replica.group.shutdown().await;
    replica.tasks.wait().await;
}

/// Why a replica can't be opened.
#[derive(Debug, thiserror::Error)]
enum OpenError {
    /// The Raft group can't be opened.
    #[error(transparent)]
    Group(#[from] GroupError),
    /// The log can't be read.
    #[error("look for the shard in the Raft log")]
    Log(#[from] io::Error),
    /// Meta does not answer whether the shard has to be initialized.
    #[error("load the shard map from meta")]
    Meta(#[from] RpcError),
}
