//! Deletions, and the default resolution of a tenant.

use api::{BackendError, DeletionStatus, LifecycleBackend};
use cluster_state::{Deletion, LifecycleChange};
use futures::FutureExt;
use futures::future::BoxFuture;
use model::{Matcher, Selector, TenantId, TimeRange};
use querier::Querier;
use stdx::{Classified, Rng};
use transport::RpcError;

use super::ProcessBackend;
use crate::sources::not_a_querier;

impl ProcessBackend {
    fn deleting(&self) -> Result<&Querier, BackendError> {
        self.querier.as_ref().ok_or_else(|| BackendError::setup(not_a_querier()))
    }
}

impl LifecycleBackend for ProcessBackend {
    fn delete_series<'a>(
        &'a self,
        tenant: &'a TenantId,
        selectors: Vec<Vec<Matcher>>,
        range: TimeRange,
    ) -> BoxFuture<'a, Result<(), BackendError>> {
        let selectors = selectors.into_iter().map(|matchers| Selector(matchers.into())).collect();
        let deletion = Deletion::request(Rng::from_entropy().u64(), tenant.clone(), selectors, range);
        async move {
            let shown: Vec<String> = deletion.selectors.iter().map(Selector::to_string).collect();
            tracing::info!(%tenant, id = format!("{:016x}", deletion.id), selectors = shown.join(" "), "deleting series");
            let changed = self.deleting()?.change_deletions(tenant, LifecycleChange::Delete(deletion)).await;
            changed.map_err(|error| failed("delete series", error))
        }
        .boxed()
    }

    fn begin_deletions<'a>(&'a self, tenant: &'a TenantId) -> BoxFuture<'a, Result<(), BackendError>> {
        async move {
            let begun = self.deleting()?.begin_deletions(tenant).await;
            begun.map(drop).map_err(|error| failed("begin the deletions", error))
        }
        .boxed()
    }

    fn deletions<'a>(
        &'a self,
        tenants: Option<&'a [TenantId]>,
    ) -> BoxFuture<'a, Result<Vec<DeletionStatus>, BackendError>> {
        async move {
            let all = self.deleting()?.deletions(tenants).await.map_err(BackendError::of)?;
            let status = all.into_iter().map(|(deletion, progress)| DeletionStatus {
                id: deletion.id,
                tenant: deletion.tenant.clone(),
                selectors: deletion.selectors.iter().map(Selector::to_string).collect(),
                start_ms: deletion.first_ms(),
                end_ms: deletion.range.end().as_ms() - 1,
                requested_ms: deletion.requested_ms,
                due_ms: deletion.due_ms,
                state: progress.stage.name(),
                remaining_files: progress.files,
                remaining_bytes: progress.size_bytes,
            });
            Ok(status.collect())
        }
        .boxed()
    }

    fn is_approximate(&self, tenant: &TenantId) -> bool {
        self.client.state().lifecycle.policy_of(tenant).is_some_and(|policy| policy.is_approximate)
    }
}

fn failed(action: &'static str, error: RpcError) -> BackendError {
    BackendError::new(error.class(), anyhow::Error::new(error).context(action))
}
