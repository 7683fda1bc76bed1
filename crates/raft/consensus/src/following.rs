//! Followers' acknowledgements of coalesced heartbeats, and the bounded read index that follows from them.

use std::collections::BTreeMap;
use std::time::Duration;

use model::NodeId;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use proto::raft;
use raftlog::{LogId, term_of};
use stdx::Clock;
use tokio::time::Instant;

use crate::demand::{Demand, ROUND_LIMIT};
use crate::status::role_of;
use crate::{RaftGroup, RaftRole};

/// A leader without a quorum's acknowledgement for this long sends no coalesced heartbeats: openraft may have stopped working
/// for the group, or the other replicas are unreachable. openraft's own heartbeats are far more frequent.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// What a replica has learned from coalesced heartbeats.
pub(crate) struct Known {
    clock: Clock,
    pub(crate) demand: Demand,
    /// On the leader: when it sent the last request that each follower acknowledged.
    following: Mutex<Following>,
    /// On other replicas: the last known commit index.
    committed: Mutex<Option<Committed>>,
    /// The same from the leader's replies to the heartbeats of this node. It is at most one interval old.
    replied: Mutex<Option<Committed>>,
    /// The time of the last bounded read that needed frequent heartbeats.
    asked: Mutex<Option<Instant>>,
}

#[derive(Debug, Default)]
struct Following {
    term: u64,
    asked: BTreeMap<NodeId, Instant>,
}

#[derive(Clone, Copy, Debug)]
struct Committed {
    term: u64,
    /// At this moment, by this node's clock, no more entries than `count` were committed.
    of: Instant,
    count: u64,
}

/// The state of a group on its leader.
struct Led {
    term: u64,
    /// How many entries are committed; `None` until an entry of the leader's own term is.
    committed_count: Option<u64>,
    /// The voters. In a joint configuration each set needs its own majority.
    configs: Vec<Vec<NodeId>>,
    /// All other replicas.
    others: Vec<NodeId>,
    /// The time since openraft sent the last request that a quorum acknowledged.
    quorum_age: Option<Duration>,
}

impl Known {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            demand: Demand::default(),
            following: Mutex::default(),
            committed: Mutex::default(),
            replied: Mutex::default(),
            asked: Mutex::default(),
        }
    }
}

impl RaftGroup {
    /// The number of entries that were committed at some moment within `bound`, if this replica knows it from heartbeats.
    ///
    /// A leader uses the acknowledgements of its followers, a follower the commit index in the leader's replies or heartbeats.
    /// The result is `None` shortly after an election.
    ///
    /// The first reads after a pause wait for one heartbeat, which all groups share. Where the usual interval of heartbeats is too
    /// long, a read gets `None` and makes them frequent.
    pub async fn bounded_read_index(&self, bound: Duration) -> Option<u64> {
        let Known { clock, demand, replied, committed, asked, .. } = self.known();
        let now = clock.now();
        demand.note_read(now);
        let recent = |committed: &Mutex<Option<Committed>>| {
            let committed = (*committed.lock())?;
            let term = self.raft().metrics().borrow_watched().current_term;
            (clock.now().duration_since(committed.of) <= bound && committed.term == term).then_some(committed.count)
        };
        let usual = || match self.role() {
            RaftRole::Leader => self.confirmed_count(bound),
            _ => recent(replied),
        };
        if let Some(count) = usual() {
            return Some(count);
        }
        if let Some(until) = demand.wake(now)
            && let Some(Some(count)) = clock.timeout(until - now, demand.after_round(&self.witnesses(), usual)).await
        {
            return Some(count);
        }
        *asked.lock() = Some(now);
        recent(committed)
    }

    /// The number of committed entries, if this replica leads, and a quorum has acknowledged that within `bound`. If the last
    /// acknowledgement is older, this waits for one heartbeat, which concurrent calls share.
    pub async fn confirmed_read_index(&self, bound: Duration) -> Option<u64> {
        let Known { clock, demand, .. } = self.known();
        let confirmed = || self.confirmed_count(bound);
        match confirmed() {
            None if self.role() == RaftRole::Leader => {
                clock.timeout(ROUND_LIMIT, demand.after_round(&self.witnesses(), confirmed)).await?
            }
            found => found,
        }
    }

