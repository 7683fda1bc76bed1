//! Coalesced heartbeats: one message per node, for all groups that the sender leads, with their commit indexes.
//!
//! They let replicas serve bounded reads without a request for each group (`following.rs`), and are sent only while there are such
//! reads (`demand.rs`). Leadership rests on openraft's own heartbeats (`pace.rs`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use model::NodeId;
use parking_lot::Mutex;
use proto::raft::{self, call::Call as Ask, reply::Reply as Told};
use stdx::Tasks;
use tokio::time::Instant;

use crate::{Groups, Network};

/// The interval while there are bounded reads for which the replies to heartbeats are not enough: in
/// groups of more than three, or over slow links. The commit index of a follower is then at most three
/// intervals old: the leader's last acknowledgement is one interval old when it sends the heartbeat, the follower dates the
/// message from its own previous answer, and the next heartbeat is one interval away.
const ACTIVE_PAUSE: Duration = Duration::from_millis(75);
/// The usual interval.
const USUAL_PAUSE: Duration = Duration::from_millis(200);
/// How long the short interval is kept after such a read.
const REST_AFTER: Duration = Duration::from_secs(3);
/// A heartbeat without an answer for this long has failed, and the next one is sent.
const HEARTBEAT_LIMIT: Duration = Duration::from_millis(500);
/// How many answers are remembered. One heartbeat per node is under way at a time, so it refers to the last answer or the
/// one before.
const ACKS: usize = 4;

impl Groups {
    /// Sends heartbeats for the groups that are read on this node. Never returns.
    pub async fn send_heartbeats(&self, own: NodeId, network: Arc<dyn Network>, tasks: &Tasks) {
        let peers: Arc<Mutex<BTreeMap<NodeId, PeerHeartbeat>>> = Arc::default();
        let send = |receivers: BTreeSet<NodeId>| {
            for (to, groups) in self.by_node(receivers) {
                let Some((number, answered)) = peers.lock().entry(to).or_default().begin() else { continue };
                let message = raft::CoalescedHeartbeat { from: own.0, number, answered, groups };
                let groups = self.clone();
                let network = network.clone();
                let peers = peers.clone();
                tasks.spawn_until_stopped("coalesced-heartbeat", async move {
                    let answer = groups.send_heartbeat(&*network, to, message).await;
                    peers.lock().entry(to).or_default().end(answer);
                    groups.rounds().note_end(to);
                });
            }
        };
        loop {
            let is_asked = self.is_asked() || peers.lock().values().any(|peer| peer.is_asked);
            let mut pause = std::pin::pin!(async {
                match is_asked {
                    true => self.clock().sleep(ACTIVE_PAUSE).await,
                    false => self.clock().sleep_about(USUAL_PAUSE).await,
                }
            });
            loop {
                tokio::select! {
                    biased;
                    () = &mut pause => break,
                    receivers = self.rounds().wanted() => send(receivers),
                }
            }
            let receivers: BTreeSet<NodeId> = self.all().iter().flat_map(|group| group.step_heartbeats()).collect();
            // A node that gets no heartbeats any more must not influence their interval.
            peers.lock().retain(|node, peer| peer.is_busy || receivers.contains(node));
            send(receivers);
        }
    }

    /// For each receiver, the heartbeats of the groups that this node leads. Even without any, the reply has the receiver's groups.
    fn by_node(&self, receivers: BTreeSet<NodeId>) -> BTreeMap<NodeId, Vec<raft::GroupHeartbeat>> {
        let mut by_node: BTreeMap<_, _> = receivers.into_iter().map(|node| (node, Vec::new())).collect();
        if by_node.is_empty() {
            return by_node;
        }
        for (others, heartbeat) in self.all().iter().filter_map(|group| group.heartbeat()) {
            for node in others {
                by_node.entry(node).and_modify(|heartbeats| heartbeats.push(heartbeat));
            }
        }
        by_node
    }

    /// Whether a recent bounded read on this node has needed the short interval.
    fn is_asked(&self) -> bool {
        self.all().iter().any(|group| group.was_asked(REST_AFTER))
    }

    /// Sends a coalesced heartbeat and records which groups follow. `None` if there was no answer.
    async fn send_heartbeat(
        &self,
        network: &dyn Network,
        to: NodeId,
        message: raft::CoalescedHeartbeat,
    ) -> Option<raft::Following> {
        let terms: BTreeMap<u32, u64> =
            message.groups.iter().map(|heartbeat| (heartbeat.group, heartbeat.term)).collect();
        let asked = self.clock().now();
        let call = raft::Call { id: 0, group: 0, call: Some(Ask::CoalescedHeartbeat(message)) };
        match network.call(to, call, HEARTBEAT_LIMIT).await.map(|reply| reply.reply) {
            Ok(Some(Told::Following(following))) => {
                for number in &following.groups {
                    if let (Some(term), Some(group)) = (terms.get(number), self.find(*number)) {
                        group.note_following(to, *term, asked);
                    }
                }
                for reply in &following.led {
                    if let Some(group) = self.find(reply.group) {
                        group.note_commit_index(to, reply, asked);
                    }
                }
                Some(following)
            }
            // Binaries without coalesced heartbeats refuse them. Reads then ask for a read index.
            Ok(other) => {
                tracing::debug!(%to, ?other, "a node refused a coalesced heartbeat");
                None
            }
            Err(error) => {
                tracing::debug!(%to, %error, "a coalesced heartbeat got no answer");
                None
            }
        }
    }

