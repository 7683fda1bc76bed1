//! The command that changes deletions and retention policies.

use std::sync::Arc;

use cluster_state::{Change, Deletion, LIFECYCLE, Lifecycle, LifecycleChange, RunHistory, how_to_raise, wire};
use prost::Message;

use super::{Decision, MetaMachine};
use crate::refusal::Refusal;

/// The largest change. Each querier receives all deletions and policies whenever one of them changes.
const LIMIT_BYTES: usize = 64 << 10;

impl MetaMachine {
    pub(super) fn change_lifecycle(&self, message: &proto::lifecycle::Change) -> Decision {
        if self.state.feature_level < LIFECYCLE {
            return Err(Refusal::FeatureLevel { advice: how_to_raise(&self.state, LIFECYCLE) });
        }
        if message.encoded_len() > LIMIT_BYTES {
            return Err(Refusal::SelectorsTooLarge { limit_bytes: LIMIT_BYTES });
        }
        let change = wire::lifecycle_change_from_proto(message)?;
        let mut lifecycle = Lifecycle::clone(&self.state.lifecycle);
        apply(&mut lifecycle, change, self.state.version + 1)?;
        if lifecycle == *self.state.lifecycle {
            return Ok((Vec::new(), None));
        }
        // The sequence number makes the leader save the change in the bucket.
        let history =
            RunHistory { sequence: self.state.runs.history.sequence + 1, ..(*self.state.runs.history).clone() };
        Ok((vec![Change::Lifecycle(Arc::new(lifecycle)), Change::RunHistory(Arc::new(history))], None))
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
            if let Some(policy) = new {
                policy.check()?;
                lifecycle.policies.insert(tenant, Arc::new(policy));
            }
        }
    }
    Ok(())
}
