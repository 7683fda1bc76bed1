//! What becomes of the deletions that were not completed when a backup was made.
//!
//! A deletion may have been canceled since, or completed and followed by an import of corrected samples. So it never applies to the
//! cluster's own samples.

use std::sync::Arc;

use cluster_state::{ClusterState, Deletion, Lifecycle};
use futures::TryStreamExt;
use model::TenantId;
use runs::Filter;
use series::{Budget, Consistency, Hints, Hour, QueryError, Samples, Select};

use super::Pass;
use crate::{Backup, Env};

/// What becomes of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeletionOutcome {
    /// It is added with its samples, so that it can be canceled, or can remove them from aggregates.
    Added,
    /// The cluster has it. Its samples are left out.
    Present,
    /// It had begun. It is not added, and its samples are left out.
    LeftOut,
    /// It had not begun, and the cluster has samples that it matches. It is not added, and its samples are restored as all others.
    Dropped,
}

pub(super) async fn compare(
    env: &Env,
    backup: &Backup,
    state: &ClusterState,
    tenant: &TenantId,
) -> Vec<(Arc<Deletion>, DeletionOutcome)> {
    let mut outcomes = Vec::new();
    for deletion in backup.lifecycle.deletions_of(tenant) {
        let filter = Filter { deletions: vec![deletion.clone()], ..Filter::default() };
        let is_in_aggregates =
            backup.periods_of(tenant).any(|(_, saved)| !filter.affected_aggregates(saved).is_empty());
        let is_needed = !deletion.has_begun || is_in_aggregates;
        let outcome = match state.lifecycle.deletions.iter().find(|other| other.id == deletion.id) {
            // An interrupted restore has added it.
            Some(other) if !other.has_begun && is_needed && backup.cluster_id != state.cluster_id => {
                DeletionOutcome::Added
            }
            Some(_) => DeletionOutcome::Present,
            // Samples in a file that can't be read may be own ones. The comparison of the samples reports that file.
            None if is_needed && matches!(has_samples(env, deletion).await, Ok(false)) => DeletionOutcome::Added,
            None if deletion.has_begun => DeletionOutcome::LeftOut,
            None => DeletionOutcome::Dropped,
        };
        outcomes.push((deletion.clone(), outcome));
    }
    outcomes
}

/// Whether a query returns samples that a deletion would apply to.
async fn has_samples(env: &Env, deletion: &Deletion) -> Result<bool, QueryError> {
    let storage = env.querier.storage(&deletion.tenant, Consistency::Strong);
    let mut hours = Vec::new();
    let mut histograms = Samples::new();
    for selector in &deletion.selectors {
        let hints = Hints { hourly: true, ..Hints::default() };
        let select = Select { matchers: selector.0.clone(), range: deletion.range, hints };
        let mut batches = storage.select(select, &Budget::unlimited()).await?;
        while let Some(batch) = batches.try_next().await? {
            for series in batch {
                // A series is also selected if the range is a gap between its samples.
                series.read_hours(Hour::around(deletion.range), &mut hours, &mut histograms)?;
                if hours.iter().any(|hour| hour.range().overlaps(deletion.range))
                    || histograms.iter().any(|sample| deletion.range.contains(sample.timestamp))
                {
                    return Ok(true);
                }
            }
        }
    }
    Ok(false)
}

/// The lifecycle of a cluster, with those deletions of the backup whose samples are not looked for.
pub(crate) fn with_those_left_out(
    lifecycle: &Lifecycle,
    outcomes: &[(Arc<Deletion>, DeletionOutcome)],
    pass: Pass,
) -> Lifecycle {
    let mut lifecycle = lifecycle.clone();
    lifecycle.deletions.retain(|deletion| outcomes.iter().all(|(other, _)| other.id != deletion.id));
    let is_left_out = |outcome| match outcome {
        DeletionOutcome::Added => matches!(pass, Pass::ReadBack(_)),
        DeletionOutcome::Present | DeletionOutcome::LeftOut => true,
        DeletionOutcome::Dropped => false,
    };
    lifecycle
        .deletions
        .extend(outcomes.iter().filter(|(_, it)| is_left_out(*it)).map(|(deletion, _)| deletion.clone()));
    lifecycle
}
