//! What the leader keeps for the owner of the cluster's data in the bucket.

use cluster_state::ClusterState;
use proto::meta::command::Command;
use proto::ownership::{Claim, ClaimChange, Findings};
use stdx::event;
use transport::RpcError;

use super::Leader;

/// Enough to see the longest pause of a weekly pattern of daily backups.
const SHOWN_BACKUPS: usize = 8;

impl Leader {
    /// The newest state and its claim, if this node is the leader of a cluster that is formed.
    pub async fn claim(&self) -> Option<(ClusterState, Claim)> {
        let view = self.live_view().await?;
        let claim = view.claim();
        view.state().params.is_some().then(|| (view.into_state(), claim))
    }

    /// See [`shared_state::Table::settings_version`].
    pub async fn settings_version(&self) -> u64 {
        self.group.view().await.1.into_shared_state().map_or(0, |table| table.settings_version())
    }

    /// Replaces the claim.
    ///
    /// # Errors
    /// [`transport::ErrorKind::Rejected`] if it is not the expected one; other kinds if this node is not the leader, or the group has no
    /// majority.
    pub async fn change_claim(&self, expected: Claim, new: Claim) -> Result<(), RpcError> {
        self.propose(Command::Claim(ClaimChange { expected: Some(expected), new: Some(new) })).await.map(drop)
    }

    /// Sets what the status says about the bucket and the settings of processes.
    pub fn set_findings(&self, mut findings: Findings) {
        let mut observed = self.observed.lock();
        observed.activities.note(std::mem::take(&mut findings.neighbors), self.clock.now());
        observed.findings = findings;
    }

    pub(crate) async fn findings(&self) -> Findings {
        let mut backups = self.events(event::kind(event::BACKUP)).await;
        backups.drain(..backups.len().saturating_sub(SHOWN_BACKUPS));
        let processes = self.processes();
        let findings = self.observed.lock().findings.clone();
        self.with_activities(Findings { processes, backups, ..findings }).await
    }
}
