//! Deletions, policies and aggregates, as jobs apply them; and the sorter.

use std::sync::Arc;

use cluster_state::{DAY_MS, Deletion, FOREVER_MS, LifecycleChange, Policy, PolicyRule, day_of};
use model::{BlockId, Labels, Matcher, Selector, ShardId, TimeRange, Timestamp, Value};
use runs::{Edit, Editor, LeaderCatalog, Manifest, Manifests, Run, RunFile, RunKeys};
use series::Samples;
use stdx::{CpuPool, RealDisk};

use super::cluster::{CLUSTER, Cluster, Contents, DELAY, HOUR_MS};
use super::{MINUTE, has_one_run_per_day, regular_contents, ship_window, tenant};
use crate::{Settings, Sorter};

pub(super) fn selector(name: &str, value: &str) -> Selector {
    Selector([Matcher::equal(name, value)].into())
}

pub(super) async fn manifests(cluster: &Cluster) -> Vec<Arc<Manifest>> {
    Manifests::new(cluster.bucket.clone()).overlapping(&cluster.meta.state(), &tenant(), TimeRange::ALL).await.unwrap()
}

pub(super) async fn set_policy(cluster: &Cluster, new: Policy) {
    let expected = cluster.meta.state().lifecycle.policy_of(&tenant()).map(|policy| Policy::clone(policy));
    cluster.meta.change_lifecycle(LifecycleChange::SetPolicy { tenant: None, expected, new: Some(new) }).await.unwrap();
    cluster.clock.sleep(30 * MINUTE).await;
}

