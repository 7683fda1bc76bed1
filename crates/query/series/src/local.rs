//! Replicas of shards in the process of the reader, which it can read without requests.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{ShardId, TenantId};

use crate::{Consistency, Select, SeriesStream, ShardPart, ShardWork};

/// The replicas of this process.
pub trait LocalShards: Send + Sync {
    /// Whether there is an intact replica of a shard.
    fn has(&self, shard: ShardId) -> bool;

    /// Waits until the replica of a shard is as new as the consistency requires. `None` if there is none, or it lags behind.
    fn open(&self, shard: ShardId, consistency: Consistency) -> BoxFuture<'_, Option<Arc<dyn LocalShard>>>;
}

/// A replica that was new enough when it was opened.
pub trait LocalShard: Send + Sync {
    /// The version of the catalog whose deletions the reader must know.
    fn deletions_version(&self) -> u64;

    /// The highest number of a move of a slot that the replica had taken part in when it was opened.
    fn last_move(&self) -> u64;

    /// Selects series from what the replica has applied.
    fn select<'a>(&'a self, tenant: &'a TenantId, select: &'a Select) -> BoxFuture<'a, LocalSelection>;

    /// Works on the series of a selection. `None` if some samples of the range may only be in blocks or can't be read, or the work
    /// needs more than `limit_bytes`.
    fn work<'a>(
        &'a self,
        tenant: &'a TenantId,
        select: &'a Select,
        work: &'a ShardWork,
        limit_bytes: u64,
    ) -> BoxFuture<'a, Option<ShardPart>>;
}

/// The answer of a replica to a selection.
pub struct LocalSelection {
    /// Earlier samples may only be in blocks, in ms.
    pub held_from_ms: i64,
    /// The first version of the catalog that lists these blocks.
    pub catalog_version: u64,
    /// The series, which are not charged to any budget; `None` if it is known that there are none.
    pub series: Option<SeriesStream>,
}
