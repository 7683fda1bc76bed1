//! Aggregates as the only copy of a day.

use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketConfig};
use cluster_state::{DAY_MS, FOREVER_MS, NO_SHARD, PERIOD_DAYS, Policy, day_of, day_range, period_of};
use model::{BlockId, Labels, TimeRange, Timestamp, Value};
use proto::compaction as wire;
use runs::{Aggregates, Manifests, RunKeys};
use series::{Chunk, Hour, Samples, Series};
use stdx::{Clock, CpuPool, RealDisk, Rng};
use telemetry::Registry;

use super::cluster::{CLUSTER, Cluster, HOUR_MS};
use super::lifecycle::{manifests, set_policy};
use super::{MINUTE, tenant};
use crate::merge::{Inputs, Source};
use crate::{HourSorter, Settings, Workspace, conflicts};

fn labels(metric: &str) -> Labels {
    Labels::from_pairs([("__name__", metric)])
}

fn empty_bucket() -> Bucket {
    Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new()).unwrap()
}

fn policy(raw_days: i64) -> Policy {
    Policy { raw_ms: raw_days * DAY_MS, hourly_ms: Some(FOREVER_MS), ..Policy::default() }
}

/// The start of the first day of a period that is over for at least 32 days.
fn first_day_ms(cluster: &Cluster) -> i64 {
    day_range((period_of(Timestamp(cluster.days_ago(0))) - 2) * PERIOD_DAYS).start().as_ms()
}

/// Ships a series that is 1 at some minutes of a day.
async fn ship(cluster: &mut Cluster, metric: &str, day_ms: i64, minutes: &[i64]) {
    let samples = minutes.iter().map(|minute| (day_ms + minute * 60_000, (Value::Float(1.0), 0))).collect();
    cluster.ship(NO_SHARD, day_ms + DAY_MS, vec![("a", [(labels(metric), samples)].into())]).await;
    cluster.wait_until(|state| state.blocks.is_empty()).await;
    cluster.clock.sleep(30 * MINUTE).await;
}

async fn aggregates(cluster: &Cluster) -> Arc<Aggregates> {
    manifests(cluster).await[0].aggregates.clone().unwrap()
}

/// The aggregates of each series, with the name of its metric.
async fn read(bucket: &Bucket, aggregates: &Aggregates) -> Vec<(String, Vec<Hour>)> {
    let mut inputs = Inputs::new(vec![Source::of_run(bucket.clone(), &aggregates.files)]);
    inputs.read_as_aggregates(0, aggregates.days.keys().copied().map(day_range).collect());
    let mut all = Vec::new();
    while let Some(series) = inputs.read_series().await.unwrap() {
        let mut hours = Vec::new();
        series.read_hours(TimeRange::ALL, &mut hours, &mut Samples::new()).unwrap();
        all.push((series.labels.metric().to_owned(), hours));
    }
    all
}

/// The number of samples of each series in the aggregates, as in `x=1 y=2`.
async fn counts(cluster: &Cluster) -> String {
    let all = read(&cluster.bucket, &*aggregates(cluster).await).await;
    let count =
        |(metric, hours): &(String, Vec<Hour>)| format!("{metric}={}", hours.iter().map(|it| it.count).sum::<u32>());
    all.iter().map(count).collect::<Vec<_>>().join(" ")
}

