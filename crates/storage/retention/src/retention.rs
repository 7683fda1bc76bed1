//! Removes blocks and runs from the catalog, and deletes their files later.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bucket::{BlockKeys, Bucket, BucketError, delete_block};
use cluster_state::{Block, ClusterState};
use futures::future::try_join_all;
use model::{BlockId, TenantId};
use runs::{AggregatesChange, Edit, Editor, LeaderCatalog, RunsError, SavedCatalog};
use stdx::{ByteSize, Classified, Clock, ErrorClass, Instant};
use telemetry::Registry;
use tokio::sync::watch;
use transport::RpcError;

use crate::Limits;
use crate::deletions::Purging;
use crate::limits::Beyond;
use crate::metrics::Metrics;
use crate::records::{self, Records};
use crate::replaced::{Removals, due_ms};
use crate::sweep::Sweep;

/// The longest pause between two checks.
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// How soon a change of runs is saved in the bucket. A saved version also shows if meta loses changes.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// How many blocks are removed from the catalog in one change.
const BLOCKS_PER_CHANGE: usize = 1000;
/// How many requests are sent to the bucket at once.
pub(crate) const REQUESTS: usize = 16;
/// The interval of warnings about blocks that wait for a confirmation.
const WARNING_INTERVAL: Duration = Duration::from_secs(3600);
/// How often the whole bucket is listed, to find files of interrupted uploads.
const SWEEP_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// Why blocks could not be removed or deleted.
#[derive(Debug, thiserror::Error)]
pub enum RetentionError {
    /// A request to the bucket failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The catalog could not be changed.
    #[error("remove blocks from the catalog: {0}")]
    Catalog(#[source] RpcError),
    /// A deletion could not be begun or completed.
    #[error("change a deletion: {0}")]
    Deletion(#[source] RpcError),
    /// Runs could not be read or changed.
    #[error(transparent)]
    Runs(#[from] RunsError),
}

impl Classified for RetentionError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Bucket(error) => error.class(),
            Self::Catalog(error) | Self::Deletion(error) => error.class(),
            Self::Runs(error) => error.class(),
        }
    }
}

/// Keeps blocks and runs within limits, and deletes those that have left the catalog.
pub struct Retention {
    catalog: Arc<dyn LeaderCatalog>,
    bucket: Bucket,
    editor: Editor,
    limits: watch::Receiver<Limits>,
    /// How long files are kept after they have left the catalog, for queries that read an earlier version of it.
    delay: Duration,
    clock: Clock,
    metrics: Metrics,
    /// Whether there may be removed blocks whose files still exist.
    has_removed: bool,
    removals: Removals,
    purging: Purging,
    /// The sequence number of the catalog of runs that this leader has saved last.
    saved_sequence: Option<u64>,
    warned: Option<Instant>,
    swept: Option<Instant>,
}

impl Retention {
    /// Keeps `catalog` within `limits`, and deletes files from the bucket of `editor` `delay` after they have left it.
    pub fn new(
        catalog: Arc<dyn LeaderCatalog>,
        editor: Editor,
        limits: watch::Receiver<Limits>,
        delay: Duration,
        clock: Clock,
        registry: &Registry,
    ) -> Self {
        let metrics = Metrics::register(registry);
        let bucket = editor.manifests().bucket().clone();
        Self {
            catalog,
            bucket,
            editor,
            limits,
            delay,
            clock,
            metrics,
            has_removed: true,
            removals: Removals::default(),
            purging: Purging::default(),
            saved_sequence: None,
            warned: None,
            swept: None,
        }
    }

    /// Checks the limits again and again while this node is the leader of meta. Never returns.
    pub async fn run(mut self) {
        let mut checked = self.clock.now();
        loop {
            let limits = *self.limits.borrow();
            let pause = limits.time.map_or(LONGEST_PAUSE, |time| time / 10).min(self.delay / 4);
            let pause = pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
            tokio::select! {
                () = self.clock.sleep(pause.min(SAVE_INTERVAL)) => {}
                // A shorter limit may need a shorter pause.
                Ok(()) = self.limits.changed() => continue,
            }
            let Some((state, now_ms)) = self.catalog.leading().await else {
                // The next leader has its own figures.
                self.metrics.unconfirmed_blocks.set(0);
                self.metrics.unknown_blocks.set(0);
                self.has_removed = true;
                self.saved_sequence = None;
                self.warned = None;
                self.swept = None;
                self.purging = Purging::default();
                continue;
            };
            let result = if self.clock.now().duration_since(checked) >= pause {
                checked = self.clock.now();
                self.check(&state, now_ms).await
            } else if state.runs.history.sequence > 0 {
                self.save(&state).await
            } else {
                Ok(())
            };
            if let Err(error) = result {
                self.metrics.failures.inc();
                tracing::warn!(
                    error = stdx::error_chain(&error),
                    "can't save the catalog or delete blocks; trying again"
                );
            }
        }
    }

