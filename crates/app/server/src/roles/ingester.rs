//! The role `ingester`: stores shards, and takes part in meta.
//!
//! Needs the data directory, the bucket and `--grpc.listen-address`. Starts the Raft log, the replicas of this node, the
//! measurement of their files, and the import of a former Prometheus.

mod disk_reserve;
mod disk_usage;
mod location;
mod scaling;
mod tenants_file;
mod waiting_disk;

use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use cluster_state::ClusterParams;
use consensus::{GroupError, LOG_TAIL, Timing};
use ingester::{CompactionConfig, Directory, Ingester, IngesterConfig, IngesterEnv, IngesterError};
use ring::ShardCount;
use rocks_device::{LogMetrics, OpenError, RocksDevice, WhenFull};
use stdx::{CpuPool, Disk, RealDisk};
use tokio::sync::watch;
use transport::{Role, Socket};

use self::disk_reserve::DiskReserve;
use self::location::Location;
use self::scaling::Scaling;
use self::tenants_file::TenantsFile;
use self::waiting_disk::WaitingDisk;
use crate::addresses::grpc_address;
use crate::process::Process;
use crate::prometheus_import::{self, ImportNotice};

/// How often the replicas of a shard compare hashes of their state, which walks over all heads.
const DIGEST_EVERY: Duration = Duration::from_secs(300);
/// The ingester address of a single-process cluster, which is connected in memory.
const IN_MEMORY_ADDRESS: &str = "self";
/// How many snapshots are built concurrently, and likewise blocks built, snapshots received, and reads of the log.
const SAVING: usize = 2;

/// A running ingester.
pub(crate) struct IngesterRole {
    pub(crate) ingester: Arc<Ingester>,
    /// The state of the import of Prometheus' data, if there is one.
    pub(crate) import: ImportNotice,
    /// `None`: it is no pod of a StatefulSet.
    scaling: Option<Arc<Scaling>>,
}

impl IngesterRole {
    /// Returns when the node belongs to a cluster.
    pub(super) async fn start(process: &Process) -> Result<Self> {
        let reserve = DiskReserve::of(process)?;
        let scaling = Scaling::of(process)?.map(Arc::new);
        let has_run = process.flags.storage.path.join("node").try_exists().context("--storage.path")?;
        let read_tenants = |path| TenantsFile::read(path, process.flags.rules.label_of_sites().to_string(), has_run);
        let tenants_file = process.flags.tenants_file.as_deref().map(read_tenants).transpose()?;
        if let Some(file) = &tenants_file {
            file.offer_policies(&process.retention_policies);
        }
        let decision = prometheus_import::decide(process, &process.flags.storage.path.join("node"))?;
        let directory = watch::Sender::new(Location::compare(process)?);
        let ingester = Arc::new(join_cluster(process, scaling.as_deref(), reserve.as_ref(), directory.clone()).await?);
        Location::record_when_owner(process, ingester.client(), directory)?;
        let shards = process.flags.shards.count.unwrap_or_default();
        match scaling.clone() {
            Some(scaling) => {
                let ingester = ingester.clone();
                process.tasks.spawn_until_stopped("statefulset", async move {
                    tokio::join!(scaling.return_node(&ingester), scaling.follow_shard_count(&ingester, shards));
                });
            }
            None => ingester.configure_shards(shards, true),
        }
        if let Some(reserve) = reserve {
            reserve.keep(process, ingester.clone());
        }
        if process.flags.is_single_process() {
            let socket = Socket(process.flags.storage.path.clone());
            if let Err(error) = socket.forward(process.nodes.net().clone(), IN_MEMORY_ADDRESS, &process.tasks) {
                tracing::warn!(%error, "can't create the socket in the data directory; imports, deletions and backups by command need it");
            }
        }
        disk_usage::watch(process, &ingester);
        if let Some(file) = tenants_file {
            file.follow(process, ingester.clone());
        }
        let import = prometheus_import::start(process, &ingester, decision);
        Ok(Self { ingester, import, scaling })
    }

    /// Moves the data of the node to others if it was removed by scaling down.
    pub(crate) async fn drain_if_removed(&self) {
        if let Some(scaling) = &self.scaling {
            scaling.drain_if_removed(&self.ingester).await;
        }
    }
}

