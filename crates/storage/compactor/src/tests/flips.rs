//! Flipped bits in the objects that compaction has written, one at a time.

use bucket::Bucket;
use bytes::Bytes;
use runs::{SavedCatalog, check_manifest};
use stdx::Rng;

use super::cluster::{CLUSTER, Cluster, DELAY};
use super::{has_one_run_per_day, ship_window};
use crate::Settings;

const FLIPS_PER_OBJECT: usize = 50;

async fn replace(bucket: &Bucket, key: &str, bytes: Bytes) {
    bucket.delete(key).await.unwrap();
    bucket.create(key, bytes).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_flipped_bit_of_a_run_is_found_and_one_of_a_document_changes_no_answer() {
    let mut cluster = Cluster::start(1, Settings::default());
    let end_ms = cluster.days_ago(10);
    ship_window(&mut cluster, 20, end_ms).await;
    let worker = cluster.start_worker(cluster.bucket.clone(), false);
    cluster.wait_until(has_one_run_per_day).await;
    // Only current objects are left afterwards, and nothing repairs them.
    cluster.clock.sleep(2 * DELAY).await;
    worker.stop();
    cluster.tasks.stop();
    let bucket = &cluster.bucket;
    let state = cluster.meta.state();
    let rng = Rng::from_seed(1);
    let reference = state.runs.manifests().next().unwrap();
    let saved = SavedCatalog::newest(bucket, CLUSTER).await;
    let keys = [cluster.keys("runs").await, cluster.keys("catalog").await, cluster.keys("blocks").await].concat();
    let saved = saved.unwrap().unwrap();
    assert_eq!(keys.len(), 5, "a file, and two copies of the manifest and of the catalog: {keys:?}");
    for key in keys {
        let whole = bucket.read(&key, u64::MAX).await.unwrap();
        for _ in 0..FLIPS_PER_OBJECT {
            let mut flipped = whole.to_vec();
            let bit = rng.below(whole.len() as u64 * 8) as usize;
            flipped[bit / 8] ^= 1 << (bit % 8);
            replace(bucket, &key, flipped.into()).await;
            if key.starts_with("runs/") {
                let faults = check_manifest(bucket, reference, |_| ()).await.unwrap().faults;
                assert!(matches!(&faults[..], [fault] if fault.key == key), "bit {bit} of {key}: {faults:?}");
            }
            if !key.ends_with(".rwb") {
                assert_eq!(SavedCatalog::newest(bucket, CLUSTER).await.unwrap().as_ref(), Some(&saved));
                cluster.assert_answers(&state).await;
            }
        }
        replace(bucket, &key, whole).await;
    }
}
