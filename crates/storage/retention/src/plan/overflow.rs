//! Finds what the default size limit removes. Unlike all other retention, that depends on the data of all tenants.

use std::collections::BTreeSet;

use model::{BlockId, Timestamp};
use runs::{RemovedRecord, RemovedRecords, RunsError};

use super::{Planner, Stored};
use crate::default_limit::history_bytes;

/// What does not fit into the default size limit.
#[derive(Default)]
pub(crate) struct Overflow {
    /// The [`Stored::age_order`] of the newest file that is removed. All older files of all tenants are removed too.
    newest: Option<(Timestamp, BlockId)>,
    /// The keys of the records of removed data that give way to the history.
    given_up: BTreeSet<String>,
}

impl Overflow {
    pub(super) async fn of(planner: &Planner<'_>) -> Result<Self, RunsError> {
        let Some(limit) = planner.lifecycle.default_limit() else { return Ok(Self::default()) };
        let mut overflow = Self::default();
        let mut kept_bytes = history_bytes(planner.state);
        if kept_bytes > limit.bytes() {
            let mut files = readable_files(planner).await?;
            files.sort_by_cached_key(Stored::age_order);
            // What a damaged manifest lists does not count, so that less is removed.
            kept_bytes = files.iter().map(Stored::size_bytes).sum();
            for file in files {
                if kept_bytes <= limit.bytes() {
                    break;
                }
                kept_bytes -= file.size_bytes();
                overflow.newest = Some(file.age_order());
            }
        }
        for record in RemovedRecords::oldest_first(planner.removed.iter()).into_iter().rev() {
            kept_bytes = kept_bytes.saturating_add(record.removed.size_bytes());
            if kept_bytes > limit.bytes() {
                overflow.given_up.insert(record.key.clone());
            }
        }
        Ok(overflow)
    }

    /// Whether the history exceeds the limit.
    pub(crate) fn removes_history(&self) -> bool {
        self.newest.is_some()
    }

    /// Whether a file may be removed whose samples begin at `start` or later.
    pub(super) fn reaches(&self, start: Timestamp) -> bool {
        self.newest.is_some_and(|(end, _)| start <= end)
    }

    pub(super) fn removes(&self, file: &Stored) -> bool {
        self.newest.is_some_and(|newest| file.age_order() <= newest)
    }

    pub(super) fn gives_up(&self, record: &RemovedRecord) -> bool {
        self.given_up.contains(&record.key)
    }
}

/// The blocks, runs and aggregates of all tenants, except for those of damaged manifests.
async fn readable_files(planner: &Planner<'_>) -> Result<Vec<Stored>, RunsError> {
    let mut files: Vec<_> = planner.state.blocks.iter().map(|(id, block)| Stored::Block(*id, block.clone())).collect();
    let references: Vec<_> = planner.state.runs.manifests().collect();
    for reference in references {
        match planner.manifests.load(reference).await {
            Ok(manifest) => files.extend(Stored::of(reference.period(), &manifest)),
            // The plan of the manifest's tenant reports the damage.
            Err(RunsError::Damaged { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(files)
}
