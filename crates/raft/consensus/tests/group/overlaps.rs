//! File operations that overlap with the shutdown of a replica, on real threads.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use consensus::{Group, GroupEnv, RaftRole, Timing};
use model::NodeId;
use parking_lot::Mutex;
use proto::raft::Vote;
use raftlog::{LogDevice, MemoryDevice, Write, forget_group, remove_group};
use stdx::{Clock, CpuPool, Disk, Entry, NewFile, RealDisk, Tasks, Throttle};

use crate::cluster::{SHARD, Wires, Words, network};
use crate::gate::Gate;

/// A disk that can delay the creation of files, and notes which folders it syncs and which files it removes.
#[derive(Default)]
struct SlowDisk(Gate, Mutex<Vec<(&'static str, PathBuf)>>);

impl Disk for SlowDisk {
    fn create(&self, path: &Path) -> io::Result<Box<dyn NewFile>> {
        self.0.pass(0);
        RealDisk.create(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        RealDisk.rename(from, to)
    }

    fn create_folder(&self, folder: &Path) -> io::Result<bool> {
        RealDisk.create_folder(folder)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        self.1.lock().push(("sync", folder.to_owned()));
        RealDisk.sync_folder(folder)
    }

    fn map(&self, path: &Path) -> io::Result<Bytes> {
        RealDisk.map(path)
    }

    fn entries(&self, folder: &Path) -> io::Result<Vec<Entry>> {
        RealDisk.entries(folder)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.1.lock().push(("remove", path.to_owned()));
        RealDisk.remove(path)
    }

    fn remove_folder(&self, folder: &Path) -> io::Result<()> {
        RealDisk.remove_folder(folder)
    }
}

/// Opens the only replica of a group, and waits until it is the leader.
async fn open(log: &Arc<MemoryDevice>, disk: &Arc<SlowDisk>, folder: &Path) -> Group<Words> {
    let group = open_without_election(log, disk, folder).await;
    group.initialize([group.own_id()]).await.unwrap();
    group.wait_for(|status| status.role == RaftRole::Leader).await.unwrap();
    group
}

async fn open_without_election(log: &Arc<MemoryDevice>, disk: &Arc<SlowDisk>, folder: &Path) -> Group<Words> {
    let node = NodeId(1);
    let env = GroupEnv {
        node,
        timing: Timing::default(),
        log_tail: 0,
        log: log.clone(),
        disk: disk.clone(),
        network: network(node, &Arc::new(Wires::default())),
        clock: Clock::system(),
        tasks: Tasks::new(),
        applying: CpuPool::new(1),
        saving: CpuPool::new(1),
        receiving: Throttle::new(Clock::system(), None),
    };
    Group::open(SHARD, Words::default(), folder.to_owned(), env).await.unwrap()
}

/// Leaves a closed replica whose snapshot has one word.
async fn write_snapshot(log: &Arc<MemoryDevice>, disk: &Arc<SlowDisk>, folder: &Path) {
    let group = open(log, disk, folder).await;
    group.propose(Bytes::from("old")).await.unwrap();
    group.snapshot().await.unwrap();
    group.wait_for(|status| status.snapshot_count > 0).await.unwrap();
    group.shutdown().await;
    group.released().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_is_removed_during_a_snapshot_leaves_no_files() {
    let temporary = tempfile::tempdir().unwrap();
    let log = Arc::new(MemoryDevice::new());
    let disk = Arc::new(SlowDisk::default());
    let folder = temporary.path().join("1");
    let group = open(&log, &disk, &folder).await;
    group.propose(Bytes::from("old")).await.unwrap();
    disk.0.close(0);
    group.snapshot().await.unwrap();
    disk.0.holds_one().await;
    group.shutdown().await;
    let released = Tasks::new().spawn("release", async move { group.released().await });
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert!(!released.is_finished(), "a file is being written");
    disk.0.open();
    released.await.unwrap().unwrap();
    remove_group(&*log as &dyn LogDevice, SHARD.0).await.unwrap();
    disk.remove_folder(&folder).unwrap();
    tokio::time::sleep(Duration::from_millis(20)).await;
    assert!(!folder.try_exists().unwrap(), "nothing is written any more");
    // As for a shard that is rebuilt empty: the replica has no acknowledged entries to protect.
    forget_group(&*log as &dyn LogDevice, SHARD.0).await.unwrap();
    assert!(open(&log, &disk, &folder).await.view().await.1.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_whose_removal_was_interrupted_starts_empty() {
    let temporary = tempfile::tempdir().unwrap();
    let log = Arc::new(MemoryDevice::new());
    let disk = Arc::new(SlowDisk::default());
    let folder = temporary.path().join("1");
    write_snapshot(&log, &disk, &folder).await;
    // The process ended before the folder was removed.
    forget_group(&*log as &dyn LogDevice, SHARD.0).await.unwrap();
    assert!(folder.join("MANIFEST").try_exists().unwrap());
    assert!(open(&log, &disk, &folder).await.view().await.1.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_was_added_again_keeps_a_snapshot_that_its_log_does_not_know() {
    let temporary = tempfile::tempdir().unwrap();
    let log = Arc::new(MemoryDevice::new());
    let disk = Arc::new(SlowDisk::default());
    let folder = temporary.path().join("1");
    write_snapshot(&log, &disk, &folder).await;
    // This is on the disk after a crash between the installation of a leader's snapshot and the next write of the log.
    let device: &dyn LogDevice = &*log;
    remove_group(device, SHARD.0).await.unwrap();
    device.write(Write::Vote { group: SHARD.0, vote: Vote { term: 9, node_id: 2, committed: true } }).await.unwrap();
    assert!(!open_without_election(&log, &disk, &folder).await.view().await.1.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_of_the_former_snapshot_are_removed_only_when_the_manifest_is_durable() {
    let temporary = tempfile::tempdir().unwrap();
    let log = Arc::new(MemoryDevice::new());
    let disk = Arc::new(SlowDisk::default());
    let folder = temporary.path().join("1");
    write_snapshot(&log, &disk, &folder).await;
    // The process ended after it had renamed the manifest, and before it synced the folder.
    let former = folder.join("words-former.txt");
    RealDisk.write_atomic(&former, &[b"old"]).unwrap();
    disk.1.lock().clear();
    open(&log, &disk, &folder).await;
    let steps = disk.1.lock();
    let position = |step| steps.iter().position(|other| *other == step).unwrap();
    assert!(position(("sync", folder)) < position(("remove", former)), "{steps:?}");
}
