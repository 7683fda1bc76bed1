//! Makes a shard report the version of the newest deletion, and remove deleted exemplars.
//!
//! Heads keep deleted samples, and queriers hide them. A querier may have missed the deletion, but every query asks the shards: once
//! they all report its version, no querier answers without it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClusterState, DELETED_EXEMPLARS, Deletion};
use model::Selector;
use proto::entry::entry::Entry as Command;
use proto::entry::{DeleteExemplars, delete_exemplars};
use stdx::Clock;

use crate::replica::Replica;

/// How often a replica that lacks the version looks whether it has become the leader.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// How often a replica looks for an early drop while a deletion runs.
const DROP_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Commits each new version while this node leads the shard. Never returns.
pub(crate) async fn announce(replica: Arc<Replica>, client: Client, clock: Clock) {
    let mut states = client.watch();
    let mut known = 0;
    while let Ok(version) = states
        .wait_for(|state| state.lifecycle.deletions_version > known)
        .await
        .map(|it| it.lifecycle.deletions_version)
    {
        known = replica.group.view().await.1.deletions_version();
        if known >= version {
            continue;
        }
        if replica.leads()
            && let Err(error) = replica.propose(Command::DeletionsVersion(version)).await
        {
            tracing::debug!(shard = %replica.shard, %error, "can't commit the version of a deletion");
        }
        clock.sleep(CHECK_INTERVAL).await;
    }
}

/// Removes the exemplars of the deletions that have begun, after each early drop and while this node leads the shard. Never returns.
///
/// An early drop lets a deletion be completed before its exemplars have left the local retention, and queriers then stop hiding them.
/// The completion waits for the deletion delay after the drop, which leaves time for this entry.
pub(crate) async fn remove_exemplars(replica: Arc<Replica>, client: Client, clock: Clock) {
    let mut states = client.watch();
    let has_work = |state: &ClusterState| {
        state.feature_level >= DELETED_EXEMPLARS && state.lifecycle.deletions.iter().any(|deletion| deletion.has_begun)
    };
    // The ids of the deletions that are applied, and what the head held then.
    let (mut applied, mut applied_at) = (BTreeSet::new(), None);
    while let Ok(lifecycle) = states.wait_for(|state| has_work(state)).await.map(|state| state.lifecycle.clone()) {
        let (_, view) = replica.group.view().await;
        let (held_from, retained_from_ms) = (view.held_from(), view.retained_from_ms());
        let has_exemplars_without_samples = view.limits().max_exemplars > 0 && held_from.0 > retained_from_ms;
        drop(view);
        if applied_at.replace(held_from) != Some(held_from) {
            applied.clear();
        }
        for deletion in lifecycle.deletions.iter().filter(|deletion| deletion.has_begun) {
            if !has_exemplars_without_samples || !replica.leads() || applied.contains(&deletion.id) {
                continue;
            }
            match replica.propose(Command::DeleteExemplars(entry_of(deletion))).await {
                Ok(_) => _ = applied.insert(deletion.id),
                Err(error) => {
                    tracing::debug!(shard = %replica.shard, %error, "can't remove the exemplars of a deletion")
                }
            }
        }
        clock.sleep(DROP_CHECK_INTERVAL).await;
    }
}

fn entry_of(deletion: &Deletion) -> DeleteExemplars {
    let to_proto = |selector: &Selector| delete_exemplars::Selector {
        matchers: selector.0.iter().map(head::matcher_to_proto).collect(),
    };
    DeleteExemplars {
        tenant: deletion.tenant.to_string(),
        selectors: deletion.selectors.iter().map(to_proto).collect(),
        start_ms: deletion.range.start().as_ms(),
        end_ms: deletion.range.end().as_ms(),
    }
}
