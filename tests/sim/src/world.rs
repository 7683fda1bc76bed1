//! Nodes with their network and disks.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use bucket::Bucket;
use cluster_state::ClusterParams;
use consensus::Timing;
use ingester::{Ingester, IngesterConfig, IngesterEnv, IngesterError, TenantSizing};
use parking_lot::Mutex;
use retention::Limits;
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use tenant_settings::{Stored, Tenants};
use tokio::sync::watch;
use transport::{Nodes, RequestIdentity};

use crate::bucket::{Files, memory_bucket};
use crate::workers::Threads;
use crate::{Bug, Coverage, Machine, Outage, ShardLogs, Wires};

/// A node without heartbeats for this long is replaced.
pub const REPLACE_AFTER: Duration = Duration::from_secs(60);

/// The period in which every file is verified.
const SCRUB_EVERY: Duration = Duration::from_secs(10);
/// The log size at which snapshots are taken: small, so that it happens several times in a run.
const SNAPSHOT_BYTES: u64 = 2 << 10;

/// How often replicas hash their state.
const DIGEST_EVERY: Duration = Duration::from_secs(4);

/// How often idle ingesters verify files and hash their state: longer than a run.
const IDLE_PERIOD: Duration = Duration::from_secs(3600);

/// Small, so that tenants are resized several times in a run.
const TENANT_SIZING: TenantSizing =
    TenantSizing { series_per_slot: NonZeroU64::new(30), shrink_after: Duration::from_secs(2) };

/// The parts of a cluster that survive its processes: the network, the disks and the bucket.
pub struct World {
    /// The network.
    pub wires: Wires,
    /// The events so far.
    pub coverage: Coverage,
    pub(crate) shard_logs: ShardLogs,
    pub(crate) names: Vec<String>,
    machines: Mutex<BTreeMap<String, Machine>>,
    bug: Bug,
    params: ClusterParams,
    pub(crate) local_retention: Duration,
    /// The limit of the heads, on nodes that start from now on.
    pub memory_limit_bytes: u64,
    /// The machines whose heads may take half as much again.
    pub larger_machines: Vec<String>,
    /// Whether blocks are merged into runs.
    pub has_compaction: bool,
    /// Whether ingesters do little work in the background, which saves time in tests of other roles.
    pub(crate) is_idle: bool,
    pub(crate) timing: Timing,
    log_tail: u64,
    /// The longest time of a step of blocking work, apart from stalls.
    pub(crate) longest_step: Duration,
    pub(crate) clock: Clock,
    pub(crate) rng: Rng,
    /// How tenants and sites get their slots, on nodes that start from now on.
    pub sizing: TenantSizing,
    /// The label that names sites, on nodes that start from now on.
    pub site_label: ring::SiteLabel,
    /// The bucket.
    pub bucket: Bucket,
    pub(crate) files: Files,
    /// The settings of tenants, which all nodes know at once.
    pub tenants: Tenants,
    /// Makes the bucket fail.
    pub outage: Outage,
    /// The configured number of exemplars that all shards keep together.
    pub max_exemplars: watch::Sender<Option<u64>>,
    /// How long blocks are kept.
    pub retention: watch::Sender<Option<Limits>>,
}

/// A running ingester.
pub struct Node {
    /// Its name, which is its address.
    pub name: String,
    /// The ingester.
    pub ingester: Ingester,
    machine: Machine,
    tasks: Tasks,
}

impl World {
    /// The environment of a cluster of these ingesters. Other machines can join once they have a disk (see [`World::wipe`]).
    pub fn new(names: &[&str], params: ClusterParams, clock: Clock) -> Self {
        Self::with_bug(names, params, clock, Rng::from_seed(11), Bug::NONE)
    }

    /// An environment with random numbers from `rng`, and an injected bug.
    pub fn with_bug(names: &[&str], params: ClusterParams, clock: Clock, rng: Rng, bug: Bug) -> Self {
        let outage = Outage::new(rng.fork());
        let coverage = Coverage::default();
        let (bucket, files) = memory_bucket(&clock, &rng, &outage, &coverage);
        let world = Self {
            bucket,
            files,
            tenants: Tenants::default(),
            outage,
            max_exemplars: watch::Sender::new(Some(1000)),
            retention: watch::Sender::new(Some(Limits::default())),
            wires: Wires::new(clock.clone(), rng.fork()),
            coverage,
            shard_logs: ShardLogs::default(),
            names: names.iter().map(|name| (*name).to_owned()).collect(),
            machines: Mutex::default(),
            bug,
            params,
            local_retention: Duration::ZERO,
            memory_limit_bytes: u64::MAX,
            larger_machines: Vec::new(),
            has_compaction: false,
            is_idle: false,
            timing: Timing::default(),
            longest_step: Duration::ZERO,
            sizing: TENANT_SIZING,
            site_label: ring::SiteLabel::default(),
            log_tail: [4, consensus::LOG_TAIL][rng.below(2) as usize],
            clock,
            rng,
        };
        world.tenants.set(&Stored::default());
        names.iter().for_each(|name| world.wipe(name));
        world
    }

