//! The settings of an ingester, and the handles that it gets from its process.

use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use cluster_state::ClusterParams;
use compactor::Settings;
use consensus::Timing;
use meta::TenantSizing;
use ownership::Directory;
use raftlog::LogDevice;
use retention::Limits;
use stdx::{Clock, CpuPool, Disk, Rng, Tasks};
use telemetry::Registry;
use tenant_settings::Tenants;
use tokio::sync::watch;
use transport::Nodes;

/// The configuration of an ingester.
#[derive(Clone, Debug)]
pub struct IngesterConfig {
    /// The address by which other nodes reach this one.
    pub address: String,
    /// The availability zone; empty: the node has a failure domain of its own.
    pub zone: String,
    /// The addresses of ingesters by which the cluster is found; this node's own may be among them.
    pub peers: Vec<String>,
    /// How many new ingesters form a cluster; 0: this node only joins an existing one.
    pub expect: u32,
    /// The parameters of the cluster if this node takes part in forming it.
    pub params: ClusterParams,
    /// The label that names sites, if this node takes part in forming the cluster.
    pub site_label: ring::SiteLabel,
    /// The directory of the identity file and the snapshots.
    pub folder: PathBuf,
    /// Whether that directory is a copy. The ingester changes it when it learns more.
    pub directory: watch::Sender<Directory>,
    /// How long data stay on this node once they are in the bucket.
    pub local_retention: Duration,
    /// The memory of the heads, in bytes, above which new series are refused.
    pub memory_limit_bytes: u64,
    /// Shards take snapshots often enough that together they replay at most about this many bytes of entries after a restart.
    /// Meta takes one after as many bytes of its own entries, and at least every 4 MiB.
    /// `None`: it grows with the number of series.
    pub snapshot_bytes: Option<u64>,
    /// How many entries a log keeps that are also in the snapshot.
    pub log_tail: u64,
    /// How often the replicas of a shard hash their state, to detect one that differs.
    pub digest_every: Duration,
    /// The interval in which every file of a shard is verified once.
    pub scrub_every: Duration,
    /// How many exemplars all shards of the cluster keep together. `None` until the configuration is loaded, so that no stored
    /// exemplars are dropped by mistake. The value of a shard's leader applies.
    pub max_exemplars: watch::Receiver<Option<u64>>,
    /// A message while the disk has no room for samples. The shards that this node leads then refuse all samples, which their senders
    /// keep and repeat, and the node compacts nothing.
    pub refusal_of_samples: watch::Receiver<Option<String>>,
    /// How long blocks are kept in the bucket. The value of the leader of meta applies.
    pub retention: watch::Receiver<Option<Limits>>,
    /// The retention policies of the tenants' file. Those of the leader of meta apply.
    /// `None` while that file is invalid since the start.
    pub retention_policies: watch::Receiver<Option<cluster_state::Policies>>,
    /// The settings of compaction.
    pub compaction: CompactionConfig,
    /// Nodes without a heartbeat for this long are replaced, if other nodes have room; `None`: never.
    pub replace_after: Option<Duration>,
    /// Slots of a shard that ingests far more than others for this long move to other shards; `None`: only operators move
    /// slots.
    pub move_slots_after: Option<Duration>,
    /// How many slots tenants get. The value of the leader of meta applies.
    pub tenants: TenantSizing,
    /// How long all processes must have supported the next feature level before the cluster is raised to it.
    pub finalize_after: Duration,
    /// The rate limit for received snapshots, in bytes per second over all shards of the node; `None`: unlimited.
    pub move_bytes_per_second: Option<NonZeroU64>,
    /// The heartbeat and election timeouts of Raft.
    pub timing: Timing,
    /// Signs the certificates of edge clusters while this node leads meta.
    pub authority: Option<join::Authority>,
}

/// The environment of an ingester.
#[derive(Clone)]
pub struct IngesterEnv {
    /// The connections of this process.
    pub nodes: Nodes,
    /// The device that stores the logs of all Raft groups.
    pub log: Arc<dyn LogDevice>,
    /// The disk that stores snapshots.
    pub disk: Arc<dyn Disk>,
    /// The bucket that blocks are shipped to.
    pub bucket: Bucket,
    /// The clock.
    pub clock: Clock,
    /// The source of randomness.
    pub rng: Rng,
    /// The registry for metrics.
    pub registry: Registry,
    /// The pool that applies entries.
    pub applying: CpuPool,
    /// The pool that runs reads.
    pub reading: CpuPool,
    /// The memory for reads.
    pub query_memory: series::MemoryPool,
    /// The pool that builds snapshots. Reads of the log, received snapshots and blocks run on siblings of this pool.
    pub saving: CpuPool,
    /// The settings of tenants.
    pub tenants: Tenants,
    /// Owns the tasks of the ingester.
    pub tasks: Tasks,
}

/// The settings of compaction.
#[derive(Clone, Copy, Debug)]
pub struct CompactionConfig {
    /// The settings of the scheduler. Those of the leader of meta apply.
    pub settings: Settings,
    /// How long objects stay in the bucket after they have left the catalog, for queries that read an earlier version of it.
    pub deletion_delay: Duration,
    /// How long what retention has removed can be brought back.
    pub undo_period: Duration,
    /// Whether this process has the role of a compactor too. Otherwise it merges only while no compactor has a lease.
    pub is_compactor: bool,
}

impl Default for CompactionConfig {
    fn default() -> Self {
        Self {
            settings: Settings::default(),
            deletion_delay: Duration::from_secs(3600),
            undo_period: Duration::from_secs(3 * 24 * 3600),
            is_compactor: false,
        }
    }
}
