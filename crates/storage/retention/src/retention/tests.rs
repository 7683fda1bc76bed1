//! Tests with a bucket in memory.

use block::{BlockMeta, BlockOrigin, BlockSummary};
use bucket::{BlockKeys, BucketConfig, Uploaded, upload_block, upload_pack};
use bytes::Bytes;
use cluster_state::{Block, Change, DAY_MS, Hold, Policy, Replacement, RetentionState};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{BlockId, ShardId, TenantId, TimeRange, Timestamp};
use parking_lot::Mutex;
use runs::Catalog;
use runs::Manifests;
use simd::xxhash::xxh3_128;
use stdx::Rng;

use super::*;
use crate::records;

mod default_limit;
mod holds;

const HOUR_MS: i64 = 3_600_000;
const CLUSTER: u128 = 7;

/// A catalog without replicas.
#[derive(Default)]
struct State(Mutex<ClusterState>);

impl Catalog for State {
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>> {
        async { Some((self.0.lock().clone(), 1)) }.boxed()
    }

    fn replace(&self, _: Replacement) -> BoxFuture<'_, Result<(), RpcError>> {
        unreachable!("the tests with runs are those of the compactor")
    }
}

impl LeaderCatalog for State {
    fn remove(&self, blocks: Vec<BlockId>) -> BoxFuture<'_, Result<(), RpcError>> {
        let mut state = self.0.lock();
        let version = state.version + 1;
        state.apply(version, blocks.into_iter().map(Change::RemovedBlock));
        async { Ok(()) }.boxed()
    }

    fn change_lifecycle(&self, change: LifecycleChange) -> BoxFuture<'_, Result<(), RpcError>> {
        let LifecycleChange::SetRetention { new, policies } = change else {
            unreachable!("the tests with deletions are those of the compactor")
        };
        let mut state = self.0.lock();
        let lifecycle = Arc::make_mut(&mut state.lifecycle);
        lifecycle.retention = Some(new);
        lifecycle.policies.extend(policies);
        async { Ok(()) }.boxed()
    }

    fn oldest_in_shards_ms(&self, _: &ClusterState, _: &TenantId) -> Option<i64> {
        Some(i64::MAX)
    }
}

struct Fixture {
    bucket: Bucket,
    catalog: Arc<State>,
    limits: watch::Sender<Option<Limits>>,
    policies: watch::Sender<Option<Policies>>,
    retention: Retention,
}

impl Fixture {
    /// A cluster with one block for each of the first hours.
    async fn new(hours: i64) -> Self {
        Self::in_bucket("memory://", hours).await
    }

    async fn in_bucket(url: &str, hours: i64) -> Self {
        let clock = Clock::system();
        let registry = Registry::new();
        let bucket = Bucket::open(BucketConfig::new(url), clock.clone(), &Rng::from_seed(1), &registry).unwrap();
        let catalog = Arc::new(State::default());
        for hour in 0..hours {
            let (id, block) = upload(&bucket, hour).await;
            let mut state = catalog.0.lock();
            state.cluster_id = CLUSTER;
            state.apply(1, [Change::Block(id, Arc::new(block))]);
        }
        let limits = watch::Sender::new(Some(Limits::default()));
        let policies = watch::Sender::new(Some(Policies::default()));
        let settings = Settings {
            limits: limits.subscribe(),
            policies: policies.subscribe(),
            deletion_delay: Duration::from_secs(3600),
            undo_period: Duration::from_secs(72 * 3600),
        };
        let editor = Editor::new(Manifests::new(bucket.clone()), Rng::from_seed(1));
        let retention = Retention::new(catalog.clone(), editor, settings, clock, &registry);
        Self { bucket, catalog, limits, policies, retention }
    }

    /// Checks at a time that an operator has confirmed.
    async fn check(&mut self, now_ms: i64) {
        crate::confirm_time(&self.bucket, CLUSTER, now_ms).await.unwrap();
        self.check_unconfirmed(now_ms).await;
    }

    async fn check_unconfirmed(&mut self, now_ms: i64) {
        loop {
            let state = self.catalog.0.lock().clone();
            self.retention.check(&state, now_ms).await.unwrap();
            if self.retention.term.checked.is_some() {
                return;
            }
        }
    }

    /// Removes a block from the catalog at some hour, as releases below feature level 6 did.
    async fn remove_as_before_upgrade(&self, id: BlockId, hour: i64) {
        let block = self.catalog.0.lock().blocks[&id].clone();
        records::record(&self.bucket, CLUSTER, hour * HOUR_MS, id, &block).await.unwrap();
        self.catalog.remove(vec![id]).await.unwrap();
    }

