//! The state machine of meta, a bucket in memory, the scheduler and retention, beside a plain model of all samples.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use block::{BlockOrigin, BlockReader, BlockWriter, ByteRanges, ChunkRef};
use bucket::{Bucket, BucketConfig, upload_block, upload_pack};
use bytes::Bytes;
use cluster_state::{Block, ClusterState, FEATURE_LEVEL, LifecycleChange, NO_SHARD, Replacement, wire};
use consensus::StateMachine;
use futures::future::BoxFuture;
use futures::{FutureExt, TryStreamExt};
use meta::MetaMachine;
use model::{BlockId, Histogram, Labels, MatchOp, Matcher, ShardId, TenantId, TimeRange, Timestamp, Value, is_stale};
use parking_lot::Mutex;
use prost::Message;
use proto::meta as messages;
use proto::meta::command::Command;
use retention::{Limits, Retention};
use runs::{Catalog, Editor, LeaderCatalog, Manifests};
use series::{Budget, Hints, Samples, Select};
use stdx::{Clock, CpuPool, Instant, RealDisk, Rng, Tasks, TimeSource};
use telemetry::Registry;
use tokio::sync::watch;
use transport::{ErrorKind, RpcError};

use crate::{Merger, RunLimits, Scheduler, SchedulerEnv, Settings, Worker};

pub(super) const CLUSTER: u128 = 7;
pub(super) const SHARDS: u32 = 3;
pub(super) const HOUR_MS: i64 = 3_600_000;
pub(super) const DELAY: Duration = Duration::from_secs(3600);
pub(super) const UNDO_PERIOD: Duration = Duration::from_secs(6 * 3600);

/// The samples of series, with their start timestamps.
pub(super) type Contents = BTreeMap<Labels, BTreeMap<i64, (Value, i64)>>;

/// A wall time that passes with tokio's paused time. Meta and the store share it.
struct PausedTime {
    clock: Clock,
    began: (Instant, i64),
}

impl TimeSource for PausedTime {
    fn wall_ms(&self) -> i64 {
        self.began.1 + self.clock.now().duration_since(self.began.0).as_millis() as i64
    }
}

pub(super) struct Meta {
    machine: Mutex<MetaMachine>,
    clock: Clock,
}

impl Meta {
    fn apply(&self, command: Command) -> Result<(), RpcError> {
        let command = messages::Command { command: Some(command) }.encode_to_vec();
        let answer = messages::CommandAnswer::decode(self.machine.lock().apply(1, command.into()).unwrap()).unwrap();
        if answer.refused.is_empty() { Ok(()) } else { Err(RpcError::new(ErrorKind::Rejected, answer.refused)) }
    }

    pub(super) fn state(&self) -> ClusterState {
        self.machine.lock().view().into_state()
    }

    pub(super) fn now_ms(&self) -> i64 {
        self.clock.wall_ms()
    }
}

impl Catalog for Meta {
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>> {
        async { Some((self.state(), self.now_ms())) }.boxed()
    }

    fn replace(&self, replacement: Replacement) -> BoxFuture<'_, Result<(), RpcError>> {
        async move { self.apply(Command::Replace(wire::replacement_to_proto(&replacement))) }.boxed()
    }
}

impl LeaderCatalog for Meta {
    fn remove(&self, removed: Vec<BlockId>) -> BoxFuture<'_, Result<(), RpcError>> {
        let mend = cluster_state::CatalogMend { removed, ..Default::default() };
        async move { self.apply(Command::MendCatalog(mend.to_proto())) }.boxed()
    }

    fn change_lifecycle(&self, change: LifecycleChange) -> BoxFuture<'_, Result<(), RpcError>> {
        async move { self.apply(Command::Lifecycle(wire::lifecycle_change_to_proto(&change))) }.boxed()
    }

    fn oldest_in_shards_ms(&self, _: &ClusterState, _: &TenantId) -> Option<i64> {
        Some(i64::MAX)
    }
}

