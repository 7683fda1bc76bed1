//! Cuts and ships blocks: each window becomes one block per tenant in the bucket, exactly once.
//!
//! The leader does this, and the next leader can repeat every step: a cut has a number and is made once, the ids of its blocks
//! derive from it, the store keeps the first upload of an id, the catalog accepts a cut once, and `Shipped` drops only data
//! that are in both.

mod cuts;
mod relief;
mod rewind;
mod uploads;

use std::collections::HashMap;
use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use block::{BlockMeta, BlockOrigin, BlockSummary, BlockWriter, ChunkRef, Parts, TimesRef, WriteError};
use bucket::{Bucket, BucketConfig, BucketError, Scratch, Uploaded};
use bytes::Bytes;
use cluster_state::{Client, PROTECTED_HISTORY, SMALL_TENANTS};
use head::{CutContents, Selected};
use model::ShardId;
use prost::Message;
use proto::entry::entry::Entry as Command;
use proto::{entry, meta as wire};
use shard::ShardView;
use stdx::{Clock, CpuPool, Disk, Rng};
use tokio::sync::Semaphore;
use transport::RpcError;

use self::cuts::CutSchedule;
use self::relief::Relief;
use self::rewind::Rewinds;
use self::uploads::Uploads;
use crate::budget::MemoryBudget;
use crate::growth::Reports;
use crate::metrics::Metrics;
use crate::quotas::Quotas;
use crate::replica::Replica;
use crate::time::ClusterTime;

/// How often to check whether a step is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The longest pause after failures.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// The timeout for adding blocks to the catalog.
const CATALOG_LIMIT: Duration = Duration::from_secs(30);
/// Blocks are built in parts of the size in which they are uploaded.
const PART_BYTES: usize = BucketConfig::PART_BYTES;
/// How many cuts a node ships at once. All its shards cut at the same time, and each holds memory until it is uploaded.
pub(crate) const CONCURRENT_CUTS: usize = 4;

/// Cuts and ships the blocks of replicas. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Shipper {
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
    /// These three tell when a shard has to free memory, and which of its series have ended.
    pub(crate) budget: MemoryBudget,
    pub(crate) reports: Reports,
    pub(crate) quotas: Quotas,
}

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
enum ShipError {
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

impl Shipper {
    /// Cuts and ships blocks when they are due and this node leads. Never returns.
    pub(crate) async fn run(self, replica: Arc<Replica>) {
        let mut backoff = stdx::Backoff::new(CHECK_INTERVAL, LONGEST_PAUSE, self.rng.fork());
        let mut schedule = CutSchedule::default();
        let mut rewinds = Rewinds::default();
        let mut relief = Relief::default();
        loop {
            self.clock.sleep_about(self.rng.duration(CHECK_INTERVAL / 2, CHECK_INTERVAL)).await;
            if !replica.leads() {
                schedule.note_follower();
                continue;
            }
            match self.step(&replica, &mut schedule, &mut rewinds, &mut relief).await {
                Ok(()) => backoff.reset(),
                Err(error) => {
                    if let ShipError::Segment(damaged) = &error {
                        replica.damage.report(&damaged.to_string());
                    }
                    self.metrics.ship_failures.inc();
                    let pause = backoff.next_pause();
                    tracing::warn!(shard = %replica.shard, %error, ?pause, "shipping has to wait");
                    self.clock.sleep(pause).await;
                }
            }
        }
    }

    /// Takes all steps that are due now.
    async fn step(
        &self,
        replica: &Replica,
        schedule: &mut CutSchedule,
        rewinds: &mut Rewinds,
        relief: &mut Relief,
    ) -> Result<(), ShipError> {
        // A window that is cut too early can't be reopened.
        if self.time.known_ms().is_none() {
            return Ok(());
        }
        self.handle_future(replica, rewinds).await?;
        let (_, view) = replica.group.view().await;
        let (wall_ms, now) = (self.clock.wall_ms(), self.clock.now());
        if let Some(cut) = schedule.due(&view, wall_ms, now)
            && !schedule.awaits_backlogs(now)
        {
            let shares_granules = self.client.state().feature_level >= record::SHARED_GRANULES;
            propose(replica, Command::Cut(entry::Cut { shares_granules, ..cut })).await?;
            schedule.note_cut(self.clock.now());
            self.metrics.cuts.inc();
        }
        let (_, view) = replica.group.view().await;
        let unshipped: Vec<(u64, i64)> = view.unshipped_cuts().collect();
        for (cut, end_ms) in unshipped {
            self.ship(replica, &view, cut, end_ms).await?;
        }
        // The view would keep the memory that the next steps free.
        drop(view);
        self.defer_to_catalog(replica).await?;
        self.drop_old(replica).await?;
        self.relieve(replica, relief).await
    }