    /// Checks until the files of what has ended are deleted.
    async fn settle(&mut self, now_ms: i64) -> (usize, usize) {
        for _ in 0..3 {
            self.check(now_ms).await;
        }
        self.blocks().await
    }

    /// How many blocks are in the catalog, and how many have files.
    async fn blocks(&self) -> (usize, usize) {
        let listed = bucket::list_blocks(&self.bucket).await.unwrap();
        (self.catalog.0.lock().blocks.len(), listed.len())
    }
}

async fn upload(bucket: &Bucket, hour: i64) -> (BlockId, Block) {
    let (meta, parts) = block(TenantId::DEFAULT, hour);
    entry(upload_block(bucket, meta.id, &meta.origin, meta.summary, &parts).await.unwrap())
}

fn block(tenant: &str, hour: i64) -> (BlockMeta, Vec<Bytes>) {
    let tenant = TenantId::new(tenant).unwrap();
    let text = format!("hour {hour}");
    let origin = BlockOrigin { cluster_id: CLUSTER, tenant, shard: ShardId(1), cut: hour as u64 };
    let summary = BlockSummary {
        range: TimeRange::new(Timestamp(hour * HOUR_MS), Timestamp((hour + 1) * HOUR_MS)),
        series_count: 1,
        sample_count: 1,
        chunk_count: 1,
        size_bytes: text.len() as u64,
        hash: xxh3_128(text.as_bytes()),
    };
    let id = origin.block_id((hour + 1) * HOUR_MS);
    (BlockMeta::new(id, origin, summary), vec![Bytes::from(text)])
}

fn entry(uploaded: Uploaded) -> (BlockId, Block) {
    let BlockMeta { id, origin, summary, .. } = uploaded.meta;
    let block = Block {
        tenant: origin.tenant,
        shard: origin.shard,
        cut: origin.cut,
        range: summary.range,
        key: uploaded.key,
        offset_bytes: uploaded.offset_bytes,
        size_bytes: summary.size_bytes,
        hash: summary.hash,
        series_count: 1,
        sample_count: 1,
        added_version: 0,
    };
    (id, block)
}

fn hours(count: u64) -> Limits {
    Limits { time: Some(Duration::from_secs(count * 3600)), ..Limits::default() }
}

#[tokio::test]
async fn nothing_is_removed_without_limits() {
    let mut fixture = Fixture::new(4).await;
    fixture.check(100_000 * HOUR_MS).await;
    assert_eq!(fixture.blocks().await, (4, 4));
}

