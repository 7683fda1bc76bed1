//! Requests for deletions and retention policies.

use cluster_state::{ClusterState, Deletion, oldest_in_shards_ms};
use model::TenantId;
use proto::lifecycle;
use proto::lifecycle::change::Change;
use proto::meta::command::Command;
use transport::{ErrorKind, RpcError};

use super::{LEASE, Leader};

impl Leader {
    /// Makes the change that a client asks for. Queriers may only do what their admin API does.
    pub(crate) async fn request_lifecycle(
        &self,
        mut request: lifecycle::Change,
        is_operator: bool,
    ) -> Result<u64, RpcError> {
        let rejected = |why: &str| Err(RpcError::new(ErrorKind::Rejected, why));
        let state = self.group.view().await.1.into_state();
        match &mut request.change {
            Some(Change::Pause(_)) if is_operator && state.lifecycle.retention.is_none() => {
                return Err(RpcError::new(
                    ErrorKind::Unavailable,
                    "the leader of meta has not stored its retention yet",
                ));
            }
            Some(Change::Delete(deletion)) if deletion.requested_ms == 0 => {
                let now_ms = self.wall_ms();
                if now_ms == 0 {
                    return Err(RpcError::new(ErrorKind::Unavailable, "the cluster's time is not known yet"));
                }
                deletion.requested_ms = now_ms;
                deletion.due_ms = now_ms + Deletion::DELAY_MS;
                deletion.end_ms = deletion.end_ms.min(now_ms + 1);
                deletion.has_begun = false;
            }
            Some(Change::Begin(_)) => {}
            Some(Change::Complete(_)) => return rejected("only the leader of meta completes a deletion"),
            None => return rejected("this version does not support the change"),
            Some(_) if is_operator => {}
            Some(_) => return rejected("this change needs the certificate of an operator"),
        }
        self.change_lifecycle(request).await
    }

    /// Changes a deletion or a policy, and returns the version that has last added or canceled a deletion.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] with the reason; other kinds if this node is not the leader, or the group has no majority.
    pub async fn change_lifecycle(&self, change: lifecycle::Change) -> Result<u64, RpcError> {
        self.propose(Command::Lifecycle(change)).await?;
        Ok(self.group.view().await.1.state().lifecycle.deletions_version)
    }

    /// The time in ms before which no shard has a sample of a tenant; `None` if the leader of a shard has not reported lately.
    pub fn oldest_in_shards_ms(&self, state: &ClusterState, tenant: &TenantId) -> Option<i64> {
        let now = self.clock.now();
        let observed = self.observed.lock();
        let recent = observed.heartbeats.values().filter(|heartbeat| now.duration_since(heartbeat.at) < LEASE);
        oldest_in_shards_ms(state, recent.flat_map(|heartbeat| &heartbeat.request.replicas), tenant)
    }
}
