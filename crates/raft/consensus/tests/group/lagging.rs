//! A follower that is behind, whose leader reads entries from its log device, on real threads.

use std::io;
use std::num::NonZeroU64;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use consensus::{Group, RaftRole};
use model::NodeId;
use raftlog::{Completion, GroupState, LogDevice, LogLost, MemoryDevice, Write};
use stdx::CpuPool;

use crate::cluster::{Wires, Words, open_replica};
use crate::gate::Gate;

/// A log device that can delay reads of later entries.
struct SlowLog(MemoryDevice, Arc<Gate>);

impl LogDevice for SlowLog {
    fn submit(&self, write: Write, done: Completion) {
        self.0.submit(write, done);
    }

    fn entries(&self, group: u32, range: Range<u64>, limit_bytes: usize) -> io::Result<Vec<Bytes>> {
        self.1.pass(range.start);
        self.0.entries(group, range, limit_bytes)
    }

    fn state(&self, group: u32) -> io::Result<GroupState> {
        self.0.state(group)
    }

    fn close(&self) -> Result<(), LogLost> {
        self.0.close()
    }
}

/// Waits until one of the replicas is the leader, and returns its index.
async fn leader(groups: &[Group<Words>]) -> usize {
    loop {
        for (at, group) in groups.iter().enumerate() {
            if group.status().role == RaftRole::Leader && group.read_index().await.is_ok() {
                return at;
            }
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_leader_survives_the_loss_of_a_follower_that_is_catching_up() {
    let folder = tempfile::tempdir().unwrap();
    let wires = Arc::new(Wires::default());
    let gate = Arc::new(Gate::default());
    let nodes = [1, 2, 3].map(NodeId);
    let mut groups = Vec::new();
    for id in nodes {
        let log = Arc::new(SlowLog(MemoryDevice::new(), gate.clone()));
        let replica = open_replica(&wires, id, folder.path().join(id.to_string()), log, |env| {
            env.log_tail = 4;
            env.applying = CpuPool::new(2);
            env.saving = CpuPool::new(2);
        });
        groups.push(replica.await);
    }
    for group in &groups {
        group.initialize(nodes).await.unwrap();
    }
    let at = leader(&groups).await;
    let leader = &groups[at];
    let lost = nodes[(at + 1) % 3];
    leader.propose(Bytes::from("first")).await.unwrap();

    wires.set_down(lost, true);
    // More than the log keeps in memory.
    for _ in 0..90 {
        leader.propose(vec![b'x'; 64 << 10].into()).await.unwrap();
    }
    // The leader finds where the follower is, and then waits for the entries that it needs.
    gate.close(12);
    wires.set_down(lost, false);
    gate.holds_one().await;
    let applied = leader.status().applied_count;
    leader.snapshot().await.unwrap();
    leader.wait_for(|status| status.snapshot_count >= applied).await.unwrap();
    wires.set_down(lost, true);
    // The leader must not purge what it reads, or must ignore the result.
    let purge = leader.wait_for(|status| status.purged_count > 20);
    drop(tokio::time::timeout(Duration::from_secs(1), purge).await);
    gate.open();

    let failure = tokio::time::timeout(Duration::from_secs(1), leader.failed()).await;
    assert!(failure.is_err(), "the leader has failed: {failure:?}");
    wires.set_down(lost, false);
    let count = leader.status().applied_count;
    groups[(at + 1) % 3].applied(count).await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_catches_up_although_the_leader_takes_snapshots_faster_than_it_sends_them() {
    let folder = tempfile::tempdir().unwrap();
    let wires = Arc::new(Wires::default());
    *wires.bytes_per_second.lock() = NonZeroU64::new(10_000);
    let nodes = [1, 2, 3].map(NodeId);
    let mut groups = Vec::new();
    for id in nodes {
        let folder = folder.path().join(id.to_string());
        let log = Arc::new(MemoryDevice::new());
        groups.push(open_replica(&wires, id, folder, log, |env| env.log_tail = 0).await);
    }
    for group in &groups {
        group.initialize(nodes).await.unwrap();
    }
    let at = leader(&groups).await;
    let leader = &groups[at];
    let slow = nodes[(at + 1) % 3];
    // Each second adds what takes two seconds to send in a snapshot.
    let write_for = async |seconds: u8| {
        for second in 0..seconds {
            leader.propose(vec![b'a' + second; 20_000].into()).await.unwrap();
            leader.snapshot().await.unwrap();
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };

    wires.set_down(slow, true);
    write_for(3).await;
    let status = leader.status();
    assert!(status.purged_count > status.entries_on(slow) && !status.is_caught_up(slow), "{status:?}");
    wires.set_down(slow, false);
    write_for(25).await;
    let status = leader.status();
    assert_eq!(status.entries_on(slow), status.committed_count);
    assert_eq!(status.purged_count, status.snapshot_count, "nothing is kept for the follower any more");
}
