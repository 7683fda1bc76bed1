//! Keepers of copied states on one bucket.

use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketConfig, Fault, Faults, Operation, RandomFaults};
use cluster_state::{Change, ClusterState, ManifestRef};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use model::{NodeId, TenantId, TimeRange, Timestamp};
use parking_lot::Mutex;
use proto::ownership::{Claim, Findings, ReportRequest};
use runs::{RunKeys, SavedCatalog};
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::watch;
use transport::{ErrorKind, RpcError};

use crate::{Auditor, Directory, History, Keeper, Meta, NotOwner, Ownership, Records, is_running};

/// The data directory of a single process.
struct Stored(Mutex<(ClusterState, Claim)>);

impl Stored {
    fn new(cluster_id: u128) -> Arc<Self> {
        let state = ClusterState { cluster_id, ..ClusterState::default() };
        Arc::new(Self(Mutex::new((state, Claim::default()))))
    }

    fn copy(&self) -> Arc<Self> {
        Arc::new(Self(Mutex::new(self.0.lock().clone())))
    }

    fn state(&self) -> ClusterState {
        self.0.lock().0.clone()
    }

    /// Adds a run, and saves the catalog.
    async fn add_run(&self, bucket: &Bucket) {
        let mut state = self.state();
        let folder = RunKeys(state.cluster_id).folder();
        let manifest = ManifestRef {
            tenant: TenantId::default(),
            key: format!("{folder}/anonymous/1.manifest"),
            range: TimeRange::new(Timestamp(0), Timestamp(1001)),
            backfilled: None,
            day_count: 1,
            run_count: 1,
            file_count: 1,
            size_bytes: 3,
            aggregated: None,
            raw_gone: None,
        };
        bucket.create(&manifest.key, "runs".into()).await.unwrap();
        bucket.create(&format!("{folder}/anonymous/1/ff.rwb"), "run".into()).await.unwrap();
        state.apply(state.version + 1, [Change::Manifest(Arc::new(manifest))]);
        Arc::make_mut(&mut state.runs.history).sequence += 1;
        self.0.lock().0 = state.clone();
        SavedCatalog::save(bucket, &state).await.unwrap();
    }
}

impl Meta for Stored {
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, Claim)>> {
        ready(Some(self.0.lock().clone())).boxed()
    }

    fn settings_version(&self) -> BoxFuture<'_, u64> {
        // These tests change the settings through the version of the state.
        ready(self.0.lock().0.version).boxed()
    }

    fn confirm(&self) -> BoxFuture<'_, Result<(), RpcError>> {
        ready(Ok(())).boxed()
    }

    fn change_claim(&self, expected: Claim, new: Claim) -> BoxFuture<'_, Result<(), RpcError>> {
        let claim = &mut self.0.lock().1;
        if *claim != expected {
            return ready(Err(RpcError::new(ErrorKind::Rejected, "the claim has changed"))).boxed();
        }
        *claim = new;
        ready(Ok(())).boxed()
    }

    fn publish(&self, _: Findings) {}
}

/// A running process, which is killed on drop.
struct Process {
    keeper: Arc<Keeper>,
    auditor: Arc<Auditor>,
    tasks: Tasks,
}

impl Process {
    fn start(stored: &Arc<Stored>, bucket: &Bucket, directory: Directory, seed: u64) -> Self {
        let directory = watch::Sender::new(directory);
        let keeper = Arc::new(Keeper::new(stored.clone(), bucket, directory, Clock::system(), Rng::from_seed(seed)));
        let auditor = Arc::new(Auditor::new(keeper.clone(), NodeId(1), &Registry::new()));
        let process = Self { keeper: keeper.clone(), auditor: auditor.clone(), tasks: Tasks::new() };
        process.tasks.spawn_until_stopped("ownership", async move {
            tokio::join!(keeper.run(), auditor.run());
        });
        process
    }

