//! An ingester: its start, its connections to meta, and its shutdown.

mod deferred;
mod seeds;

use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use consensus::{Group, GroupEnv, GroupStatus, Groups, RaftNetwork, RaftRole, RaftService};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use meta::{Bootstrap, Identity, IdentityFile, Leader, MetaMachine, MetaService, PlacementDelays};
use model::{NodeId, ShardId};
use ownership::Guard;
use proto::compaction::compaction_server::CompactionServer;
use proto::ingest::ingest_server::IngestServer;
use proto::meta as wire;
use proto::ownership::owner_server::OwnerServer;
use proto::quota::quotas_server::QuotasServer;
use proto::select::select_server::SelectServer;
use ring::{ShardCount, Stage};
use stdx::{Clock, Tasks, Throttle};
use tokio::sync::{mpsc, watch};
use tonic::service::Routes;
use transport::{Listener, Nodes, serve};

use self::deferred::Deferred;
use self::seeds::{find_moved_peers, start_client};
use crate::config::{IngesterConfig, IngesterEnv};
use crate::damage::Damage;
use crate::error::{IngesterError, NotReady};
use crate::fatal::{FatalError, FatalErrors};
use crate::ingest_service::IngestService;
use crate::memory::HeadMemory;
use crate::memory::budget::Resource;
use crate::memory::file::PressureFile;
use crate::meta_leader::catalog::OwnedCatalog;
use crate::meta_leader::compaction::{CompactionService, start_worker};
use crate::meta_leader::owner::OwnerService;
use crate::meta_leader::ring_metrics::RingMetrics;
use crate::meta_leader::shard_steps::shard_steps;
use crate::meta_leader::shared::keep_shared_state;
use crate::metrics::Metrics;
use crate::quota_service::QuotaService;
use crate::quota_service::usage::{self, Usage};
use crate::quotas::Quotas;
use crate::quotas::round::Coordinator;
use crate::read::local::LocalReads;
use crate::read::service::SelectService;
use crate::replicas::{Replicas, ReplicasEnv};
use crate::ship::env::{CONCURRENT_CUTS, ShipEnv};
use crate::snapshots::{ReplayLimit, StateSize, take_snapshots};
use crate::supervisor::{Supervisor, SupervisorEnv};
use crate::time::ClusterTime;
use crate::upkeep::bucket_status::BucketStatus;
use crate::upkeep::heartbeats::Heartbeats;
use crate::upkeep::pressure;
use crate::write::edge_gate::EdgeGate;

/// The timeout of a registration with meta, before it is retried.
const REGISTER_LIMIT: Duration = Duration::from_secs(10);
/// The largest message: a batch of records, or a frame of series.
const MESSAGE_BYTES: usize = 64 << 20;

/// A running ingester.
pub struct Ingester {
    identity: Identity,
    meta_group: Group<MetaMachine>,
    replicas: Arc<Replicas>,
    client: Client,
    nodes: Nodes,
    clock: Clock,
    tasks: Tasks,
    fatal_errors: FatalErrors,
    configured_shards: watch::Sender<Option<(ShardCount, bool)>>,
}