#[tokio::test]
async fn files_are_deleted_an_hour_after_an_older_release_has_removed_their_block() {
    let mut fixture = Fixture::new(4).await;
    let oldest: Vec<BlockId> = fixture.catalog.0.lock().blocks.keys().take(2).copied().collect();
    for id in oldest {
        fixture.remove_as_before_upgrade(id, 5).await;
    }
    fixture.check(6 * HOUR_MS - 1).await;
    assert_eq!(fixture.blocks().await, (2, 4));
    assert_eq!(crate::removed_blocks(&fixture.bucket).await.unwrap().len(), 2);
    fixture.check(6 * HOUR_MS).await;
    assert_eq!(fixture.blocks().await, (2, 2));
    assert!(crate::removed_blocks(&fixture.bucket).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_cluster_without_old_blocks_needs_no_confirmation() {
    let mut fixture = Fixture::new(2).await;
    fixture.limits.send_replace(Some(hours(3)));
    fixture.check(2 * HOUR_MS).await;
    fixture.check(4 * HOUR_MS).await;
    assert_eq!(fixture.blocks().await, (1, 2));
}

#[tokio::test]
async fn a_block_that_is_back_in_the_catalog_keeps_its_files() {
    let mut fixture = Fixture::new(1).await;
    let (id, entry) = fixture.catalog.0.lock().blocks.get_min().cloned().unwrap();
    records::record(&fixture.bucket, CLUSTER, HOUR_MS, id, &entry).await.unwrap();
    fixture.check(3 * HOUR_MS).await;
    assert_eq!(fixture.blocks().await, (1, 1));
    assert!(crate::removed_blocks(&fixture.bucket).await.unwrap().is_empty());
}

#[tokio::test]
async fn files_of_interrupted_uploads_are_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let mut fixture = Fixture::in_bucket(&format!("file://{}", folder.path().display()), 1).await;
    let id = *fixture.catalog.0.lock().blocks.keys().next().unwrap();
    let tenant = TenantId::default();
    let second_file = BlockKeys::new(&tenant, id).file("other.rwb");
    let without_meta = BlockKeys::new(&tenant, BlockId(5)).file("x.rwb");
    let foreign = upload(&fixture.bucket, 9).await;
    for key in [&second_file, &without_meta] {
        fixture.bucket.create(key, Bytes::from_static(b"part")).await.unwrap();
    }
    let objects = |bucket: Bucket| async move { bucket.list(BlockKeys::FOLDER).await.unwrap() };
    let written_ms = objects(fixture.bucket.clone()).await.iter().map(|object| object.modified_ms).max().unwrap();
    fixture.limits.send_replace(Some(Limits { size: Some(ByteSize::gib(1)), ..Limits::default() }));
    fixture.check(written_ms + HOUR_MS).await;
    assert_eq!(objects(fixture.bucket.clone()).await.len(), 6, "uploads may be under way");
    fixture.retention.term.swept = None;
    fixture.check(written_ms + 25 * HOUR_MS).await;
    assert_eq!(objects(fixture.bucket.clone()).await.len(), 6, "only the cluster's clock is a day ahead");

    let written = std::time::UNIX_EPOCH + Duration::from_millis((written_ms - 25 * HOUR_MS).unsigned_abs());
    for object in objects(fixture.bucket.clone()).await {
        std::fs::File::open(folder.path().join(object.key)).unwrap().set_modified(written).unwrap();
    }
    fixture.retention.term.swept = None;
    fixture.check(written_ms + 25 * HOUR_MS).await;
    let left: Vec<String> = objects(fixture.bucket.clone()).await.into_iter().map(|object| object.key).collect();
    assert!(left.len() == 4 && !left.contains(&second_file) && !left.contains(&without_meta), "{left:?}");
    assert!(left.contains(&foreign.1.key), "a block that the catalog does not have is reported only");
    assert_eq!(fixture.retention.metrics.unknown_blocks.get(), 1);
}

/// A block, and a pack with two more blocks whose ids are returned.
async fn with_pack() -> (Fixture, [BlockId; 2]) {
    let fixture = Fixture::new(1).await;
    let packed = upload_pack(&fixture.bucket, &[block("a", 0), block("b", 5)]).await.unwrap();
    let again = upload_pack(&fixture.bucket, &[block("a", 0), block("c", 5)]).await.unwrap();
    assert_eq!((&again, packed[1].offset_bytes), (&packed, 6), "the first upload is the pack");
    let ids = [packed[0].meta.id, packed[1].meta.id];
    fixture.catalog.0.lock().apply(2, packed.into_iter().map(entry).map(|(id, block)| Change::Block(id, block.into())));
    (fixture, ids)
}

#[tokio::test]
async fn a_pack_is_deleted_after_the_undo_period_of_its_last_block() {
    let (mut fixture, _) = with_pack().await;
    fixture.limits.send_replace(Some(hours(3)));
    fixture.check(HOUR_MS).await;
    for (hour, blocks) in [(5, (1, 3)), (10, (0, 3)), (81, (0, 2)), (82, (0, 0))] {
        assert_eq!(fixture.settle(hour * HOUR_MS).await, blocks, "hour {hour}");
    }
}

#[tokio::test]
async fn a_pack_is_deleted_an_hour_after_an_older_release_has_removed_its_last_block() {
    let (mut fixture, [first, second]) = with_pack().await;
    fixture.remove_as_before_upgrade(first, 5).await;
    fixture.remove_as_before_upgrade(second, 10).await;
    for (hour, blocks, records) in [(10, (1, 3), 2), (11, (1, 1), 0)] {
        fixture.check(hour * HOUR_MS).await;
        assert_eq!(fixture.blocks().await, blocks, "hour {hour}");
        assert_eq!(crate::removed_blocks(&fixture.bucket).await.unwrap().len(), records, "hour {hour}");
    }
}

#[tokio::test]
async fn adopted_blocks_need_a_confirmation_of_their_own() {
    let mut fixture = Fixture::new(0).await;
    fixture.catalog.0.lock().cluster_id = CLUSTER;
    fixture.limits.send_replace(Some(hours(3)));
    // The new cluster has no blocks, so its limits take effect before the adoption.
    fixture.check(5 * HOUR_MS).await;
    crate::withdraw_confirmation(&fixture.bucket, CLUSTER).await.unwrap();
    fixture.check(5 * HOUR_MS).await;
    for hour in 0..4 {
        let (id, block) = upload(&fixture.bucket, hour).await;
        fixture.catalog.0.lock().apply(1, [Change::Block(id, Arc::new(block))]);
    }
    fixture.catalog.0.lock().adopted_before_ms = Some(4 * HOUR_MS);
    fixture.check(5 * HOUR_MS).await;
    assert_eq!((fixture.blocks().await, fixture.retention.metrics.unconfirmed_blocks.get()), ((4, 4), 2));

    crate::confirm(&fixture.bucket, CLUSTER).await.unwrap();
    fixture.check(5 * HOUR_MS).await;
    assert_eq!(fixture.blocks().await, (2, 4));
}
