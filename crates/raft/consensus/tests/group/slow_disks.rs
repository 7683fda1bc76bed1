//! Replicas whose syncs take about as long as the election timeout, or longer.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use consensus::{Group, RaftRole};
use model::NodeId;
use parking_lot::Mutex;
use raftlog::{Completion, GroupState, LogDevice, LogLost, MemoryDevice, Write};
use stdx::Tasks;
use tokio::sync::mpsc;

use crate::cluster::{Wires, Words, open_replica};

/// A log whose writes complete in order. The writes that arrive during one sync share the next one.
struct SlowLog {
    memory: MemoryDevice,
    waiting: mpsc::UnboundedSender<Completion>,
}

impl SlowLog {
    fn start(sync_time: Arc<Mutex<Duration>>, tasks: &Tasks) -> Self {
        let (waiting, mut completions) = mpsc::unbounded_channel::<Completion>();
        tasks.spawn_until_stopped("syncs", async move {
            let mut batch = Vec::new();
            while completions.recv_many(&mut batch, usize::MAX).await > 0 {
                let sync_time = *sync_time.lock();
                tokio::time::sleep(sync_time).await;
                batch.drain(..).for_each(|done| done(Ok(())));
            }
        });
        Self { memory: MemoryDevice::new(), waiting }
    }
}

impl LogDevice for SlowLog {
    fn submit(&self, write: Write, done: Completion) {
        if !write.must_be_durable() {
            return self.memory.submit(write, done);
        }
        self.memory.submit(write, Box::new(|result| result.unwrap()));
        // The syncs end with the test.
        drop(self.waiting.send(done));
    }

    fn entries(&self, group: u32, range: Range<u64>, limit_bytes: usize) -> io::Result<Vec<Bytes>> {
        self.memory.entries(group, range, limit_bytes)
    }

    fn state(&self, group: u32) -> io::Result<GroupState> {
        self.memory.state(group)
    }

    fn close(&self) -> Result<(), LogLost> {
        self.memory.close()
    }
}

/// Waits until one of some replicas has committed a word as the leader, and returns its position.
async fn commit_on_leader(replicas: &[Group<Words>]) -> usize {
    loop {
        for (position, replica) in replicas.iter().enumerate() {
            if replica.status().role == RaftRole::Leader && replica.propose(Bytes::from("a")).await.is_ok() {
                return position;
            }
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn replicas_with_slow_disks_replace_a_lost_leader() {
    for (seed, sync_ms) in (0..).zip([700, 1000, 1500, 2500].repeat(5)) {
        raftlog::seed_thread(seed);
        let (folder, tasks, wires) = (tempfile::tempdir().unwrap(), Tasks::new(), Arc::new(Wires::default()));
        let sync_time = Arc::new(Mutex::new(Duration::ZERO));
        let nodes = [1, 2, 3].map(NodeId);
        let mut replicas = Vec::new();
        for node in nodes {
            let log = Arc::new(SlowLog::start(sync_time.clone(), &tasks));
            replicas.push(open_replica(&wires, node, folder.path().join(node.to_string()), log, |_| {}).await);
        }
        for replica in &replicas {
            replica.initialize(nodes).await.unwrap();
        }
        let lost = replicas.remove(commit_on_leader(&replicas).await);
        *sync_time.lock() = Duration::from_millis(sync_ms);
        wires.set_down(lost.own_id(), true);
        let elected = tokio::time::timeout(Duration::from_secs(60), commit_on_leader(&replicas)).await;
        assert!(elected.is_ok(), "seed {seed}, with syncs of {sync_ms} ms");
    }
}
