//! Compaction and retention together, in virtual time.

mod aggregates;
mod cluster;
mod flips;
mod lifecycle;
mod undo;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Fault, Faults, Operation};
use cluster_state::{Change, ClusterState, DAY_MS, NO_SHARD};
use model::{CounterReset, Histogram, Labels, STALE_NAN, ShardId, Span, TenantId, TimeRange, Value};
use retention::Limits;
use runs::{Manifests, SavedCatalog, copies_of};
use stdx::Rng;

use self::cluster::{CLUSTER, Cluster, Contents, DELAY, HOUR_MS, SHARDS};
use crate::Settings;

const MINUTE: Duration = Duration::from_secs(60);

struct Slow(Duration);

impl Faults for Slow {
    fn next(&self, _: Operation, _: &str) -> Fault {
        Fault::Slow(self.0)
    }
}

fn tenant() -> TenantId {
    TenantId::new("a").unwrap()
}

/// A few series with samples of all kinds in the two hours before a time, on a coarse grid, so that those of shards conflict.
fn random_contents(rng: &Rng, end_ms: i64) -> Contents {
    let mut contents = Contents::new();
    for _ in 0..20 {
        // The name `A` sorts before `__name__`, so that the order of labels differs from that of blocks.
        let metric = format!("m{}", rng.below(3));
        let label = ["A", "z"][rng.below(2) as usize];
        let labels = Labels::from_pairs([("__name__", &*metric), (label, &*rng.below(2).to_string())]);
        let late_ms = if rng.below(100) == 0 { rng.below(40) as i64 * 2 * HOUR_MS } else { 0 };
        let number = rng.below(1000) as f64;
        let histogram = Histogram {
            counter_reset: [CounterReset::Unknown, CounterReset::Reset, CounterReset::Gauge][rng.below(3) as usize],
            count: number,
            positive_spans: vec![Span { offset: 1, length: 1 }],
            positive_buckets: vec![number],
            ..Histogram::default()
        };
        let sample = match rng.below(8) {
            0 => (Value::Float(STALE_NAN), 0),
            1 => (Value::Histogram(Arc::new(Histogram::stale())), 0),
            2 => (Value::Histogram(Arc::new(histogram)), rng.below(2) as i64),
            _ => (Value::Float(number), rng.below(2) as i64),
        };
        contents.entry(labels).or_default().insert(end_ms - late_ms - (1 + rng.below(4) as i64) * HOUR_MS / 2, sample);
    }
    contents
}

/// Series with one sample an hour before a time.
fn regular_contents(shard: u32, series: u32, end_ms: i64) -> Contents {
    let one = |number: u32| {
        let labels =
            Labels::from_pairs([("__name__", &*format!("m{:03}", number / 100)), ("n", &*format!("{shard}-{number}"))]);
        (labels, [(end_ms - HOUR_MS, (Value::Float(number.into()), 0))].into())
    };
    (0..series).map(one).collect()
}

async fn ship_window(cluster: &mut Cluster, series: u32, end_ms: i64) {
    for shard in 1..=SHARDS {
        cluster.ship(ShardId(shard), end_ms, vec![("a", regular_contents(shard, series, end_ms))]).await;
    }
}

fn has_one_run_per_day(state: &ClusterState) -> bool {
    state.blocks.is_empty() && state.runs.manifests().all(|manifest| manifest.run_count == manifest.day_count)
}