    /// A shard that never dropped data reports that it holds the complete history. If the shard was reset, or its cluster
    /// adopted the blocks of another one, older data are only in the catalog: this records it in the shard's state.
    async fn defer_to_catalog(&self, replica: &Replica) -> Result<(), ShipError> {
        let (_, view) = replica.group.view().await;
        let (held_from_ms, _) = view.held_from();
        let (last_cut, cut) = view.last_cuts();
        if held_from_ms != i64::MIN {
            return Ok(());
        }
        let state = self.client.state();
        // If the shard has cut nothing yet, the blocks with its number are from before its reset.
        let earlier_ms = (last_cut == 0).then(|| state.shipped_until_ms(replica.shard)).flatten();
        // Queriers of the previous release learn only from the shards that there are adopted runs.
        let adopted_ms = state.adopted_before_ms.filter(|_| state.feature_level < PROTECTED_HISTORY);
        let Some(drop_before_ms) = earlier_ms.max(adopted_ms) else { return Ok(()) };
        let catalog_version = state.version;
        propose(replica, Command::Shipped(self.shipped(cut, catalog_version, drop_before_ms))).await
    }

    async fn ship(&self, replica: &Replica, view: &ShardView, cut: u64, end_ms: i64) -> Result<(), ShipError> {
        let turn = self.turns.acquire().await.expect("the semaphore is never closed");
        let state = self.client.state();
        let mut uploads = Uploads::new(&self.bucket, &state.blocks, state.feature_level >= SMALL_TENANTS);
        for contents in view.cut_contents(cut)? {
            let origin =
                BlockOrigin { cluster_id: self.cluster_id, tenant: contents.tenant.clone(), shard: replica.shard, cut };
            let id = origin.block_id(contents.end_ms);
            let scratch = Scratch::new(self.disk.clone(), self.folder.join(format!("block-{}.tmp", replica.shard)));
            let (parts, summary) = self.building.run(move || build_in_scratch(&contents, scratch)).await?;
            uploads.add(BlockMeta::new(id, origin, summary), parts).await?;
        }
        let mut blocks = Vec::new();
        for uploaded in uploads.finish().await? {
            let bytes = uploaded.meta.summary.size_bytes;
            self.metrics.shipped_blocks.inc();
            self.metrics.shipped_bytes.inc_by(bytes);
            tracing::info!(shard = %replica.shard, cut, block = %uploaded.meta.id, bytes, "block shipped");
            blocks.push(catalog_entry(&uploaded));
        }
        drop(turn);
        if stdx::bug_injected("drop before the catalog knows") {
            let catalog_version = self.client.state().version;
            let drop_before_ms = self.drop_before(view).min(end_ms);
            propose(replica, Command::Shipped(self.shipped(cut, catalog_version, drop_before_ms))).await?;
        }
        let request = wire::AddBlocksRequest { shard: replica.shard.0, cut, blocks };
        let catalog_version = self.client.add_blocks(request, CATALOG_LIMIT).await?;
        let drop_before_ms = self.drop_before(view).min(end_ms);
        propose(replica, Command::Shipped(self.shipped(cut, catalog_version, drop_before_ms))).await?;
        Ok(())
    }

    /// Drops shipped data at the end of the local retention. Shipping a cut does that too, but a shard may have no cuts for
    /// long.
    async fn drop_old(&self, replica: &Replica) -> Result<(), ShipError> {
        let (_, view) = replica.group.view().await;
        let (_, last_shipped) = view.last_cuts();
        let window_ms = view.limits().window_ms;
        let drop_before_ms = self.drop_before(&view).min(view.cut_end_ms().unwrap_or(i64::MIN));
        let retained_from_ms = view.retained_from_ms();
        let waits = view.unshipped_cuts().next().is_some();
        let is_due = retained_from_ms == i64::MIN || drop_before_ms.saturating_sub(retained_from_ms) >= window_ms;
        if last_shipped == 0 || waits || !is_due || !view.has_closed_before(drop_before_ms) {
            return Ok(());
        }
        let catalog_version = match stdx::bug_injected("drop by an old catalog") {
            true => self.client.state().version,
            false => self.version_with_cut(replica.shard, last_shipped).await?,
        };
        propose(replica, Command::Shipped(self.shipped(last_shipped, catalog_version, drop_before_ms))).await
    }

