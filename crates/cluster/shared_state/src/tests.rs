//! Clients, the table and the keeper together, in virtual time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketConfig, Fault, Faults, Operation};
use bytes::Bytes;
use futures::future::join_all;
use model::TenantId;
use prost::Message;
use proto::state::change::Change;
use proto::state::{self, SwapRequest};
use stdx::{Clock, CpuPool, Rng, Tasks};
use telemetry::Registry;

use crate::value::compress;
use crate::{
    Keeper, Key, Listing, MAX_PLAIN_BYTES, MemoryMeta, SettingsFolder, SharedState, Space, StateError, Table, Version,
};

/// Delays each request at random, so that concurrent writers overtake each other.
struct Jitter(Rng);

impl Faults for Jitter {
    fn next(&self, _: Operation, _: &str) -> Fault {
        Fault::Slow(Duration::from_millis(1 << self.0.below(8)))
    }
}

fn jittering_bucket(seed: u64) -> Bucket {
    let rng = Rng::from_seed(seed);
    let bucket = Bucket::open(BucketConfig::new("memory://"), Clock::system(), &rng, &Registry::new()).unwrap();
    bucket.with_faults(Arc::new(Jitter(rng)))
}

/// Where the cluster of [`MemoryMeta`] saves its settings.
const SAVED: SettingsFolder = SettingsFolder::Of(1);

struct World {
    meta: Arc<MemoryMeta>,
    bucket: Bucket,
    state: SharedState,
    clock: Clock,
    _tasks: Tasks,
}

impl World {
    fn new(meta: fn(Clock) -> MemoryMeta, seed: u64) -> Self {
        Self::with_bucket(meta, jittering_bucket(seed))
    }

    fn with_bucket(meta: fn(Clock) -> MemoryMeta, bucket: Bucket) -> Self {
        let clock = Clock::system();
        let tasks = Tasks::new();
        let meta = Arc::new(meta(clock.clone()));
        let keeper =
            Keeper { leader: meta.clone(), bucket: bucket.clone(), cpu: CpuPool::inline(), clock: clock.clone() };
        tasks.spawn_until_stopped("keeper", keeper.run());
        Self {
            state: SharedState::new(meta.clone(), CpuPool::inline(), clock.clone()),
            meta,
            bucket,
            clock,
            _tasks: tasks,
        }
    }

    async fn wait(&self) {
        self.clock.sleep(Duration::from_secs(10)).await;
    }

    async fn objects(&self) -> Vec<String> {
        self.bucket.list("").await.unwrap().into_iter().map(|object| object.key).collect()
    }

    async fn value(&self, key: &Key) -> Option<Bytes> {
        self.state.get(key).await.unwrap().map(|entry| entry.value)
    }

    /// Adds a number to the set in a value.
    async fn add(&self, key: &Key, number: u8) {
        loop {
            if let Ok(current) = self.state.get(key).await {
                let (version, value) = current.map_or_else(Default::default, |entry| (entry.version, entry.value));
                let numbers: BTreeSet<u8> = value.iter().copied().chain([number]).collect();
                if self.state.swap(key, version, Some(numbers.into_iter().collect())).await.is_ok() {
                    return;
                }
            }
            self.clock.sleep(Duration::from_millis(5)).await;
        }
    }
}

fn key(space: Space, tenant: &str, name: &str) -> Key {
    Key { space, tenant: TenantId::new(tenant).unwrap(), name: name.to_owned() }
}

/// Bytes that do not compress.
fn noise(length: usize) -> Bytes {
    let rng = Rng::from_seed(1);
    (0..length / 8).flat_map(|_| rng.u64().to_le_bytes()).collect()
}

