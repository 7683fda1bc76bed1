//! Adds the results of a day to a cluster unless it has them, and reads them back.

use std::sync::Arc;

use anyhow::{Context, Result};
use api::rfc3339;
use block::BlockOrigin;
use bucket::{Bucket, BucketConfig};
use cluster_state::{CatalogMend, NO_SHARD, day_of};
use compactor::Verdict;
use ctl::{Cluster, entry_of, repair_catalog};
use head::CutContents;
use import::Target;
use ingester::BuiltBlock;
use model::TenantId;
use read_back::{Comparison, Content, Expected};
use runs::RunFile;
use stdx::{CpuPool, Rng};
use telemetry::Registry;

/// The key of a block while it is only in memory.
const KEY: &str = "results";

/// The cluster that gets the results.
pub(super) struct Store {
    pub(super) cluster: Cluster,
    pub(super) target: Target,
    pub(super) tenant: TenantId,
    pub(super) cpu: CpuPool,
}

/// What has become of the results.
#[derive(Default)]
pub(super) struct Written {
    pub(super) blocks: usize,
    /// The samples that a query returns, and did not return before.
    pub(super) samples: u64,
    /// The samples that it returned before.
    pub(super) known: u64,
    /// What it returns of all results.
    pub(super) comparison: Comparison,
}

impl Store {
    /// Adds the results of a day, which usually fit into one block. Returns whether it has added all of their blocks, and a query
    /// returns all of their samples.
    pub(super) async fn add(&self, contents: &CutContents, written: &mut Written) -> Result<bool> {
        let feature_level = self.cluster.state().await?.feature_level;
        let blocks = ingester::build_blocks(contents.series()?, feature_level).context("build the blocks")?;
        let mut are_all_added = true;
        for block in blocks {
            are_all_added &= self.add_block(block, contents, written).await?;
        }
        Ok(are_all_added)
    }

    /// Adds a block if a query lacks some of its samples. Returns whether it has added it, and a query returns all of its samples.
    async fn add_block(&self, block: BuiltBlock, contents: &CutContents, written: &mut Written) -> Result<bool> {
        let Target { destination, clock, .. } = &self.target;
        let BuiltBlock { parts, summary } = block;
        let memory =
            Bucket::open(BucketConfig::new("memory://"), clock.clone(), &Rng::from_entropy(), &Registry::new())?;
        memory.upload(KEY, &parts).await?;
        let files = [Arc::new(RunFile::new(KEY.to_owned(), &summary, String::new()..=String::new()))];
        let expected = Expected { bucket: &memory, files: &files, content: Content::Samples };
        let mut before = self.compare(&expected).await?;
        let verdict = destination.verdict(&self.tenant, day_of(summary.range.start())).await?;
        if verdict == Verdict::BeyondRetention {
            before.expired += std::mem::take(&mut before.missing);
        }
        written.known += before.present;
        if before.missing.samples == 0 {
            written.comparison += before;
            return Ok(false);
        }
        let cluster_id = self.cluster.state().await?.cluster_id;
        // A number of its own for each block. The id of a block derives from it.
        let cut = clock.wall_ms().unsigned_abs() * 1000 + written.blocks as u64 % 1000;
        let origin = BlockOrigin { cluster_id, tenant: self.tenant.clone(), shard: NO_SHARD, cut };
        let id = origin.block_id(contents.end_ms);
        let uploaded = bucket::upload_block(destination.bucket(), id, &origin, summary, &parts).await;
        let uploaded = uploaded.context("write a block")?;
        destination.hold_default_limit().await.context("put the default size limit on hold")?;
        repair_catalog(&self.cluster, CatalogMend { blocks: vec![entry_of(&uploaded)], ..CatalogMend::default() })
            .await?;
        let after = self.compare(&expected).await?;
        let samples = after.present.saturating_sub(before.present);
        let from = rfc3339(summary.range.start());
        println!("{from}: {samples} samples of {} series in {}", summary.series_count, uploaded.key);
        let is_complete = after.present == after.total();
        written.blocks += 1;
        written.samples += samples;
        written.comparison += after;
        Ok(is_complete)
    }

    async fn compare(&self, expected: &Expected<'_>) -> Result<Comparison> {
        let read_back = self.target.read_back(&self.tenant, &self.cpu).await?;
        read_back.compare(expected).await.context("compare the results with the cluster")
    }
}
