//! What the limits of the retention remove of a backup. Unlike policies, they apply to whole files and to all samples of a tenant.

use cluster_state::{ClusterState, Lifecycle};
use model::TenantId;
use retention::LossKind;
use runs::RemovedRecords;

use super::TenantPlan;
use crate::{Backup, BackupError, Env};

/// The age at which a file of a tenant is removed, also in the middle of a day.
pub(super) fn age_limit_ms(lifecycle: &Lifecycle, tenant: &TenantId) -> Option<i64> {
    let default = lifecycle.limits().filter(|limits| limits.time.is_some() && lifecycle.policy_of(tenant).is_none());
    default.map(|limits| limits.time_ms())
}

/// Notes the days of the backup that the retention removes from the catalog, and whether the added files exceed its limit by size.
pub(super) async fn note_removals(
    env: &Env,
    state: &ClusterState,
    backup: &Backup,
    tenant: &TenantId,
    plan: &mut TenantPlan,
) -> Result<(), BackupError> {
    let planner = retention::Planner {
        state,
        lifecycle: &plan.lifecycle,
        manifests: &env.querier.manifests(),
        removed: &RemovedRecords::default(),
        now_ms: env.clock.wall_ms(),
    };
    let losses = planner.plan(tenant).await?.losses;
    let whole = [LossKind::Samples, LossKind::Aggregates].map(|kind| losses.get(&kind));
    let is_removed = |day: &i64| whole.iter().flatten().any(|loss| loss.days.contains(day));
    let days = backup.periods_of(tenant).flat_map(|(_, saved)| saved.days().into_keys().chain(saved.raw_gone_days()));
    let removed: Vec<i64> = days.filter(is_removed).collect();

    let stored_bytes = state.bytes_by_tenant().get(tenant).copied().unwrap_or(0);
    let added_bytes = plan.added_bytes();
    if added_bytes > 0 || !removed.is_empty() {
        let limit = plan.lifecycle.limits().and_then(|limits| limits.size);
        plan.shortfalls.exceeded_size = limit.filter(|limit| stored_bytes + added_bytes > limit.bytes());
    }
    plan.shortfalls.expired_days.extend(removed);
    Ok(())
}
