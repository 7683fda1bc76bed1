//! Tells the sender of coalesced heartbeats which groups need them. It sends none for groups without reads.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use model::NodeId;
use parking_lot::Mutex;
use stdx::Instant;
use tokio::sync::{Notify, watch};

/// How long heartbeats go on after a read. A later read waits for one round trip, and costs less than the heartbeats until then.
const READ_FOR: Duration = Duration::from_secs(1);
/// How long reads wait for heartbeats that were sent for them. Then they ask for a read index.
pub(crate) const ROUND_LIMIT: Duration = Duration::from_millis(50);

/// The heartbeats that reads on this node wait for.
#[derive(Default)]
pub(crate) struct Rounds {
    /// The nodes that get a heartbeat at once.
    wanted: Mutex<BTreeSet<NodeId>>,
    is_wanted: Notify,
    /// The nodes that a heartbeat is wanted for or under way to.
    awaited: watch::Sender<BTreeSet<NodeId>>,
}

impl Rounds {
    /// Waits until some nodes are to get a heartbeat at once.
    pub(crate) async fn wanted(&self) -> BTreeSet<NodeId> {
        self.is_wanted.notified().await;
        std::mem::take(&mut self.wanted.lock())
    }

    /// Records that a heartbeat to a node was answered or has failed.
    pub(crate) fn note_end(&self, node: NodeId) {
        self.awaited.send_if_modified(|awaited| awaited.remove(&node));
    }

    fn ask(&self, nodes: &[NodeId]) {
        self.awaited.send_if_modified(|awaited| {
            let new: Vec<NodeId> = nodes.iter().copied().filter(|node| awaited.insert(*node)).collect();
            if !new.is_empty() {
                self.wanted.lock().extend(new);
                self.is_wanted.notify_one();
            }
            false
        });
    }
}

/// The reads of one replica.
#[derive(Default)]
pub(crate) struct Demand {
    /// Set when the group is added to those of its node.
    rounds: OnceLock<Arc<Rounds>>,
    reads: Mutex<Reads>,
}

#[derive(Default)]
struct Reads {
    last: Option<Instant>,
    /// Since when the group gets regular heartbeats; `None` while it rests.
    served_since: Option<Instant>,
}

impl Demand {
    pub(crate) fn join(&self, rounds: &Arc<Rounds>) {
        self.rounds.get_or_init(|| rounds.clone());
    }

    /// Records a read, which starts or prolongs regular heartbeats.
    pub(crate) fn note_read(&self, now: Instant) {
        self.reads.lock().last = Some(now);
    }

    /// Takes a step of the heartbeats' timer. Returns whether the group was read lately.
    pub(crate) fn step(&self, now: Instant) -> bool {
        let mut reads = self.reads.lock();
        let is_read = reads.last.is_some_and(|last| now.duration_since(last) <= READ_FOR);
        reads.served_since = is_read.then(|| reads.served_since.unwrap_or(now));
        is_read
    }

    /// Ends the rest of the group. Returns until when a read may wait for the first heartbeats, unless that time has passed.
    pub(crate) fn wake(&self, now: Instant) -> Option<Instant> {
        Some(*self.reads.lock().served_since.get_or_insert(now) + ROUND_LIMIT).filter(|until| now < *until)
    }

    /// Has heartbeats sent to `nodes` at once, and waits until `find` has a result or all of them have ended.
    pub(crate) async fn after_round<T>(&self, nodes: &[NodeId], find: impl Fn() -> Option<T>) -> Option<T> {
        let rounds = self.rounds.get()?;
        let mut awaited = rounds.awaited.subscribe();
        rounds.ask(nodes);
        loop {
            let is_over = {
                let awaited = awaited.borrow_and_update();
                !nodes.iter().any(|node| awaited.contains(node))
            };
            let found = find();
            if found.is_some() || is_over {
                return found;
            }
            awaited.changed().await.ok()?;
        }
    }
}
