//! Completes deletions when no shard and no object has their samples.

use std::collections::BTreeSet;
use std::sync::Arc;

use bucket::Listed;
use cluster_state::{ClusterState, Deletion, LifecycleChange};
use runs::{RunFile, RunsError};
use series::QueryError;
use stdx::event;

use super::{Retention, RetentionError};
use crate::deletions::{Stage, progress};
use crate::records::Records;
use crate::replaced::due_ms;

/// A deletion whose samples are only in files outside the catalog.
pub(super) struct Purge {
    /// The time in ms of the last removal that may have its samples, as far as this leader has seen.
    since_ms: i64,
    /// The keys of the files that nothing named at that time. They are of jobs and imports that run, or were interrupted.
    unlisted: BTreeSet<String>,
}

impl Retention {
    pub(super) async fn complete_deletions(
        &mut self,
        state: &ClusterState,
        records: &Records,
    ) -> Result<(), RetentionError> {
        let deletions = &state.lifecycle.deletions;
        self.term.purges.retain(|id, _| deletions.iter().any(|deletion| deletion.id == *id));
        let mut result = Ok(());
        for deletion in deletions.iter().filter(|deletion| deletion.has_begun) {
            match self.purge(deletion, state, records).await {
                // Other deletions are not affected.
                damage @ Err(RetentionError::Runs(RunsError::Damaged { .. })) => {
                    self.term.purges.remove(&deletion.id);
                    result = damage;
                }
                other => other?,
            }
        }
        result
    }

    /// Takes the next step of a deletion. `earlier` is the state from before the removals were read.
    async fn purge(
        &mut self,
        deletion: &Arc<Deletion>,
        earlier: &ClusterState,
        records: &Records,
    ) -> Result<(), RetentionError> {
        let tenant = &deletion.tenant;
        // A shard drops samples after their block is in the catalog, so the state is read second.
        let shipped_before_ms = self.catalog.oldest_in_shards_ms(earlier, tenant);
        let Some((state, now_ms)) = self.catalog.leading().await else { return Ok(()) };
        let manifests = self.editor.manifests();
        // Compaction also writes the files again that could be brought back.
        let is_in_undo = self.removals.removed.of_tenant(tenant).iter().any(|record| record.removed.may_have(deletion));
        if is_in_undo || progress(deletion, &state, manifests, shipped_before_ms).await?.stage != Stage::Purging {
            self.term.purges.remove(&deletion.id);
            return Ok(());
        }
        // Queries that read an earlier catalog end within the delay.
        let due_ms = due_ms(now_ms, self.settings.deletion_delay);
        if let Some(purge) = self.term.purges.get_mut(&deletion.id) {
            // The clock may have been ahead.
            purge.since_ms = purge.since_ms.min(now_ms);
            let has_blocks = records.removed.values().any(|it| it.at_ms <= purge.since_ms && it.tenant == *tenant);
            if purge.since_ms > due_ms || has_blocks || self.removals.has_any(tenant, purge.since_ms) {
                return Ok(());
            }
        }
        let Some(mut files) = self.removals.unlisted_files(manifests, &state, tenant).await? else { return Ok(()) };
        let Some(purge) = self.term.purges.get(&deletion.id) else {
            let unlisted = files.into_iter().map(|file| file.key).collect();
            self.term.purges.insert(deletion.id, Purge { since_ms: now_ms, unlisted });
            return Ok(());
        };
        files.retain(|file| purge.unlisted.contains(&file.key));
        // A repair of the catalog would list these files, and bring the samples back.
        let keys = self.keys_with_samples(deletion, files).await?;
        let id = format!("{:016x}", deletion.id);
        if keys.is_empty() {
            let change = LifecycleChange::Complete(deletion.id);
            self.catalog.change_lifecycle(change).await.map_err(RetentionError::Deletion)?;
            tracing::info!(name: event::REMOVAL, %tenant, id, "completed a deletion");
        } else {
            tracing::info!(%tenant, id, files = keys.len(), "a deletion removes the files of interrupted jobs");
            self.editor.abandon(state.cluster_id, tenant, keys, now_ms).await?;
            self.term.purges.insert(deletion.id, Purge { since_ms: now_ms, unlisted: BTreeSet::new() });
        }
        Ok(())
    }

    /// The keys of those files that may have samples of a deletion.
    async fn keys_with_samples(&self, deletion: &Deletion, files: Vec<Listed>) -> Result<Vec<String>, RetentionError> {
        let mut keys = Vec::new();
        for Listed { key, size_bytes, .. } in files {
            let may_have = match RunFile::describe(&self.bucket, &key, size_bytes, 0).await {
                Ok(file) => deletion.selectors.iter().any(|selector| file.may_match(&selector.0, deletion.range)),
                Err(QueryError::Corrupt(_)) => true,
                Err(error) => return Err(RetentionError::Unlisted(error)),
            };
            keys.extend(may_have.then_some(key));
        }
        Ok(keys)
    }
}
