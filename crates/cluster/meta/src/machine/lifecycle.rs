//! The command that changes deletions and retention policies.

use std::sync::Arc;

use cluster_state::{
    Change, Deletion, Hold, LIFECYCLE, Lifecycle, LifecycleChange, PROTECTED_HISTORY, Pause, PauseKind, Policies,
    RetentionState, RunHistory, how_to_raise, wire,
};
use prost::Message;
use proto::lifecycle::change::Change as Wire;

use super::{Decision, MetaMachine};
use crate::refusal::Refusal;

/// The largest change. Each querier receives all deletions and policies whenever one of them changes.
const LIMIT_BYTES: usize = 64 << 10;

/// The same for the state of retention, which has the policies of all tenants of a file.
const RETENTION_LIMIT_BYTES: usize = 1 << 20;

/// The feature level that a change needs.
fn needed_level(message: &proto::lifecycle::Change) -> u32 {
    match &message.change {
        Some(Wire::SetRetention(_) | Wire::Pause(_) | Wire::Resume(_)) => PROTECTED_HISTORY,
        Some(Wire::SetPolicy(set)) if set.new.as_ref().is_some_and(|new| new.inherits_raw) => PROTECTED_HISTORY,
        _ => LIFECYCLE,
    }
}

impl MetaMachine {
    pub(super) fn change_lifecycle(&self, message: &proto::lifecycle::Change) -> Decision {
        let level = needed_level(message);
        if self.state.feature_level < level {
            return Err(Refusal::FeatureLevel { advice: how_to_raise(&self.state, level) });
        }
        let is_of_retention = matches!(message.change, Some(Wire::SetRetention(_)));
        let limit_bytes = if is_of_retention { RETENTION_LIMIT_BYTES } else { LIMIT_BYTES };
        if message.encoded_len() > limit_bytes {
            return Err(Refusal::SelectorsTooLarge { limit_bytes });
        }
        let change = wire::lifecycle_change_from_proto(message)?;
        let before = &*self.state.lifecycle;
        let mut lifecycle = before.clone();
        apply(&mut lifecycle, change, self.state.version + 1)?;
        if lifecycle == *before {
            return Ok((Vec::new(), None));
        }
        let limits = lifecycle.limits().filter(|limits| before.limits() != Some(*limits));
        let is_saved = lifecycle.deletions != before.deletions || lifecycle.policies != before.policies;
        let mut changes = vec![Change::Lifecycle(Arc::new(lifecycle))];
        changes.extend(limits.map(Change::RetentionLimits));
        if is_saved {
            // The sequence number makes the leader save the change in the bucket.
            let history =
                RunHistory { sequence: self.state.runs.history.sequence + 1, ..(*self.state.runs.history).clone() };
            changes.push(Change::RunHistory(Arc::new(history)));
        }
        Ok((changes, None))
    }
}

/// `version` is that of the state after the change.
fn apply(lifecycle: &mut Lifecycle, change: LifecycleChange, version: u64) -> Result<(), Refusal> {
    let place = |id: u64| lifecycle.deletions.iter().position(|deletion| deletion.id == id);
    match change {
        LifecycleChange::Delete(deletion) if deletion.range.is_empty() || place(deletion.id).is_some() => {}
        LifecycleChange::Delete(deletion) => {
            let tenant = &deletion.tenant;
            let most = Deletion::MOST_OF_TENANT;
            if lifecycle.deletions_of(tenant).count() >= most {
                return Err(Refusal::TooManyDeletions { tenant: tenant.clone(), most });
            }
            lifecycle.deletions.push(Arc::new(deletion));
            lifecycle.deletions_version = version;
        }
        LifecycleChange::Cancel(id) => {
            let Some(at) = place(id) else { return Ok(()) };
            if lifecycle.deletions.remove(at).has_begun {
                return Err(Refusal::DeletionBegun(id));
            }
            lifecycle.deletions_version = version;
        }
        LifecycleChange::Begin(ids) => {
            for deletion in lifecycle.deletions.iter_mut().filter(|deletion| ids.contains(&deletion.id)) {
                Arc::make_mut(deletion).has_begun = true;
            }
        }
        LifecycleChange::Complete(id) => {
            let Some(at) = place(id) else { return Ok(()) };
            lifecycle.last_completed = lifecycle.deletions.remove(at).id;
        }
        LifecycleChange::SetPolicy { tenant, expected, new } => {
            let current = lifecycle.policies.remove(&tenant);
            if ![expected.as_ref(), new.as_ref()].contains(&current.as_deref()) {
                return Err(Refusal::PolicyChanged);
            }
            if let Some(retention) = lifecycle.retention.as_mut().filter(|_| current.as_deref() != new.as_ref()) {
                retention.revision += 1;
                retention.before_upgrade.remove(&tenant);
                if retention.configured.limits.total.is_some() {
                    retention.end_default_limit();
                }
            }
            if let Some(policy) = new {
                policy.check()?;
                lifecycle.policies.insert(tenant, Arc::new(policy));
            }
        }
        LifecycleChange::SetRetention { new, policies } => set_retention(lifecycle, new, policies)?,
        LifecycleChange::Pause(id, kind) => {
            pause(lifecycle.retention.as_mut().ok_or(Refusal::PolicyChanged)?, id, kind)
        }
        LifecycleChange::Resume(id) => {
            if let Some(retention) = &mut lifecycle.retention {
                retention.pauses.remove(&id);
            }
        }
    }
    Ok(())
}

fn set_retention(lifecycle: &mut Lifecycle, new: RetentionState, policies: Policies) -> Result<(), Refusal> {
    let current = lifecycle.retention.take().unwrap_or_default();
    let new = RetentionState { pauses: current.pauses.clone(), ..new };
    // A request whose answer was lost is repeated.
    if new.revision != current.revision + 1 && new != current {
        return Err(Refusal::PolicyChanged);
    }
    lifecycle.retention = Some(new);
    lifecycle.policies.extend(policies);
    Ok(())
}

fn pause(retention: &mut RetentionState, id: u64, kind: PauseKind) {
    if let Some(pause) = retention.pauses.get_mut(&id) {
        pause.renewals += 1;
        return;
    }
    retention.revision += 1;
    retention.pauses.insert(id, Pause { kind, renewals: 0 });
    retention.holds.extend((kind == PauseKind::Undo).then_some(Hold::Undo));
}