impl Ingester {
    /// Starts an ingester that serves `listener`. Returns when the node belongs to a cluster: at once after a restart, else
    /// when the cluster was found or formed.
    ///
    /// # Errors
    /// See [`IngesterError`].
    pub fn start(
        config: IngesterConfig,
        env: IngesterEnv,
        listener: Box<dyn Listener>,
    ) -> BoxFuture<'static, Result<Self, IngesterError>> {
        // The compiler generates the code of an async function where it is polled. In a box it is polled here, and not compiled
        // again in each program and test that starts an ingester.
        Self::run_start(config, env, listener).boxed()
    }

    async fn run_start(
        config: IngesterConfig,
        env: IngesterEnv,
        listener: Box<dyn Listener>,
    ) -> Result<Self, IngesterError> {
        let time = ClusterTime::new(env.clock.clone());
        let env = IngesterEnv { clock: time.clock(), ..env };
        let bootstrap = bootstrap_of(&config, &env);
        let service = MetaService::new(&bootstrap, env.tasks.clone());
        let groups = Groups::new(env.clock.clone());
        let (losses, lost) = mpsc::unbounded_channel();
        let compaction_server = Deferred::new();
        let ingest_server = Deferred::new();
        let owner_server = Deferred::new();
        let quotas_server = Deferred::new();
        let select_server = Deferred::new();
        let routes = Routes::new(RaftService::new(groups.clone(), losses));
        let routes = service
            .add_to(routes, tenant_settings::for_receiver, tenant_settings::for_scraper, config.authority.clone())
            .add_service(compaction_server.clone())
            .add_service(ingest_server.clone())
            .add_service(owner_server.clone())
            .add_service(quotas_server.clone())
            .add_service(select_server.clone());
        let nodes = env.nodes.clone();
        nodes.set_own(routes.clone());
        serve(listener, routes, env.nodes.identity().clone(), &env.clock, &env.tasks);

        let (identity, founding) = service.belong(&bootstrap).await?;
        if let Some(first) = &founding {
            first.addresses().for_each(|(node, address)| env.nodes.set_address(node, address));
        }
        let group_env = group_env(&config, &env, &groups, identity.node);
        let folder = config.folder.join(ShardId::META.to_string());
        // Leases wait for the entries of meta, so these must not wait for shards that catch up.
        let meta_env = GroupEnv { applying: env.applying.sibling("meta"), ..group_env.clone() };
        let meta_group = Group::open(ShardId::META, MetaMachine::new(), folder, meta_env).await?;
        groups.insert(&meta_group);
        start_heartbeats(&groups, &group_env);
        let fatal_errors = FatalErrors::new();
        fatal_errors.watch(&meta_group, &env.tasks);
        let metrics = Metrics::new(&env.registry);
        let own = ReplayLimit::new(config.snapshot_bytes).share();
        let snapshots =
            take_snapshots(meta_group.clone(), own, |_| StateSize::default(), env.clock.clone(), metrics.clone());
        env.tasks.spawn_until_stopped("meta-snapshots", snapshots);
        let steps = shard_steps(&env.nodes, &env.clock);
        let delays = PlacementDelays {
            replace_after: config.replace_after,
            move_slots_after: config.move_slots_after,
            finalize_after: config.finalize_after,
            tenants: config.tenants,
            memory_limit_bytes: Some(config.memory_limit_bytes),
            certificate_lifetime: config.authority.as_ref().map(|authority| authority.lifetime),
        };
        let leader = Arc::new(Leader::new(meta_group.clone(), env.clock.clone(), steps, delays));
        service.serve(meta_group.clone(), leader.clone());
        if let Some(first) = founding.as_ref().filter(|first| first.meta_nodes().contains(&identity.node)) {
            first.bootstrap_meta(identity, &meta_group, &leader, &env.clock).await?;
        }
        let own_state = meta_group.view().await.1.into_state();
        let client = start_client(&config, &env, &own_state);
        let owner = OwnerService::start(service.clone(), leader.clone(), identity.node, &config, &env);
        let catalog = OwnedCatalog { leader: leader.clone(), keeper: owner.keeper() };
        owner_server.set(OwnerServer::new(owner));
        // Only the probe and the records of the owner go around the guard.
        let unguarded = env.bucket.clone();
        let env = IngesterEnv { bucket: Guard::new(&client, &unguarded, &env.clock).into_bucket(), ..env };
        let compaction = CompactionService::start(service.clone(), catalog, &config, &env);
        keep_shared_state(leader.clone(), meta_group.clone(), &env);
        let rings = RingMetrics::new(&env.registry).follow(client.clone(), leader.clone());
        env.tasks.spawn_until_stopped("ring-metrics", rings);
        env.tasks.spawn_until_stopped("meta-leader", async move { leader.run().await });

        service.relay(&client);
        tokio::select! {
            biased;
            registered = register(&config, &env, &client, &time, identity, bootstrap.incarnation) => registered?,
            () = find_moved_peers(&config, &env, identity.cluster_id) => {}
        }
        let pressure_file = PressureFile::open(env.disk.clone(), env.saving.clone(), &config.folder).await;
        let memory =
            HeadMemory::new(config.memory_limit_bytes, pressure_file.saved(), &env.applying, &env.clock, &env.registry);
        groups.exchange_notes(memory.budget.clone());
        let coordinator = Coordinator::new(env.tenants.clone(), client.clone(), env.clock.clone(), &env.registry);
        let usage = Arc::new(Usage::register(&env.registry));
        let quotas =
            Quotas::new(env.tenants.clone(), client.clone(), env.clock.clone(), env.tasks.clone(), &env.registry);
        let shipping = ship_env(&config, &env, &client, identity, &time, &metrics, (&memory, &quotas));
        let receiving = group_env.receiving.clone();
        let replicas = Replicas::new(ReplicasEnv {
            group: group_env,
            groups,
            nodes: env.nodes.clone(),
            client: client.clone(),
            metrics,
            memory,
            quotas,
            reading: env.reading.clone(),
            query_memory: env.query_memory.clone(),
            damage: Damage::default(),
            refusal_of_samples: config.refusal_of_samples.clone(),
        });
        let supervisor_env = SupervisorEnv {
            shipping,
            time: time.clone(),
            fatal_errors: fatal_errors.clone(),
            digest_every: config.digest_every,
            scrub_every: config.scrub_every,
            replay_limit: ReplayLimit::new(config.snapshot_bytes),
            max_exemplars: config.max_exemplars.clone(),
        };
        let supervisor = Supervisor::new(replicas.clone(), config.folder.join("shards"), supervisor_env);
        let quota_service = QuotaService { replicas: replicas.clone(), coordinator, usage: usage.clone() };
        quotas_server.set(QuotasServer::new(quota_service).max_decoding_message_size(MESSAGE_BYTES));
        let gate = EdgeGate::start(Guard::new(&client, &unguarded, &env.clock), env.clock.clone(), &env.tasks);
        ingest_server
            .set(IngestServer::new(IngestService(replicas.clone(), gate)).max_decoding_message_size(MESSAGE_BYTES));
        select_server.set(SelectServer::new(SelectService(replicas.clone())).max_encoding_message_size(MESSAGE_BYTES));
        compaction_server.set(CompactionServer::new(compaction).max_decoding_message_size(MESSAGE_BYTES));
        start_worker(identity.node, &client, &config, &env);
        env.tasks.spawn_until_stopped(
            "lost-connections",
            campaign_after_disconnect(lost, meta_group.clone(), replicas.clone()),
        );
        env.tasks.spawn_until_stopped("shard-map", supervisor.follow_map());
        env.tasks.spawn_until_stopped("tenant-usage", usage::follow(replicas.clone(), usage, service.clone()));
        env.tasks.spawn_until_stopped("head-growth", pressure::watch(replicas.clone(), pressure_file));
        let bucket = BucketStatus::default();
        let asking = bucket.clone().follow(unguarded, identity.node, bootstrap.incarnation, env.clock.clone());
        env.tasks.spawn_until_stopped("bucket-probe", asking);
        let configured_shards = watch::Sender::new(None);
        let heartbeats = Heartbeats {
            own: identity.node,
            incarnation: bootstrap.incarnation,
            client: client.clone(),
            meta_group: meta_group.clone(),
            meta_service: service,
            time,
            receiving,
            bucket,
            configured_shards: configured_shards.subscribe(),
        };
        let noted = fatal_errors.clone();
        let reported = replicas.clone();
        env.tasks.spawn_until_stopped("heartbeats", async move {
            noted.note(FatalError::NotWanted(heartbeats.run(reported).await));
        });
        let IngesterEnv { clock, tasks, .. } = env;
        Ok(Self { identity, meta_group, replicas, client, nodes, clock, tasks, fatal_errors, configured_shards })
    }

    /// The identity of this node.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Whether this node is the leader of meta.
    pub fn leads_meta(&self) -> bool {
        self.meta_group.role() == RaftRole::Leader
    }

    /// The client of meta, for other roles of the same process.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The replicas of this node, for a querier in the same process.
    pub fn local_shards(&self) -> Arc<dyn series::LocalShards> {
        Arc::new(LocalReads(self.replicas.clone()))
    }

    /// Makes the shards that this node leads refuse new series for lack of a resource, with a message; `None` ends that.
    pub fn refuse_new_series(&self, resource: Resource, reason: Option<String>) {
        self.replicas.budget().set_refusal(resource, reason);
    }

    /// Changes the memory of the heads above which new series are refused.
    pub fn set_memory_limit(&self, limit_bytes: u64) {
        self.replicas.budget().set_limit(limit_bytes);
    }

    /// Waits for a fatal error of this node.
    pub fn ended(&self) -> BoxFuture<'static, FatalError> {
        let fatal_errors = self.fatal_errors.clone();
        async move { fatal_errors.noted().await }.boxed()
    }

    /// Reports the number of shards in this node's configuration to meta, which acts on it when it changes and all ingesters
    /// agree. A setting that `may_be_left_over` from an earlier release is not applied at the upgrade.
    pub fn configure_shards(&self, count: ShardCount, may_be_left_over: bool) {
        self.configured_shards.send_replace(Some((count, may_be_left_over)));
    }

    /// Checks that every shard that the map assigns to this node is open and has a leader.
    ///
    /// # Errors
    /// The first thing that is missing.
    pub fn readiness(&self) -> Result<(), NotReady> {
        if let Some(outdated) = self.client.outdated() {
            return Err(outdated.into());
        }
        let state = self.client.state();
        let Some(map) = &state.shard_map else { return Err(NotReady::NoShardMap) };
        for (shard, held) in map.shards.iter().filter(|(shard, _)| **shard != ShardId::META) {
            if !held.replicas.contains(&self.identity.node) || held.stage == Stage::Starting {
                continue;
            }
            let replica = self.replicas.get(*shard).ok_or(NotReady::Closed(*shard))?;
            if replica.group.status().leader.is_none() {
                return Err(NotReady::NoLeader(*shard));
            }
        }
        Ok(())
    }

    /// Returns a function that reports the status of this node's Raft groups, including meta.
    pub fn observer(&self) -> impl Fn() -> Vec<(ShardId, GroupStatus)> + Send + Sync + use<> {
        let meta_group = self.meta_group.clone();
        let replicas = self.replicas.clone();
        move || {
            let shards = replicas.all().into_iter().map(|replica| (replica.group.id(), replica.group.status()));
            [(ShardId::META, meta_group.status())].into_iter().chain(shards).collect()
        }
    }

    /// How many cuts of this node's shards are not confirmed to be in the bucket.
    pub async fn unshipped_cuts(&self) -> usize {
        let mut count = 0;
        for replica in self.replicas.all() {
            count += replica.group.view().await.1.unshipped_cuts().count();
        }
        count
    }

    /// For each shard on this node: the time in ms before which it may have dropped data, the first version of the catalog
    /// that has the blocks with these data, and its last shipped cut.
    pub async fn held(&self) -> Vec<(ShardId, (i64, u64), u64)> {
        let mut held = Vec::new();
        for replica in self.replicas.all() {
            let (_, view) = replica.group.view().await;
            held.push((replica.shard, view.held_from(), view.last_cuts().1));
        }
        held
    }

    /// Transfers all leaderships, as far as other replicas can take them, and stops. Committed data stay committed.
    pub fn drain(&self, limit: Duration) -> BoxFuture<'_, ()> {
        self.run_drain(limit).boxed()
    }

    async fn run_drain(&self, limit: Duration) {
        if self.clock.timeout(limit / 2, self.meta_group.give_up_leadership()).await.is_none() {
            tracing::warn!("timed out transferring the leadership of meta");
        }
        self.replicas.transfer_all_leaders(limit / 2).await;
        self.nodes.forget_own();
        self.replicas.shutdown().await;
        self.meta_group.shutdown().await;
        self.tasks.stop();
        self.tasks.wait().await;
    }
}

