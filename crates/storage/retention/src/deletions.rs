//! Begins deletions when they are due, and tells how far they are.

use std::sync::Arc;

use cluster_state::{ClusterState, Deletion, LifecycleChange};
use runs::{Filter, LeaderCatalog, Manifests, RunsError};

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