async fn join_cluster(
    process: &Process,
    scaling: Option<&Scaling>,
    reserve: Option<&Arc<DiskReserve>>,
    directory: watch::Sender<Directory>,
) -> Result<Ingester> {
    let flags = &process.flags;
    let folder = flags.storage.path.join("node");
    if let Some(scaling) = scaling {
        scaling.forget_drained_node(&folder)?;
    }
    let (when_full, disk) = writes_on_full_disk(process, reserve);
    let log = open_log(process, &folder, when_full).await?;
    let expect = flags.cluster.bootstrap_expect.unwrap_or(if flags.is_single_process() { 1 } else { 0 });
    let address = if flags.is_single_process() { IN_MEMORY_ADDRESS.to_owned() } else { grpc_address(flags) };
    let config = IngesterConfig {
        address: address.clone(),
        zone: flags.cluster.zone.clone(),
        peers: if flags.is_single_process() { vec![IN_MEMORY_ADDRESS.to_owned()] } else { flags.cluster.peers.clone() },
        expect: scaling.map_or(expect, |scaling| scaling.founders(expect)),
        params: ClusterParams {
            shards: match flags.shards.count {
                Some(ShardCount::Fixed(count)) => count,
                _ => ShardCount::needed(expect as usize, 0),
            },
            replication: flags.shards.replication_factor,
            block_window_ms: flags.shards.block_duration.as_millis() as i64,
        },
        site_label: flags.rules.label_of_sites(),
        folder: folder.clone(),
        directory,
        local_retention: flags.storage.local_retention,
        memory_limit_bytes: process.sizes.heads.bytes(),
        snapshot_bytes: flags.storage.max_replay_bytes.map(|size| size.bytes()),
        log_tail: LOG_TAIL,
        digest_every: DIGEST_EVERY,
        scrub_every: ingester::scrub_interval(flags.storage.local_retention),
        max_exemplars: process.max_exemplars.subscribe(),
        refusal_of_samples: process.refusal_of_samples.subscribe(),
        retention: process.retention.subscribe(),
        retention_policies: process.retention_policies.subscribe(),
        compaction: CompactionConfig {
            settings: compactor::Settings {
                is_enabled: flags.compaction.is_enabled,
                downsamples: flags.compaction.downsamples,
                wait_for_shards: flags.compaction.wait_for_shards,
                ..compactor::Settings::default()
            },
            deletion_delay: flags.compaction.deletion_delay(),
            undo_period: flags.compaction.undo_period(),
            is_compactor: flags.has(Role::Compactor),
        },
        replace_after: Some(flags.shards.replace_after).filter(|after| !after.is_zero()),
        move_slots_after: Some(flags.shards.move_slots_after).filter(|after| !after.is_zero()),
        tenants: ingester::TenantSizing {
            series_per_slot: NonZeroU64::new(flags.shards.tenant_series_per_slot),
            shrink_after: flags.shards.shrink_tenants_after,
        },
        move_bytes_per_second: NonZeroU64::new(flags.shards.copy_rate_limit.bytes()),
        finalize_after: flags.cluster.finalize_after,
        timing: Timing::default(),
        authority: flags.join.authority(process.nodes.net().tls()).filter(|_| flags.tls.is_required()),
    };
    let env = IngesterEnv {
        nodes: process.nodes.clone(),
        log,
        disk,
        bucket: process.bucket.clone(),
        clock: process.clock.clone(),
        rng: process.rng.fork(),
        registry: process.registry.clone(),
        applying: process.pools.applying.clone(),
        query_memory: process.query_memory.clone(),
        reading: process.pools.reading.clone(),
        saving: CpuPool::new(SAVING),
        tenants: process.tenants.clone(),
        tasks: process.tasks.child(),
    };
    let listen = if flags.is_single_process() { address } else { flags.cluster.grpc_listen_address.to_string() };
    let listener = process.nodes.net().listen(&listen).await.with_context(|| format!("listen on {listen}"))?;
    let lost = match Ingester::start(config, env, listener).await {
        Ok(ingester) => return Ok(ingester),
        Err(IngesterError::Group(GroupError::Damaged(group, what))) => {
            format!("the snapshot of group {group} is damaged: {what}")
        }
        // The data of a pod that fails at each start can't be moved.
        Err(IngesterError::Ended(_)) if scaling.is_some() => "the cluster has removed this node".to_owned(),
        Err(error) => return Err(error.into()),
    };
    let aside = end_identity(process, &folder, &lost)?;
    Err(anyhow!(
        "{lost}. The data were moved to {}: after a restart, this process joins as a new node",
        aside.display()
    ))
}

/// What the Raft log does when the disk is full, and a disk for snapshots that does the same. With a reserve, they wait for room.
fn writes_on_full_disk(process: &Process, reserve: Option<&Arc<DiskReserve>>) -> (WhenFull, Arc<dyn Disk>) {
    let Some(reserve) = reserve.cloned() else { return (WhenFull::Fail, Arc::new(RealDisk)) };
    let disk = WaitingDisk { reserve: reserve.clone(), tasks: process.tasks.clone() };
    (WhenFull::Wait(Arc::new(move || reserve.wait_for_room_for_log())), Arc::new(disk))
}

/// Opens the Raft log. If synced entries are damaged, the node's identity can't be used any more: its data are moved aside, and
/// the process joins as a new node, if the cluster has other nodes.
async fn open_log(process: &Process, folder: &Path, when_full: WhenFull) -> Result<Arc<RocksDevice>> {
    let (durability, metrics) = (process.flags.storage.durability, LogMetrics::new(&process.registry));
    let open = || {
        let (folder, when_full, metrics) = (folder.join("raft"), when_full.clone(), metrics.clone());
        process.pools.applying.run(move || RocksDevice::open(&folder, durability, when_full, metrics))
    };
    match open().await {
        Err(OpenError::Lost(lost)) => {
            let aside = end_identity(process, folder, &lost.to_string())?;
            tracing::error!(%lost, aside = %aside.display(), "the Raft log is damaged; joining as a new node");
            Ok(Arc::new(open().await?))
        }
        opened => Ok(Arc::new(opened?)),
    }
}

/// Moves the data of a node aside whose identity can't be used any more. Returns their new path.
fn end_identity(process: &Process, folder: &Path, lost: &str) -> Result<PathBuf> {
    let others = process.flags.cluster.peers.iter().filter(|peer| **peer != grpc_address(&process.flags)).count();
    if others == 0 {
        bail!("{lost}. No other node has these data: restore {} from a backup", folder.display());
    }
    let aside = folder.with_file_name(format!("node-lost-{}", process.clock.wall_ms()));
    std::fs::rename(folder, &aside).with_context(|| format!("move {} aside", folder.display()))?;
    Ok(aside)
}
