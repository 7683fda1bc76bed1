//! Opens the replicas that the shard map assigns to this node, starts their tasks, and closes all other replicas.
//!
//! The [`store`] removes data, and only after meta has confirmed the removal. A damaged replica is removed for a [`rebuild`], and a shard
//! that has lost its majority is recovered by force ([`forced`]).

mod forced;
mod rebuild;
mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterParams;
use consensus::{Group, GroupError};
use model::{NodeId, ShardId};
use raftlog::forget_group;
use ring::ShardMap;
use shard::ShardMachine;
use tokio::sync::watch;
use tokio::time::Instant;
use transport::RpcError;

use self::forced::{initialize_open, recover_forced};
use self::rebuild::drop_rebuilt;
use self::store::ReplicaStore;
use crate::fatal::FatalErrors;
use crate::moves::resizes::forget_fences;
use crate::replica::Replica;
use crate::replica::batch::Batcher;
use crate::replica::limits::{ConfiguredLimits, limits_of};
use crate::replicas::Replicas;
use crate::ship::env::ShipEnv;
use crate::snapshots::{ReplayLimit, StateSize, take_snapshots};
use crate::time::ClusterTime;
use crate::upkeep::preferred::prefer_leader;
use crate::upkeep::retirement::note_when_shipped;
use crate::upkeep::scrub::scrub;
use crate::upkeep::{deletions, digests};
use crate::{ship, site_hints};

/// How long a replica is kept after the map has removed it from this node, for pending reads.
const LINGER: Duration = Duration::from_secs(5);
/// How often to check for replicas to open or close if the map does not change.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What the tasks of each replica need, beyond the services of [`Replicas`].
pub(crate) struct SupervisorEnv {
    pub(crate) shipping: ShipEnv,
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

/// Keeps the replicas of this node equal to those in the shard map.
pub(crate) struct Supervisor {
    replicas: Arc<Replicas>,
    store: ReplicaStore,
    env: SupervisorEnv,
}

impl Supervisor {
    /// `folder` is the directory of all snapshots.
    pub(crate) fn new(replicas: Arc<Replicas>, folder: PathBuf, env: SupervisorEnv) -> Self {
        Self { store: ReplicaStore { replicas: replicas.clone(), folder }, replicas, env }
    }

