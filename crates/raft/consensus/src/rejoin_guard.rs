//! Protects acknowledged entries when a replica that was removed from this node is added again.
//!
//! The log of such a replica is empty or incomplete. Other replicas may rely on what it had acknowledged: one that was offline
//! during the removal still counts this node as a voter. The new replica does too, as long as it lacks the entry that removed
//! it. So it votes as if its log still had the entries that it had acknowledged.

use std::sync::Arc;

use openraft::errors::Fatal;
use openraft::raft::{VoteRequest, VoteResponse};
use parking_lot::Mutex;
use raftlog::{LogId, TypeConfig};

use crate::RaftGroup;

/// The last acknowledged entry, until the log has it again.
#[derive(Clone)]
pub(crate) struct RejoinGuard(Arc<Mutex<Option<LogId>>>);

impl RejoinGuard {
    pub(crate) fn new(promised: Option<LogId>) -> Self {
        Self(Arc::new(Mutex::new(promised.filter(|_| !stdx::bug_injected("forget what was promised")))))
    }

    pub(crate) fn get(&self) -> Option<LogId> {
        *self.0.lock()
    }
}

impl RaftGroup {
    /// The last entry that this node had acknowledged when the group was removed from it; `None` once the log has it again.
    /// Until then this replica does not campaign, and refuses its vote to candidates that lack the entry.
    pub fn promised(&self) -> Option<LogId> {
        self.rejoin_guard().get()
    }

    /// Lifts the restriction if the log has the last acknowledged entry again.
    pub(crate) async fn release_rejoin_guard(&self) {
        let Some(promised) = self.promised() else { return };
        let last = self.raft().with_raft_state(|state| state.log_ids.last().copied()).await;
        if last.is_ok_and(|last| last >= Some(promised)) {
            *self.rejoin_guard().0.lock() = None;
        }
    }

    /// The refusal for a candidate that lacks acknowledged entries. openraft sees a shorter log and would grant the vote.
    pub(crate) async fn withheld_vote(
        &self,
        request: &VoteRequest<TypeConfig>,
    ) -> Result<Option<VoteResponse<TypeConfig>>, Fatal<TypeConfig>> {
        let Some(promised) = self.promised().filter(|promised| request.last_log_id < Some(*promised)) else {
            return Ok(None);
        };
        let own = self.raft().with_raft_state(|state| *state.vote_ref()).await?;
        Ok(Some(VoteResponse::new(own, Some(promised), false)))
    }
}