    /// Replaces the disk of a node by an empty one.
    pub fn wipe(&self, name: &str) {
        let machine = Machine::new(&self.clock, &self.rng, &self.coverage, &self.shard_logs, self.bug);
        self.machines.lock().insert(name.to_owned(), machine);
    }

    /// The machine of a node.
    pub fn machine(&self, name: &str) -> Machine {
        self.machines.lock()[name].clone()
    }

    /// Starts all ingesters at once.
    pub async fn start_all(&self) -> Vec<Node> {
        futures::future::join_all(self.names.iter().map(|name| self.start(name))).await
    }

    /// Starts an ingester, and waits until it belongs to a cluster.
    pub async fn start(&self, name: &str) -> Node {
        self.try_start(name).await.unwrap()
    }

    /// Starts an ingester, and waits until it belongs to a cluster or is refused.
    pub async fn try_start(&self, name: &str) -> Result<Node, IngesterError> {
        let machine = self.machine(name);
        let tasks = Tasks::new();
        let net = self.wires.at(name);
        let nodes = Nodes::new(net.clone(), RequestIdentity::new());
        let config = IngesterConfig {
            address: name.to_owned(),
            zone: zone_of(name).to_owned(),
            peers: self.names.clone(),
            directory: Default::default(),
            authority: None,
            expect: if self.names.iter().any(|first| first == name) { self.names.len() as u32 } else { 0 },
            params: self.params,
            site_label: self.site_label.clone(),
            folder: PathBuf::from(name),
            local_retention: self.local_retention,
            memory_limit_bytes: match self.larger_machines.iter().any(|larger| larger == name) {
                true => self.memory_limit_bytes / 2 * 3,
                false => self.memory_limit_bytes,
            },
            snapshot_bytes: (!self.is_idle).then_some(SNAPSHOT_BYTES),
            log_tail: self.log_tail,
            digest_every: if self.is_idle { IDLE_PERIOD } else { DIGEST_EVERY },
            scrub_every: if self.is_idle { IDLE_PERIOD } else { SCRUB_EVERY },
            max_exemplars: self.max_exemplars.subscribe(),
            refusal_of_samples: watch::Sender::new(None).subscribe(),
            retention: self.retention.subscribe(),
            retention_policies: watch::Sender::new(Some(cluster_state::Policies::default())).subscribe(),
            compaction: crate::compactors::config(self.has_compaction),
            replace_after: Some(REPLACE_AFTER),
            move_slots_after: None,
            tenants: self.sizing,
            finalize_after: Duration::ZERO,
            move_bytes_per_second: None,
            timing: self.timing,
        };
        let threads = Threads::new(self.clock.clone(), self.rng.fork(), self.longest_step, self.bug);
        let env = IngesterEnv {
            nodes,
            log: machine.log.open(),
            disk: machine.disk.open(),
            bucket: self.bucket.clone(),
            clock: machine.clock.handle(),
            rng: self.rng.fork(),
            registry: Registry::new(),
            applying: threads.pool(2),
            reading: threads.pool(2),
            query_memory: series::MemoryPool::default(),
            saving: threads.pool(2),
            tenants: self.tenants.clone(),
            tasks: tasks.clone(),
        };
        let listener = net.listen(name).await.unwrap();
        let started = Ingester::start(config, env, listener).await;
        if started.is_err() {
            tasks.stop();
            tasks.wait().await;
        }
        let ingester = started?;
        Ok(Node { name: name.to_owned(), ingester, machine, tasks })
    }
}

/// The zone of a machine: its name up to the first dot.
pub(crate) fn zone_of(machine: &str) -> &str {
    machine.split_once('.').map_or(machine, |(zone, _)| zone)
}

impl Node {
    /// Kills the process: it hands nothing over and writes nothing more.
    pub async fn kill(self) {
        self.machine.process_ends();
        self.end().await;
    }

    /// Simulates a power failure: unsynced data are lost, and connections are not closed.
    pub async fn lose_power(self) {
        self.machine.power_off();
        self.end().await;
    }

    async fn end(self) {
        self.tasks.stop();
        self.ingester.drain(Duration::ZERO).await;
    }
}
