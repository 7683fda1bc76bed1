//! Takes over the deletions and the retention policies of a saved catalog.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Result;
use cluster_state::{ClusterState, Deletion, Lifecycle, LifecycleChange, Policy};
use model::TenantId;

use crate::cluster::Cluster;

/// The changes of a cluster's lifecycle, and what an operator must know about them.
#[derive(Default)]
pub(crate) struct LifecyclePlan {
    changes: Vec<LifecycleChange>,
    pub(crate) notes: Vec<String>,
}

impl LifecyclePlan {
    /// Replaces the lifecycle of an outdated state by a later one of the same cluster.
    pub(crate) fn of_later(own: &Lifecycle, later: &Lifecycle) -> Self {
        let mut plan = Self::default();
        let tenants: BTreeSet<_> = own.policies.keys().chain(later.policies.keys()).collect();
        for tenant in tenants {
            plan.set_policy(tenant, own.policies.get(tenant), later.policies.get(tenant));
        }
        let has = |lifecycle: &Lifecycle, id: u64| lifecycle.deletions.iter().any(|deletion| deletion.id == id);
        for deletion in later.deletions.iter().filter(|deletion| !has(own, deletion.id)) {
            plan.delete(Deletion::clone(deletion), "is taken over");
        }
        // One that is known to be completed stays, and reaches the samples that the shards of this state still have.
        let is_dropped = |it: &&Arc<Deletion>| !has(later, it.id) && !it.has_begun && it.id != later.last_completed;
        for deletion in own.deletions.iter().filter(is_dropped) {
            plan.changes.push(LifecycleChange::Cancel(deletion.id));
            plan.notes.push(format!(
                "{} is canceled, because the later catalog lacks it: its samples are visible again",
                name(deletion)
            ));
        }
        if later.last_completed != own.last_completed {
            plan.notes.push(
                "warning: series were deleted for good after this state was copied. Those of their samples that its shards hold \
                 are visible again: repeat these deletions"
                    .to_owned(),
            );
        }
        plan
    }

    /// Adds the deletions of an adopted cluster, so that their samples never appear, and its policies for tenants that have none.
    pub(crate) fn of_adopted(state: &ClusterState, adopted: &Lifecycle) -> Self {
        let mut plan = Self::default();
        let own = &state.lifecycle;
        plan.notes.extend(own.deletions.iter().map(|it| format!("{} applies to the adopted samples too", name(it))));
        plan.notes.extend(warning_of_deleted(own));
        for (tenant, policy) in &adopted.policies {
            match own.policies.get(tenant) {
                None => plan.set_policy(tenant, None, Some(policy)),
                Some(kept) if kept != policy => plan.notes.push(format!(
                    "the retention policy of {} stays {}; the adopted cluster had {}",
                    subject(tenant),
                    text(Some(kept)),
                    text(Some(policy))
                )),
                Some(_) => {}
            }
        }
        for deletion in adopted.deletions.iter().filter(|deletion| own.deletions.iter().all(|it| it.id != deletion.id))
        {
            // It can't tell the samples of the two clusters apart, so it waits again, and can be canceled.
            let Deletion { id, tenant, selectors, range, .. } = Deletion::clone(deletion);
            let outcome = "is adopted. It also hides the matching samples of this cluster, and deletes them in a day unless \
                           `ringwood ctl deletions cancel` takes it back";
            plan.delete(Deletion::request(id, tenant, selectors, range), outcome);
        }
        plan
    }

    /// Makes the changes. Each can be repeated.
    pub(crate) async fn apply(&self, cluster: &Cluster) -> Result<()> {
        for change in &self.changes {
            cluster.change_lifecycle("take over a deletion or a retention policy", change.clone()).await?;
        }
        Ok(())
    }

    fn set_policy(&mut self, tenant: &Option<TenantId>, current: Option<&Arc<Policy>>, new: Option<&Arc<Policy>>) {
        if current == new {
            return;
        }
        self.notes.push(format!(
            "the retention policy of {} changes from {} to {}",
            subject(tenant),
            text(current),
            text(new)
        ));
        let owned = |policy: Option<&Arc<Policy>>| policy.map(|policy| Policy::clone(policy));
        self.changes.push(LifecycleChange::SetPolicy {
            tenant: tenant.clone(),
            expected: owned(current),
            new: owned(new),
        });
    }

    fn delete(&mut self, deletion: Deletion, outcome: &str) {
        self.notes.push(format!("{} {outcome}", name(&deletion)));
        self.changes.push(LifecycleChange::Delete(deletion));
    }
}

/// The warning for a cluster that takes in objects which its completed deletions have not reached.
pub(crate) fn warning_of_deleted(lifecycle: &Lifecycle) -> Option<String> {
    let warning = "warning: this cluster has deleted series for good. If the added objects have samples of them, these are \
                   visible again: repeat those deletions";
    (lifecycle.last_completed != 0).then(|| warning.to_owned())
}

fn subject(tenant: &Option<TenantId>) -> String {
    tenant.as_ref().map_or_else(|| "all tenants".to_owned(), |tenant| format!("tenant {tenant}"))
}

fn text(policy: Option<&Arc<Policy>>) -> String {
    policy.map_or_else(|| "none".to_owned(), |policy| format!("'{}'", policy.entries().join("' '")))
}

fn name(deletion: &Deletion) -> String {
    let selectors: Vec<String> = deletion.selectors.iter().map(ToString::to_string).collect();
    format!("deletion {:016x} of {} in tenant {}", deletion.id, selectors.join(" or "), deletion.tenant)
}

#[cfg(test)]
mod tests {
    use model::TimeRange;

    use super::*;

    fn deletion(id: u64) -> Deletion {
        Deletion::request(id, TenantId::default(), Vec::new(), TimeRange::ALL)
    }

    fn lifecycle(tenants: &[&str], deletions: &[u64], last_completed: u64) -> Lifecycle {
        Lifecycle {
            policies: tenants.iter().map(|tenant| (TenantId::new(tenant), Arc::default())).collect(),
            deletions: deletions.iter().map(|id| Arc::new(deletion(*id))).collect(),
            last_completed,
            ..Lifecycle::default()
        }
    }

    #[test]
    fn the_later_lifecycle_replaces_that_of_an_outdated_state() {
        let plan = LifecyclePlan::of_later(&lifecycle(&["a", "b"], &[1, 2, 3], 0), &lifecycle(&["b", "c"], &[3, 4], 2));
        let set = |tenant, expected, new| LifecycleChange::SetPolicy { tenant: TenantId::new(tenant), expected, new };
        let expected = [
            set("a", Some(Policy::default()), None),
            set("c", None, Some(Policy::default())),
            LifecycleChange::Delete(deletion(4)),
            LifecycleChange::Cancel(1),
        ];
        assert_eq!(plan.changes, expected);
        assert!(plan.notes[4].contains("repeat these deletions"), "{:?}", plan.notes);
    }

    #[test]
    fn an_adopted_deletion_can_be_canceled_again() {
        let begun = Deletion { requested_ms: 5, due_ms: 6, has_begun: true, ..deletion(1) };
        let adopted = Lifecycle { deletions: vec![Arc::new(begun)], ..Lifecycle::default() };
        let plan = LifecyclePlan::of_adopted(&ClusterState::default(), &adopted);
        assert_eq!(plan.changes, [LifecycleChange::Delete(deletion(1))]);
    }
}