    /// A version of the catalog that has the blocks of a shipped cut. This node's own version may be older than the blocks, in
    /// particular if another node has shipped them.
    async fn version_with_cut(&self, shard: ShardId, cut: u64) -> Result<u64, RpcError> {
        self.client.add_blocks(wire::AddBlocksRequest { shard: shard.0, cut, blocks: Vec::new() }, CATALOG_LIMIT).await
    }

    fn shipped(&self, cut: u64, catalog_version: u64, drop_before_ms: i64) -> entry::Shipped {
        let level = self.client.state().feature_level;
        let keep_uncut = level >= record::PUSH_OPTIONS;
        let drop_around_unshipped = level >= record::BACKLOGS;
        let keep_after_cut = level >= record::REWINDS;
        let keep_alive_timed = level >= record::TIME_GROUPS;
        entry::Shipped {
            cut,
            catalog_version,
            drop_before_ms,
            keep_uncut,
            drop_around_unshipped,
            keep_after_cut,
            keep_alive_timed,
            keep_exposed_timed: level >= record::OLD_SCRAPED_SAMPLES,
            early: None,
        }
    }

    /// The time in ms before which data are dropped from this node once they are in the bucket: the start of a window.
    fn drop_before(&self, view: &ShardView) -> i64 {
        let window_ms = view.limits().window_ms;
        (self.clock.wall_ms() - self.retention_ms).div_euclid(window_ms) * window_ms
    }
}

/// Builds a block in memory from the [series](CutContents::series) of one tenant of a cut.
///
/// # Errors
/// If they exceed a limit of the format.
pub fn build_block(series: impl Iterator<Item = Selected>) -> Result<(Vec<Bytes>, BlockSummary), WriteError> {
    write_block(series, Parts::new(PART_BYTES)).map(|(parts, summary)| (parts.finish(), summary))
}

/// Like [`build_block`], but a large block is in a file.
fn build_in_scratch(contents: &CutContents, scratch: Scratch) -> Result<(Vec<Bytes>, BlockSummary), ShipError> {
    let (scratch, summary) = write_block(contents.series()?, scratch)?;
    Ok((scratch.finish().map_err(WriteError::from)?, summary))
}

fn write_block<W: Write>(series: impl Iterator<Item = Selected>, out: W) -> Result<(W, BlockSummary), WriteError> {
    let mut writer = BlockWriter::new(out)?;
    let mut columns: HashMap<u64, TimesRef> = HashMap::new();
    for series in series {
        let mut chunks = Vec::with_capacity(series.chunks.len());
        for chunk in &series.chunks {
            let times = match columns.get(&chunk.times_id) {
                Some(times) => *times,
                None => *columns.entry(chunk.times_id).or_insert(writer.add_times(&chunk.times)?),
            };
            chunks.push(ChunkRef { times, bytes: &chunk.chunk });
        }
        writer.add_series(&series.labels, &chunks)?;
    }
    writer.finish()
}

fn catalog_entry(uploaded: &Uploaded) -> wire::Block {
    let BlockMeta { id, origin, summary, .. } = &uploaded.meta;
    wire::Block {
        id: Bytes::copy_from_slice(&id.0.to_be_bytes()),
        tenant: origin.tenant.as_str().to_owned(),
        shard: origin.shard.0,
        cut: origin.cut,
        min_time_ms: summary.range.start().as_ms(),
        max_time_ms: summary.range.end().as_ms() - 1,
        key: uploaded.key.clone(),
        offset_bytes: uploaded.offset_bytes,
        size_bytes: summary.size_bytes,
        hash: Bytes::copy_from_slice(&summary.hash.to_be_bytes()),
        series_count: summary.series_count,
        sample_count: summary.sample_count,
        added_version: 0,
    }
}

async fn propose(replica: &Replica, command: Command) -> Result<(), ShipError> {
    let bytes = Bytes::from(entry::Entry { entry: Some(command) }.encode_to_vec());
    replica.group.propose(bytes).await?;
    Ok(())
}
