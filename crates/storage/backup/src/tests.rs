//! Documents, repositories and plans. Tests of whole clusters make and restore backups.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::Arc;

use bucket::{Bucket, BucketConfig, Scratch};
use bytes::Bytes;
use cluster_state::{DAY_MS, Deletion, Lifecycle, Policy, day_range};
use model::{BlockId, Matcher, Selector, TenantId};
use runs::{AggregatedDay, Aggregates, Manifest, Run, RunFile, RunKeys};
use shared_state::{Key, Space};
use stdx::{Clock, RealDisk, Rng};
use telemetry::Registry;
use xxhash_rust::xxh3::xxh3_128;

use crate::copy::copy;
use crate::create::has_lost_deletion;
use crate::lock::Purpose;
use crate::plan::{Present, key_of};
use crate::{Backup, BackupError, Plan, PlanOptions, PolicyOutcome, Repository, Settings};

const GOLDEN: &str = "\
    52574241434b0a0128b52ffd609d00450900c40f0a10000110e8071ab5020a01611aaf020a8c010a105c7401c0ec22eeeeeaf06c6480b2cd\
    11125c0a2c66696c65732f612f356337343031633065633232656166303663363438306232636431312e727762120c0880e0e5a4011080d0\
    98f701180122280130023a027570420275701a2a0809001287010a10d89f1c4509f3b233272b57e6d7c0a9e5125b64383966316334353039\
    663362323333323732623537653664376330613965350b0880f0b25210180122160802120018011a1408040322300a2509071201611a0a0a\
    0812036a6f621a01782028300a120712050880a8cc7b2a0f0a09080302666612027b7d320b0a0230611205717565727910009d8a85bbf060\
    57ceccecccc684108afc01a898e362c400ee2b31bbe10622e8fc5985790b58288321e507927e7c094276";

fn tenant() -> TenantId {
    TenantId::new("a").unwrap()
}

/// A file whose bytes are a text.
fn file(day: i64, text: &str) -> Arc<RunFile> {
    let hash = xxh3_128(text.as_bytes());
    Arc::new(RunFile {
        key: RunKeys::file("files/a", hash),
        range: day_range(day),
        size_bytes: text.len() as u64,
        hash,
        series_count: 1,
        sample_count: 2,
        first_metric: "up".to_owned(),
        last_metric: "up".to_owned(),
    })
}

fn run(day: i64, text: &str) -> Arc<Run> {
    let file = file(day, text);
    let applied = BTreeSet::from([9]);
    Arc::new(Run { id: BlockId(file.hash), content: file.hash, files: vec![file], backfilled: None, applied })
}

fn manifest(runs: &[(i64, &str)]) -> Manifest {
    Manifest { runs: runs.iter().map(|(day, text)| run(*day, text)).collect(), ..Manifest::default() }
}

fn only_aggregates(day: i64, text: &str) -> Manifest {
    let days = BTreeMap::from([(day, AggregatedDay { raw_is_gone: true, ..AggregatedDay::default() })]);
    let file = file(day, text);
    let aggregates = Aggregates { id: BlockId(file.hash), files: vec![file], days, histogram_metrics: BTreeSet::new() };
    Manifest { aggregates: Some(Arc::new(aggregates)), ..Manifest::default() }
}

fn backup_of(manifest: Manifest) -> Backup {
    Backup { cluster_id: 1, manifests: BTreeMap::from([((tenant(), 0), manifest)]), ..Backup::default() }
}

fn deletion(id: u64) -> Arc<Deletion> {
    let selectors = vec![Selector([Matcher::equal("job", "x")].into())];
    Arc::new(Deletion { requested_ms: 5, ..Deletion::request(id, tenant(), selectors, day_range(1)) })
}

fn days_policy(days: i64) -> Arc<Policy> {
    Arc::new(Policy { raw_ms: days * DAY_MS, ..Policy::default() })
}

fn bucket() -> Bucket {
    Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new()).unwrap()
}

fn repository() -> Repository {
    Repository::new(bucket(), Clock::system(), Rng::from_seed(1))
}