pub(super) struct Cluster {
    pub(super) bucket: Bucket,
    pub(super) meta: Arc<Meta>,
    pub(super) scheduler: Arc<Scheduler>,
    pub(super) limits: watch::Sender<Option<Limits>>,
    pub(super) clock: Clock,
    pub(super) rng: Rng,
    pub(super) tasks: Tasks,
    /// What queries must return, by tenant.
    pub(super) model: BTreeMap<TenantId, Contents>,
    cuts: BTreeMap<ShardId, u64>,
    scratch: tempfile::TempDir,
}

impl Cluster {
    pub(super) fn start(seed: u64, settings: Settings) -> Self {
        let clock = Clock::system();
        let rng = Rng::from_seed(seed);
        let registry = Registry::new();
        let tasks = Tasks::new();
        let paused = Clock::new(PausedTime { clock: clock.clone(), began: (clock.now(), clock.wall_ms()) });
        let bucket = Bucket::open(BucketConfig::new("memory://"), paused.clone(), &rng, &registry).unwrap();
        let meta = Arc::new(Meta { machine: Mutex::default(), clock: paused });
        let params = messages::ClusterParams { shards: SHARDS, replication: 1, block_window_ms: 2 * HOUR_MS };
        let cluster =
            messages::Cluster { cluster_id: wire::id_to_proto(CLUSTER), params: Some(params), founders: vec![1] };
        let members = vec![messages::Member { node_id: 1, ..Default::default() }];
        let bootstrap = messages::ClusterBootstrap {
            cluster: Some(cluster),
            members,
            feature_level: FEATURE_LEVEL,
            site_label: String::new(),
        };
        meta.apply(Command::Bootstrap(bootstrap)).unwrap();

        let editor = Editor::new(Manifests::new(bucket.clone()), rng.fork());
        let limits = watch::Sender::new(Some(Limits::default()));
        let policies = watch::Sender::new(Some(Default::default())).subscribe();
        let periods = retention::Settings {
            limits: limits.subscribe(),
            policies,
            deletion_delay: DELAY,
            undo_period: UNDO_PERIOD,
        };
        let retention = Retention::new(meta.clone(), editor.clone(), periods, clock.clone(), &registry);
        let expiry_ms = retention.expiry_ms();
        tasks.spawn_until_stopped("retention", retention.run());
        let current = limits.subscribe();
        let env = SchedulerEnv {
            catalog: meta.clone(),
            editor,
            limits: Box::new(move || {
                let limits = current.borrow().unwrap_or_default();
                RunLimits::for_retention(limits.time, limits.size.map(stdx::ByteSize::bytes))
            }),
            expiry_ms,
            cpu: CpuPool::inline(),
            clock: clock.clone(),
            rng: rng.fork(),
        };
        let scheduler = Arc::new(Scheduler::new(settings, env, &registry));
        let running = scheduler.clone();
        tasks.spawn_until_stopped("scheduler", async move { running.run().await });
        let model = BTreeMap::new();
        let cuts = BTreeMap::new();
        let scratch = tempfile::tempdir().unwrap();
        Self { bucket, meta, scheduler, limits, clock, rng, tasks, model, cuts, scratch }
    }

    /// Starts a worker, which ends when the returned tasks are stopped.
    pub(super) fn start_worker(&self, bucket: Bucket, is_stand_in: bool) -> Tasks {
        let incarnation = self.rng.u64();
        let tasks = self.tasks.child();
        let scratch_file = self.scratch.path().join(incarnation.to_string());
        let merger = Merger::new(bucket, CpuPool::inline(), Arc::new(RealDisk), scratch_file, &Registry::new());
        let name = incarnation.to_string();
        let source = self.scheduler.clone();
        let clock = self.clock.clone();
        tasks.spawn_until_stopped("worker", Worker { name, incarnation, is_stand_in, source, merger, clock }.run());
        tasks
    }

