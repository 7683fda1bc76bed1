//! Takes whole blocks, runs and aggregates out of the catalog.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster_state::{Block, ClusterState, Limits};
use model::{BlockId, TenantId};
use runs::{AggregatesChange, Edit, RunsError};
use stdx::event;

use super::{BLOCKS_PER_CHANGE, Retention, RetentionError, has_retention};
use crate::replaced::due_ms;
use crate::{TenantPlan, records};

impl Retention {
    /// Carries out the plans of all tenants, as far as they need no job.
    pub(super) async fn remove_due(&mut self, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        let default_limit = state.lifecycle.default_limit();
        if !has_retention(state, Limits::default()) && default_limit.is_none() {
            return Ok(());
        }
        let overflow = self.planner(state, now_ms).overflow().await?;
        for tenant in self.planner(state, now_ms).tenants() {
            let plan = self.planner(state, now_ms).plan_whole_files(&tenant, &overflow).await?;
            match self.carry_out(state, &tenant, plan, now_ms).await {
                // Something has changed since the plan. The next check sees the result.
                Err(RetentionError::Runs(RunsError::Gone(_))) => {}
                Err(RetentionError::Runs(RunsError::Held)) => return Ok(()),
                result => result?,
            }
        }
        if let Some(limit) = default_limit.filter(|_| overflow.removes_history()) {
            records::note_reached(&self.bucket, state.cluster_id, limit.bytes()).await?;
        }
        Ok(())
    }

    async fn carry_out(
        &mut self,
        state: &ClusterState,
        tenant: &TenantId,
        plan: TenantPlan,
        now_ms: i64,
    ) -> Result<(), RetentionError> {
        for error in &plan.damaged {
            tracing::warn!(%error, "retention skips a manifest");
        }
        // No file is deleted within the deletion delay, so an undo stays possible for that long.
        let due_ms = due_ms(now_ms, self.settings.deletion_delay);
        for record in plan.given_up.iter().filter(|record| record.at_ms <= due_ms) {
            self.editor.release(state.cluster_id, record, record.at_ms).await?;
        }
        for part in plan.blocks.chunks(BLOCKS_PER_CHANGE) {
            self.remove_blocks(part, now_ms).await?;
        }
        let edit = Edit { tenant: tenant.clone(), is_by_retention: true, ..Edit::default() };
        if !plan.runs.is_empty() {
            self.commit(Edit { removed: plan.runs, ..edit.clone() }).await?;
        }
        for (period, expected) in plan.aggregates {
            let change =
                AggregatesChange { period, expected: Some(expected), new: None, dropped_days: BTreeSet::new() };
            self.commit(Edit { aggregates: Some(change), expires_aggregates: true, ..edit.clone() }).await?;
        }
        Ok(())
    }

    async fn commit(&mut self, edit: Edit) -> Result<(), RetentionError> {
        self.term.saved_sequence = None;
        self.editor.commit(&*self.catalog, &edit).await?;
        self.metrics.removed_blocks.inc_by(edit.removed.len() as u64);
        tracing::info!(name: event::REMOVAL, tenant = %edit.tenant, runs = edit.removed.len(), "removed runs beyond the retention; their files are deleted later");
        Ok(())
    }

    async fn remove_blocks(&mut self, blocks: &[(BlockId, Arc<Block>)], now_ms: i64) -> Result<(), RetentionError> {
        self.term.is_clean = false;
        let (newest, _) = self.catalog.leading().await.ok_or(RunsError::NotLeader)?;
        // The records come first: without them, the files would stay if this process ended now.
        self.editor.record_blocks(&newest, now_ms, blocks).await?;
        let ids = blocks.iter().map(|(id, _)| *id).collect();
        self.catalog.remove(ids).await.map_err(RetentionError::Catalog)?;
        self.metrics.removed_blocks.inc_by(blocks.len() as u64);
        tracing::info!(name: event::REMOVAL, blocks = blocks.len(), "removed blocks beyond the retention; their files are deleted later");
        Ok(())
    }
}