/// Compares on day 30.
fn plan(backup: &Backup, current: Manifest) -> Plan {
    let present = Present { manifests: BTreeMap::from([((tenant(), 0), Arc::new(current))]), ..Present::default() };
    Plan::compare(backup, &present, PlanOptions::default(), 30 * DAY_MS)
}

/// What a cluster has after the runs of a day were restored and merged.
fn restored(day: i64, text: &str) -> Manifest {
    let merged = Run { content: run(day, text).content, ..Run::clone(&run(day, "merged")) };
    Manifest { runs: vec![Arc::new(merged)], aggregates: None, imports: [(day, key_of(&[file(day, text)]))].into() }
}

#[test]
fn the_format_does_not_change_and_damage_is_noticed() {
    let key = Key { space: Space::Schedules, tenant: tenant(), name: "ff".to_owned() };
    let settings =
        Settings { values: [(key, Bytes::from("{}"))].into(), links: [("0a".into(), "query".into())].into() };
    let lifecycle =
        Lifecycle { deletions: vec![deletion(7)], policies: [(None, days_policy(3))].into(), ..<_>::default() };
    let manifest = Manifest { runs: vec![run(2, "x")], imports: [(2, 3)].into(), ..only_aggregates(1, "y") };
    let backup = Backup { began_ms: 1000, lifecycle, settings, ..backup_of(manifest) };
    let encoded = backup.encode().unwrap();
    assert_eq!(Backup::decode(&encoded).as_ref(), Ok(&backup));
    // Another version of zstd may compress differently, so the golden bytes are only read.
    let golden: Vec<u8> =
        (0..GOLDEN.len()).step_by(2).map(|at| u8::from_str_radix(&GOLDEN[at..at + 2], 16).unwrap()).collect();
    assert_eq!(Backup::decode(&golden), Ok(backup));
    for at in 0..golden.len() {
        let mut damaged = golden.clone();
        damaged[at] ^= 1;
        assert!(Backup::decode(&damaged).is_err() && Backup::decode(&golden[..at]).is_err());
    }
}

#[tokio::test]
async fn a_copy_refuses_a_damaged_source_and_replaces_a_damaged_target() {
    let from = bucket();
    let to = bucket();
    let file = file(0, "good");
    let folder = tempfile::tempdir().unwrap();
    let copy = || copy(&from, &file, &to, "copy", Scratch::new(Arc::new(RealDisk), folder.path().join("scratch")));
    assert!(matches!(copy().await, Err(BackupError::Missing(_))));
    from.create(&file.key, "evil".into()).await.unwrap();
    assert!(copy().await.unwrap_err().to_string().ends_with("its hash is wrong"));
    assert!(to.list("").await.unwrap().is_empty());
    from.delete(&file.key).await.unwrap();
    from.create(&file.key, "good".into()).await.unwrap();
    to.create("copy", "gold".into()).await.unwrap();
    copy().await.unwrap();
    assert_eq!(to.read("copy", 10).await.unwrap(), "good");
}

#[tokio::test]
async fn pruning_keeps_shared_files_other_clusters_and_foreign_objects() {
    let repository = repository();
    let one = NonZeroUsize::MIN;
    let mut ids = Vec::new();
    for (cluster_id, texts) in [(2, ["other", "other"]), (1, ["old", "shared"]), (1, ["shared", "new"])] {
        for text in texts {
            repository.bucket.create(&file(0, text).key, text.into()).await.unwrap();
        }
        let backup = Backup { cluster_id, began_ms: ids.len() as i64, ..backup_of(manifest(&texts.map(|it| (0, it)))) };
        ids.push(repository.save(&backup).await.unwrap());
    }
    for foreign in ["files/a/notes.txt", "backups/notes.txt"] {
        repository.bucket.create(foreign, "x".into()).await.unwrap();
    }
    let during_backup = repository.locked(Purpose::Backup, repository.prune(1, one)).await.unwrap();
    assert_eq!((during_backup, &repository.ids().await.unwrap()), (Some(None), &ids));

    let pruned = repository.prune(1, one).await.unwrap().unwrap();
    assert_eq!((pruned.backups, pruned.files, pruned.bytes), (vec![ids.remove(1)], 1, 3));
    assert_eq!(repository.ids().await.unwrap(), ids);
    assert_eq!(repository.bucket.list("").await.unwrap().len(), 2 + 3 + 2, "documents, files and foreign objects");
    let files = ["other", "old", "shared", "new"].map(|text| file(0, text));
    let faults = repository.verify(files.iter().map(|file| &**file)).await.unwrap();
    assert!(faults.keys().eq([&files[1].key]));
}