#[tokio::test(start_paused = true)]
async fn a_deletion_waits_a_day_rewrites_only_its_files_and_leaves_no_object_with_its_samples() {
    let mut cluster = Cluster::start(1, Settings { file_bytes: 1, ..Settings::default() });
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    let end_ms = cluster.days_ago(5);
    cluster
        .ship(
            ShardId(1),
            end_ms,
            vec![("a", regular_contents(1, 1500, end_ms)), ("b", regular_contents(1, 900, end_ms))],
        )
        .await;
    cluster.wait_until(has_one_run_per_day).await;
    let before = manifests(&cluster).await[0].runs[0].clone();

    let range = TimeRange::new(Timestamp::MIN, Timestamp(end_ms));
    let request = Deletion::request(1, tenant(), vec![selector("__name__", "m007")], range);
    let deletion = Deletion { requested_ms: 1, due_ms: cluster.meta.now_ms() + Deletion::DELAY_MS, ..request };
    cluster.meta.change_lifecycle(LifecycleChange::Delete(deletion)).await.unwrap();
    cluster.clock.sleep(23 * 60 * MINUTE).await;
    cluster.assert_answers(&cluster.meta.state()).await;
    cluster.wait_until(|state| state.lifecycle.last_completed == 1).await;

    cluster.model.get_mut(&tenant()).unwrap().retain(|labels, _| labels.metric() != "m007");
    cluster.assert_answers(&cluster.meta.state()).await;
    let after = manifests(&cluster).await[0].runs[0].clone();
    let keys = cluster.keys("runs").await;
    assert!(before.content != after.content && before.files.len() > 1);
    for file in &before.files {
        let is_kept = !file.may_match(&selector("__name__", "m007").0, range);
        assert_eq!((after.files.contains(file), keys.contains(&file.key)), (is_kept, is_kept), "{file:?}");
    }
    assert_eq!(cluster.keys("blocks").await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_deletion_removes_those_files_of_interrupted_jobs_that_may_have_its_samples() {
    let mut cluster = Cluster::start(4, Settings::default());
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    for days in [3, 10] {
        let end_ms = cluster.days_ago(days) + 2 * HOUR_MS;
        ship_window(&mut cluster, 200, end_ms).await;
    }
    cluster.wait_until(has_one_run_per_day).await;
    let editor = Editor::new(Manifests::new(cluster.bucket.clone()), stdx::Rng::from_seed(1));
    let mut copies = Vec::new();
    for manifest in editor.manifests().overlapping(&cluster.meta.state(), &tenant(), TimeRange::ALL).await.unwrap() {
        for run in &manifest.runs {
            let file =
                run.files.iter().find(|it| it.may_match(&selector("__name__", "m000").0, TimeRange::ALL)).unwrap();
            let key = RunKeys::file(&RunKeys(CLUSTER).task(&tenant(), BlockId(run.day() as u128)), file.hash);
            cluster.bucket.create(&key, cluster.bucket.read(&file.key, u64::MAX).await.unwrap()).await.unwrap();
            copies.push(Arc::new(Run::of_file(RunFile { key, ..RunFile::clone(file) })));
        }
    }
    assert_eq!(copies.len(), 2);

    let range = TimeRange::new(Timestamp::MIN, Timestamp(cluster.days_ago(5)));
    let request = Deletion::request(1, tenant(), vec![selector("__name__", "m000")], range);
    cluster.meta.change_lifecycle(LifecycleChange::Delete(Deletion { requested_ms: 1, ..request })).await.unwrap();
    cluster.clock.sleep(3 * DELAY).await;
    assert_eq!(cluster.meta.state().lifecycle.last_completed, 1);
    for copy in copies {
        let is_kept = !copy.range().overlaps(range);
        assert_eq!(cluster.keys("runs").await.contains(&copy.files[0].key), is_kept);
        let late = Edit { tenant: tenant(), added: vec![copy], ..Edit::default() };
        assert_eq!(editor.check_not_abandoned(&late).await.is_ok(), is_kept);
    }
}

#[tokio::test(start_paused = true)]
async fn a_policy_removes_days_and_series_and_drops_raw_samples_that_have_aggregates() {
    let mut cluster = Cluster::start(2, Settings::default());
    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    let ends = [3, 10, 20].map(|days| cluster.days_ago(days) + 2 * HOUR_MS);
    for end_ms in ends {
        ship_window(&mut cluster, 200, end_ms).await;
    }
    let rules = vec![PolicyRule { selector: selector("__name__", "m000"), keep_ms: 7 * DAY_MS }];
    set_policy(&cluster, Policy { raw_ms: 15 * DAY_MS, rules, ..Policy::default() }).await;
    for (labels, samples) in cluster.model.get_mut(&tenant()).unwrap() {
        samples.retain(|time, _| *time > ends[if labels.metric() == "m000" { 1 } else { 2 }]);
    }
    cluster.assert_answers(&cluster.meta.state()).await;
    assert!(manifests(&cluster).await.iter().all(|manifest| manifest.aggregates.is_none()));

    set_policy(&cluster, Policy { raw_ms: 7 * DAY_MS, hourly_ms: Some(FOREVER_MS), ..Policy::default() }).await;
    let days = async |of: fn(&Manifest) -> Vec<i64>| {
        manifests(&cluster).await.iter().flat_map(|it| of(it)).collect::<Vec<_>>()
    };
    let [newest, middle, _] = ends.map(|end_ms| day_of(Timestamp(end_ms)));
    assert_eq!(days(|it| it.raw_gone_days().into_iter().collect()).await, [middle]);
    assert_eq!(days(|it| it.current_days().into_iter().collect()).await, [newest]);
    assert_eq!(days(|it| it.days().into_keys().collect()).await, [newest]);

    // Without a policy that asks for them, aggregates stay as long as nothing else is left of a day.
    set_policy(&cluster, Policy::default()).await;
    assert_eq!(days(|it| it.raw_gone_days().into_iter().collect()).await, [middle]);
    set_policy(&cluster, Policy { raw_ms: DAY_MS, ..Policy::default() }).await;
    assert_eq!(cluster.meta.state().runs.manifests().count(), 0);
    assert_eq!(cluster.status().failed_jobs, 0);
}

#[tokio::test(start_paused = true)]
async fn a_sorter_keeps_the_first_of_equal_timestamps_through_many_spills() {
    let cluster = Cluster::start(3, Settings::default());
    let mut expected = Contents::new();
    let mut sorter = Sorter::new(cluster.bucket.clone(), CpuPool::inline(), Arc::new(RealDisk), "unused".into());
    sorter.buffer_bytes = 2000;
    for round in 0..600 {
        let labels = Labels::from_pairs([("__name__", &*format!("m{}", round % 7)), ("A", &*(round % 5).to_string())]);
        let first_ms = cluster.rng.below(48) as i64 * HOUR_MS;
        let float_times: Vec<i64> = (first_ms..2 * DAY_MS).step_by(HOUR_MS as usize).take(4).collect();
        for time in float_times.iter().filter(|time| **time < DAY_MS) {
            expected.entry(labels.clone()).or_default().entry(*time).or_insert((Value::Float(round.into()), 0));
        }
        sorter.add(&labels, &Samples { floats: vec![round.into(); float_times.len()], float_times, ..Samples::new() });
        if sorter.is_full() {
            sorter.spill().await.unwrap();
        }
    }
    assert_eq!(sorter.days(), [0, 1]);
    let first = sorter.finish_day(0, &cluster.bucket, "sorted").await.unwrap();
    assert_eq!(first.stored.samples, expected.values().map(|samples| samples.len() as u64).sum::<u64>());
    assert!(first.duplicates.samples > 100);
    let files = first.files.iter().map(|file| (file.key.clone(), 0..file.size_bytes)).collect();
    assert_eq!(format!("{:?}", cluster.read(files).await), format!("{expected:?}"));
    sorter.finish_day(1, &cluster.bucket, "sorted").await.unwrap();
    assert!(cluster.keys("").await.iter().all(|key| !key.starts_with("spill")));
}
