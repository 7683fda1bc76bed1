//! What retention removes, as long as it can be brought back; and its holds.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bucket::{Fault, Operation};
use cluster_state::{
    DAY_MS, Deletion, FOREVER_MS, Lifecycle, LifecycleChange, PauseKind, Policies, Policy, PolicyRule,
};
use model::{TimeRange, Timestamp};
use runs::{Editor, LeaderCatalog, Manifests, RemovedRecords};

use super::cluster::{CLUSTER, Cluster, Contents, DELAY, HOUR_MS, UNDO_PERIOD};
use super::lifecycle::{selector, set_policy};
use super::{MINUTE, has_one_run_per_day, ship_window, tenant};
use crate::Settings;

pub(super) async fn confirm(cluster: &Cluster) {
    retention::confirm(&cluster.bucket, CLUSTER).await.unwrap();
    let new = cluster.meta.state().lifecycle.retention.as_ref().unwrap().confirmed();
    cluster.meta.change_lifecycle(LifecycleChange::SetRetention { new, policies: Policies::new() }).await.unwrap();
}

/// A cluster with runs that are 3, 10 and 20 days old. The worker ends with it.
async fn with_history() -> (Cluster, stdx::Tasks) {
    let mut cluster = Cluster::start(1, Settings::default());
    let worker = cluster.start_worker(cluster.bucket.clone(), false);
    for days in [3, 10, 20] {
        let end_ms = cluster.days_ago(days) + 2 * HOUR_MS;
        ship_window(&mut cluster, 200, end_ms).await;
    }
    cluster.wait_until(has_one_run_per_day).await;
    cluster.clock.sleep(MINUTE).await;
    (cluster, worker)
}

/// Checks that the catalog and the removed runs together have all samples of the model, and that the catalog alone has not.
async fn assert_recoverable(cluster: &Cluster) {
    let state = cluster.meta.state();
    let records = RemovedRecords::read(&cluster.bucket, &state).await.unwrap();
    let runs = records.iter().flat_map(|record| &record.removed.manifest.runs);
    let mut all: Contents =
        cluster.read(runs.flat_map(|run| &run.files).map(|it| (it.key.clone(), 0..it.size_bytes)).collect()).await;
    let expected = format!("{:?}", cluster.model[&tenant()]);
    let stored = cluster.stored(&state, &tenant()).await;
    assert_ne!(format!("{stored:?}"), expected);
    for (labels, samples) in stored {
        all.entry(labels).or_default().extend(samples);
    }
    assert_eq!(format!("{all:?}"), expected);
}

#[tokio::test(start_paused = true)]
async fn all_kinds_of_removed_samples_stay_for_the_undo_period_and_deletions_reach_them() {
    let (mut cluster, _worker) = with_history().await;
    let rules = vec![PolicyRule { selector: selector("__name__", "m000"), keep_ms: DAY_MS }];
    set_policy(&cluster, Policy { raw_ms: 7 * DAY_MS, hourly_ms: Some(15 * DAY_MS), rules, ..Policy::default() }).await;
    cluster.clock.sleep(2 * DELAY).await;
    assert_recoverable(&cluster).await;

    let range = TimeRange::new(Timestamp::MIN, Timestamp(cluster.days_ago(0)));
    let request = Deletion::request(9, tenant(), vec![selector("__name__", "m001")], range);
    cluster.meta.change_lifecycle(LifecycleChange::Delete(Deletion { requested_ms: 1, ..request })).await.unwrap();
    cluster.wait_until(|state| state.lifecycle.last_completed == 9).await;
    let model = cluster.model.get_mut(&tenant()).unwrap();
    assert!(model.keys().any(|labels| labels.metric() == "m001"));
    model.retain(|labels, _| labels.metric() != "m001");
    assert_recoverable(&cluster).await;
    let objects = cluster.bucket.list("runs").await.unwrap().into_iter().filter(|it| it.key.ends_with(".rwb"));
    let everything = cluster.read(objects.map(|it| (it.key, 0..it.size_bytes)).collect()).await;
    assert!(everything.keys().all(|labels| labels.metric() != "m001"));

    cluster.clock.sleep(UNDO_PERIOD).await;
    let state = cluster.meta.state();
    assert!(RemovedRecords::read(&cluster.bucket, &state).await.unwrap().is_empty());
    let files = cluster.keys("runs").await.into_iter().filter(|key| !key.contains(".manifest"));
    assert_eq!(files.count() as u64, state.runs.file_count());
    assert_eq!(cluster.status().failed_jobs, 0);
}

