//! Tells the failure of a job from the end of its inputs.
//!
//! Retention removes data without regard to jobs, and deletes their files after a delay. A job that has waited or run for longer
//! finds its inputs missing, or its new files, once a deletion has taken them for those of an interrupted job.

use std::collections::BTreeSet;

use model::BlockId;
use runs::{RemovedRecords, RunsError};

use super::Scheduler;
use super::board::Failure;
use crate::job::{Job, Origin};

impl Scheduler {
    /// Reports the failure of a job, unless the job could not have been committed anyway.
    pub(super) async fn fail(&self, job: &Job, failure: Failure, removed: &mut RemovedRecords) {
        let listed = self.listed_ids(job, removed).await;
        // If that can't be told, the failure counts.
        if listed.is_ok_and(|listed| job.held_ids().any(|id| !listed.contains(&id))) {
            tracing::info!(%job, "a compaction job has ended, because retention has removed its inputs");
        } else {
            self.with_board(|board| board.fail(job, failure, self.env.clock.now()));
        }
    }

    /// The ids of the blocks, runs and aggregates that are listed now where the inputs of a job were.
    async fn listed_ids(&self, job: &Job, removed: &mut RemovedRecords) -> Result<BTreeSet<BlockId>, RunsError> {
        let (state, _) = self.env.catalog.leading().await.ok_or(RunsError::NotLeader)?;
        let manifests = self.env.editor.manifests();
        if job.origin == Origin::Removed {
            removed.update(manifests.bucket(), &state).await?;
            return Ok(removed.of_tenant(&job.tenant).iter().flat_map(|record| record.removed.ids()).collect());
        }
        let mut ids: BTreeSet<BlockId> = job.held_ids().filter(|id| state.blocks.contains_key(id)).collect();
        for manifest in self.load_manifests(&state, job).await? {
            ids.extend(manifest.runs.iter().map(|run| run.id));
            ids.extend(manifest.aggregates.as_ref().map(|aggregates| aggregates.id));
        }
        Ok(ids)
    }
}
