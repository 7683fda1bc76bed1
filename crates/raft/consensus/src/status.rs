//! The state of a group, as one of its replicas sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::NodeId;
use openraft::{Instant, RaftMetrics, ServerState};
use raftlog::TypeConfig;

/// The Raft role of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftRole {
    /// Accepts proposals.
    Leader,
    /// Has a vote and follows.
    Follower,
    /// Campaigns in an election.
    Candidate,
    /// Follows without a vote.
    Learner,
    /// The group has stopped on this node.
    Stopped,
}

/// The state of a group, as one of its replicas sees it.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupStatus {
    /// The role of this replica.
    pub role: RaftRole,
    /// The leader, as far as this replica knows.
    pub leader: Option<NodeId>,
    /// The current term.
    pub term: u64,
    /// How many entries the log has, purged ones included.
    pub log_count: u64,
    /// How many entries are committed, as far as this replica knows.
    pub committed_count: u64,
    /// How many entries this replica has applied.
    pub applied_count: u64,
    /// How many entries the last snapshot holds.
    pub snapshot_count: u64,
    /// How many entries are purged from the log.
    pub purged_count: u64,
    /// The voters; of both configurations while the membership changes.
    pub voters: BTreeSet<NodeId>,
    /// The replicas without a vote.
    pub learners: BTreeSet<NodeId>,
    /// On the leader: how many entries each other replica has, by its last answer.
    pub replicated_count: Vec<(NodeId, u64)>,
    /// On the leader: the time since each other replica last answered. A replica that never did is missing.
    pub answered_age: BTreeMap<NodeId, Duration>,
    /// On the leader: the time since openraft last had an acknowledgement of a quorum. About a second in an idle group; see
    /// [`crate::RaftGroup::bounded_read_index`].
    pub quorum_age: Option<Duration>,
    /// Whether a joint configuration is in force.
    pub is_joint: bool,
    /// Whether the configuration is committed. It is in force as soon as it is in the log, but until then the next leader may
    /// have the former one.
    pub is_membership_committed: bool,
}

/// A replica that lacks at most this many committed entries has caught up: it receives the rest within one heartbeat.
pub const CAUGHT_UP_ENTRIES: u64 = 64;

/// A replica whose last answer is younger than this is reachable.
const IN_TOUCH: Duration = Duration::from_secs(2);

impl GroupStatus {
    /// How many entries of the log a node has, as this replica knows it. Only a leader knows it of other nodes.
    pub fn entries_on(&self, node: NodeId) -> u64 {
        self.replicated_count.iter().find(|(id, _)| *id == node).map_or(0, |(_, count)| *count)
    }

    /// Whether another node has answered this leader recently. In an idle group, a dead node stays caught up.
    pub fn is_reachable(&self, node: NodeId) -> bool {
        self.answered_age.get(&node).is_some_and(|age| *age < IN_TOUCH)
    }

    /// Whether a node has caught up with the committed entries. One that needs a snapshot has not.
    pub fn is_caught_up(&self, node: NodeId) -> bool {
        self.entries_on(node) >= self.committed_count.saturating_sub(CAUGHT_UP_ENTRIES).max(self.purged_count)
    }

    /// The voters other than `own` that leadership can be transferred to: reachable ones first, and of these the one with the
    /// longest log.
    pub fn transfer_targets(&self, own: NodeId) -> Vec<NodeId> {
        let mut targets: Vec<NodeId> = self.voters.iter().copied().filter(|node| *node != own).collect();
        targets.sort_by_key(|node| std::cmp::Reverse((self.is_reachable(*node), self.entries_on(*node))));
        targets
    }
}

pub(crate) fn role_of(metrics: &RaftMetrics<TypeConfig>) -> RaftRole {
    match (&metrics.running_state, metrics.state) {
        (Err(_), _) | (_, ServerState::Shutdown) => RaftRole::Stopped,
        (_, ServerState::Leader) => RaftRole::Leader,
        (_, ServerState::Follower) => RaftRole::Follower,
        (_, ServerState::Candidate) => RaftRole::Candidate,
        (_, ServerState::Learner) => RaftRole::Learner,
    }
}

/// How many entries there are up to and including this one.
pub(crate) fn count_of(last: Option<raftlog::LogId>) -> u64 {
    last.map_or(0, |last| last.index() + 1)
}

pub(crate) fn status_of(metrics: &RaftMetrics<TypeConfig>) -> GroupStatus {
    let membership = metrics.membership_config.membership();
    let replication = metrics.replication.iter().flatten();
    let answered = metrics.heartbeat.iter().flatten();
    GroupStatus {
        role: role_of(metrics),
        leader: metrics.current_leader.map(NodeId),
        term: metrics.current_term,
        log_count: metrics.last_log_index.map_or(0, |last| last + 1),
        committed_count: count_of(metrics.local_committed),
        applied_count: count_of(metrics.last_applied),
        snapshot_count: count_of(metrics.snapshot),
        purged_count: count_of(metrics.purged),
        voters: membership.voter_ids().map(NodeId).collect(),
        learners: membership.non_write_voter_ids().map(NodeId).collect(),
        replicated_count: replication.map(|(node, matched)| (NodeId(*node), count_of(*matched))).collect(),
        answered_age: answered.filter_map(|(node, at)| Some((NodeId(*node), at.as_ref()?.elapsed()))).collect(),
        quorum_age: metrics.last_quorum_acked.map(|at| at.elapsed()),
        is_joint: membership.get_joint_config().len() > 1,
        is_membership_committed: metrics.committed_membership_config.log_id() == metrics.membership_config.log_id(),
    }
}