    async fn settled(&self) -> Ownership {
        sleep(90_000).await;
        self.keeper.ownership()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.tasks.stop();
    }
}

/// Delays each request a little.
struct Jitter(Rng);

impl Faults for Jitter {
    fn next(&self, _: Operation, _: &str) -> Fault {
        Fault::Slow(Duration::from_millis(self.0.below(50)))
    }
}

fn bucket() -> Bucket {
    Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new()).unwrap()
}

async fn sleep(ms: u64) {
    Clock::system().sleep(Duration::from_millis(ms)).await;
}

/// The data directory of a cluster that has run, and has data.
async fn stopped_cluster(cluster_id: u128, bucket: &Bucket) -> Arc<Stored> {
    let stored = Stored::new(cluster_id);
    stored.add_run(bucket).await;
    assert_eq!(Process::start(&stored, bucket, Directory::Original, 1).settled().await, Ownership::Owner);
    stored
}

#[tokio::test(start_paused = true)]
async fn a_process_that_is_killed_at_any_step_is_the_owner_again() {
    let bucket = bucket();
    let stored = stopped_cluster(1, &bucket).await;
    let rng = Rng::from_seed(1);
    let faults = RandomFaults { rng: rng.fork(), percent: 40, delay: Duration::from_millis(300) };
    let unreliable = bucket.with_faults(Arc::new(faults));
    for seed in 0..300 {
        let process = Process::start(&stored, &unreliable, Directory::Original, seed);
        sleep(200 + rng.below(800)).await;
        assert!(!matches!(process.keeper.ownership(), Ownership::ReadOnly(_)), "start {seed}");
    }
    assert_eq!(Process::start(&stored, &bucket, Directory::Original, 300).settled().await, Ownership::Owner);
    assert_eq!(Records::read(&bucket, 1).await.unwrap().incarnations.len(), 1);
}

/// Takes no object, not even an empty one.
struct Full(Fault);