#[tokio::test(start_paused = true)]
async fn jobs_remove_nothing_after_a_recovery_or_during_a_restore() {
    let (cluster, _worker) = with_history().await;
    retention::withdraw_confirmation(&cluster.bucket, CLUSTER).await.unwrap();
    let rules = vec![PolicyRule { selector: selector("__name__", "m000"), keep_ms: DAY_MS }];
    set_policy(&cluster, Policy { raw_ms: 7 * DAY_MS, hourly_ms: Some(FOREVER_MS), rules, ..Policy::default() }).await;
    cluster.assert_answers(&cluster.meta.state()).await;

    let renew = || cluster.meta.change_lifecycle(LifecycleChange::Pause(1, PauseKind::Restore));
    renew().await.unwrap();
    confirm(&cluster).await;
    for _ in 0..20 {
        cluster.clock.sleep(MINUTE / 2).await;
        renew().await.unwrap();
    }
    cluster.assert_answers(&cluster.meta.state()).await;

    // The restore has died.
    cluster.clock.sleep(10 * MINUTE).await;
    assert_recoverable(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_removed_file_does_not_hold_up_a_deletion() {
    let (cluster, _worker) = with_history().await;
    set_policy(&cluster, Policy { raw_ms: 7 * DAY_MS, ..Policy::default() }).await;
    let records = async || RemovedRecords::read(&cluster.bucket, &cluster.meta.state()).await.unwrap();
    let before = RemovedRecords::oldest_first(records().await.iter());
    assert_eq!(before.len(), 2);
    cluster.bucket.delete(before[0].removed.files().next().unwrap().0).await.unwrap();

    let range = TimeRange::new(Timestamp::MIN, Timestamp(cluster.days_ago(0)));
    let request = Deletion::request(9, tenant(), vec![selector("__name__", "m001")], range);
    cluster.meta.change_lifecycle(LifecycleChange::Delete(Deletion { requested_ms: 1, ..request })).await.unwrap();
    cluster.clock.sleep(3 * DELAY).await;
    assert_eq!(cluster.meta.state().lifecycle.last_completed, 9);
    let left: Vec<_> = records().await.iter().map(|record| record.removed.range()).collect();
    assert_eq!(left, [before[1].removed.range()]);
    assert_eq!(cluster.status().damaged, [""; 0]);
    assert_eq!(cluster.status().failed_jobs, 1, "the damage is reported");
}

/// Deletes a metric from the two older runs, and has no worker for that until their files are gone.
async fn check_waiting_job(is_removed_before_the_deletion: bool) {
    let (cluster, worker) = with_history().await;
    worker.stop();
    let shorten = || set_policy(&cluster, Policy { raw_ms: 7 * DAY_MS, ..Policy::default() });
    if is_removed_before_the_deletion {
        shorten().await;
    }
    let range = TimeRange::new(Timestamp::MIN, Timestamp(cluster.days_ago(8)));
    let request = Deletion::request(9, tenant(), vec![selector("__name__", "m001")], range);
    cluster.meta.change_lifecycle(LifecycleChange::Delete(Deletion { requested_ms: 1, ..request })).await.unwrap();
    cluster.clock.sleep(MINUTE).await;
    if !is_removed_before_the_deletion {
        shorten().await;
    }
    cluster.clock.sleep(UNDO_PERIOD + 2 * DELAY).await;
    assert!(cluster.status().queued_jobs > 0);

    let _worker = cluster.start_worker(cluster.bucket.clone(), false);
    cluster.clock.sleep(5 * MINUTE).await;
    let status = cluster.status();
    assert_eq!((status.queued_jobs, status.failed_jobs, status.damaged.len()), (0, 0, 0), "{status:?}");
}

#[tokio::test(start_paused = true)]
async fn removed_files_that_expire_while_their_job_waits_are_no_damage() {
    check_waiting_job(true).await;
}

#[tokio::test(start_paused = true)]
async fn runs_that_retention_removes_while_their_job_waits_are_no_damage() {
    check_waiting_job(false).await;
}

/// A store that is full until something is deleted.
#[derive(Default)]
struct Full(AtomicBool);

impl bucket::Faults for Full {
    fn next(&self, operation: Operation, _: &str) -> Fault {
        let has_room = self.0.fetch_or(operation == Operation::Delete, Ordering::Relaxed);
        if operation == Operation::Create && !has_room { Fault::Full } else { Fault::None }
    }
}

#[tokio::test(start_paused = true)]
async fn expired_runs_leave_a_full_store_and_the_others_stay() {
    let (mut cluster, _worker) = with_history().await;
    cluster.clock.sleep(2 * DELAY).await;
    let state = cluster.meta.state();
    let manifests = Manifests::new(cluster.bucket.with_faults(Arc::new(Full::default())));
    let policy = Policy { raw_ms: 7 * DAY_MS, ..Policy::default() };
    let lifecycle = Lifecycle { policies: [(None, Arc::new(policy))].into(), ..Lifecycle::clone(&state.lifecycle) };
    let planner = retention::Planner {
        state: &state,
        lifecycle: &lifecycle,
        manifests: &manifests,
        removed: &RemovedRecords::default(),
        now_ms: cluster.days_ago(0),
    };
    let plan = planner.plan(&tenant()).await.unwrap();
    let (editor, meta) = (Editor::new(manifests, stdx::Rng::from_seed(2)), cluster.meta.clone());
    let discarder = retention::Discarder { editor: &editor, catalog: &*meta, remove_blocks: &|ids| meta.remove(ids) };
    discarder.due(&state, &tenant(), &plan).await.unwrap();

    let state = cluster.meta.state();
    let files = cluster.keys("runs").await.into_iter().filter(|key| !key.contains(".manifest"));
    assert_eq!(files.count() as u64, state.runs.file_count());
    let oldest_ms = cluster.days_ago(7);
    let model = cluster.model.get_mut(&tenant()).unwrap();
    model.values_mut().for_each(|samples| samples.retain(|time_ms, _| *time_ms >= oldest_ms));
    model.retain(|_, samples| !samples.is_empty());
    assert_eq!(format!("{:?}", cluster.stored(&state, &tenant()).await), format!("{:?}", cluster.model[&tenant()]));
}
