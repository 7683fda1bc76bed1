//! Elections that start when the connection to the leader breaks, without waiting for the election timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use model::{NodeId, ShardId};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use stdx::Clock;

use crate::RaftGroup;

/// The delay between two candidates. Enough for two votes and their fsyncs.
const STAGGER: Duration = Duration::from_millis(100);
/// How often each candidate campaigns before it relies on the election timeout.
const TRIES: u32 = 3;

impl RaftGroup {
    /// Handles the loss of the connection to `lost`. If that node was the leader, starts an election at once.
    ///
    /// This is safe if `lost` is still up: followers that are connected to it refuse the pre-vote, and the term does not
    /// change. Returns when the group has another leader, or after the last attempt.
    pub async fn campaign_after_disconnect(&self, lost: NodeId, clock: &Clock) {
        let before = self.status();
        let own = self.own_id();
        if before.leader != Some(lost) || !before.voters.contains(&own) {
            return;
        }
        self.end_lease(lost).await;
        let candidates: BTreeSet<NodeId> = before.voters.into_iter().filter(|node| *node != lost).collect();
        let rank = rank_of(own, &candidates, self.id());
        let mut pause = STAGGER * rank;
        for _ in 0..TRIES {
            clock.sleep(pause).await;
            let now = self.status();
            if now.leader != Some(lost) || now.term != before.term {
                return;
            }
            if self.elect().await.is_err() {
                return;
            }
            pause = STAGGER * candidates.len() as u32;
        }
    }

    /// Ends the leader lease, so that this replica can grant votes at once. The leader's next heartbeat renews the lease.
    async fn end_lease(&self, leader: NodeId) {
        let vote = self.raft().metrics().borrow_watched().vote;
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