async fn damage(cluster: &Cluster, is_missing: bool) {
    let file = aggregates(cluster).await.files[0].clone();
    let mut bytes = cluster.bucket.read(&file.key, file.size_bytes).await.unwrap().to_vec();
    cluster.bucket.delete(&file.key).await.unwrap();
    bytes[20] ^= 1;
    if !is_missing {
        cluster.bucket.create(&file.key, bytes.into()).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn damaged_aggregates_are_computed_again_before_raw_floats_are_dropped() {
    for is_missing in [false, true] {
        let mut cluster = Cluster::start(1, Settings::default());
        let _worker = cluster.start_worker(cluster.bucket.clone(), false);
        let day_ms = first_day_ms(&cluster);
        ship(&mut cluster, "x", day_ms, &[10, 20, 70]).await;
        set_policy(&cluster, policy(200)).await;
        damage(&cluster, is_missing).await;
        set_policy(&cluster, policy(7)).await;
        assert_eq!(manifests(&cluster).await[0].runs, []);
        assert_eq!(counts(&cluster).await, "x=3");
    }
}

#[tokio::test(start_paused = true)]
async fn raw_floats_stay_beside_damaged_aggregates_that_can_not_be_computed_again() {
    let mut cluster = Cluster::start(2, Settings::default());
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    let day_ms = first_day_ms(&cluster);
    ship(&mut cluster, "x", day_ms, &[10]).await;
    ship(&mut cluster, "x", day_ms + 20 * DAY_MS, &[10]).await;
    set_policy(&cluster, policy((cluster.days_ago(10) - day_ms) / DAY_MS)).await;
    damage(&cluster, true).await;
    set_policy(&cluster, policy(7)).await;
    let manifest = manifests(&cluster).await.remove(0);
    assert_eq!(manifest.raw_gone_days(), [day_of(Timestamp(day_ms))].into());
    assert_eq!((manifest.runs.len(), manifest.current_days().len()), (1, 0));
    assert!(cluster.status().damaged[0].contains(".rwa is missing"), "{:?}", cluster.status());
}

#[tokio::test(start_paused = true)]
async fn aggregates_in_another_bucket_are_not_listed() {
    let mut cluster = Cluster::start(3, Settings::default());
    let worker = cluster.start_worker(cluster.bucket.clone(), false);
    let day_ms = first_day_ms(&cluster);
    ship(&mut cluster, "x", day_ms, &[10]).await;
    worker.stop();
    let copy = empty_bucket();
    for key in cluster.keys("runs").await {
        copy.create(&key, cluster.bucket.read(&key, 1 << 20).await.unwrap()).await.unwrap();
    }
    let _worker = cluster.start_worker(copy, false);
    set_policy(&cluster, policy(7)).await;
    assert!(cluster.status().last_error.contains(".rwa"), "{:?}", cluster.status());
    assert_eq!(manifests(&cluster).await[0].aggregates, None);
    cluster.assert_answers(&cluster.meta.state()).await;
}

#[tokio::test(start_paused = true)]
async fn later_floats_stay_raw_until_the_policy_ends_them_and_then_count_once() {
    let mut cluster = Cluster::start(5, Settings::default());
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    let day_ms = first_day_ms(&cluster);
    ship(&mut cluster, "x", day_ms, &[10, 20, 30]).await;
    set_policy(&cluster, policy(7)).await;

    let pushed = |metric: &str, minute: i64| wire::Floats {
        labels: labels(metric).canonical_bytes().to_vec().into(),
        times_ms: vec![day_ms + minute * 60_000],
        values: vec![1.0],
    };
    let series = vec![pushed("x", 5), pushed("x", 10), pushed("x", 15), pushed("y", 15)];
    let found = conflicts(&Manifests::new(cluster.bucket.clone()), &cluster.meta.state(), &tenant(), series).await;
    assert_eq!(found.unwrap().iter().map(|conflict| conflict.series).collect::<Vec<_>>(), [2]);

    set_policy(&cluster, Policy::default()).await;
    ship(&mut cluster, "x", day_ms, &[5, 10, 20, 30, 40, 100]).await;
    ship(&mut cluster, "y", day_ms, &[15]).await;
    assert_eq!(manifests(&cluster).await[0].runs[0].sample_count(), 7);
    assert_eq!(counts(&cluster).await, "x=3");
    set_policy(&cluster, policy(7)).await;
    assert_eq!(manifests(&cluster).await[0].runs, []);
    assert_eq!(counts(&cluster).await, "x=6 y=1");
    assert_eq!(cluster.status().failed_jobs, 0);
}

#[tokio::test(start_paused = true)]
async fn unlisted_files_are_not_swept_during_a_repair() {
    let mut cluster = Cluster::start(6, Settings::default());
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    let keys = RunKeys(CLUSTER);
    let unlisted = RunKeys::aggregates_file(&keys.task(&tenant(), BlockId(1)), 1);
    for key in [&keys.repair_mark(&tenant()), &unlisted] {
        cluster.bucket.create(key, bytes::Bytes::new()).await.unwrap();
    }
    let day_ms = cluster.days_ago(3);
    ship(&mut cluster, "x", day_ms, &[10]).await;
    cluster.clock.sleep(Duration::from_secs(50 * 3600)).await;
    assert!(cluster.keys("runs").await.contains(&unlisted));
    cluster.bucket.delete(&keys.repair_mark(&tenant())).await.unwrap();
    cluster.clock.sleep(Duration::from_secs(25 * 3600)).await;
    assert!(!cluster.keys("runs").await.contains(&unlisted));
}

#[tokio::test(start_paused = true)]
async fn a_sorter_of_aggregates_keeps_the_first_one_of_each_series_and_hour() {
    let bucket = empty_bucket();
    let hours = |first_hour: i64, value: f64| {
        let float_times: Vec<i64> = (2 * first_hour..100).map(|half| half * HOUR_MS / 2).collect();
        let samples = Samples { floats: vec![value; float_times.len()], float_times, ..Samples::new() };
        let mut hours = Vec::new();
        let series = Series { labels: Labels::empty(), chunks: vec![Chunk::Samples(Arc::new(samples))] };
        series.read_hours(TimeRange::ALL, &mut hours, &mut Samples::new()).unwrap();
        hours
    };
    let workspace = Workspace { cpu: CpuPool::inline(), disk: Arc::new(RealDisk), scratch_file: "unused".into() };
    let mut sorter = HourSorter::new(bucket.clone(), workspace);
    sorter.add(&labels("y"), &hours(0, 0.1));
    sorter.spill().await.unwrap();
    sorter.add(&labels("y"), &hours(20, 2.0));
    sorter.add(&labels("x"), &hours(30, -3.0));
    assert_eq!(sorter.periods(), [0]);
    let written = sorter.write_period(0).await.unwrap();
    assert_eq!(written.raw_gone_days(), [0, 1, 2].into());
    let expected = [("x", hours(30, -3.0)), ("y", hours(0, 0.1))];
    assert_eq!(format!("{:?}", read(&bucket, &written).await), format!("{expected:?}"));
}
