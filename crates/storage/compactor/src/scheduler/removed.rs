//! The part of the scheduler in the undo: jobs remove nothing during a hold, and deletions reach the removed data.

use std::sync::Arc;

use cluster_state::ClusterState;
use runs::{Edit, Filter, RemovedRecord, RemovedRecords, RunsError};

use super::Scheduler;
use super::board::Board;
use crate::job::Job;
use crate::plan::{PLANNED_JOBS, Planner};

impl Scheduler {
    /// The time by which jobs judge the ages of days.
    pub(super) fn expiry_ms(&self, state: &ClusterState) -> i64 {
        let is_held = state.lifecycle.retention.as_ref().is_some_and(|retention| retention.is_held());
        if is_held { Filter::HELD_MS } else { *self.env.expiry_ms.borrow() }
    }

    /// The jobs that apply deletions to removed data.
    pub(super) async fn plan_removed(&self, planner: &Planner, removed: &mut RemovedRecords) -> Vec<Job> {
        if !has_begun_deletions(&planner.state) {
            *removed = RemovedRecords::default();
        } else if let Err(error) = self.update_removed(planner, removed).await {
            let message = format!("apply deletions to removed data: {}", stdx::error_chain(&error));
            self.with_board(|board| board.note_failure(message, self.env.clock.now()));
            return Vec::new();
        }
        removed.iter().flat_map(|record| planner.removed_jobs(&record.removed)).take(PLANNED_JOBS).collect()
    }

    /// Reads the records, and gives up those with a file that a job has found damaged. An undo would leave them out, and the deletion
    /// would not be completed as long as they exist.
    async fn update_removed(&self, planner: &Planner, removed: &mut RemovedRecords) -> Result<(), RunsError> {
        let editor = &self.env.editor;
        let unreadable = self.with_board(Board::take_unreadable_removed).unwrap_or_default();
        removed.update(editor.manifests().bucket(), &planner.state).await?;
        let is_damaged = |record: &&Arc<RemovedRecord>| record.removed.ids().any(|id| unreadable.contains(&id));
        let damaged: Vec<_> = removed.iter().filter(is_damaged).cloned().collect();
        for record in &damaged {
            editor.release(planner.state.cluster_id, record, planner.now_ms).await?;
            tracing::warn!(
                tenant = %record.removed.tenant,
                record = record.key,
                "a deletion of series can't rewrite removed data with a damaged file, so their undo ends"
            );
        }
        if !damaged.is_empty() {
            removed.update(editor.manifests().bucket(), &planner.state).await?;
        }
        Ok(())
    }

    /// Makes the edit of a job: in the catalog, or in the records of removed data that have its inputs.
    pub(super) async fn commit_edit(
        &self,
        job: &Job,
        mut edit: Edit,
        removed: &mut RemovedRecords,
    ) -> Result<(), RunsError> {
        let editor = &self.env.editor;
        let (state, now_ms) = self.env.catalog.leading().await.ok_or(RunsError::NotLeader)?;
        edit.note_retention(&job.filter);
        let is_outdated = || {
            self.expiry_ms(&state) == Filter::HELD_MS || state.lifecycle.retention_of(&job.tenant) != job.filter.policy
        };
        if edit.is_by_retention && is_outdated() {
            return Err(RunsError::Held);
        }
        editor.check_not_abandoned(&edit).await?;
        let mut result = editor.commit(&*self.env.catalog, &edit).await;
        // The catalog has no run with the id of a removed one.
        if matches!(result, Err(RunsError::Gone(_))) && job.filter.policy.is_none() && !removed.is_empty() {
            removed.update(editor.manifests().bucket(), &state).await?;
            for record in removed.of_tenant(&job.tenant) {
                if editor.edit_record(state.cluster_id, record, &edit, now_ms).await? {
                    result = Ok(());
                }
            }
        }
        result
    }
}

fn has_begun_deletions(state: &ClusterState) -> bool {
    state.lifecycle.deletions.iter().any(|deletion| deletion.has_begun)
}