impl Faults for Full {
    fn next(&self, operation: Operation, _: &str) -> Fault {
        if matches!(operation, Operation::Create | Operation::Upload) { self.0 } else { Fault::None }
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_newest_state_in_its_original_directory_owns_a_full_store_after_a_start() {
    for answer in [Fault::Full, Fault::Denied, Fault::Refused] {
        start_on_full_store(answer).await;
    }
}

async fn start_on_full_store(answer: Fault) {
    let bucket = bucket();
    let stored = stopped_cluster(1, &bucket).await;
    let older = stored.copy();
    assert_eq!(Process::start(&stored, &bucket, Directory::Original, 2).settled().await, Ownership::Owner);
    let full = bucket.with_faults(Arc::new(Full(answer)));
    for (state, directory, expected) in [
        (older, Directory::Original, Ownership::ReadOnly(NotOwner::Outdated)),
        (stored.copy(), Directory::Unknown, Ownership::Undecided),
        (stored, Directory::Original, Ownership::Owner),
    ] {
        assert_eq!(Process::start(&state, &full, directory, 3).settled().await, expected, "{directory:?}, {answer:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn of_two_equal_states_that_start_at_once_one_becomes_the_owner() {
    for seed in 0..30 {
        let bucket = bucket();
        let stored = stopped_cluster(1, &bucket).await;
        let slow = bucket.with_faults(Arc::new(Jitter(Rng::from_seed(seed))));
        let copy = Process::start(&stored.copy(), &slow, Directory::Original, 2);
        let original = Process::start(&stored, &slow, Directory::Original, 3);
        let owners = || [&copy, &original].iter().filter(|it| it.keeper.ownership() == Ownership::Owner).count();
        for _ in 0..1200 {
            sleep(100).await;
            assert!(owners() <= 1, "seed {seed}");
        }
        assert_eq!(owners(), 1, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_clone_waits_for_a_running_owner_and_is_outdated_by_its_next_change() {
    let bucket = bucket();
    let stored = stopped_cluster(1, &bucket).await;
    let original = Process::start(&stored, &bucket, Directory::Unknown, 2);
    assert_eq!(original.settled().await, Ownership::Owner, "a restart on another machine");
    let cloned = stored.copy();
    assert_eq!(
        Process::start(&cloned, &bucket, Directory::Unknown, 3).settled().await,
        Ownership::ReadOnly(NotOwner::Copy)
    );
    stored.add_run(&bucket).await;
    assert_eq!(original.settled().await, Ownership::Owner);
    drop(original);
    let clone = Process::start(&cloned, &bucket, Directory::Unknown, 4);
    assert_eq!(clone.settled().await, Ownership::ReadOnly(NotOwner::Outdated));
}

#[tokio::test(start_paused = true)]
async fn a_copy_becomes_the_owner_only_by_a_hand_over_after_which_the_original_reads() {
    let bucket = bucket();
    let stored = stopped_cluster(1, &bucket).await;
    let copy = Process::start(&stored.copy(), &bucket, Directory::Copy, 2);
    assert_eq!(copy.settled().await, Ownership::ReadOnly(NotOwner::Copy));
    assert!(!is_running(&bucket, 1, &Clock::system()).await.unwrap());

    let records = Records::read(&bucket, 1).await.unwrap();
    let incarnation = records.superseding(&Claim::default(), &Rng::from_seed(9));
    assert!(copy.keeper.hand_over(incarnation).await.is_err(), "it is not recorded yet");
    records.write(&bucket, incarnation).await.unwrap();
    copy.keeper.hand_over(incarnation).await.unwrap();
    assert_eq!(copy.settled().await, Ownership::Owner);
    assert!(is_running(&bucket, 1, &Clock::system()).await.unwrap());
    let original = Process::start(&stored, &bucket, Directory::Original, 3);
    assert_eq!(original.settled().await, Ownership::ReadOnly(NotOwner::Outdated));
}

#[tokio::test(start_paused = true)]
async fn a_bucket_without_records_is_claimed_only_if_it_has_the_data() {
    let stored = stopped_cluster(1, &bucket()).await;
    let other = bucket();
    let process = Process::start(&stored, &other, Directory::Original, 2);
    assert_eq!(process.settled().await, Ownership::ReadOnly(NotOwner::OtherBucket));
    assert_eq!(other.list("").await.unwrap(), []);
    other.create(&stored.state().runs.manifests().next().unwrap().key, "runs".into()).await.unwrap();
    assert_eq!(process.settled().await, Ownership::Owner);
}

#[tokio::test(start_paused = true)]
async fn a_catalog_that_was_emptied_by_a_wrong_bucket_does_not_own_the_right_one() {
    let right = bucket();
    let stored = stopped_cluster(1, &right).await;
    let history = stored.state().runs.history;
    stored.0.lock().0.runs = Default::default();
    stored.0.lock().0.runs.history = history;
    assert_eq!(Process::start(&stored, &bucket(), Directory::Original, 2).settled().await, Ownership::Owner);
    let process = Process::start(&stored, &right, Directory::Original, 3);
    assert_eq!(process.settled().await, Ownership::ReadOnly(NotOwner::OtherBucket));
}

#[tokio::test(start_paused = true)]
async fn history_is_reported_from_the_end_of_its_cluster_until_it_is_adopted() {
    let bucket = bucket();
    let lost = stopped_cluster(1, &bucket).await;
    let neighbor = Process::start(&lost, &bucket, Directory::Original, 2);
    let stored = Stored::new(2);
    let process = Process::start(&stored, &bucket, Directory::Original, 3);
    assert_eq!(process.settled().await, Ownership::Owner);
    assert_eq!(warnings_of(&process), [""; 0]);
    drop(neighbor);
    process.settled().await;
    let warnings = warnings_of(&process);
    assert!(warnings[0].contains("abandoned") && warnings[0].contains("to 1970-01-01T00:00:01Z"), "{warnings:?}");

    Records::read(&bucket, 1).await.unwrap().write_adoption(&bucket, 2).await.unwrap();
    Arc::make_mut(&mut stored.0.lock().0.runs.history).adopted_clusters.insert(1);
    stored.add_run(&bucket).await;
    let returned = Process::start(&lost, &bucket, Directory::Original, 4);
    assert_eq!(returned.settled().await, Ownership::ReadOnly(NotOwner::Adopted(2)));
    assert_eq!(warnings_of(&process), [""; 0]);
    let histories = History::find(&bucket, &Stored::new(3).state()).await.unwrap();
    let [history] = &histories[..] else { panic!("{histories:?}") };
    assert_eq!((history.cluster_id, &history.lineage, history.size_bytes), (2, &[1, 2].into(), 6));
}

#[tokio::test(start_paused = true)]
async fn processes_that_differ_from_the_leader_are_reported_until_they_end() {
    let process = Process::start(&Stored::new(1), &bucket(), Directory::Original, 1);
    let report = |process: &str, node_id, retention: &str, url: &str| ReportRequest {
        process: process.to_owned(),
        node_id,
        health: None,
        other_bucket_url: url.to_owned(),
        settings: [("retention".to_owned(), retention.to_owned())].into(),
    };
    assert_eq!(process.auditor.report(report("a", 1, "1y", "")).differences, [""; 0]);
    assert_eq!(process.auditor.report(report("b", 0, "2d", "")).settings["retention"], "1y");
    process.auditor.report(report("c", 2, "1y", "file:///c"));
    let warnings = warnings_of(&process);
    assert!(warnings[0].starts_with("the process at c has another bucket"), "{warnings:?}");
    assert!(
        warnings[1].starts_with("the process at b has retention 2d, but the leader of meta has 1y"),
        "{warnings:?}"
    );
    process.settled().await;
    assert_eq!(warnings_of(&process), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn keys_match_the_documented_layout() {
    let bucket = bucket();
    let folder = "owners/000000000000000000000000000000ab";
    let incarnation = format!("{folder}/incarnation-00000000000000000007-00000000000000ff");
    let adoption = format!("{folder}/adopted-by-000000000000000000000000000000cd");
    for key in [&incarnation, &adoption] {
        bucket.create(key, "".into()).await.unwrap();
    }
    let records = Records::read(&bucket, 0xab).await.unwrap();
    assert_eq!((records.incarnations[0].number, records.incarnations[0].token), (7, 0xff));
    assert_eq!(
        [records.key_of(records.incarnations[0]), records.adoption_key(records.adopters[0])],
        [incarnation, adoption]
    );
}

fn warnings_of(process: &Process) -> Vec<String> {
    process.auditor.findings().problems.into_iter().map(|problem| problem.text).collect()
}

/// Counts the writes of each key, and fails all deletions if `refuses_deletions`.
#[derive(Default)]
struct Versions {
    writes: Mutex<std::collections::BTreeMap<String, u32>>,
    refuses_deletions: bool,
}

impl Faults for Versions {
    fn next(&self, operation: Operation, key: &str) -> Fault {
        *self.writes.lock().entry(key.to_owned()).or_default() += u32::from(operation == Operation::Create);
        if operation == Operation::Delete && self.refuses_deletions { Fault::Refused } else { Fault::None }
    }
}

#[tokio::test(start_paused = true)]
async fn no_key_gets_many_versions_and_earlier_releases_can_not_read_the_heartbeat() {
    let (bucket, versions) = (bucket(), Arc::new(Versions::default()));
    let process = Process::start(&Stored::new(1), &bucket.with_faults(versions.clone()), Directory::Original, 1);
    sleep(3_600_000).await;
    assert_eq!(versions.writes.lock().values().max(), Some(&60));
    let records = Records::read(&bucket, 1).await.unwrap();
    assert_eq!(records.heartbeats.len(), 1);
    bucket.read(&records.first_heartbeat_key(), 1024).await.unwrap_err();
    assert!(crate::is_running(&bucket, 1, &Clock::system()).await.unwrap());
    drop(process);
    assert!(!crate::is_running(&bucket, 1, &Clock::system()).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn heartbeats_use_the_same_keys_again_also_after_restarts() {
    let (bucket, stored, versions) = (bucket(), Stored::new(1), Arc::new(Versions::default()));
    for seed in 0..40 {
        let _process = Process::start(&stored, &bucket.with_faults(versions.clone()), Directory::Original, seed);
        sleep(615_000).await;
        assert_eq!(Records::read(&bucket, 1).await.unwrap().heartbeats.len(), 1);
        assert!(is_running(&bucket, 1, &Clock::system()).await.unwrap());
    }
    assert_eq!(versions.writes.lock().keys().filter(|key| key.contains("heartbeat-")).count(), 64);
}

#[tokio::test(start_paused = true)]
async fn a_store_that_fails_to_delete_has_an_owner_and_few_heartbeats() {
    let (bucket, stored) = (bucket(), Stored::new(1));
    let first = Process::start(&stored, &bucket, Directory::Original, 1);
    assert_eq!(first.settled().await, Ownership::Owner);
    drop(first);
    let faults = Arc::new(Versions { refuses_deletions: true, ..Versions::default() });
    let process = Process::start(&stored, &bucket.with_faults(faults), Directory::Original, 2);
    assert_eq!(process.settled().await, Ownership::Owner);
    sleep(3 * 3_600_000).await;
    assert_eq!(Records::read(&bucket, 1).await.unwrap().heartbeats.len(), 8);
    assert!(crate::is_running(&bucket, 1, &Clock::system()).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_copy_from_before_a_change_of_settings_is_outdated() {
    let (bucket, stored) = (bucket(), Stored::new(1));
    let process = Process::start(&stored, &bucket, Directory::Original, 1);
    assert_eq!(process.settled().await, Ownership::Owner);
    let copy = stored.copy();
    stored.0.lock().0.version += 1;
    sleep(3000).await;
    drop(process);
    let restored = Process::start(&copy, &bucket, Directory::Original, 2);
    assert_eq!(restored.settled().await, Ownership::ReadOnly(NotOwner::Outdated));
}

/// Refuses to write a heartbeat more often than a limit.
struct VersionLimit {
    most: Mutex<u32>,
    versions: Versions,
}

impl Faults for VersionLimit {
    fn next(&self, operation: Operation, key: &str) -> Fault {
        self.versions.next(operation, key);
        let is_beyond = self.versions.writes.lock()[key] > *self.most.lock();
        let is_refused = operation == Operation::Create && key.contains("heartbeat") && is_beyond;
        if is_refused { Fault::Denied } else { Fault::None }
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_heartbeat_is_a_problem_although_other_records_stand_in() {
    let stored = Stored::new(1);
    let limit = Arc::new(VersionLimit { most: Mutex::new(20), versions: Versions::default() });
    let bucket = bucket();
    let process = Process::start(&stored, &bucket.with_faults(limit.clone()), Directory::Original, 1);
    assert_eq!(process.settled().await, Ownership::Owner);
    assert_eq!(warnings_of(&process), [""; 0]);
    sleep(150_000).await;
    for _ in 0..100 {
        sleep(7000).await;
        let warnings = warnings_of(&process);
        assert!(warnings.len() == 1 && warnings[0].contains("refuses the heartbeat"), "{warnings:?}");
    }
    assert!(is_running(&bucket, 1, &Clock::system()).await.unwrap());
    *limit.most.lock() = u32::MAX;
    sleep(240_000).await;
    assert_eq!(warnings_of(&process), [""; 0]);
}