    /// Ships a cut of a shard. The blocks of several tenants share a pack.
    pub(super) async fn ship(&mut self, shard: ShardId, end_ms: i64, tenants: Vec<(&str, Contents)>) {
        let cut = *self.cuts.entry(shard).and_modify(|cut| *cut += 1).or_insert(1);
        let mut built = Vec::new();
        for (tenant, contents) in tenants {
            let origin = BlockOrigin { cluster_id: CLUSTER, tenant: TenantId::new(tenant).unwrap(), shard, cut };
            let (bytes, summary) = write(&contents);
            for (labels, samples) in contents {
                let known = self.model.entry(origin.tenant.clone()).or_default().entry(labels).or_default();
                for (time, sample) in samples {
                    if known.get(&time).is_none_or(|old| preference(&sample.0) > preference(&old.0)) {
                        known.insert(time, sample);
                    }
                }
            }
            built.push((block::BlockMeta::new(origin.block_id(end_ms), origin, summary), vec![Bytes::from(bytes)]));
        }
        let uploaded = match &built[..] {
            [(meta, parts)] => {
                vec![upload_block(&self.bucket, meta.id, &meta.origin, meta.summary, parts).await.unwrap()]
            }
            _ => upload_pack(&self.bucket, &built).await.unwrap(),
        };
        let entry = |uploaded: bucket::Uploaded| {
            let summary = uploaded.meta.summary;
            let key = uploaded.key;
            let offset_bytes = uploaded.offset_bytes;
            let block::BlockSummary { range, series_count, sample_count, size_bytes, hash, .. } = summary;
            let tenant = uploaded.meta.origin.tenant;
            let block = Block {
                tenant,
                shard,
                cut,
                range,
                key,
                offset_bytes,
                size_bytes,
                hash,
                series_count,
                sample_count,
                added_version: 0,
            };
            wire::block_to_proto(uploaded.meta.id, &block)
        };
        let blocks = uploaded.into_iter().map(entry).collect();
        let command = match shard {
            NO_SHARD => Command::MendCatalog(messages::MendCatalogRequest { blocks, ..Default::default() }),
            _ => Command::AddBlocks(messages::AddBlocksRequest { shard: shard.0, cut, blocks }),
        };
        self.meta.apply(command).unwrap();
    }

    /// The samples of a tenant, read as queriers do: runs first, then blocks by their rank.
    pub(super) async fn stored(&self, state: &ClusterState, tenant: &TenantId) -> Contents {
        let runs = Manifests::new(self.bucket.clone()).runs(state, tenant, TimeRange::ALL).await.unwrap();
        let mut files: Vec<_> =
            runs.iter().flat_map(|run| &run.files).map(|it| (it.key.clone(), 0..it.size_bytes)).collect();
        let mut blocks: Vec<_> = state.blocks.overlapping(tenant, TimeRange::ALL).collect();
        blocks.sort_by_key(|(id, block)| block.rank(*id));
        files.extend(blocks.iter().map(|(_, it)| (it.key.clone(), it.offset_bytes..it.offset_bytes + it.size_bytes)));
        self.read(files).await
    }

