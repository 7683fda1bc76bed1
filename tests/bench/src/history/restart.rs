//! Measures a restart with a large catalog of blocks that are not merged yet.

use std::time::Duration;

use anyhow::Context;
use block::BlockOrigin;
use bucket::BlockKeys;
use cluster_state::{Block, CatalogMend};
use model::{BlockId, ShardId, TenantId, TimeRange, Timestamp};
use stdx::Clock;

use super::Bench;
use super::cluster::Cluster;
use super::loading::empty;
use super::past::WINDOW_MS;
use crate::harness::{MIB, Memory, Table};

const SHARDS: u64 = 64;
const TENANTS: u64 = 25;
/// As many as `ctl` sends at once.
const BLOCKS_PER_REQUEST: usize = 1000;

/// Lists blocks in the catalog of a new cluster, kills all its processes, and starts them. The bucket does not have the blocks.
pub(super) async fn print(bench: &Bench<'_>, now_ms: i64) -> anyhow::Result<()> {
    let folder = bench.folder.join("restart");
    let count = bench.flags.unmerged_blocks;
    let clock = Clock::system();
    empty(&folder)?;
    let cluster = Cluster::start(bench, &folder, &["--compaction.enabled=false"]).await?;
    let client = cluster.connect().await;
    for first in (0..count).step_by(BLOCKS_PER_REQUEST) {
        let blocks = (first..count)
            .take(BLOCKS_PER_REQUEST)
            .map(|number| entry(number, now_ms))
            .collect::<anyhow::Result<_>>()?;
        client.meta().mend_catalog(&CatalogMend { blocks, ..CatalogMend::default() }, Duration::from_secs(60)).await?;
    }
    client.end().await;
    for ingester in &cluster.ingesters.servers {
        ingester.wait_until_idle().await?;
    }
    println!("\n## restart: {count} blocks that are not merged");
    let table = Table::new("until ready", &["s", "CPU s", "peak MiB of one"]);
    let row = |name, time: Duration, cpu_ms: f64, peak_bytes: f64| {
        table.row(name, [time.as_secs_f64(), cpu_ms / 1000.0, peak_bytes / MIB].map(|value| format!("{value:.1}")));
    };
    drop(cluster.ingesters);
    let start = clock.now();
    let cluster = Cluster::with_store(bench, &folder, cluster.store, &[]).await?;
    let restarted = clock.now();
    let cpu_ms = cluster.ingesters.cpu_ms()?;
    let querier = cluster.start_querier(1, &[]).await?;
    row("three ingesters at once", restarted - start, cpu_ms, cluster.ingesters.servers[0].bytes(Memory::Peak)?);
    row("a querier", clock.now() - restarted, querier.cpu_ms()?, querier.bytes(Memory::Peak)?);
    drop((querier, cluster));
    Ok(std::fs::remove_dir_all(folder)?)
}

/// Each window has a block of each shard and tenant. The last one ends before `now_ms`.
fn entry(number: u64, now_ms: i64) -> anyhow::Result<(BlockId, Block)> {
    let age = number / (SHARDS * TENANTS);
    let tenant = TenantId::new(&format!("tenant-{}", number / SHARDS % TENANTS)).context("invalid tenant")?;
    let end_ms = (now_ms / WINDOW_MS - age.cast_signed()) * WINDOW_MS;
    let shard = ShardId((1 + number % SHARDS).try_into()?);
    let cut = (end_ms / WINDOW_MS).cast_unsigned();
    let id = BlockOrigin { cluster_id: 1, tenant: tenant.clone(), shard, cut }.block_id(end_ms);
    let block = Block {
        key: BlockKeys::new(&tenant, id).file(&format!("{:032x}.rwb", id.0)),
        tenant,
        shard,
        cut,
        range: TimeRange::new(Timestamp(end_ms - WINDOW_MS), Timestamp(end_ms)),
        offset_bytes: 0,
        size_bytes: 180_000,
        hash: id.0,
        series_count: 1500,
        sample_count: 360_000,
        added_version: 0,
    };
    Ok((id, block))
}