    /// Opens and closes replicas as the map requires. Returns when the client of meta stops.
    pub(crate) async fn follow_map(self) {
        if let Err(error) = self.store.finish_removals().await {
            tracing::error!(%error, "can't finish interrupted removals of replicas");
        }
        let mut states = self.replicas.client().watch();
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
                        .store
                        .stored(map)
                        .await
                        .inspect_err(|error| tracing::error!(%error, "can't list the shards on disk"))
                        .ok();
                }
                self.store.remove_leftovers(map, stored.as_mut()).await;
                drop_rebuilt(&self.store, map).await;
                recover_forced(&self.store, map).await;
            }
            let next_check = self.replicas.clock().sleep_about(CHECK_INTERVAL);
            tokio::select! {
                changed = states.changed() => if changed.is_err() { return },
                () = next_check => {}
            }
        }
    }

    async fn open_wanted(&self, map: &ShardMap, params: ClusterParams) {
        let wanted = map.shards.iter().filter(|(id, shard)| **id != ShardId::META && self.replicas.is_here(shard));
        for (id, shard) in wanted {
            match self.replicas.get(*id) {
                None if self.replicas.damage().description(*id).is_none() => self.open_and_report(*id, params).await,
                // The replica was opened before its shard was reset.
                Some(replica) if shard.initial_voters.contains(&self.replicas.node()) => {
                    initialize_open(&self.store, &replica).await
                }
                _ => {}
            }
        }
    }

    /// Closes replicas that have been unassigned for a while, if the leader of meta confirms it.
    async fn close_unwanted(&self, map: &ShardMap, closing: &mut BTreeMap<ShardId, Instant>) {
        let now = self.replicas.clock().now();
        let is_wanted =
            |map: &ShardMap, id: ShardId| map.shards.get(&id).is_some_and(|shard| self.replicas.is_here(shard));
        let unwanted: Vec<_> =
            self.replicas.all().into_iter().filter(|replica| !is_wanted(map, replica.shard)).collect();
        closing.retain(|id, _| unwanted.iter().any(|replica| replica.shard == *id));
        for replica in unwanted {
            if *closing.entry(replica.shard).or_insert(now + LINGER) > now {
                continue;
            }
            let id = replica.shard;
            let is_unwanted = || self.store.is_confirmed(id, |newest| !is_wanted(newest, id));
            if stdx::bug_injected("close on hearsay") {
                self.store.close(replica).await;
            } else if is_unwanted().await {
                // The shard may have added the replica again since that answer. The next answer counts, because the replica
                // acknowledges nothing while that one is under way.
                self.replicas.groups().remove(id);
                match is_unwanted().await {
                    true => self.store.close(replica).await,
                    false => self.replicas.groups().insert(&replica.group),
                }
            }
        }
    }

    async fn open_and_report(&self, id: ShardId, params: ClusterParams) {
        match self.open(id, params).await {
            Ok(()) => {}
            Err(OpenError::Group(GroupError::Damaged(_, what))) => self.replicas.damage().reporter(id).report(&what),
            // The next check retries; until then the shard depends on its other replicas.
            Err(OpenError::Meta(error)) => tracing::warn!(shard = %id, %error, "can't open replica until meta answers"),
            Err(error) => tracing::error!(shard = %id, error = %stdx::error_chain(&error), "can't open replica"),
        }
    }

    async fn open(&self, id: ShardId, params: ClusterParams) -> Result<(), OpenError> {
        let (replicas, env) = (&self.replicas, &self.env);
        let tasks = replicas.tasks().child();
        let folder = self.store.folder.join(id.to_string());
        let machine = ShardMachine::new(limits_of(params));
        replicas.budget().count(id, machine.charged_units());
        let initial_voters = self.initial_voters_if_empty(id).await?;
        let group = Group::open(id, machine, folder, replicas.group_env().clone()).await?;
        replicas.groups().insert(&group);
        if initial_voters.contains(&replicas.node()) {
            group.initialize(initial_voters).await?;
        }
        let limits = ConfiguredLimits { max_exemplars: env.max_exemplars.clone(), client: replicas.client().clone() };
        let batcher = Batcher::start(
            group.clone(),
            replicas.budget().clone(),
            replicas.quotas().clone(),
            replicas.metrics().clone(),
            env.time.clone(),
            limits.clone(),
            &tasks,
        );
        let (damage, nodes) = (replicas.damage().reporter(id), replicas.nodes().clone());
        let replica = Replica::new(group, batcher, damage, nodes, replicas.clock().clone(), tasks);
        self.start_tasks(&replica, limits);
        replicas.register(replica);
        tracing::info!(shard = %id, "replica opened");
        Ok(())
    }

    /// Starts the tasks that run for as long as a replica is open.
    fn start_tasks(&self, replica: &Arc<Replica>, limits: ConfiguredLimits) {
        let (replicas, env, tasks) = (&self.replicas, &self.env, &replica.tasks);
        let (client, reading) = (replicas.client(), replicas.reading());
        let snapshots = take_snapshots(
            replica.group.clone(),
            env.replay_limit.share(),
            |view| StateSize { series: view.series_count(), unsaved_bytes: view.unsaved_segment_bytes() },
            replica.clock().clone(),
            replicas.metrics().clone(),
        );
        tasks.spawn_until_stopped("shard-snapshots", snapshots);
        let network = replicas.group_env().network.clone();
        let preferring = prefer_leader(replica.clone(), client.clone(), replicas.groups().clone(), network);
        tasks.spawn_until_stopped("shard-preferred", preferring);
        env.fatal_errors.watch(&replica.group, tasks);
        tasks.spawn_until_stopped("shard-digests", digests::keep(replica.clone(), env.digest_every, reading.clone()));
        tasks.spawn_until_stopped("shard-scrub", scrub(replica.clone(), env.scrub_every, reading.clone()));
        tasks.spawn_until_stopped("shard-limits", limits.keep(replica.group.clone()));
        tasks.spawn_until_stopped("shard-fences", forget_fences(replica.clone(), client.clone()));
        tasks.spawn_until_stopped("shard-sites", site_hints::keep_registered(replica.clone(), client.clone()));
        let announcing = deletions::announce(replica.clone(), client.clone(), replicas.clock().clone());
        tasks.spawn_until_stopped("shard-deletions", announcing);
        let removing = deletions::remove_exemplars(replica.clone(), client.clone(), replicas.clock().clone());
        tasks.spawn_until_stopped("shard-exemplars", removing);
        tasks.spawn_until_stopped("shard-retirement", note_when_shipped(replica.clone(), client.clone()));
        tasks.spawn_until_stopped("shard-ship", ship::run(env.shipping.clone(), replica.clone()));
    }

    /// The initial voters of a shard; empty if this node has entries of it.
    async fn initial_voters_if_empty(&self, id: ShardId) -> Result<Vec<NodeId>, OpenError> {
        let log = self.replicas.group_env().log.clone();
        // The snapshots of other shards may occupy their pool until the disk has room.
        let reads = self.replicas.group_env().saving.sibling("log reads");
        let state = reads.run(move || log.state(id.0)).await?;
        if state.entries.is_some() || state.purged.is_some() {
            return Ok(Vec::new());
        }
        let initial_voters = self.store.initial_voters(id).await?;
        if state.promised.is_some() && initial_voters.contains(&self.replicas.node()) {
            // All former replicas are permanently lost, so the vote that is stored here no longer counts.
            forget_group(&*self.replicas.group_env().log, id.0).await?;
        }
        Ok(initial_voters)
    }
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