    /// Saves the references to runs in the bucket, if they have changed.
    async fn save(&mut self, state: &ClusterState) -> Result<(), RetentionError> {
        let sequence = Some(state.runs.history.sequence);
        if self.saved_sequence != sequence {
            SavedCatalog::save(&self.bucket, state).await?;
            self.has_removed = true;
            self.saved_sequence = sequence;
        }
        Ok(())
    }

    /// Removes the blocks beyond the limits, and deletes those that were removed long enough ago.
    ///
    /// # Errors
    /// If a request fails. The next call continues.
    pub async fn check(&mut self, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        let limits = *self.limits.borrow();
        let sequence = state.runs.history.sequence;
        let sweeps = (limits.is_set() || sequence > 0)
            && self.swept.is_none_or(|swept| self.clock.now().duration_since(swept) >= SWEEP_INTERVAL);
        let is_idle = !limits.is_set() && !self.has_removed && state.lifecycle.deletions.is_empty();
        if is_idle && self.saved_sequence == Some(sequence) && !sweeps {
            return Ok(());
        }
        // Nothing is deleted before the bucket alone has all samples without it.
        self.save(state).await?;
        let records = Records::read(&self.bucket, state.cluster_id).await?;
        self.removals.update(&self.bucket, state.cluster_id).await?;
        self.has_removed = !records.removed.is_empty() || !self.removals.is_empty();
        // The limits apply even if some files can't be deleted.
        let deleted = self.delete_removed(&records, state, now_ms).await;
        let may_delete = self.apply_limits(limits, &records, state, now_ms).await?;
        // `state` lacks the manifests that were written just now.
        if sweeps && self.saved_sequence == Some(sequence) {
            self.sweep(state, &records, may_delete, now_ms).await?;
        }
        // Queries that read an earlier catalog end within the delay.
        let due_ms = due_ms(now_ms, self.delay);
        let unlisted = self.removals.oldest_unlisted(self.editor.manifests(), state).await?;
        let is_purged = |tenant: &TenantId, up_to_ms: i64| {
            let mut removed = records.removed.values();
            up_to_ms <= due_ms
                && !self.removals.has_any(tenant, up_to_ms)
                && unlisted.get(tenant).is_none_or(|at_ms| *at_ms > up_to_ms)
                && !removed.any(|it| it.at_ms <= up_to_ms && it.tenant == *tenant)
        };
        self.purging.advance(&*self.catalog, self.editor.manifests(), state, now_ms, is_purged).await?;
        deleted
    }

    /// Removes what is beyond the limits. Returns whether there are limits, and they are confirmed.
    async fn apply_limits(
        &mut self,
        limits: Limits,
        records: &Records,
        state: &ClusterState,
        now_ms: i64,
    ) -> Result<bool, RetentionError> {
        let beyond = match limits.is_set() {
            true => limits.beyond(state, self.editor.manifests(), now_ms).await?,
            false => Beyond::default(),
        };
        let unconfirmed = if records.is_confirmed { 0 } else { beyond.count() };
        self.metrics.unconfirmed_blocks.set(unconfirmed as i64);
        if unconfirmed > 0 {
            self.warn_unconfirmed(&beyond, limits);
        } else if limits.is_set() {
            // Without a confirmation, nothing was there before the limits that would be lost.
            match (records.is_adopting, state.adopted_before_ms) {
                // The catalog does not have all adopted blocks yet.
                (true, None) => return Ok(false),
                (true, Some(_)) => records::confirm(&self.bucket, state.cluster_id).await?,
                (false, _) if !records.is_confirmed => records::confirm_own(&self.bucket, state.cluster_id).await?,
                (false, _) => {}
            }
            self.remove(state.cluster_id, beyond.blocks, now_ms).await?;
            for (tenant, removed) in beyond.runs {
                self.remove_runs(Edit { tenant, removed, ..Edit::default() }).await?;
            }
            for (tenant, period, expected) in beyond.aggregates {
                let expected = Some(expected);
                let aggregates = Some(AggregatesChange { period, expected, new: None, dropped_days: BTreeSet::new() });
                self.remove_runs(Edit { tenant, aggregates, ..Edit::default() }).await?;
            }
        }
        Ok(unconfirmed == 0 && limits.is_set())
    }

    async fn remove_runs(&mut self, edit: Edit) -> Result<(), RetentionError> {
        self.saved_sequence = None;
        match self.editor.commit(&*self.catalog, &edit).await {
            // Compaction has just replaced one of them. The next check sees the result.
            Err(RunsError::Gone(_)) => return Ok(()),
            result => result?,
        }
        self.metrics.removed_blocks.inc_by(edit.removed.len() as u64);
        tracing::info!(tenant = %edit.tenant, runs = edit.removed.len(), "removed runs beyond the retention; their files are deleted later");
        Ok(())
    }

