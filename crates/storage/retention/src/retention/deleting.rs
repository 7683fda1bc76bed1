//! Ends the undo of removed data, and deletes files.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bucket::{BlockKeys, BucketError, delete_block};
use cluster_state::ClusterState;
use futures::future::try_join_all;
use model::{BlockId, Timestamp};
use runs::{RemovedRecord, RemovedRecords};
use stdx::ByteSize;

use super::{REQUESTS, Retention, RetentionError};
use crate::discard::is_undoing;
use crate::records::{self, Records};
use crate::replaced::due_ms;
use crate::sweep::Sweep;

/// Removed data give way while the disk of a bucket has less free space than this fraction of its size,
const RESERVE_FRACTION: u64 = 10;
/// and less than this.
const RESERVE: ByteSize = ByteSize::gib(10);

impl Retention {
    /// Gives up the removed data whose time is over. The next check deletes their files. `elapsed` is the time since `now_ms`.
    pub(super) async fn end_undo(
        &mut self,
        state: &ClusterState,
        now_ms: i64,
        elapsed: Duration,
    ) -> Result<(), RetentionError> {
        // With a slow bucket, a record may have been written since the check began.
        let latest_ms = Timestamp(now_ms).saturating_add(elapsed).as_ms();
        for record in self.overdue_records(now_ms) {
            // No file is deleted before it is as old as the deletion delay.
            self.editor.release(state.cluster_id, &record, record.written_ms().min(latest_ms)).await?;
        }
        Ok(())
    }

    pub(super) fn overdue_records(&self, now_ms: i64) -> Vec<Arc<RemovedRecord>> {
        let due_ms = due_ms(now_ms, self.settings.undo_period.max(self.settings.deletion_delay));
        self.removals.removed.iter().filter(|record| record.at_ms <= due_ms).cloned().collect()
    }

    /// How many bytes the disk of a bucket in a folder lacks of its reserve.
    pub(super) fn lacking_bytes(&self) -> Result<u64, RetentionError> {
        let Some(folder) = bucket::folder_of(self.bucket.url()) else { return Ok(0) };
        let disk = rustix::fs::statvfs(folder).map_err(|error| RetentionError::Disk(error.into()))?;
        let reserve_bytes = (disk.f_blocks.saturating_mul(disk.f_frsize) / RESERVE_FRACTION).min(RESERVE.bytes());
        Ok(reserve_bytes.saturating_sub(disk.f_bavail.saturating_mul(disk.f_frsize)))
    }

    /// Gives up as many of the oldest removed data as the disk needs, also during a hold.
    pub(super) async fn free_disk(&mut self, state: &ClusterState, now_ms: i64) -> Result<(), RetentionError> {
        if self.removals.removed.is_empty() || is_undoing(state) {
            return Ok(());
        }
        self.give_way(state, self.lacking_bytes()?, now_ms).await
    }

    pub(super) async fn give_way(
        &mut self,
        state: &ClusterState,
        lacking_bytes: u64,
        now_ms: i64,
    ) -> Result<(), RetentionError> {
        // Queries may still read the others, so that giving them up would free nothing yet.
        let due_ms = due_ms(now_ms, self.settings.deletion_delay);
        let due = RemovedRecords::oldest_first(self.removals.removed.iter().filter(|record| record.at_ms <= due_ms));
        let mut freed_bytes = 0;
        for record in due {
            if freed_bytes >= lacking_bytes {
                break;
            }
            if self.editor.release(state.cluster_id, &record, record.at_ms).await.is_err() {
                // The disk may have no room for the removal until the record is gone.
                self.bucket.delete(&record.key).await?;
                self.editor.release(state.cluster_id, &record, record.at_ms).await?;
            }
            freed_bytes += record.removed.size_bytes();
        }
        if freed_bytes > 0 {
            let size = ByteSize(freed_bytes).rounded();
            tracing::warn!(%size, bucket = self.bucket.url(), "the disk of the bucket is nearly full; removed data are deleted before their undo period ends");
            self.term.checked = None;
        }
        Ok(())
    }

    /// Deletes the files of blocks and runs that were removed long enough ago.
    pub(super) async fn delete_removed(
        &mut self,
        records: &Records,
        state: &ClusterState,
        now_ms: i64,
    ) -> Result<(), RetentionError> {
        // The files of a record that has just ended may be on their way back.
        if is_undoing(state) {
            return Ok(());
        }
        let due_ms = due_ms(now_ms, self.settings.deletion_delay);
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

    /// Deletes the files of interrupted jobs, and with `of_blocks` those of interrupted uploads.
    pub(super) async fn sweep(
        &mut self,
        state: &ClusterState,
        records: &Records,
        of_blocks: bool,
        now_ms: i64,
    ) -> Result<(), RetentionError> {
        // The store dates its objects by its own clock. The time that this check has noted shows how far the cluster's clock is ahead.
        let noted = Records::read(&self.bucket, state.cluster_id).await?.times;
        let Some(ahead_ms) = noted.iter().map(|it| it.believed_ms.saturating_sub(it.modified_ms)).max() else {
            return Ok(());
        };
        let store_ms = now_ms.saturating_sub(ahead_ms.max(0));
        if of_blocks {
            let listed = self.bucket.list(BlockKeys::FOLDER).await?;
            let removed = records.removed.keys().copied().chain(self.removals.blocks()).collect();
            let sweep = Sweep::of(&listed, state, &removed, store_ms);
            for key in &sweep.abandoned {
                self.bucket.delete(key).await?;
                self.metrics.deleted_files.inc();
            }
            self.metrics.unknown_blocks.set(sweep.unknown_blocks as i64);
        }
        self.term.swept = Some(self.clock.now());
        self.metrics.deleted_files.inc_by(self.removals.sweep(self.editor.manifests(), state, store_ms).await?);
        Ok(())
    }
}
