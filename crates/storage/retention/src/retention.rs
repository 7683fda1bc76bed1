//! Removes blocks from the catalog, and deletes their files later.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bucket::{BlockKeys, Bucket, BucketError, delete_block};
use cluster_state::{Block, ClusterState};
use futures::future::{BoxFuture, try_join_all};
use model::BlockId;
use stdx::{ByteSize, Clock, Instant};
use telemetry::Registry;
use tokio::sync::watch;

use crate::Limits;
use crate::metrics::Metrics;
use crate::records::{self, Records};
use crate::sweep::Sweep;

/// How long the files of a removed block are kept, for queries that read an older version of the catalog.
const KEPT: Duration = Duration::from_secs(3600);
/// The longest pause between two checks.
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// How many blocks are removed from the catalog in one change.
const BLOCKS_PER_CHANGE: usize = 1000;
/// How many requests are sent to the bucket at once.
const REQUESTS: usize = 16;
/// The interval of warnings about blocks that wait for a confirmation.
const WARNING_INTERVAL: Duration = Duration::from_secs(3600);
/// How often the whole bucket is listed, to find files of interrupted uploads.
const SWEEP_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// The catalog of blocks.
pub trait Catalog: Send + Sync {
    /// The newest state, and the cluster's time in ms. `None` if this node is not the leader of meta, or does not know the time.
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>>;

    /// Removes blocks from the catalog.
    fn remove(&self, blocks: Vec<BlockId>) -> BoxFuture<'_, Result<(), String>>;
}

/// Why blocks could not be removed or deleted.
#[derive(Debug, thiserror::Error)]
pub enum RetentionError {
    /// A request to the bucket failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The catalog could not be changed.
    #[error("remove blocks from the catalog: {0}")]
    Catalog(String),
}

/// Keeps the blocks within limits.
pub struct Retention {
    catalog: Arc<dyn Catalog>,
    bucket: Bucket,
    limits: watch::Receiver<Limits>,
    clock: Clock,
    metrics: Metrics,
    /// Whether there may be removed blocks whose files still exist.
    has_removed: bool,
    warned: Option<Instant>,
    swept: Option<Instant>,
}

impl Retention {
    /// Keeps the blocks of `catalog`, whose files are in `bucket`, within `limits`.
    pub fn new(
        catalog: Arc<dyn Catalog>,
        bucket: Bucket,
        limits: watch::Receiver<Limits>,
        clock: Clock,
        registry: &Registry,
    ) -> Self {
        let metrics = Metrics::register(registry);
        Self { catalog, bucket, limits, clock, metrics, has_removed: true, warned: None, swept: None }
    }