fn bootstrap_of(config: &IngesterConfig, env: &IngesterEnv) -> Bootstrap {
    Bootstrap {
        feature_level: cluster_state::FEATURE_LEVEL,
        address: config.address.clone(),
        zone: config.zone.clone(),
        peers: config.peers.clone(),
        expect: config.expect,
        params: config.params,
        site_label: config.site_label.clone(),
        incarnation: env.rng.u64(),
        nodes: env.nodes.clone(),
        file: IdentityFile::new(env.disk.clone(), config.folder.join("identity.json")),
        clock: env.clock.clone(),
        rng: env.rng.fork(),
    }
}

/// Starts the timer that all groups of a node share, the heartbeats that are coalesced for each peer, and the probes.
fn start_heartbeats(groups: &Groups, env: &GroupEnv) {
    let paced = groups.clone();
    let heartbeat = env.timing.heartbeat;
    env.tasks.spawn_until_stopped("raft-pace", async move { paced.pace(heartbeat).await });
    let speaking = groups.clone();
    let own = env.node;
    let network = env.network.clone();
    let tasks = env.tasks.clone();
    env.tasks.spawn_until_stopped("coalesced-heartbeats", async move {
        let probing = speaking.replace_slow_leaders(own, &*network, &tasks);
        tokio::join!(speaking.send_heartbeats(own, network.clone(), &tasks), probing);
    });
}

