//! What all steps of shipping share: their services, their error, and the entries that they propose.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use block::WriteError;
use bucket::{Bucket, BucketError};
use bytes::Bytes;
use cluster_state::Client;
use model::ShardId;
use prost::Message;
use proto::entry::entry::Entry as Command;
use proto::{entry, meta as wire};
use stdx::{Clock, CpuPool, Disk, Rng};
use tokio::sync::Semaphore;
use transport::RpcError;

use crate::memory::budget::MemoryBudget;
use crate::memory::report::Reports;
use crate::metrics::Metrics;
use crate::quotas::Quotas;
use crate::replica::Replica;
use crate::time::ClusterTime;

/// The timeout for adding blocks to the catalog.
pub(super) const CATALOG_LIMIT: Duration = Duration::from_secs(30);
/// How many cuts a node ships at once. All its shards cut at the same time, and each holds memory until it is uploaded.
pub(crate) const CONCURRENT_CUTS: usize = 4;

/// What a node needs to cut and ship the blocks of its replicas. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ShipEnv {
    pub(crate) bucket: Bucket,
    pub(crate) client: Client,
    pub(crate) cluster_id: u128,
    /// How long data stay on this node once they are in the bucket, in ms.
    pub(crate) retention_ms: i64,
    /// The pool that builds blocks.
    pub(crate) building: CpuPool,
    /// Has [`CONCURRENT_CUTS`] permits.
    pub(crate) turns: Arc<Semaphore>,
    pub(crate) disk: Arc<dyn Disk>,
    /// The folder for the scratch files of large blocks.
    pub(crate) folder: PathBuf,
    pub(crate) clock: Clock,
    pub(crate) time: ClusterTime,
    pub(crate) rng: Rng,
    pub(crate) metrics: Metrics,
    /// Tells when a shard has to free memory.
    pub(crate) budget: MemoryBudget,
    /// Tells how many series of a shard have ended.
    pub(crate) reports: Reports,
    /// Tells what ends the series of each tenant.
    pub(crate) quotas: Quotas,
}

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ShipError {
    #[error(transparent)]
    Rpc(#[from] RpcError),
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error(transparent)]
    Segment(#[from] head::SegmentError),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl From<consensus::ProposeError> for ShipError {
    fn from(error: consensus::ProposeError) -> Self {
        Self::Rpc(error.into())
    }
}

impl ShipEnv {
    /// A version of the catalog that has the blocks of a shipped cut. This node's own version may be older than the blocks, in
    /// particular if another node has shipped them.
    pub(super) async fn version_with_cut(&self, shard: ShardId, cut: u64) -> Result<u64, RpcError> {
        self.client.add_blocks(wire::AddBlocksRequest { shard: shard.0, cut, blocks: Vec::new() }, CATALOG_LIMIT).await
    }

    pub(super) fn shipped(&self, cut: u64, catalog_version: u64, drop_before_ms: i64) -> entry::Shipped {
        entry::Shipped {
            cut,
            catalog_version,
            drop_before_ms,
            keep_uncut: true,
            drop_around_unshipped: true,
            keep_after_cut: true,
            keep_alive_timed: true,
            keep_exposed_timed: true,
            early: None,
        }
    }
}

pub(super) async fn propose(replica: &Replica, command: Command) -> Result<(), ShipError> {
    let bytes = Bytes::from(entry::Entry { entry: Some(command) }.encode_to_vec());
    replica.group.propose(bytes).await?;
    Ok(())
}
