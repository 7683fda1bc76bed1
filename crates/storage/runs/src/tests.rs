//! The formats of the documents, and their copies.

use std::sync::Arc;

use bucket::{Bucket, BucketConfig, Fault, Faults, Operation};
use cluster_state::{Change, ClusterState, RunHistory};
use model::{BlockId, ShardId, TenantId, TimeRange, Timestamp};
use stdx::{Clock, Rng};
use telemetry::Registry;

use super::*;

fn bucket() -> Bucket {
    Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new()).unwrap()
}

fn manifest() -> Manifest {
    let range = TimeRange::new(Timestamp(1_700_000_000_000), Timestamp(1_700_000_060_000));
    let file = RunFile {
        key: "runs/a.rwb".to_owned(),
        range,
        size_bytes: 1,
        hash: 2,
        series_count: 3,
        sample_count: 4,
        first_metric: "a".to_owned(),
        last_metric: "ü".to_owned(),
        edges: Edges::default(),
    };
    Manifest {
        runs: vec![Arc::new(Run {
            id: BlockId(5),
            files: vec![Arc::new(file)],
            content: 6,
            backfilled: Some(range),
            applied: [].into(),
        })],
        ..Manifest::default()
    }
}

fn catalog(sequence: u64) -> SavedCatalog {
    let history = RunHistory { sequence, merged_until_ms: [(ShardId(1), 8)].into(), adopted_clusters: [9].into() };
    SavedCatalog {
        manifests: manifest().reference(&TenantId::default(), "runs/m".to_owned()).into_iter().collect(),
        history,
        lifecycle: Default::default(),
    }
}

fn state(sequence: u64) -> ClusterState {
    let mut state = ClusterState { cluster_id: 7, ..ClusterState::default() };
    let saved = catalog(sequence);
    state.apply(
        1,
        [Change::RunHistory(Arc::new(saved.history)), Change::Manifest(Arc::new(saved.manifests[0].clone()))],
    );
    state
}

/// The document of a golden file, which no flipped bit and no truncation leaves valid.
fn golden<T: std::fmt::Debug>(name: &str, written: &[u8], decode: fn(&[u8]) -> Result<T, DocumentError>) -> T {
    let path = format!("tests/data/{name}");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&path, written).unwrap();
    }
    let mut bytes = std::fs::read(&path).unwrap();
    for bit in 0..bytes.len() * 8 {
        bytes[bit / 8] ^= 1 << (bit % 8);
        decode(&bytes).unwrap_err();
        bytes[bit / 8] ^= 1 << (bit % 8);
        decode(&bytes[..bit / 8]).unwrap_err();
    }
    decode(&bytes).unwrap()
}

#[test]
fn golden_documents_stay_readable_and_damage_is_detected() {
    assert_eq!(golden("level-5.manifest", &manifest().encode(), Manifest::decode), manifest());
    assert_eq!(golden("level-5.catalog", &catalog(7).encode(), SavedCatalog::decode), catalog(7));
    let blocks = vec![(BlockId(1), "blocks/a".to_owned())];
    let removal = Removal { tenant: TenantId::default(), blocks, keys: vec!["runs/m".to_owned()] };
    assert_eq!(golden("level-5.removal", &removal.encode(), Removal::decode), removal);
    let removed = crate::Removed { manifest: manifest(), raw_content: Some(3), ..Default::default() };
    assert_eq!(golden("level-6.removed", &removed.encode(), crate::Removed::decode), removed);
}

#[test]
fn floats_of_a_day_may_be_dropped_only_while_its_aggregates_have_all_of_them() {
    let day = manifest().runs[0].day();
    let with = |aggregated: AggregatedDay| {
        let aggregates = Aggregates { days: [(day, aggregated)].into(), ..Aggregates::of_files(0, Vec::new()) };
        Manifest { aggregates: Some(Arc::new(aggregates)), ..manifest() }
    };
    let gone = |late_content| AggregatedDay { content: 6, raw_is_gone: true, late_content, ..AggregatedDay::default() };
    let raw = |content| AggregatedDay { content, ..AggregatedDay::default() };
    let manifests = [raw(6), raw(7), gone(None), gone(Some(7)), gone(Some(6))].map(with);
    assert_eq!(manifests.each_ref().map(|it| it.aggregated_days().contains(&day)), [true, false, false, false, true]);
    assert_eq!(golden("level-6.manifest", &manifests[4].encode(), Manifest::decode), manifests[4]);
}

#[tokio::test]
async fn a_manifest_survives_the_loss_of_one_copy() {
    let bucket = bucket();
    let reference = catalog(1).manifests.remove(0);
    Manifests::new(bucket.clone()).write(&reference.key, manifest()).await.unwrap();
    bucket.delete(&reference.key).await.unwrap();
    assert_eq!(*Manifests::new(bucket.clone()).load(&reference).await.unwrap(), manifest());
    bucket.delete("runs/m.copy").await.unwrap();
    let error = Manifests::new(bucket).load(&reference).await.unwrap_err();
    assert_eq!(error.to_string(), "runs/m.copy: it is missing");
}

#[tokio::test]
async fn a_manifest_is_read_from_its_copy_if_the_store_fails_to_read_it() {
    struct Unreadable(String);
    impl Faults for Unreadable {
        fn next(&self, _: Operation, key: &str) -> Fault {
            if key == self.0 { Fault::Denied } else { Fault::None }
        }
    }
    let bucket = bucket();
    let reference = catalog(1).manifests.remove(0);
    Manifests::new(bucket.clone()).write(&reference.key, manifest()).await.unwrap();
    let failing = bucket.with_faults(Arc::new(Unreadable(reference.key.clone())));
    assert_eq!(*Manifests::new(failing.clone()).load(&reference).await.unwrap(), manifest());
    bucket.delete("runs/m.copy").await.unwrap();
    let error = Manifests::new(failing).load(&reference).await.unwrap_err();
    assert!(matches!(error, RunsError::Bucket(_)), "the first copy may be intact: {error}");
}

#[tokio::test]
async fn only_the_newest_catalog_is_kept_and_an_older_state_changes_nothing() {
    let bucket = bucket();
    for sequence in [3, 12, 12] {
        SavedCatalog::save(&bucket, &state(sequence)).await.unwrap();
    }
    assert_eq!(SavedCatalog::clusters(&bucket).await.unwrap(), [7].into());
    assert_eq!(SavedCatalog::newest(&bucket, 7).await.unwrap(), Some(catalog(12)));
    assert!(matches!(SavedCatalog::save(&bucket, &state(11)).await, Err(RunsError::Outdated { saved: 12, known: 11 })));
    let editor = Editor::new(Manifests::new(bucket.clone()), Rng::from_seed(1));
    assert!(matches!(editor.prepare(&state(11), 0, &Edit::default()).await, Err(RunsError::Outdated { .. })));
    assert_eq!(bucket.list("").await.unwrap().len(), 2);
}

#[tokio::test]
async fn a_document_that_is_too_large_for_readers_is_not_written() {
    let bucket = bucket();
    let result = document::write_both(&bucket, "large", document::encode(&vec![0u8; 256 << 20])).await;
    assert!(matches!(result, Err(RunsError::Damaged { what: DocumentError::Size, .. })), "{result:?}");
    assert_eq!(bucket.read("large", u64::MAX).await.unwrap_err().kind(), bucket::ErrorKind::NotFound);
}
