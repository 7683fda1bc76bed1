//! Frees a store that takes no more objects. All other steps of retention write before they delete.

use std::collections::BTreeMap;

use cluster_state::ClusterState;
use stdx::{ByteSize, event};

use super::{Retention, RetentionError};
use crate::Discarder;
use crate::discard::is_undoing;
use crate::records::Records;
use crate::replaced::due_ms;
use crate::time::Observation;

impl Retention {
    /// Deletes the removed data whose time is over.
    pub(super) async fn make_room(&mut self, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        let bucket = self.bucket.clone();
        let records = Records::read(&bucket, state.cluster_id).await?;
        self.removals.update(&bucket, state).await?;
        let mut overdue = self.overdue_records(now_ms);
        let due_ms = due_ms(now_ms, self.settings.deletion_delay);
        overdue.retain(|record| record.written_ms() <= due_ms);
        let is_held = records.is_held || state.lifecycle.retention.as_ref().is_none_or(|retention| retention.is_held());
        let seen = Observation { bucket: &bucket, state, noted: &records.times, now: self.clock.now(), now_ms };
        if overdue.is_empty() || is_held || is_undoing(state) || !self.term.time.is_credible(seen).await? {
            return Ok(());
        }
        let catalog = &*self.catalog;
        let discarder = Discarder { editor: &self.editor, catalog, remove_blocks: &|ids| catalog.remove(ids) };
        self.metrics.deleted_blocks.inc_by(discarder.removed(&overdue).await?);
        let size = ByteSize(overdue.iter().map(|record| record.removed.size_bytes()).sum()).rounded();
        tracing::warn!(name: event::REMOVAL, %size, "the bucket takes no objects; deleted removed data whose undo period is over");
        self.term.checked = None;
        Ok(())
    }

    /// Deletes what has been due for the undo period, but could not be removed. Until then, a longer retention keeps it.
    pub(super) async fn discard_stuck(&mut self, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        let now = self.clock.now();
        let planner = self.planner(state, now_ms);
        let overflow = planner.overflow().await?;
        let mut stuck = BTreeMap::new();
        let mut plans = Vec::new();
        for tenant in planner.tenants() {
            let mut plan = planner.plan_whole_files(&tenant, &overflow).await?;
            plan.retain_whole(|id| {
                let since = self.term.stuck.get(&id).copied().unwrap_or(now);
                stuck.insert(id, since);
                now.duration_since(since) >= self.settings.undo_period
            });
            let size_bytes: u64 = plan.whole_files().map(|(_, size_bytes)| size_bytes).sum();
            plans.extend((size_bytes > 0).then_some((tenant, plan, ByteSize(size_bytes).rounded())));
        }
        if self.term.stuck.is_empty() && !stuck.is_empty() {
            tracing::warn!(
                name: event::LIMIT,
                "the bucket is full, so data beyond the retention stay for the undo period; `ringwood ctl retention end-undo` deletes them now"
            );
        }
        self.term.stuck = stuck;
        let catalog = &*self.catalog;
        let discarder = Discarder { editor: &self.editor, catalog, remove_blocks: &|ids| catalog.remove(ids) };
        for (tenant, plan, size) in plans {
            discarder.due(state, &tenant, &plan).await?;
            self.metrics.removed_blocks.inc_by((plan.blocks.len() + plan.runs.len()) as u64);
            tracing::warn!(name: event::REMOVAL, %tenant, %size, "the bucket is full; deleted data that were beyond the retention for the undo period");
            self.term.checked = None;
        }
        Ok(())
    }
}
