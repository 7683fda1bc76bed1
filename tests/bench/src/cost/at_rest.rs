//! Measures the bytes per sample in long-term storage, index included.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use http_client::Method;
use runs::Manifest;
use stdx::Clock;

use super::report::Report;
use super::systems::Systems;
use crate::harness::{Blocks, Client, Layout, Polling, System, files_below};

pub(super) async fn measure(systems: &Systems<'_>, report: &mut Report) -> anyhow::Result<()> {
    let mut all = Vec::new();
    for system in &systems.all {
        all.push(stored(system).await.context(system.layout.name())?);
    }
    report.ratios("at rest, bytes per sample", 3, all.iter().map(Blocks::bytes_per_sample));
    report.plain("at rest, samples", all.iter().map(|blocks| blocks.samples));
    ensure!(all.iter().all(|blocks| blocks.samples > 0), "a system has no blocks to measure");
    Ok(())
}

async fn stored(system: &System<'_>) -> anyhow::Result<Blocks> {
    let own_folder = &system.servers[0].folder;
    match system.layout {
        Layout::Prometheus | Layout::Agent => {
            // Its first block is due after three hours. A snapshot has the head as a block.
            system.client().send(Method::POST, "/api/v1/admin/tsdb/snapshot", Bytes::new()).await?;
            Blocks::below(&own_folder.join("snapshots"))
        }
        Layout::Victoria => merged_parts(system.client()).await,
        Layout::OneProcess => in_bucket(&own_folder.join("bucket")),
        Layout::Cluster(_) => in_bucket(&system.folder.join("bucket")),
    }
}

/// The runs in the newest manifest of Ringwood, or its blocks if none are merged yet.
fn in_bucket(bucket: &Path) -> anyhow::Result<Blocks> {
    let manifests = files_below(bucket).filter(|file| file.extension().is_some_and(|ending| ending == "manifest"));
    // Their names are ULIDs, which sort by time.
    let Some(newest) = manifests.max() else { return Blocks::below(bucket) };
    let bytes = std::fs::read(&newest).with_context(|| format!("read {}", newest.display()))?;
    let runs = Manifest::decode(&bytes)?.runs;
    Ok(Blocks {
        samples: runs.iter().map(|run| run.sample_count()).sum(),
        bytes: runs.iter().map(|run| run.size_bytes()).sum(),
    })
}

/// The parts of VictoriaMetrics on disk, after it has merged them.
async fn merged_parts(client: &Client) -> anyhow::Result<Blocks> {
    client.get("/internal/force_flush").await?;
    client.get("/internal/force_merge").await?;
    // It caches its metrics for a second.
    Clock::system().sleep(Duration::from_secs(2)).await;
    let is_merged = async || Ok(client.metrics().await?.sum("vm_active_force_merges")? == 0.0);
    Polling::each_second_for(1800).until("the parts are merged", is_merged).await?;
    let metrics = client.metrics().await?;
    let value = |name: &str, kind: &str| metrics.sum(&format!("{name}{{type=\"{kind}\"}}")).map(|sum| sum as u64);
    let mut parts = Blocks { samples: 0, bytes: value("vm_data_size_bytes", "indexdb/file")? };
    for kind in ["storage/small", "storage/big"] {
        parts.samples += value("vm_rows", kind)?;
        parts.bytes += value("vm_data_size_bytes", kind)?;
    }
    Ok(parts)
}