    fn confirmed_count(&self, bound: Duration) -> Option<u64> {
        let led = self.led()?;
        self.quorum_age(&led).filter(|age| *age <= bound).and(led.committed_count)
    }

    /// The nodes whose replies to heartbeats tell this replica what is committed.
    fn witnesses(&self) -> Vec<NodeId> {
        self.led().map(|led| led.others).unwrap_or_else(|| {
            let leader = self.raft().metrics().borrow_watched().current_leader;
            leader.map(NodeId).into_iter().filter(|leader| *leader != self.own_id()).collect()
        })
    }

    /// Takes a step of the heartbeats' timer. Returns the nodes that need a heartbeat for the sake of this group.
    pub(crate) fn step_heartbeats(&self) -> Vec<NodeId> {
        let is_read = self.known().demand.step(self.known().clock.now());
        if is_read || self.has_dependent_replicas() { self.witnesses() } else { Vec::new() }
    }

    /// Whether this node leads, and some replica is no quorum with it. Replies tell that one nothing, so it needs the leader's
    /// heartbeats, and can ask for frequent ones only in its answers to them.
    fn has_dependent_replicas(&self) -> bool {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let count = membership.nodes().count();
        let is_simple = matches!(&membership.get_joint_config()[..], [voters] if voters.len() == count && count <= 3);
        role_of(&metrics) == RaftRole::Leader && !is_simple
    }

    /// Whether a bounded read has needed frequent heartbeats within `limit`.
    pub(crate) fn was_asked(&self, limit: Duration) -> bool {
        let asked = *self.known().asked.lock();
        asked.is_some_and(|asked| self.known().clock.now().duration_since(asked) <= limit)
    }

    /// The other replicas and the heartbeat for them; `None` if this node is not the leader, or can't be sure that it is.
    pub(crate) fn heartbeat(&self) -> Option<(Vec<NodeId>, raft::GroupHeartbeat)> {
        let led = self.led()?;
        if !self.is_alone(&led) && led.quorum_age.is_none_or(|age| age > QUORUM_TIMEOUT) {
            return None;
        }
        // Rounded up: the receiver must not take the commit index for newer than it is.
        let age_ms = self.quorum_age(&led).map(|age| age.as_millis() as u64 + 1);
        let heartbeat = raft::GroupHeartbeat {
            group: self.id().0,
            term: led.term,
            committed_count: led.committed_count.unwrap_or(0),
            age_ms: age_ms.filter(|_| led.committed_count.is_some()),
        };
        Some((led.others, heartbeat))
    }

    /// The commit index for a reply to a node, if this one leads and both are a quorum. If that node still follows when it gets the
    /// reply, no other leader was elected before its request.
    pub(crate) fn commit_index_for(&self, to: NodeId) -> Option<raft::GroupHeartbeat> {
        let led = self.led().filter(|led| led.others.contains(&to))?;
        let now = self.known().clock.now();
        quorum_asked(&led.configs, |node| [to, self.own_id()].contains(node).then_some(now))?;
        Some(raft::GroupHeartbeat {
            group: self.id().0,
            term: led.term,
            committed_count: led.committed_count?,
            age_ms: Some(0),
        })
    }

    /// Records the commit index in the reply to a request that was sent at `asked`.
    pub(crate) fn note_commit_index(&self, from: NodeId, reply: &raft::GroupHeartbeat, asked: Instant) {
        if self.follows(from, reply.term) {
            *self.known().replied.lock() =
                Some(Committed { term: reply.term, of: asked, count: reply.committed_count });
        }
    }

    /// Handles the heartbeat of a leader, which composed it after `since`. Returns whether this replica follows that leader.
    pub(crate) fn receive_heartbeat(
        &self,
        from: NodeId,
        heartbeat: &raft::GroupHeartbeat,
        since: Option<Instant>,
    ) -> bool {
        if !self.follows(from, heartbeat.term) {
            return false;
        }
        self.pace().note_contact();
        let age = heartbeat.age_ms.map(Duration::from_millis);
        if let Some(of) = since.zip(age).and_then(|(since, age)| since.checked_sub(age)) {
            let mut last = self.known().committed.lock();
            if last.is_none_or(|last| (last.term, last.of) < (heartbeat.term, of)) {
                *last = Some(Committed { term: heartbeat.term, of, count: heartbeat.committed_count });
            }
        }
        true
    }

