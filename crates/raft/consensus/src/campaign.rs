//! Elections that start when the leader is disconnected or slow, without waiting for the election timeout.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{NodeId, ShardId};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use parking_lot::Mutex;
use raftlog::{TypeConfig, Vote};
use stdx::{Clock, Instant};

use crate::RaftGroup;

/// The delay between two candidates. Enough for two votes and their fsyncs.
const STAGGER: Duration = Duration::from_millis(100);
/// How often each candidate campaigns before it relies on the election timeout.
const TRIES: u32 = 3;
/// How long the appends of a slow leader wait after a pre-vote: until the next campaign has reached this replica.
const HOLD: Duration = Duration::from_secs(1);
/// The candidate and the voter each sync their vote, and each may have to wait for another sync first.
const SYNCS_PER_ELECTION: u32 = 4;
/// How long an election may take on slow disks.
pub(crate) const LONGEST_ELECTION: Duration = Duration::from_secs(10);

/// Holds back the appends of a leader that is being replaced. If the log grew, each request for a vote would be outdated on arrival.
pub(crate) struct AppendHold {
    clock: Clock,
    /// The vote of that leader, and the end of the hold.
    held: Mutex<Option<(Vote, Instant)>>,
}

impl AppendHold {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, held: Mutex::default() }
    }

    /// Waits until an append of a leader may be handled.
    pub(crate) async fn pass(self: Arc<Self>, leader: Vote) {
        while let Some(end) = self.end_for(leader) {
            self.clock.sleep_until(end).await;
        }
    }

    fn end_for(&self, leader: Vote) -> Option<Instant> {
        let (held, end) = (*self.held.lock())?;
        (held == leader && self.clock.now() < end).then_some(end)
    }

    fn begin(&self, leader: Vote) {
        *self.held.lock() = Some((leader, self.clock.now() + HOLD));
    }
}

impl RaftGroup {
    /// Starts an election at once if the leader is `lost`: its connection has broken, or it is slow.
    ///
    /// This is safe if `lost` still works: followers that it serves well refuse the pre-vote, and the term does not
    /// change. Returns when the group has another leader, or after the last attempt.
    pub async fn campaign_against(&self, lost: NodeId, clock: &Clock) {
        let before = self.status();
        let own = self.own_id();
        if before.leader != Some(lost) || !before.voters.contains(&own) {
            return;
        }
        self.end_lease(lost).await;
        let candidates = self.voters_without(lost);
        let rank = rank_of(own, &candidates, self.id());
        let mut pause = STAGGER * rank;
        for _ in 0..TRIES {
            clock.sleep(pause).await;
            let now = self.status();
            if now.leader != Some(lost) || now.term != before.term {
                return;
            }
            self.end_lease(lost).await;
            if self.elect().await.is_err() {
                return;
            }
            pause = STAGGER * candidates.len() as u32;
        }
    }

    /// Prepares for a pre-vote while this replica campaigns against a slow leader. Returns whether the other candidate comes first:
    /// if both went on, they would split the vote.
    pub(crate) async fn yields_to(
        &self,
        request: &VoteRequest<TypeConfig>,
        leader: NodeId,
    ) -> Result<bool, Fatal<TypeConfig>> {
        let other = NodeId(request.vote.leader_id.voted_for);
        let candidates = self.voters_without(leader);
        if !candidates.contains(&other) || !candidates.contains(&self.own_id()) {
            return Ok(true);
        }
        let (vote, own_last) =
            self.raft().with_raft_state(|state| (*state.vote_ref(), state.log_ids.last().copied())).await?;
        self.append_hold().begin(vote);
        self.end_lease(leader).await;
        let rank = |node| Reverse(rank_of(node, &candidates, self.id()));
        let can_win = self.promised().is_none() && request.vote.leader_id.term <= vote.leader_id.term + 1;
        Ok(!can_win || (request.last_log_id, rank(other)) > (own_last, rank(self.own_id())))
    }

    /// Whether this replica has voted in an election whose syncs may not have ended yet. `sync_time` is that of this node's disk.
    ///
    /// If syncs take as long as the election timeout, the timeouts of all replicas expire during each election. Without a pause, the
    /// replicas would then campaign together again and again, and split each vote.
    pub(crate) async fn awaits_election(&self, sync_time: Duration) -> bool {
        let election_time = (sync_time * SYNCS_PER_ELECTION).min(LONGEST_ELECTION);
        // On a quick disk, an election has ended before the next candidate's turn.
        if election_time < STAGGER {
            return false;
        }
        let voted_at = self
            .raft()
            .with_raft_state(|state| state.vote_last_modified().filter(|_| !state.vote_ref().committed))
            .await;
        voted_at.is_ok_and(|voted_at| voted_at.is_some_and(|time| openraft::Instant::elapsed(&time) < election_time))
    }

    fn voters_without(&self, node: NodeId) -> BTreeSet<NodeId> {
        self.status().voters.into_iter().filter(|voter| *voter != node).collect()
    }

    /// The refusal of a pre-vote, if the leader whose lease this replica has ended serves this replica again.
    pub(crate) fn refusal_for_returned_leader(
        &self,
        request: &VoteRequest<TypeConfig>,
    ) -> Option<VoteResponse<TypeConfig>> {
        let leader = self.pace().returned_leader()?;
        let is_present_leader = leader.committed && self.raft().metrics().borrow_watched().vote == leader;
        // A leader that campaigns itself has given up its leadership.
        let is_of_other_node = request.vote.leader_id.voted_for != leader.leader_id.voted_for;
        (is_present_leader && is_of_other_node).then(|| VoteResponse::new(leader, None, false))
    }

    /// Ends the leader lease, so that this replica can grant votes at once. openraft never renews such a lease during the same
    /// term, so [`Self::refusal_for_returned_leader`] takes its place.
    pub(crate) async fn end_lease(&self, leader: NodeId) {
        let vote = self.raft().metrics().borrow_watched().vote;
        self.pace().note_end_of_lease(vote);
        // A leader sends the same message to its followers when it resigns. The target is no node, so no replica campaigns.
        let resigns = TransferLeaderRequest::new(vote, NO_NODE, None);
        if let Err(error) = self.raft().handle_transfer_leader(resigns).await {
            tracing::debug!(group = %self.id(), %leader, %error, "the group has stopped");
        }
    }
}

/// No node has this id.
const NO_NODE: u64 = 0;

/// The position of a node among the candidates. It differs between groups, so that the groups of a lost node get leaders on
/// several nodes.
fn rank_of(node: NodeId, candidates: &BTreeSet<NodeId>, group: ShardId) -> u32 {
    let place = candidates.iter().position(|candidate| *candidate == node).unwrap_or(0) as u32;
    let count = candidates.len().max(1) as u32;
    (place + group.0 % count) % count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_candidates_differs_between_groups() {
        let candidates = BTreeSet::from([NodeId(1), NodeId(4), NodeId(7)]);
        let line =
            |group| candidates.iter().map(|node| rank_of(*node, &candidates, ShardId(group))).collect::<Vec<_>>();
        assert_eq!(line(0), [0, 1, 2]);
        assert_eq!(line(1), [1, 2, 0]);
        assert_eq!(line(5), [2, 0, 1]);
    }
}