#[tokio::test(start_paused = true)]
async fn no_concurrent_change_is_lost_during_or_after_the_takeover() {
    for seed in 0..20 {
        let bucket = jittering_bucket(seed);
        bucket.create(&format!("pushed/{:032x}/a/group/{:020}", 1, 1), vec![80].into()).await.unwrap();
        let world = &World::with_bucket(MemoryMeta::of_upgraded_cluster, bucket);
        let key = &key(Space::BatchJobs, "a", "group");
        let writers = (0..8).map(|writer| async move {
            for step in 0..10 {
                world.add(key, writer * 10 + step).await;
            }
        });
        join_all(writers).await;
        assert_eq!(world.value(key).await.unwrap(), (0..=80).collect::<Vec<u8>>(), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn objects_of_an_older_release_are_taken_over_and_only_settings_stay_in_the_bucket() {
    let bucket = jittering_bucket(1);
    let cluster = format!("{:032x}", 1);
    let version = format!("{:020}", 1);
    let values = [
        (key(Space::BatchJobs, "a", "07"), format!("pushed/{cluster}/a/07/{version}")),
        (key(Space::RemoteWrite, "a", "0e/3"), format!("remote-write/{cluster}/a/0e/3-{version}")),
        (key(Space::RingRules, "b-c", "ring-d-1"), format!("ring-rules/{cluster}/b-c/ring-d-1/{version}")),
        (key(Space::Schedules, "a", "ff"), "silence-schedules/a/ff".to_owned()),
    ];
    for (_, path) in &values {
        bucket.create(path, path.clone().into()).await.unwrap();
    }
    let world = World::with_bucket(MemoryMeta::of_upgraded_cluster, bucket);
    world.wait().await;
    for (key, path) in &values {
        assert_eq!(world.value(key).await.unwrap(), path);
    }
    assert_eq!(world.objects().await, [format!("settings/{cluster}/silence-schedules/a/ff"), values[3].1.clone()]);

    world.state.put(&values[3].0, None).await.unwrap();
    world.state.put(&key(Space::Schedules, "b", "ee"), Some("new".into())).await.unwrap();
    world.wait().await;
    assert_eq!(world.objects().await, [format!("settings/{cluster}/silence-schedules/b/ee"), values[3].1.clone()]);
}

#[tokio::test(start_paused = true)]
async fn only_the_last_version_of_a_setting_is_saved() {
    let world = World::new(MemoryMeta::new, 1);
    let key = key(Space::RuleGroups, "a", "group");
    for value in ["first", "second", "third"] {
        world.state.put(&key, Some(value.into())).await.unwrap();
        world.wait().await;
    }
    assert_eq!(world.objects().await.len(), 1);
    assert_eq!(SAVED.read(&world.bucket).await.unwrap(), [(key, Bytes::from("third"))].into());
}

#[tokio::test(start_paused = true)]
async fn versions_are_never_used_again_and_repeated_requests_succeed() {
    let world = World::new(MemoryMeta::new, 1);
    let key = key(Space::Alerts, "a", "rule");
    let swap =
        async |expected, value: Option<&'static str>| world.state.swap(&key, expected, value.map(Bytes::from)).await;
    let first = swap(Version::Absent, Some("1")).await.unwrap();
    assert_eq!(swap(Version::Absent, Some("1")).await, Ok(first));
    assert_eq!(swap(Version::Absent, Some("2")).await, Err(StateError::Conflict));
    assert_eq!([swap(first, None).await, swap(first, None).await], [Ok(Version::Absent), Ok(Version::Absent)]);
    assert!(swap(Version::Absent, Some("1")).await.unwrap() > first);
    assert_eq!(swap(first, Some("3")).await, Err(StateError::Conflict));
}

#[tokio::test(start_paused = true)]
async fn limits_name_themselves_and_concern_one_tenant_and_space() {
    let world = World::new(MemoryMeta::new, 1);
    let put = async |space, tenant, name: usize, value: &Bytes| {
        let put = world.state.put(&key(space, tenant, &name.to_string()), Some(value.clone())).await;
        put.map_err(|error| error.to_string())
    };
    for too_large in [noise(5 << 20), vec![0; MAX_PLAIN_BYTES as usize + 1].into()] {
        let error = put(Space::BatchJobs, "a", 0, &too_large).await.unwrap_err();
        assert!(error.starts_with("one of the groups of batch jobs may have 64MB, and 4MB compressed"), "{error}");
    }
    let large = noise(3 << 20);
    for name in 0..10 {
        put(Space::BatchJobs, "a", name, &large).await.unwrap();
    }
    let full = "the groups of batch jobs of tenant a have reached their limit of 32MB";
    assert_eq!(put(Space::BatchJobs, "a", 10, &large).await.unwrap_err(), full);
    put(Space::BatchJobs, "b", 0, &large).await.unwrap();
    put(Space::Alerts, "a", 0, &large).await.unwrap();
    put(Space::BatchJobs, "a", 0, &Bytes::from("small")).await.unwrap();
    put(Space::BatchJobs, "a", 10, &large).await.unwrap();
    let names = (0..12).map(|name| name.to_string()).collect();
    let found = world.state.get_many(Space::BatchJobs, &TenantId::new("a").unwrap(), names).await.unwrap();
    assert_eq!(found.entries.len(), 11, "values that exceed one message come in several");
}

#[tokio::test(start_paused = true)]
async fn listings_come_in_pages_and_only_after_changes() {
    let world = World::new(MemoryMeta::new, 1);
    let keys: Vec<Key> = (0..9).map(|at| key(Space::BatchJobs, ["a", "b"][at / 6], &at.to_string())).collect();
    for key in keys.iter().chain([&key(Space::RemoteWrite, "a", "0")]) {
        world.state.put(key, Some("x".into())).await.unwrap();
    }
    let mut all = Listing::default();
    let mut of_a = Listing::default();
    assert_eq!(world.state.list(Space::BatchJobs, None, &mut all).await, Ok(true));
    assert_eq!(world.state.list(Space::BatchJobs, None, &mut all).await, Ok(false));
    assert!(all.versions.keys().eq(&keys));
    world.state.list(Space::BatchJobs, Some(&keys[0].tenant), &mut of_a).await.unwrap();
    assert!(of_a.versions.keys().eq(&keys[..6]));
    world.state.put(&keys[8], None).await.unwrap();
    assert_eq!(world.state.list(Space::BatchJobs, None, &mut all).await, Ok(true));
    assert!(all.versions.keys().eq(&keys[..8]));
}

#[test]
fn expired_values_leave_nothing_behind_also_after_a_snapshot() {
    let mut table = Table::of_new_cluster();
    for now_ms in 1..1000 {
        let key = Some(key(Space::Alerts, &format!("t{now_ms}"), "rule").to_proto());
        let request = SwapRequest { key, expected_version: 0, value: compress(b"x"), keep_for_ms: 9 };
        table.apply(state::Change { now_ms, change: Some(Change::Swap(request)) }).unwrap();
        if now_ms == 500 {
            table = Table::from_proto(table.to_proto()).unwrap();
        }
    }
    assert_eq!(table.to_proto().entries.len(), 10);
    table.apply(state::Change { now_ms: 2000, change: Some(Change::TakenOver(Space::Schedules.into())) }).unwrap();
    assert!(table.usage().all(|(_, used)| used == 0.0));
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_takes_over_settings_only_from_its_one_predecessor() {
    let key = key(Space::Schedules, "a", "ff");
    for (predecessors, expected) in [(&[][..], Some("common")), (&[7], Some("7")), (&[7, 8], None)] {
        let bucket =
            Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new())
                .unwrap();
        bucket.create("silence-schedules/a/ff", "common".into()).await.unwrap();
        for id in predecessors {
            bucket.create(&format!("settings/{id:032x}/silence-schedules/a/ff"), id.to_string().into()).await.unwrap();
        }
        let inherited = match SettingsFolder::inherited(&bucket, 1).await.unwrap() {
            Some(folder) => folder.read(&bucket).await.unwrap().remove(&key),
            None => None,
        };
        assert_eq!(inherited, expected.map(Bytes::from), "{predecessors:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_does_not_take_the_settings_of_a_running_one() {
    for (heartbeat_key, expected) in [(None, true), (Some("heartbeat-1"), false)] {
        let bucket =
            Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new())
                .unwrap();
        let other = format!("{:032x}", 0xabc);
        bucket.create(&format!("settings/{other}/silence-schedules/a/ff"), "schedule".into()).await.unwrap();
        bucket.create(&format!("owners/{other}/heartbeat"), "0".into()).await.unwrap();
        let first_ms = bucket.list("owners").await.unwrap()[0].modified_ms;
        let world = World::with_bucket(MemoryMeta::without_settings, bucket.clone());
        world.wait().await;
        // The store has the real time.
        while let Some(key) = heartbeat_key
            && bucket.list("owners").await.unwrap().iter().all(|object| object.modified_ms == first_ms)
        {
            bucket.overwrite(&format!("owners/{other}/{key}"), "1".into()).await.unwrap();
        }
        world.wait().await;
        assert_eq!(world.state.get(&key(Space::Schedules, "a", "ff")).await.unwrap().is_some(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_state_gets_the_later_settings_and_keeps_its_own_changes() {
    let group = |name: &str| key(Space::RuleGroups, "a", name);
    let [later, restored] = [1, 2].map(|seed| World::new(MemoryMeta::new, seed));
    let put = async |world: &World, name, value: Option<&'static str>| {
        world.state.put(&group(name), value.map(Bytes::from)).await.unwrap();
    };
    for name in ["changed", "deleted", "changed_here", "deleted_here", "same"] {
        put(&later, name, Some("first")).await;
        put(&restored, name, Some("first")).await;
    }
    let Version::Replicated { number: common, .. } = later.state.get(&group("same")).await.unwrap().unwrap().version
    else {
        panic!()
    };
    for (name, value) in [("changed", Some("later")), ("deleted", None), ("added", Some("later"))] {
        put(&later, name, value).await;
    }
    for (name, value) in [("changed_here", Some("here")), ("deleted_here", None), ("added_here", Some("here"))] {
        put(&restored, name, value).await;
    }
    later.wait().await;
    let changes = restored.state.changes_to_later(SAVED, &later.bucket, common).await.unwrap();
    let expected = [("added", Some("later")), ("changed", Some("later")), ("deleted", None)];
    assert_eq!(changes, expected.map(|(name, value)| (group(name), value.map(Bytes::from))).into());
}

#[tokio::test(start_paused = true)]
async fn revocations_apply_at_once_and_only_the_edge_clusters_of_a_stopped_cluster_are_taken_over() {
    let key = key(Space::EdgeClusters, TenantId::DEFAULT, "registry");
    let saved = proto::join::Registry {
        invitations: [("token".to_owned(), Default::default())].into(),
        joined: [("shop".to_owned(), Default::default())].into(),
        revoked: vec!["stolen".to_owned()],
    };
    let revocations = proto::join::Registry { revoked: saved.revoked.clone(), ..Default::default() };
    for is_running in [false, true] {
        let bucket =
            Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new())
                .unwrap();
        let other = format!("{:032x}", 0xabc);
        let path = format!("settings/{other}/edge-clusters/anonymous/registry/{:020}", 1);
        bucket.create(&path, saved.encode_to_vec().into()).await.unwrap();
        bucket.create(&format!("owners/{other}/heartbeat"), "0".into()).await.unwrap();
        let first_ms = bucket.list("owners").await.unwrap()[0].modified_ms;
        let world = World::with_bucket(MemoryMeta::without_settings, bucket.clone());
        let in_table = async || {
            let (_, table) = crate::Leader::table(&*world.meta).await.unwrap();
            let value = crate::decompress(table.value(&key).unwrap().1).unwrap();
            (table.is_pending(key.space), proto::join::Registry::decode(value).unwrap())
        };
        world.clock.sleep(Duration::from_secs(1)).await;
        assert_eq!(in_table().await, (true, revocations.clone()));
        // The store has the real time.
        while is_running && bucket.list("owners").await.unwrap()[0].modified_ms == first_ms {
            bucket.overwrite(&format!("owners/{other}/heartbeat"), "1".into()).await.unwrap();
        }
        world.wait().await;
        world.wait().await;
        assert_eq!(in_table().await, (false, if is_running { Default::default() } else { saved.clone() }));
    }
}

#[tokio::test(start_paused = true)]
async fn a_state_that_replaces_another_has_later_versions_although_it_repeats_their_numbers() {
    let key = key(Space::RuleGroups, "a", "group");
    let [known, other] = [1, 2].map(|seed| World::new(MemoryMeta::new, seed));
    let former = known.state.swap(&key, Version::Absent, Some("former".into())).await.unwrap();
    assert_eq!(other.state.swap(&key, Version::Absent, Some("restored".into())).await, Ok(former));
    let mut listing = Listing::default();
    known.state.list(Space::RuleGroups, None, &mut listing).await.unwrap();

    known.meta.replace_by(&other.meta);
    assert_eq!(known.state.list(Space::RuleGroups, None, &mut listing).await, Ok(true));
    let current = listing.versions[&key];
    assert!(current > former);
    assert_eq!(known.state.get(&key).await.unwrap().unwrap().version, current);
    assert_eq!(known.state.swap(&key, former, None).await, Err(StateError::Conflict));
    assert_eq!(known.state.swap(&key, current, None).await, Ok(Version::Absent));
}