fn group_env(config: &IngesterConfig, env: &IngesterEnv, groups: &Groups, node: NodeId) -> GroupEnv {
    let receiving = Throttle::new(env.clock.clone(), config.move_bytes_per_second);
    let network = RaftNetwork::new(env.nodes.clone(), env.clock.clone(), env.tasks.clone());
    GroupEnv {
        node,
        timing: config.timing,
        log_tail: config.log_tail,
        log: groups.timed_log(env.log.clone()),
        disk: env.disk.clone(),
        network: Arc::new(network.on_failure(crate::metrics::unanswered_calls(&env.registry))),
        clock: env.clock.clone(),
        tasks: env.tasks.clone(),
        applying: env.applying.clone(),
        saving: env.saving.clone(),
        receiving,
    }
}

fn ship_env(
    config: &IngesterConfig,
    env: &IngesterEnv,
    client: &Client,
    identity: Identity,
    time: &ClusterTime,
    metrics: &Metrics,
    (memory, quotas): (&HeadMemory, &Quotas),
) -> ShipEnv {
    ShipEnv {
        bucket: env.bucket.clone(),
        client: client.clone(),
        cluster_id: identity.cluster_id,
        retention_ms: config.local_retention.as_millis() as i64,
        building: env.saving.sibling("blocks"),
        turns: Arc::new(tokio::sync::Semaphore::new(CONCURRENT_CUTS)),
        disk: env.disk.clone(),
        folder: config.folder.clone(),
        clock: env.clock.clone(),
        time: time.clone(),
        rng: env.rng.fork(),
        metrics: metrics.clone(),
        budget: memory.budget.clone(),
        reports: memory.reports.clone(),
        quotas: quotas.clone(),
    }
}

