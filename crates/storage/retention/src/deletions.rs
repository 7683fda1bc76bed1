//! Begins deletions when they are due, and completes them when no shard and no object has their samples.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster_state::{ClusterState, Deletion, LifecycleChange};
use model::TenantId;
use runs::{Filter, LeaderCatalog, Manifests, RemovedRecords, RunsError};

use crate::RetentionError;

/// How far a deletion is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It has not begun, and can be canceled.
    Pending,
    /// Files of the catalog may still have its samples.
    Rewriting,
    /// Shards may still have its samples, which are removed after they are shipped.
    Waiting,
    /// Only files that have left the catalog have its samples.
    Purging,
}

impl Stage {
    /// Its name for people.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Rewriting => "rewriting",
            Self::Waiting => "waiting",
            Self::Purging => "purging",
        }
    }
}

/// What a deletion has left to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Its stage.
    pub stage: Stage,
    /// The number of files in the catalog that may have its samples.
    pub files: u64,
    /// Their size.
    pub size_bytes: u64,
}

/// The progress of a deletion. No shard has a sample of its tenant before `shipped_before_ms`, which must not be newer than `state`.
///
/// # Errors
/// If a manifest can't be read.
pub async fn progress(
    deletion: &Arc<Deletion>,
    state: &ClusterState,
    manifests: &Manifests,
    shipped_before_ms: Option<i64>,
) -> Result<Progress, RunsError> {
    let filter = Filter { deletions: vec![deletion.clone()], ..Filter::default() };
    let blocks = state.blocks.overlapping(&deletion.tenant, deletion.range);
    let mut sizes: Vec<u64> = blocks.map(|(_, block)| block.size_bytes).collect();
    for manifest in manifests.overlapping(state, &deletion.tenant, deletion.range).await? {
        let runs = manifest.runs.iter().filter_map(|run| Some(&run.files[filter.affected_files(run)?])).flatten();
        sizes.extend(runs.chain(filter.affected_aggregates(&manifest)).map(|file| file.size_bytes));
    }
    let stage = match shipped_before_ms {
        _ if !deletion.has_begun => Stage::Pending,
        _ if !sizes.is_empty() => Stage::Rewriting,
        Some(before_ms) if before_ms >= deletion.range.end().as_ms() => Stage::Purging,
        _ => Stage::Waiting,
    };
    Ok(Progress { stage, files: sizes.len() as u64, size_bytes: sizes.iter().sum() })
}

/// Begins the deletions that have waited long enough.
pub(crate) async fn begin_due(
    catalog: &dyn LeaderCatalog,
    state: &ClusterState,
    now_ms: i64,
) -> Result<(), RetentionError> {
    let deletions = state.lifecycle.deletions.iter();
    let due: Vec<u64> = deletions.filter(|it| !it.has_begun && it.due_ms <= now_ms).map(|it| it.id).collect();
    if due.is_empty() {
        return Ok(());
    }
    catalog.change_lifecycle(LifecycleChange::Begin(due)).await.map_err(RetentionError::Deletion)
}

/// Since when the catalog has been without the samples of each deletion, in ms, as far as this leader has seen.
#[derive(Debug, Default)]
pub(crate) struct Purging(BTreeMap<u64, i64>);

impl Purging {
    /// Completes deletions. `is_purged` says whether all files are deleted that have left a tenant's catalog up to a time.
    pub(crate) async fn advance(
        &mut self,
        catalog: &dyn LeaderCatalog,
        manifests: &Manifests,
        earlier: &ClusterState,
        removed: &RemovedRecords,
        is_purged: impl Fn(&TenantId, i64) -> bool,
    ) -> Result<(), RetentionError> {
        let deletions = &earlier.lifecycle.deletions;
        self.0.retain(|id, _| deletions.iter().any(|deletion| deletion.id == *id));
        let mut damage = None;
        for deletion in deletions.iter().filter(|deletion| deletion.has_begun) {
            // A shard drops samples after their block is in the catalog, so the state is read second.
            let shipped_before_ms = catalog.oldest_in_shards_ms(earlier, &deletion.tenant);
            let Some((state, now_ms)) = catalog.leading().await else { break };
            // Compaction also writes the files again that could be brought back.
            let is_in_undo = removed.of_tenant(&deletion.tenant).iter().any(|record| record.removed.may_have(deletion));
            match progress(deletion, &state, manifests, shipped_before_ms).await {
                Ok(Progress { stage: Stage::Purging, .. }) if !is_in_undo => {}
                // Other deletions are not affected.
                result @ (Ok(_) | Err(RunsError::Damaged { .. })) => {
                    self.0.remove(&deletion.id);
                    damage = result.err().or(damage);
                    continue;
                }
                Err(error) => return Err(error.into()),
            }
            if is_purged(&deletion.tenant, *self.0.entry(deletion.id).or_insert(now_ms)) {
                let change = LifecycleChange::Complete(deletion.id);
                catalog.change_lifecycle(change).await.map_err(RetentionError::Deletion)?;
                tracing::info!(tenant = %deletion.tenant, id = format!("{:016x}", deletion.id), "completed a deletion");
            }
        }
        damage.map_or(Ok(()), |error| Err(error.into()))
    }
}