#[tokio::test(start_paused = true)]
async fn answers_stay_the_same_while_conflicting_and_late_samples_are_merged() {
    for seed in 0..4 {
        let mut cluster = Cluster::start(seed, Settings { open_day_runs: 3, ..Settings::default() });
        let rng = cluster.rng.fork();
        let first_ms = cluster.days_ago(12);
        let slow =
            |cluster: &Cluster| cluster.bucket.with_faults(Arc::new(Slow(rng.duration(Duration::ZERO, MINUTE / 4))));
        let mut workers: Vec<_> = (0..3).map(|_| cluster.start_worker(slow(&cluster), false)).collect();
        for window in 1..=20 {
            let end_ms = first_ms + window * 2 * HOUR_MS;
            for _ in 0..4 {
                let shard = if rng.below(10) == 0 { NO_SHARD } else { ShardId(1 + rng.below(SHARDS.into()) as u32) };
                let mut tenants = vec![("a", random_contents(&rng, end_ms)), ("b", random_contents(&rng, end_ms))];
                tenants.truncate(1 + rng.below(2) as usize);
                cluster.ship(shard, end_ms, tenants).await;
                cluster.clock.sleep(rng.duration(Duration::ZERO, 3 * MINUTE)).await;
            }
            workers.remove(0).stop();
            workers.push(cluster.start_worker(slow(&cluster), false));
            cluster.assert_answers(&cluster.meta.state()).await;
        }
        cluster.wait_until(has_one_run_per_day).await;
        cluster.assert_answers(&cluster.meta.state()).await;

        // The sweep has run twice by then, and the second one finds the files of the stopped workers.
        workers.iter().for_each(stdx::Tasks::stop);
        cluster.clock.sleep(Duration::from_secs(50 * 3600)).await;
        let state = cluster.meta.state();
        let manifests = Manifests::new(cluster.bucket.clone());
        let mut needed = BTreeSet::from_iter(cluster.keys(&format!("catalog/{CLUSTER:032x}/versions")).await);
        needed.extend(cluster.keys(&format!("retention/{CLUSTER:032x}/time")).await);
        assert_eq!(needed.len(), 3, "two copies of the catalog, and the noted time");
        for reference in state.runs.manifests() {
            needed.extend(copies_of(&reference.key));
            needed.extend(manifests.load(reference).await.unwrap().files().map(|file| file.key.clone()));
        }
        assert_eq!(BTreeSet::from_iter(cluster.keys("").await), needed, "seed {seed}");

        let mut recovered = ClusterState::default();
        let references = SavedCatalog::newest(&cluster.bucket, CLUSTER).await.unwrap().unwrap().manifests;
        recovered.apply(1, references.into_iter().map(|reference| Change::Manifest(Arc::new(reference))));
        cluster.assert_answers(&recovered).await;
        cluster.tasks.stop();
    }
}

#[tokio::test(start_paused = true)]
async fn a_block_without_samples_is_merged_alone_and_with_others() {
    let mut cluster = Cluster::start(1, Settings::default());
    let end_ms = cluster.days_ago(0);
    cluster.ship(ShardId(1), end_ms, vec![("a", Contents::new()), ("b", Contents::new())]).await;
    ship_window(&mut cluster, 5, end_ms).await;
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    cluster.wait_until(|state| state.blocks.is_empty()).await;
    cluster.assert_answers(&cluster.meta.state()).await;
}

#[tokio::test(start_paused = true)]
async fn a_large_job_is_shared_by_workers_and_divided_into_files() {
    let mut cluster = Cluster::start(1, Settings { task_bytes: 100_000, file_bytes: 100, ..Settings::default() });
    let end_ms = cluster.days_ago(0);
    ship_window(&mut cluster, 9000, end_ms).await;
    let slow = cluster.bucket.with_faults(Arc::new(Slow(Duration::from_secs(5))));
    let _workers = [cluster.start_worker(slow.clone(), false), cluster.start_worker(slow, false)];
    cluster.clock.sleep(Duration::from_secs(15)).await;
    let status = cluster.status();
    assert!(status.running_jobs == 1 && status.workers.iter().all(|it| it.task.contains(", part ")), "{status:?}");

    cluster.wait_until(|state| state.blocks.is_empty()).await;
    let state = cluster.meta.state();
    let runs = Manifests::new(cluster.bucket.clone()).runs(&state, &tenant(), TimeRange::ALL).await.unwrap();
    let [run] = &runs[..] else { panic!("{runs:?}") };
    assert!(run.files.len() > 4 && run.files.is_sorted_by(|a, b| a.last_metric <= b.first_metric), "{run:?}");
    assert_eq!(run.files.iter().map(|file| file.series_count).sum::<u64>(), 27_000);
    assert!(run.files.iter().all(|file| file.edges != runs::Edges::default()), "{run:?}");
    cluster.assert_answers(&state).await;
}