    /// The samples of these parts of objects.
    pub(super) async fn read(&self, files: Vec<(String, std::ops::Range<u64>)>) -> Contents {
        let mut streams = Vec::new();
        for (key, range) in files {
            let bytes: Arc<dyn ByteRanges> = Arc::new(self.bucket.read_range(&key, range).await.unwrap());
            let matchers = [Matcher::new(MatchOp::NotEqual, "__name__", "").unwrap()].into();
            let select = Select { matchers, range: TimeRange::ALL, hints: Hints::default() };
            streams.push(
                BlockReader::open(&key, bytes).await.unwrap().select(select, &Budget::unlimited()).await.unwrap(),
            );
        }
        let mut contents = Contents::new();
        let mut samples = Samples::new();
        for series in series::merge(streams).try_concat().await.unwrap() {
            series.read_stored(TimeRange::ALL, &mut samples).unwrap();
            let floats = samples.floats.iter().map(|float| Value::Float(*float));
            let histograms = samples.histograms.iter().map(|histogram| Value::Histogram(histogram.clone()));
            let start = |starts: &[i64], at: usize| starts.get(at).copied().unwrap_or(0);
            let floats =
                floats.enumerate().map(|(at, it)| (samples.float_times[at], (it, start(&samples.float_starts, at))));
            let histograms = histograms
                .enumerate()
                .map(|(at, it)| (samples.histogram_times[at], (it, start(&samples.histogram_starts, at))));
            contents.insert(series.labels, floats.chain(histograms).collect());
        }
        contents
    }

    pub(super) async fn assert_answers(&self, state: &ClusterState) {
        for (tenant, expected) in &self.model {
            let found = self.stored(state, tenant).await;
            assert_eq!(found.len(), expected.len());
            for (found, expected) in found.iter().zip(expected) {
                // Staleness markers are not equal to themselves.
                assert_eq!(format!("{found:?}"), format!("{expected:?}"));
            }
        }
    }

    pub(super) async fn wait_until(&self, is_reached: impl Fn(&ClusterState) -> bool) {
        let waiting = async {
            while !is_reached(&self.meta.state()) {
                self.clock.sleep(Duration::from_secs(1)).await;
            }
        };
        let reached = self.clock.timeout(Duration::from_secs(4 * 3600), waiting).await;
        assert!(reached.is_some(), "{:?}", self.status());
    }

    pub(super) fn status(&self) -> proto::compaction::StatusReply {
        self.scheduler.status(&self.meta.state())
    }

    pub(super) async fn keys(&self, folder: &str) -> Vec<String> {
        self.bucket.list(folder).await.unwrap().into_iter().map(|object| object.key).collect()
    }

    /// The start of the UTC day this many days ago.
    pub(super) fn days_ago(&self, days: i64) -> i64 {
        cluster_state::day_range(cluster_state::day_of(Timestamp(self.meta.now_ms())) - days).start().as_ms()
    }
}

/// A value is preferred to a staleness marker, and then a float to a histogram.
fn preference(value: &Value) -> (bool, bool) {
    match value {
        Value::Float(float) => (!is_stale(*float), true),
        Value::Histogram(histogram) => (!histogram.is_stale(), false),
    }
}

fn write(contents: &Contents) -> (Vec<u8>, block::BlockSummary) {
    let mut writer = BlockWriter::new(Vec::new()).unwrap();
    let mut series: Vec<_> = contents.iter().collect();
    series.sort_by_key(|(labels, _)| (labels.metric(), *labels));
    for (labels, samples) in series {
        let mut floats = chunk::Samples::<f64>::default();
        let mut histograms = chunk::Samples::<Histogram>::default();
        for (value, start_ms) in samples.values() {
            let (float, histogram) = match value {
                Value::Float(float) => (Some(*float), None),
                Value::Histogram(histogram) => (None, Some(Histogram::clone(histogram))),
            };
            floats.push_started(float, *start_ms);
            histograms.push_started(histogram, *start_ms);
        }
        let [mut times, mut float_bytes, mut histogram_bytes] = [Vec::new(), Vec::new(), Vec::new()];
        chunk::times::encode(&samples.keys().copied().collect::<Vec<_>>(), &mut times);
        floats.encode(&mut float_bytes);
        histograms.encode(&mut histogram_bytes).unwrap();
        let times = writer.add_times(&times).unwrap();
        writer
            .add_series(labels, &[ChunkRef { times, bytes: &float_bytes }, ChunkRef { times, bytes: &histogram_bytes }])
            .unwrap();
    }
    writer.finish().unwrap()
}