    /// Records that a replica followed in this term when it received a request sent at `asked`.
    pub(crate) fn note_following(&self, node: NodeId, term: u64, asked: Instant) {
        let mut following = self.known().following.lock();
        if following.term < term {
            *following = Following { term, asked: BTreeMap::new() };
        }
        if following.term == term {
            following.asked.insert(node, asked);
        }
    }

    fn follows(&self, leader: NodeId, term: u64) -> bool {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let follows = matches!(role_of(&metrics), RaftRole::Follower | RaftRole::Learner);
        follows && metrics.current_leader == Some(leader.0) && metrics.current_term == term
    }

    fn is_alone(&self, led: &Led) -> bool {
        led.configs.iter().all(|config| config == &[self.own_id()])
    }

    /// The time since the last request that a quorum acknowledged, by openraft or by coalesced heartbeats.
    fn quorum_age(&self, led: &Led) -> Option<Duration> {
        let now = self.known().clock.now();
        let following = self.known().following.lock();
        let own = self.own_id();
        let answers = (following.term == led.term).then_some(&following.asked);
        let asked = |node: &NodeId| if *node == own { Some(now) } else { answers?.get(node).copied() };
        let by_heartbeats = quorum_asked(&led.configs, asked).map(|asked| now.duration_since(asked));
        by_heartbeats.into_iter().chain(led.quorum_age).min()
    }

    fn led(&self) -> Option<Led> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        if role_of(&metrics) != RaftRole::Leader {
            return None;
        }
        let membership = metrics.membership_config.membership();
        let configs = membership.get_joint_config().iter();
        let nodes = membership.nodes().map(|(node, _)| NodeId(*node));
        let own = self.own_id();
        let is_own = |id: &LogId| term_of(id) == metrics.current_term;
        let committed = metrics.local_committed;
        let committed =
            committed.filter(|id| is_own(id) || stdx::bug_injected("call what a former leader committed all"));
        Some(Led {
            term: metrics.current_term,
            committed_count: committed.map(|id| id.index() + 1),
            configs: configs.map(|config| config.iter().copied().map(NodeId).collect()).collect(),
            others: nodes.filter(|node| *node != own).collect(),
            quorum_age: metrics.last_quorum_acked.map(|at| openraft::Instant::elapsed(&*at)),
        })
    }
}

/// When the latest request was sent that a majority of each configuration acknowledged.
fn quorum_asked(configs: &[Vec<NodeId>], asked: impl Fn(&NodeId) -> Option<Instant>) -> Option<Instant> {
    let of_config = |config: &Vec<NodeId>| {
        let mut moments: Vec<Option<Instant>> = config.iter().map(&asked).collect();
        moments.sort_unstable_by(|a, b| b.cmp(a));
        moments.get(config.len() / 2).copied().flatten()
    };
    configs.iter().map(of_config).min().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_configuration_needs_its_own_majority() {
        let began = Clock::system().now();
        let at = |seconds| began + Duration::from_secs(seconds);
        let asked = |node: &NodeId| (node.0 < 5).then(|| at(node.0));
        let config = |nodes: &[u64]| nodes.iter().copied().map(NodeId).collect::<Vec<_>>();
        let of =
            |configs: &[&[u64]]| quorum_asked(&configs.iter().map(|nodes| config(nodes)).collect::<Vec<_>>(), asked);
        assert_eq!(of(&[&[1]]), Some(at(1)));
        assert_eq!(of(&[&[1, 2]]), Some(at(1)), "two of two");
        assert_eq!(of(&[&[1, 2, 3]]), Some(at(2)));
        assert_eq!(of(&[&[1, 2, 9]]), Some(at(1)), "one never answered");
        assert_eq!(of(&[&[1, 8, 9]]), None);
        assert_eq!(of(&[&[1, 2, 3], &[3, 4, 9]]), Some(at(2)));
        assert_eq!(of(&[&[1, 2, 3], &[3, 8, 9]]), None);
        assert_eq!(of(&[]), None);
    }
}