/// Registers this node's address with meta. Retries until meta accepts or rejects it: other nodes find the address there.
async fn register(
    config: &IngesterConfig,
    env: &IngesterEnv,
    client: &Client,
    time: &ClusterTime,
    identity: Identity,
    incarnation: u64,
) -> Result<(), IngesterError> {
    let mut is_wait_logged = false;
    loop {
        let request = wire::RegisterRequest {
            node_id: identity.node.0,
            address: config.address.clone(),
            zone: config.zone.clone(),
            incarnation,
            nonce: 0,
            feature_level: cluster_state::FEATURE_LEVEL,
        };
        let asked = env.clock.now();
        let error = match client.register(request, REGISTER_LIMIT).await {
            Ok(reply) => {
                time.observe(asked, reply.wall_ms);
                if is_wait_logged {
                    tracing::info!("registered with meta");
                }
                return Ok(());
            }
            Err(error) if error.kind == transport::ErrorKind::Rejected => {
                // The state tells why, with every version of meta.
                match client.is_removed(identity.node, REGISTER_LIMIT).await {
                    Ok(true) => return Err(IngesterError::Ended(error.message)),
                    Err(error) if error.kind != transport::ErrorKind::Rejected => error,
                    Ok(false) | Err(_) => return Err(IngesterError::Refused(error.message)),
                }
            }
            Err(error) => error,
        };
        if !is_wait_logged {
            tracing::info!(%error, "waiting for meta");
            is_wait_logged = true;
        }
        env.clock.sleep(Duration::from_millis(200)).await;
    }
}

/// Starts elections in the groups that were led by a node whose connection broke.
async fn campaign_after_disconnect(
    mut lost: mpsc::UnboundedReceiver<NodeId>,
    meta_group: Group<MetaMachine>,
    replicas: Arc<Replicas>,
) {
    while let Some(node) = lost.recv().await {
        tracing::debug!(%node, "connection from node broke");
        let meta_group = meta_group.clone();
        let replicas = replicas.clone();
        replicas.clone().tasks().spawn_until_stopped("succession", async move {
            let clock = replicas.clock();
            let groups = replicas.all();
            let all = groups.iter().map(|replica| replica.group.campaign_against(node, clock));
            tokio::join!(meta_group.campaign_against(node, clock), join_all(all));
        });
    }
}
