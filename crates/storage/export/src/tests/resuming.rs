//! Exports that are repeated, to folders and to buckets.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bucket::{Bucket, BucketConfig, Fault, Faults, Operation};
use model::{BlockId, Labels, TimeRange, Timestamp, Value};
use serde_json::json;
use stdx::{Clock, Rng};
use telemetry::Registry;
use tsdb::BlockMeta;

use super::{DAY_MS, blocks_in, export_of, mixed, options, series};
use crate::{BlockOptions, Destination, Export, ExportError, Summary};

/// Denies all requests after a number of them.
struct FailsAfter(AtomicUsize);

impl Faults for FailsAfter {
    fn next(&self, _: Operation, _: &str) -> Fault {
        let left = self.0.load(Ordering::Relaxed);
        self.0.store(left.saturating_sub(1), Ordering::Relaxed);
        if left == 0 { Fault::Denied } else { Fault::None }
    }
}

fn new_bucket() -> Bucket {
    Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new()).unwrap()
}

/// Options that make a block of each series and day.
fn to_bucket(bucket: &Bucket, scratch: &Path) -> BlockOptions {
    let destination = Destination::Bucket { bucket: bucket.clone(), scratch: scratch.to_owned() };
    BlockOptions { destination, block_bytes: 1, ..options(scratch) }
}

/// The visible blocks, each of which must have its files.
async fn visible(bucket: &Bucket) -> Vec<BlockMeta> {
    let mut metas = Vec::new();
    for object in bucket.list("").await.unwrap() {
        let Some(id) = object.key.strip_suffix("/meta.json") else { continue };
        for file in ["index", "chunks/000001"] {
            bucket.size(&format!("{id}/{file}")).await.unwrap();
        }
        metas.push(BlockMeta::parse(&bucket.read(&object.key, u64::MAX).await.unwrap()).unwrap());
    }
    metas.sort_by_key(|meta| meta.range.start());
    metas
}

#[tokio::test]
async fn an_export_to_a_bucket_continues_after_a_failure_of_any_request() {
    let scratch = tempfile::tempdir().unwrap();
    let export = export_of(mixed(), false);
    for requests in 0.. {
        let bucket = new_bucket();
        let failing = || bucket.with_faults(Arc::new(FailsAfter(requests.into())));
        let is_finished = export.to_blocks(to_bucket(&failing(), scratch.path())).await.is_ok();
        visible(&bucket).await;
        // The second run may fail while it removes the blocks of the first one.
        drop(export.to_blocks(to_bucket(&failing(), scratch.path())).await);
        visible(&bucket).await;
        export.to_blocks(to_bucket(&bucket, scratch.path())).await.unwrap();
        let blocks: Vec<_> = visible(&bucket).await.iter().map(|it| (it.range.start().0, it.sample_count)).collect();
        assert_eq!(blocks, [(-1500, 1), (1000, 2), (1001, 1), (3000, 1), (DAY_MS, 1)], "{requests} requests");
        assert_eq!(bucket.list("").await.unwrap().len(), 3 * blocks.len(), "{requests} requests");
        assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 0);
        if is_finished {
            assert!(requests > 15);
            break;
        }
    }
}

#[tokio::test]
async fn an_export_to_a_folder_continues_and_is_not_mixed_with_another() {
    let folder = tempfile::tempdir().unwrap();
    export_of(mixed(), true).to_blocks(options(folder.path())).await.unwrap_err();
    let first = fs::read_dir(folder.path()).unwrap().next().unwrap().unwrap().path();
    fs::create_dir(first.with_extension("tmp-for-creation")).unwrap();
    let export = export_of(mixed(), false);
    let summary = export.to_blocks(options(folder.path())).await.unwrap();
    assert_eq!(summary, Summary { samples: 1, blocks: 1, kept_days: 2, ..Summary::default() });
    assert_eq!(blocks_in(folder.path()).len(), 3);

    let other = export.to_blocks(BlockOptions { source: "b".to_owned(), ..options(folder.path()) }).await;
    assert!(matches!(other, Err(ExportError::NotEmpty { .. })), "{other:?}");
    let part_of_day = Export { days: vec![TimeRange::new(Timestamp(0), Timestamp(1500))], ..export };
    let repeating = part_of_day.to_blocks(options(folder.path())).await;
    assert!(matches!(repeating, Err(ExportError::Overlap { .. })), "{repeating:?}");
    assert_eq!(blocks_in(folder.path()).len(), 3);
}

#[tokio::test]
async fn a_day_that_had_not_ended_is_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let now_ms = Clock::system().wall_ms();
    for count in [1, 2] {
        let stored = series(&[("__name__", "up")], (0..count).map(|n| (now_ms + n, Value::Float(1.0))));
        let days = vec![TimeRange::new(Timestamp(now_ms), Timestamp(now_ms + DAY_MS))];
        Export { days, ..export_of(vec![stored], false) }.to_blocks(options(folder.path())).await.unwrap();
        assert_eq!(blocks_in(folder.path()), [[now_ms, now_ms + count, 1, count, 1]]);
    }
}

#[tokio::test]
async fn merged_blocks_count_as_exported_and_other_blocks_stay() {
    let (bucket, scratch) = (new_bucket(), tempfile::tempdir().unwrap());
    let export = export_of(mixed(), false);
    let external_labels = Labels::from_pairs([("site", "a")]);
    let labeled = || BlockOptions { external_labels: external_labels.clone(), ..to_bucket(&bucket, scratch.path()) };
    export.to_blocks(labeled()).await.unwrap();
    let written = visible(&bucket).await;
    assert_eq!(written[0].external_labels.as_ref(), Some(&external_labels));
    for object in bucket.list("").await.unwrap() {
        bucket.delete(&object.key).await.unwrap();
    }
    let merged = BlockId::new(1, 1).to_string();
    let merge = async |blocks: &[BlockMeta]| {
        let sources: Vec<String> = blocks.iter().map(|meta| meta.id.to_string()).collect();
        let meta = json!({"ulid": merged, "version": 1, "minTime": -1500, "maxTime": DAY_MS + 1, "compaction": {"sources": sources}});
        bucket.overwrite(&format!("{merged}/meta.json"), meta.to_string().into()).await.unwrap();
    };
    bucket.create(&format!("{}/index", BlockId::new(2, 2)), "an upload of Thanos".into()).await.unwrap();
    merge(&written).await;
    assert_eq!(export.to_blocks(labeled()).await.unwrap(), Summary { kept_days: 3, ..Summary::default() });
    merge(&written[..2]).await;
    let part_of_day = export.to_blocks(labeled()).await;
    assert!(matches!(part_of_day, Err(ExportError::Overlap { .. })), "{part_of_day:?}");
    assert_eq!(bucket.list("").await.unwrap().len(), 2);
}