#[tokio::test(start_paused = true)]
async fn series_with_very_long_names_are_merged_into_files_with_short_entries() {
    let mut cluster = Cluster::start(1, Settings::default());
    let end_ms = cluster.days_ago(0);
    for (shard, letter) in (0..SHARDS).zip('a'..) {
        let metric = letter.to_string().repeat(if shard == 0 { 33 << 20 } else { 5 << 20 });
        let series = [&metric, "ab", "z"].map(|metric| Labels::from_pairs([("__name__", metric)]));
        let contents = series.map(|labels| (labels, [(end_ms - 1, (Value::Float(1.0), 0))].into()));
        cluster.ship(ShardId(shard), end_ms, vec![("a", contents.into())]).await;
    }
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    cluster.wait_until(|state| state.blocks.is_empty()).await;
    let state = cluster.meta.state();
    let runs = Manifests::new(cluster.bucket.clone()).runs(&state, &tenant(), TimeRange::ALL).await.unwrap();
    let files: Vec<_> = runs.iter().flat_map(|run| &run.files).collect();
    assert!(files.len() >= 3 && files.iter().all(|file| file.first_metric.len() + file.last_metric.len() < 3000));
    cluster.assert_answers(&state).await;
}

#[tokio::test(start_paused = true)]
async fn inputs_stay_until_the_delay_has_passed() {
    let mut cluster = Cluster::start(1, Settings::default());
    let end_ms = cluster.days_ago(0);
    ship_window(&mut cluster, 5, end_ms).await;
    let before = cluster.meta.state();
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    cluster.wait_until(|state| state.blocks.is_empty()).await;
    assert_eq!(cluster.meta.state().shipped_until_ms(ShardId(1)), before.shipped_until_ms(ShardId(1)));
    cluster.clock.sleep(DELAY - MINUTE).await;
    cluster.assert_answers(&before).await;
    cluster.clock.sleep(10 * MINUTE).await;
    assert_eq!(cluster.keys("blocks").await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_window_waits_for_all_shards_and_ingesters_wait_for_compactors() {
    let mut cluster = Cluster::start(1, Settings::default());
    let end_ms = cluster.days_ago(0);
    let _stand_in = cluster.start_worker(cluster.bucket.clone(), true);
    let compactor = cluster.start_worker(cluster.bucket.with_faults(Arc::new(Slow(20 * MINUTE))), false);
    cluster.ship(ShardId(1), end_ms, vec![("a", regular_contents(1, 5, end_ms))]).await;
    cluster.clock.sleep(29 * MINUTE).await;
    assert_eq!(cluster.status().running_jobs, 0);
    cluster.clock.sleep(2 * MINUTE).await;
    let status = cluster.status();
    assert!(
        status.workers.len() == 2 && status.workers.iter().all(|it| it.task.is_empty() == it.is_stand_in),
        "{status:?}"
    );
    compactor.stop();
    cluster.clock.sleep(MINUTE).await;
    assert!(cluster.meta.state().blocks.is_empty());
}

#[tokio::test(start_paused = true)]
async fn damaged_and_missing_blocks_stop_nothing_else_and_are_merged_once_restored() {
    let mut cluster = Cluster::start(1, Settings::default());
    let end_ms = cluster.days_ago(10);
    ship_window(&mut cluster, 5, end_ms).await;
    let mut lost = Vec::new();
    for block in cluster.meta.state().blocks.values().take(2) {
        lost.push((block.key.clone(), cluster.bucket.read(&block.key, u64::MAX).await.unwrap()));
        cluster.bucket.delete(&block.key).await.unwrap();
    }
    let mut flipped = lost[0].1.to_vec();
    flipped[10] ^= 1;
    cluster.bucket.create(&lost[0].0, flipped.into()).await.unwrap();
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    cluster.wait_until(|state| state.blocks.len() == 2).await;
    let damaged = cluster.status().damaged;
    assert!(lost.iter().all(|(key, _)| damaged.iter().any(|why| why.contains(key))), "{damaged:?}");

    for (key, bytes) in lost {
        cluster.bucket.delete(&key).await.unwrap();
        cluster.bucket.create(&key, bytes).await.unwrap();
    }
    cluster.wait_until(has_one_run_per_day).await;
    cluster.assert_answers(&cluster.meta.state()).await;
}

#[tokio::test(start_paused = true)]
async fn runs_stay_small_beside_a_short_retention_which_removes_them() {
    let mut cluster = Cluster::start(1, Settings::default());
    cluster.limits.send_replace(Some(Limits { time: Some(Duration::from_secs(60 * 3600)), ..Limits::default() }));
    let first_ms = cluster.days_ago(1);
    for window in 1..=12 {
        ship_window(&mut cluster, 5, first_ms + window * 2 * HOUR_MS).await;
    }
    let worker = cluster.start_worker(cluster.bucket.clone(), false);
    cluster.wait_until(|state| state.blocks.is_empty()).await;
    cluster.assert_answers(&cluster.meta.state()).await;
    worker.stop();
    assert_eq!(cluster.meta.state().runs.manifests().map(|manifest| manifest.run_count).sum::<u64>(), 4);

    // Half of the day is beyond the retention then.
    let until_ms = first_ms + DAY_MS / 2 + 60 * HOUR_MS;
    cluster.clock.sleep(Duration::from_millis((until_ms - cluster.meta.now_ms()).unsigned_abs())).await;
    let series = cluster.model.get_mut(&tenant()).unwrap().values_mut();
    series.for_each(|samples| samples.retain(|time, _| *time > first_ms + DAY_MS / 2));
    cluster.assert_answers(&cluster.meta.state()).await;

    cluster.limits.send_replace(Some(Limits { size: Some(stdx::ByteSize(1)), ..Limits::default() }));
    cluster.wait_until(|state| state.lifecycle.retention.as_ref().is_some_and(|it| it.waiting.is_some())).await;
    cluster.clock.sleep(2 * DELAY).await;
    cluster.assert_answers(&cluster.meta.state()).await;
    undo::confirm(&cluster).await;
    cluster.wait_until(|state| state.runs.manifests().next().is_none()).await;
    cluster.clock.sleep(2 * DELAY).await;
    assert_eq!(cluster.keys("runs").await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn blocks_that_late_samples_connect_do_not_become_one_large_run() {
    let mut cluster = Cluster::start(1, Settings::default());
    let first_ms = cluster.days_ago(2);
    for end_ms in (1..=12).map(|window| first_ms + window * 2 * HOUR_MS) {
        let mut contents = regular_contents(1, 5, end_ms);
        contents.values_mut().next().unwrap().insert(end_ms - 3 * HOUR_MS - 1, (Value::Float(1.0), 0));
        cluster.ship(ShardId(1), end_ms, vec![("a", contents)]).await;
    }
    let limit_bytes = 2 * cluster.meta.state().blocks.size_bytes();
    cluster.limits.send_replace(Some(Limits { size: Some(stdx::ByteSize(limit_bytes)), ..Limits::default() }));
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    cluster.wait_until(|state| state.blocks.is_empty()).await;
    let state = cluster.meta.state();
    let runs = Manifests::new(cluster.bucket.clone()).runs(&state, &tenant(), TimeRange::ALL).await.unwrap();
    assert!(runs.len() >= 5 && runs.iter().all(|run| run.size_bytes() <= limit_bytes / 10), "{runs:?}");
    cluster.assert_answers(&state).await;
}

#[tokio::test(start_paused = true)]
async fn files_that_a_worker_wrote_into_another_bucket_replace_nothing() {
    let mut cluster = Cluster::start(1, Settings::default());
    let other = Cluster::start(2, Settings::default());
    let end_ms = cluster.days_ago(0);
    ship_window(&mut cluster, 5, end_ms).await;
    for key in cluster.keys("blocks").await {
        other.bucket.create(&key, cluster.bucket.read(&key, u64::MAX).await.unwrap()).await.unwrap();
    }
    let _worker = cluster.start_worker(other.bucket.clone(), false);
    cluster.clock.sleep(MINUTE).await;
    assert!(cluster.status().last_error.contains("the bucket of the ingesters"), "{:?}", cluster.status());
    assert_eq!(cluster.meta.state().blocks.len(), 3);
}