    /// Handles the coalesced heartbeat of another node, and returns the groups that follow it.
    pub(crate) fn receive_heartbeat(&self, message: &raft::CoalescedHeartbeat) -> raft::Following {
        let from = NodeId(message.from);
        let since = self.ack_histories().lock().entry(from).or_default().answer(message, self.clock().now());
        let follows = |heartbeat: &&raft::GroupHeartbeat| {
            self.find(heartbeat.group).is_some_and(|group| group.receive_heartbeat(from, heartbeat, since))
        };
        let groups: BTreeSet<u32> = message.groups.iter().filter(follows).map(|heartbeat| heartbeat.group).collect();
        let led = self.all().iter().filter_map(|group| group.commit_index_for(from)).collect();
        raft::Following { groups: groups.into_iter().collect(), is_asked: self.is_asked(), led }
    }
}

/// The state of the coalesced heartbeats to one node.
#[derive(Debug, Default)]
struct PeerHeartbeat {
    number: u64,
    answered: u64,
    is_busy: bool,
    /// Whether the node needs the short interval.
    is_asked: bool,
}

impl PeerHeartbeat {
    /// The numbers of the next heartbeat and of the last one that was answered; `None` while one is under way.
    fn begin(&mut self) -> Option<(u64, u64)> {
        if std::mem::replace(&mut self.is_busy, true) {
            return None;
        }
        self.number += 1;
        Some((self.number, self.answered))
    }

    fn end(&mut self, answer: Option<raft::Following>) {
        self.is_busy = false;
        self.is_asked = answer.as_ref().is_some_and(|answer| answer.is_asked);
        if answer.is_some() {
            self.answered = self.number;
        }
    }
}

/// When the last coalesced heartbeats of one node were answered.
#[derive(Debug, Default)]
pub(crate) struct AckHistory(VecDeque<(u64, Instant)>);

impl AckHistory {
    /// Records that `message` is answered at `now`. Returns a lower bound, by this node's clock, for the time at which the
    /// message was composed. It holds however long the message was under way or this process was suspended.
    fn answer(&mut self, message: &raft::CoalescedHeartbeat, now: Instant) -> Option<Instant> {
        // A restarted sender begins at 1 again, so its numbers are below those of the process before.
        let answered = self.0.iter().rev().find(|(number, _)| *number == message.answered);
        let since = answered.filter(|_| message.answered > 0).map(|(_, at)| *at);
        if self.0.len() == ACKS {
            self.0.pop_front();
        }
        self.0.push_back((message.number, now));
        if stdx::bug_injected("take a late heartbeat for a young one") { Some(now) } else { since }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_has_one_heartbeat_at_a_time() {
        let mut peer = PeerHeartbeat::default();
        assert_eq!(peer.begin(), Some((1, 0)));
        assert_eq!(peer.begin(), None);
        peer.end(None);
        assert_eq!(peer.begin(), Some((2, 0)));
        peer.end(Some(raft::Following::default()));
        assert_eq!(peer.begin(), Some((3, 2)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_heartbeat_is_dated_by_the_answer_that_it_refers_to() {
        let clock = stdx::Clock::system();
        let began = clock.now();
        let at = |seconds| began + Duration::from_secs(seconds);
        let message = |number, answered| raft::CoalescedHeartbeat { from: 1, number, answered, groups: Vec::new() };
        let mut ack_histories = AckHistory::default();
        assert_eq!(ack_histories.answer(&message(1, 0), at(1)), None);
        assert_eq!(
            ack_histories.answer(&message(2, 1), at(9)),
            Some(at(1)),
            "it may have been under way for eight seconds"
        );
        assert_eq!(ack_histories.answer(&message(3, 1), at(10)), Some(at(1)), "the second answer was lost");
        assert_eq!(ack_histories.answer(&message(1, 0), at(11)), None, "the sender was restarted");
        assert_eq!(ack_histories.answer(&message(2, 1), at(12)), Some(at(11)));
        for number in 3..20 {
            ack_histories.answer(&message(number, number - 1), at(number + 10));
        }
        assert_eq!(
            (ack_histories.0.len(), ack_histories.answer(&message(20, 2), at(40))),
            (ACKS, None),
            "old answers are dropped"
        );
    }
}
