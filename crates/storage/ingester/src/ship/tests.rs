//! Series of extreme shapes go from a head to the bucket, and are read from there.

use std::sync::Arc;

use block::{BlockOrigin, BlockReader, WriteError};
use bucket::{BlockRanges, Bucket, BucketConfig, PageCache, Scratch, Uploaded};
use cluster_state::{Catalog, FEATURE_LEVEL};
use futures::TryStreamExt;
use head::{CutContents, Head, HeadLimits};
use model::{Labels, ShardId, TenantId, TimeRange, Timestamp, Value};
use record::{PushOptions, PushedSeries};
use series::{Budget, Hints, Select, Series};
use stdx::{Clock, Rng};
use telemetry::Registry;

use super::build::{build_blocks, build_blocks_in};
use super::uploads::Uploads;

fn cut(tenant: &TenantId, series: &[Labels]) -> CutContents {
    let mut head = Head::new(HeadLimits::default());
    for labels in series.iter().cloned() {
        let samples = vec![(1000, Value::Float(1.0))];
        let series = PushedSeries { labels, samples, starts: Vec::new(), exemplars: Vec::new() };
        assert_eq!(head.append_pushed(tenant, &[series], &PushOptions::default()).stored, 1);
    }
    assert!(head.cut(1, HeadLimits::default().window_ms));
    head.view().cut_contents(1).unwrap().remove(0)
}

async fn upload(bucket: &Bucket, contents: &CutContents) -> Vec<Uploaded> {
    let folder = tempfile::tempdir().unwrap();
    let new_scratch = || Scratch::new(Arc::new(stdx::RealDisk), folder.path().join("block.tmp"));
    let blocks = build_blocks_in(contents.series().unwrap(), FEATURE_LEVEL, new_scratch, Scratch::finish).unwrap();
    let origin = BlockOrigin { cluster_id: 7, tenant: contents.tenant.clone(), shard: ShardId(1), cut: 1 };
    let catalog = Catalog::default();
    let mut uploads = Uploads::new(bucket, &catalog);
    uploads.add_all(&origin, Timestamp(contents.end_ms), blocks).await.unwrap();
    uploads.finish().await.unwrap()
}

async fn read(bucket: &Bucket, block: &Uploaded) -> Vec<Labels> {
    let size_bytes = block.meta.summary.size_bytes;
    let ranges = BlockRanges::new(bucket.clone(), PageCache::without_metrics(0), &block.key, size_bytes);
    let reader = BlockReader::open(&block.key, Arc::new(ranges.at(block.offset_bytes))).await.unwrap();
    let select = Select { matchers: Vec::new().into(), range: TimeRange::ALL, hints: Hints::default() };
    let batches: Vec<Vec<Series>> =
        reader.select(select, &Budget::unlimited()).await.unwrap().try_collect().await.unwrap();
    batches.into_iter().flatten().map(|series| series.labels).collect()
}

/// Ordinary series, and among them two with a label name that fills most of a block, and one with a very long metric name.
fn mixed_series(rng: &Rng) -> Vec<Labels> {
    let metric = || format!("m{}", rng.u64() % 100);
    let ordinary = (0..500).map(|pod| Labels::from_pairs([("__name__", &*metric()), ("pod", &pod.to_string())]));
    let long_names =
        ["a", "b"].map(|text| Labels::from_pairs([("__name__", &*metric()), (&text.repeat(9 << 20), "1")]));
    let long_metric = Labels::from_pairs([("__name__", &*(metric() + &"x".repeat(33 << 20)))]);
    let mut series: Vec<_> = ordinary.chain(long_names).chain([long_metric]).collect();
    series.sort();
    series
}

#[tokio::test]
async fn a_cut_that_exceeds_a_block_is_uploaded_as_several_blocks_once() {
    // Only the blocks of other tenants than the default one are packed.
    for (seed, tenant) in [(1, TenantId::default()), (2, TenantId::new("packed").unwrap())] {
        let rng = Rng::from_seed(seed);
        let bucket = Bucket::open(BucketConfig::new("memory://"), Clock::system(), &rng, &Registry::new()).unwrap();
        let series = mixed_series(&rng);
        let contents = cut(&tenant, &series);
        let blocks = upload(&bucket, &contents).await;
        assert!(blocks.len() >= 3 && blocks.iter().all(|block| block.meta.id_fits_origin()));
        let mut found = Vec::new();
        for block in &blocks {
            found.extend(read(&bucket, block).await);
        }
        found.sort();
        assert!(found == series, "{} of {} series are found", found.len(), series.len());
        assert_eq!(upload(&bucket, &contents).await, blocks, "the next leader finds the same blocks");
    }
}

#[test]
fn a_block_that_the_previous_release_cannot_read_waits_for_the_feature_level() {
    let contents = cut(&TenantId::default(), &mixed_series(&Rng::from_seed(1)));
    assert!(matches!(build_blocks(contents.series().unwrap(), 9), Err(WriteError::NeedsLargePages)));
    let blocks = build_blocks(contents.series().unwrap(), 10).unwrap();
    assert_eq!(blocks.iter().map(|block| block.summary.series_count).sum::<u64>(), 503);
}