#[test]
fn recent_samples_are_outdated_by_any_deletion_that_has_ended() {
    let with = |ids: &[u64], last_completed| Lifecycle {
        deletions: ids.iter().copied().map(deletion).collect(),
        last_completed,
        ..Lifecycle::default()
    };
    let after = [with(&[1], 0), with(&[1, 2], 0), with(&[], 0), with(&[], 1), with(&[1], 2)];
    assert_eq!(after.map(|last| has_lost_deletion(&with(&[1], 0), &last)), [false, false, true, true, true]);
}

#[test]
fn a_plan_has_only_the_days_that_the_cluster_lacks() {
    let mut backup = backup_of(Manifest { imports: [(2, 77)].into(), ..manifest(&[(1, "x"), (2, "y")]) });
    backup.lifecycle.deletions.push(deletion(7));
    let resumed = &plan(&backup, restored(1, "x")).tenants[&tenant()];
    assert_eq!(resumed.days, [(2, (vec![run(2, "y")], vec![key_of(&[file(2, "y")]), 77]))].into());
    assert_eq!(resumed.deletions, [deletion(7)]);
    let in_same_cluster = plan(&backup, manifest(&[(1, "x"), (2, "y")]));
    assert!(!in_same_cluster.has_work() && in_same_cluster.tenants.is_empty());
}

#[test]
fn aggregates_never_take_the_place_of_samples_of_the_cluster() {
    let outcome = |backup: &Backup, current| {
        let of_tenant = plan(backup, current).tenants.remove(&tenant()).unwrap_or_default();
        (of_tenant.aggregates.len(), Vec::from_iter(of_tenant.conflicts))
    };
    let backup = backup_of(only_aggregates(1, "x"));
    assert_eq!(outcome(&backup, manifest(&[(2, "own")])), (1, vec![]));
    assert_eq!(outcome(&backup, manifest(&[(1, "own")])), (0, vec![1]));
    assert_eq!(outcome(&backup, only_aggregates(2, "own")), (0, vec![1]));
    let done = Manifest { imports: [(1, key_of(&[file(1, "x")]))].into(), ..only_aggregates(1, "rewritten") };
    assert_eq!(outcome(&backup, done), (0, vec![]));
    assert_eq!(outcome(&backup_of(manifest(&[(1, "raw")])), only_aggregates(1, "own")), (0, vec![1]));
}

#[test]
fn a_policy_is_set_only_if_it_removes_nothing_but_restored_samples() {
    use PolicyOutcome::{HasOther, Set, WouldRemove};
    let outcomes = |plan: Plan| plan.policies.into_iter().map(|(.., outcome)| outcome).collect::<Vec<_>>();
    let mut backup = backup_of(manifest(&[(1, "x"), (25, "y")]));
    backup.lifecycle.policies = [(None, days_policy(2)), (Some(tenant()), days_policy(10))].into();
    assert_eq!(plan(&backup, Manifest::default()).tenants[&tenant()].expired_days, 1);
    assert_eq!(outcomes(plan(&backup, manifest(&[(25, "own")]))), [Set, Set]);
    assert_eq!(outcomes(plan(&backup, restored(1, "x"))), [Set, Set]);
    let mut mixed = restored(1, "x");
    mixed.runs.push(run(1, "own"));
    for current in [manifest(&[(2, "own")]), manifest(&[(1, "x")]), mixed] {
        assert_eq!(outcomes(plan(&backup, current)), [WouldRemove, WouldRemove]);
    }
    let policies = [(None, days_policy(2)), (Some(tenant()), days_policy(99))].into();
    let present = Present { lifecycle: Lifecycle { policies, ..Lifecycle::default() }, ..Present::default() };
    assert_eq!(outcomes(Plan::compare(&backup, &present, PlanOptions::default(), 30 * DAY_MS)), [HasOther]);
}
