//! Leadership transfer, with retries.
//!
//! A leader that transfers its leadership accepts no more proposals, and openraft asks the target once. If the target does not
//! receive the request or can't be elected, the group would accept no proposals as long as the old leader sends heartbeats. So
//! the other voters are asked in turn until one of them takes over.

use std::sync::Arc;
use std::time::Duration;

use model::NodeId;
use parking_lot::Mutex;
use stdx::{Clock, Tasks};

use crate::{ProposeError, RaftGroup, RaftRole};

/// How long a target has to become the leader before the next one is asked.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a node that stops checks whether the other voters have stopped too.
const REACHABILITY_INTERVAL: Duration = Duration::from_millis(250);

/// The state of leadership transfers. Clones share it.
#[derive(Clone)]
pub(crate) struct LeaderTransfers {
    clock: Clock,
    tasks: Tasks,
    /// The term in which a transfer is under way.
    under_way: Arc<Mutex<Option<u64>>>,
}

impl LeaderTransfers {
    pub(crate) fn new(clock: Clock, tasks: Tasks) -> Self {
        Self { clock, tasks, under_way: Arc::default() }
    }

    /// Records a transfer. Returns whether it is the first one in this term.
    fn begin(&self, term: u64) -> bool {
        self.under_way.lock().replace(term) != Some(term)
    }
}

impl RaftGroup {
    /// Transfers leadership to `to`. Returns before that is done. This node accepts no more proposals as the leader of this
    /// term; if `to` does not take over within a second, another voter is asked.
    ///
    /// # Errors
    /// If the group has stopped, or `to` has no vote: a learner can't be elected, and the group would have no leader that
    /// accepts proposals.
    pub async fn transfer_leader(&self, to: NodeId) -> Result<(), ProposeError> {
        let status = self.status();
        if !status.voters.contains(&to) {
            return Err(ProposeError::Membership(self.id(), format!("node {to} has no vote and can't lead")));
        }
        if status.role == RaftRole::Leader && to == self.own_id() {
            return Ok(());
        }
        self.request_campaign(to).await?;
        if status.role == RaftRole::Leader && self.leader_transfers().begin(status.term) {
            let group = self.clone();
            let term = status.term;
            self.leader_transfers().tasks.spawn_until_stopped("hand-over", async move {
                group.retry_until_transferred(term).await;
            });
        }
        Ok(())
    }

    /// Transfers the leadership of this node to another voter. Returns when that is done, or when no voter is reachable.
    pub async fn give_up_leadership(&self) {
        let Some(target) = self.reachable_successor() else { return };
        if self.transfer_leader(target).await.is_err() {
            return;
        }
        while self.reachable_successor().is_some() {
            let left = self.wait_for(|status| status.role != RaftRole::Leader);
            if self.leader_transfers().clock.timeout(REACHABILITY_INTERVAL, left).await.is_some() {
                return;
            }
        }
    }

    /// `None` also if this node does not lead.
    fn reachable_successor(&self) -> Option<NodeId> {
        let status = Some(self.status()).filter(|status| status.role == RaftRole::Leader)?;
        status.transfer_targets(self.own_id()).into_iter().find(|node| status.is_reachable(*node))
    }

    async fn retry_until_transferred(&self, term: u64) {
        for attempt in 0.. {
            self.leader_transfers().clock.sleep(TRANSFER_TIMEOUT).await;
            let status = self.status();
            if status.role != RaftRole::Leader || status.term != term {
                return;
            }
            let targets = status.transfer_targets(self.own_id());
            let Some(target) = targets.get(attempt % targets.len().max(1)) else { continue };
            tracing::info!(group = %self.id(), %target, "the leadership transfer timed out; asking another voter");
            if self.request_campaign(*target).await.is_err() {
                return;
            }
        }
    }
}
