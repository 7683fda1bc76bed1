//! Documents, repositories and plans. Tests of whole clusters make and restore backups.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, BucketConfig, Fault, Faults, Operation, Scratch};
use bytes::Bytes;
use cluster_state::{DAY_MS, Deletion, Lifecycle, Policy, day_range};
use model::{BlockId, Matcher, Selector, TenantId};
use runs::{AggregatedDay, Aggregates, Manifest, Run, RunFile, RunKeys};
use shared_state::{Key, Space};
use simd::xxhash::xxh3_128;
use stdx::{Clock, RealDisk, Rng};
use telemetry::Registry;

use crate::copy::copy;
use crate::create::has_lost_deletion;
use crate::lock::Purpose;
use crate::plan::{key_of, policies};
use crate::recent::Extents;
use crate::{Backup, BackupError, PlanOptions, PolicyOutcome, Repository, Settings};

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
        edges: runs::Edges::default(),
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

/// A store that refuses deletions as if it were unavailable.
struct NoDeletions;

impl Faults for NoDeletions {
    fn next(&self, operation: Operation, _: &str) -> Fault {
        if operation == Operation::Delete { Fault::Refused } else { Fault::None }
    }
}

fn protected(repository: &Repository) -> Repository {
    Repository { bucket: repository.bucket.with_faults(Arc::new(NoDeletions)), ..repository.clone() }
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
        // The clock runs backwards.
        let backup =
            Backup { cluster_id, began_ms: 9 - ids.len() as i64, ..backup_of(manifest(&texts.map(|it| (0, it)))) };
        ids.push(repository.save(&backup).await.unwrap());
    }
    for foreign in ["files/a/notes.txt", "backups/notes.txt"] {
        repository.bucket.create(foreign, "x".into()).await.unwrap();
    }
    let during_backup = repository.locked(Purpose::Backup, repository.prune(1, &ids[2], one)).await.unwrap();
    assert_eq!((during_backup, &repository.ids().await.unwrap()), (Some(None), &ids));

    let overtaken = repository.prune(1, &ids[1], one).await.unwrap().unwrap();
    assert!(overtaken.backups.is_empty());

    let pruned = repository.prune(1, &ids[2], one).await.unwrap().unwrap();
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

#[tokio::test(start_paused = true)]
async fn locks_end_where_nothing_may_be_deleted() {
    let repository = repository();
    let protected = protected(&repository);
    let is_free = async |purpose| protected.locked(purpose, async { Ok(()) }).await.unwrap().is_some();
    let across_renewals = async {
        repository.clock.sleep(Duration::from_secs(150)).await;
        Ok(is_free(Purpose::Prune).await)
    };
    assert_eq!(protected.locked(Purpose::Backup, across_renewals).await.unwrap(), Some(false));
    for purpose in [Purpose::Prune, Purpose::Backup, Purpose::Prune] {
        assert!(is_free(purpose).await, "{purpose:?}");
    }
    repository.bucket.create("locks/prune-0123456789abcdef", "\n".into()).await.unwrap();
    assert!(!is_free(Purpose::Backup).await, "the lock of an earlier release counts");
}

#[tokio::test]
async fn a_damaged_file_is_replaced_or_gets_another_name() {
    let from = bucket();
    let file = file(0, "good");
    from.create(&file.key, "good".into()).await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let second_key = file.key.replace(".rwb", "-2.rwb");
    for (repository, expected) in [(repository(), &file.key), (protected(&repository()), &second_key)] {
        repository.bucket.create(&file.key, "gold".into()).await.unwrap();
        let trusted_key =
            async || repository.trusted().await.unwrap().copy_of(&tenant(), &file).map(|it| it.key.clone());
        assert_eq!(trusted_key().await.as_ref(), Some(&file.key));
        repository.mark_damaged(std::slice::from_ref(&file.key)).await.unwrap();
        assert_eq!(trusted_key().await, None);

        // The store tells objects apart by their times in ms.
        repository.clock.sleep(Duration::from_millis(2)).await;
        let scratch = Scratch::new(Arc::new(RealDisk), folder.path().join("scratch"));
        assert_eq!(&repository.store(&from, &tenant(), &file, scratch).await.unwrap(), expected);
        assert_eq!(repository.bucket.read(expected, 10).await.unwrap(), "good");
        assert_eq!(trusted_key().await.as_ref(), Some(expected));
    }
}

#[test]
fn a_policy_is_set_only_if_it_removes_nothing_but_restored_samples() {
    use PolicyOutcome::{HasOther, Set, WouldRemove};
    let mut backup = backup_of(manifest(&[(1, "x"), (25, "y")]));
    let downsampling = Arc::new(Policy { hourly_ms: Some(20 * DAY_MS), ..Policy::clone(&days_policy(10)) });
    backup.lifecycle.policies = [(None, days_policy(2)), (Some(tenant()), downsampling)].into();
    let outcomes_with = |current: Manifest, present: &Lifecycle, options: &PlanOptions| -> Vec<_> {
        let own = policies::oldest_own_days(&backup, &[((tenant(), 0), Arc::new(current))].into(), &Extents::new());
        policies::compare(&backup, present, &own, options, 30 * DAY_MS).into_iter().map(|(.., it)| it).collect()
    };
    let outcomes = |current| outcomes_with(current, &Lifecycle::default(), &PlanOptions::default());
    for current in [manifest(&[(25, "own")]), restored(1, "x"), only_aggregates(15, "own")] {
        assert_eq!(outcomes(current), [Set, Set]);
    }
    let mut mixed = restored(1, "x");
    mixed.runs.push(run(1, "own"));
    for current in [manifest(&[(15, "own")]), manifest(&[(1, "x")]), mixed, only_aggregates(2, "own")] {
        assert_eq!(outcomes(current), [WouldRemove, WouldRemove]);
    }
    let policies = [(None, days_policy(2)), (Some(tenant()), days_policy(99))].into();
    let present = Lifecycle { policies, ..Lifecycle::default() };
    assert_eq!(outcomes_with(Manifest::default(), &present, &PlanOptions::default()), [HasOther]);
    let one_tenant = PlanOptions { tenants: [tenant()].into(), ..PlanOptions::default() };
    assert_eq!(outcomes_with(Manifest::default(), &Lifecycle::default(), &one_tenant), [Set]);
}