    /// Checks the limits again and again while this node is the leader of meta. Never returns.
    pub async fn run(mut self) {
        loop {
            let limits = *self.limits.borrow();
            let pause = limits.time.map_or(LONGEST_PAUSE, |time| time / 10);
            tokio::select! {
                () = self.clock.sleep(pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE)) => {}
                // A shorter limit may need a shorter pause.
                Ok(()) = self.limits.changed() => continue,
            }
            let Some((state, now_ms)) = self.catalog.leading().await else {
                // The next leader has its own figures.
                self.metrics.unconfirmed_blocks.set(0);
                self.metrics.unknown_blocks.set(0);
                (self.has_removed, self.warned, self.swept) = (true, None, None);
                continue;
            };
            if let Err(error) = self.check(&state, now_ms).await {
                self.metrics.failures.inc();
                tracing::warn!(
                    error = stdx::error_chain(&error),
                    "can't delete blocks beyond the retention; trying again"
                );
            }
        }
    }

    /// Removes the blocks beyond the limits, and deletes those that were removed long enough ago.
    ///
    /// # Errors
    /// If a request fails. The next call continues.
    pub async fn check(&mut self, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        let limits = *self.limits.borrow();
        if !limits.is_set() && !self.has_removed {
            return Ok(());
        }
        let records = Records::read(&self.bucket, state.cluster_id).await?;
        self.has_removed = !records.removed.is_empty();
        self.delete_removed(&records, state, now_ms).await?;
        let beyond = limits.beyond(&state.blocks, now_ms);
        let unconfirmed = if records.is_confirmed { 0 } else { beyond.len() };
        self.metrics.unconfirmed_blocks.set(unconfirmed as i64);
        if unconfirmed > 0 {
            self.warn_unconfirmed(&beyond, limits);
        } else if limits.is_set() {
            // Without a confirmation, nothing was there before the limits that would be lost.
            match (records.is_adopting, state.adopted_before_ms) {
                // The catalog does not have all adopted blocks yet.
                (true, None) => return Ok(()),
                (true, Some(_)) => records::confirm(&self.bucket, state.cluster_id).await?,
                (false, _) if !records.is_confirmed => records::confirm_own(&self.bucket, state.cluster_id).await?,
                (false, _) => {}
            }
            self.remove(state.cluster_id, beyond, now_ms).await?;
            self.sweep(state, &records, now_ms).await?;
        }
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
                let (bucket, id, block) = (self.bucket.clone(), *id, block.clone());
                async move { records::record(&bucket, cluster_id, (now_ms, id, &block)).await }
            };
            for some in part.chunks(REQUESTS) {
                try_join_all(some.iter().map(record)).await?;
            }
            let ids = part.iter().map(|(id, _)| *id).collect();
            self.catalog.remove(ids).await.map_err(RetentionError::Catalog)?;
            self.metrics.removed_blocks.inc_by(part.len() as u64);
            tracing::info!(
                blocks = part.len(),
                "removed blocks beyond the retention; their files are deleted in an hour"
            );
        }
        Ok(())
    }

    /// Deletes the files of blocks that were removed long enough ago.
    async fn delete_removed(&self, records: &Records, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        let is_due = |at_ms: i64| now_ms.saturating_sub(at_ms) >= KEPT.as_millis() as i64;
        let delete = |(id, removed): (&BlockId, &records::Removed)| {
            let (bucket, keys) = (
                self.bucket.clone(),
                removed.pack.map_or_else(|| BlockKeys::new(&removed.tenant, *id), BlockKeys::pack),
            );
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
        let needed: BTreeSet<BlockId> = listed.chain(recent).flatten().collect();
        let waits = |id, pack: Option<BlockId>| {
            !state.blocks.contains_key(id) && pack.is_some_and(|pack| needed.contains(&pack))
        };
        let due = records.removed.iter().filter(|(id, removed)| is_due(removed.at_ms) && !waits(*id, removed.pack));
        let due: Vec<_> = due.collect();
        for some in due.chunks(REQUESTS) {
            let deleted = try_join_all(some.iter().copied().map(delete)).await?;
            self.metrics.deleted_blocks.inc_by(deleted.iter().sum());
        }
        Ok(())
    }

    fn warn_unconfirmed(&mut self, beyond: &BTreeMap<BlockId, Arc<Block>>, limits: Limits) {
        let now = self.clock.now();
        if self.warned.is_some_and(|warned| now.duration_since(warned) < WARNING_INTERVAL) {
            return;
        }
        self.warned = Some(now);
        let bytes = beyond.values().map(|block| block.size_bytes).sum();
        tracing::warn!(
            retention = %limits,
            blocks = beyond.len(),
            size = %ByteSize(bytes),
            bucket = self.bucket.url(),
            "blocks are beyond the retention; they are deleted once `ringwood ctl retention confirm` allows it"
        );
    }

    /// Once a day, deletes the files of interrupted uploads.
    async fn sweep(&mut self, state: &ClusterState, records: &Records, now_ms: i64) -> Result<(), RetentionError> {
        let now = self.clock.now();
        if self.swept.is_some_and(|swept| now.duration_since(swept) < SWEEP_INTERVAL) {
            return Ok(());
        }
        let listed = self.bucket.list(BlockKeys::FOLDER).await?;
        let sweep = Sweep::of(&listed, state, records, now_ms);
        for key in &sweep.abandoned {
            self.bucket.delete(key).await?;
            self.metrics.deleted_files.inc();
        }
        self.metrics.unknown_blocks.set(sweep.unknown_blocks as i64);
        self.swept = Some(now);
        Ok(())
    }
}