    async fn remove(
        &mut self,
        cluster_id: u128,
        beyond: BTreeMap<BlockId, Arc<Block>>,
        now_ms: i64,
    ) -> Result<(), RetentionError> {
        let beyond: Vec<(BlockId, Arc<Block>)> = beyond.into_iter().collect();
        for part in beyond.chunks(BLOCKS_PER_CHANGE) {
            self.has_removed = true;
            // The record comes first: without it, the files would stay if this process ended now.
            let record = |(id, block): &(BlockId, Arc<Block>)| {
                let bucket = self.bucket.clone();
                let id = *id;
                let block = block.clone();
                async move { records::record(&bucket, cluster_id, now_ms, id, &block).await }
            };
            for some in part.chunks(REQUESTS) {
                try_join_all(some.iter().map(record)).await?;
            }
            let ids = part.iter().map(|(id, _)| *id).collect();
            self.catalog.remove(ids).await.map_err(RetentionError::Catalog)?;
            self.metrics.removed_blocks.inc_by(part.len() as u64);
            tracing::info!(blocks = part.len(), "removed blocks beyond the retention; their files are deleted later");
        }
        Ok(())
    }

    /// Deletes the files of blocks and runs that were removed long enough ago.
    async fn delete_removed(
        &mut self,
        records: &Records,
        state: &ClusterState,
        now_ms: i64,
    ) -> Result<(), RetentionError> {
        let due_ms = due_ms(now_ms, self.delay);
        let is_due = |at_ms: i64| at_ms <= due_ms;
        let delete = |(id, removed): (&BlockId, &records::Removed)| {
            let bucket = self.bucket.clone();
            let keys = removed.pack.map_or_else(|| BlockKeys::new(&removed.tenant, *id), BlockKeys::pack);
            let records = removed.keys.clone();
            // The block may have been added again, or its removal may have failed.
            let is_listed = state.blocks.contains_key(id);
            async move {
                if !is_listed {
                    delete_block(&bucket, &keys).await?;
                }
                for record in records {
                    bucket.delete(&record).await?;
                }
                Ok::<_, BucketError>(u64::from(!is_listed))
            }
        };
        // A pack is deleted with its last block. Until then, records keep its other blocks out of a rebuilt catalog.
        let recent = records.removed.values().filter(|removed| !is_due(removed.at_ms)).map(|removed| removed.pack);
        let listed = state.blocks.values().map(|block| BlockKeys::pack_of(&block.key));
        let needed: BTreeSet<BlockId> =
            listed.chain(recent).flatten().chain(self.removals.packs_after(due_ms)).collect();
        let waits = |id, pack: Option<BlockId>| {
            !state.blocks.contains_key(id) && pack.is_some_and(|pack| needed.contains(&pack))
        };
        let due = records.removed.iter().filter(|(id, removed)| is_due(removed.at_ms) && !waits(*id, removed.pack));
        let due: Vec<_> = due.collect();
        for some in due.chunks(REQUESTS) {
            let deleted = try_join_all(some.iter().copied().map(delete)).await?;
            self.metrics.deleted_blocks.inc_by(deleted.iter().sum());
        }
        let deleted = self.removals.delete_due(self.editor.manifests(), state, due_ms, &needed).await?;
        self.metrics.deleted_blocks.inc_by(deleted);
        Ok(())
    }

    fn warn_unconfirmed(&mut self, beyond: &Beyond, limits: Limits) {
        let now = self.clock.now();
        if self.warned.is_some_and(|warned| now.duration_since(warned) < WARNING_INTERVAL) {
            return;
        }
        self.warned = Some(now);
        tracing::warn!(
            retention = %limits,
            blocks = beyond.count(),
            size = %ByteSize(beyond.size_bytes()),
            bucket = self.bucket.url(),
            "blocks are beyond the retention; they are deleted once `ringwood ctl retention confirm` allows it"
        );
    }

    /// Deletes the files of interrupted jobs, and with `of_blocks` those of interrupted uploads.
    async fn sweep(
        &mut self,
        state: &ClusterState,
        records: &Records,
        of_blocks: bool,
        now_ms: i64,
    ) -> Result<(), RetentionError> {
        if of_blocks {
            let listed = self.bucket.list(BlockKeys::FOLDER).await?;
            let removed = records.removed.keys().copied().chain(self.removals.blocks()).collect();
            let sweep = Sweep::of(&listed, state, &removed, now_ms);
            for key in &sweep.abandoned {
                self.bucket.delete(key).await?;
                self.metrics.deleted_files.inc();
            }
            self.metrics.unknown_blocks.set(sweep.unknown_blocks as i64);
        }
        self.swept = Some(self.clock.now());
        self.metrics.deleted_files.inc_by(self.removals.sweep(self.editor.manifests(), state, now_ms).await?);
        Ok(())
    }
}
