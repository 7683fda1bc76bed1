//! Loads a data set into a cluster, or adds what is new since the last run.

use std::path::Path;

use anyhow::{Context, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::cluster::Cluster;
use super::data::{DAY_MS, DataSet, HOUR_MS, MINUTE_MS, Timeline};
use super::past::{self, WINDOW_MS};
use super::{Bench, progress};
use crate::harness::{bytes_below, files_below};

/// The default local retention: so much is written to the shards, and the rest as blocks.
const RECENT_MS: i64 = 6 * HOUR_MS;
/// Shards refuse samples that are much older.
const LONGEST_PAUSE_MS: i64 = 6 * DAY_MS;
/// The scrapes of this time are sent at once.
const BATCH_MS: i64 = 10 * MINUTE_MS;

/// What a cluster has of a data set, and what that has cost.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Loaded {
    pub(super) start_ms: i64,
    /// The end of the samples that were written as blocks.
    pub(super) past_end_ms: i64,
    /// The end of all samples.
    pub(super) end_ms: i64,
    pub(super) past_blocks: u64,
    pub(super) past_samples: u64,
    /// All objects of the bucket, after the past was merged.
    pub(super) objects: u64,
    pub(super) object_bytes: u64,
    /// Of the compactor and all ingesters, until the past was merged and its blocks were deleted.
    pub(super) compaction_cpu_ms: f64,
    /// The samples that were sent to the ingesters, and the CPU time of these meanwhile.
    pub(super) appended_samples: u64,
    pub(super) append_cpu_ms: f64,
}

/// Starts a cluster with default settings that has a data set up to a time.
pub(super) async fn load<'a>(
    bench: &'a Bench<'a>,
    set: DataSet,
    folder: &Path,
    now_ms: i64,
) -> anyhow::Result<(Cluster<'a>, Loaded)> {
    let mut loaded = match read_state(folder)? {
        Some(loaded) => loaded,
        None => load_past(bench, set, folder, now_ms).await?,
    };
    write_state(folder, &loaded)?;
    ensure!(
        now_ms - loaded.end_ms < LONGEST_PAUSE_MS,
        "the data are too old to be continued: delete {}",
        bench.flags.folder.display()
    );
    // Hours are appended within seconds, so the wait of their blocks for shards without samples is shortened, too.
    let cluster = Cluster::start(bench, folder, &["--compaction.wait-for-shards=10s"]).await?;
    progress(set, "appending recent samples");
    let client = cluster.connect().await;
    let cpu_ms = cluster.ingesters.cpu_ms()?;
    let mut timeline = Timeline::new(set, loaded.start_ms, loaded.end_ms);
    // Only the bytes at rest are measured for pushed samples.
    while timeline.time_ms < now_ms && set != DataSet::Pushed {
        let scrapes = timeline.until(now_ms.min(timeline.time_ms + BATCH_MS));
        client.append_scrapes(&scrapes).await?;
        loaded.appended_samples += scrapes.iter().map(|scrapes| scrapes.samples()).sum::<u64>();
    }
    client.end().await;
    loaded.end_ms = timeline.time_ms;
    loaded.append_cpu_ms += cluster.ingesters.cpu_ms()? - cpu_ms;
    write_state(folder, &loaded)?;
    cluster.wait_until("all blocks are merged", is_merged).await?;
    Ok((cluster, loaded))
}

fn is_merged(status: &Value) -> bool {
    ["blocks", "queuedJobs", "runningJobs"].iter().all(|name| status["compaction"][name] == 0)
}

/// Writes the past as blocks, and has a compactor merge them.
async fn load_past(bench: &Bench<'_>, set: DataSet, folder: &Path, now_ms: i64) -> anyhow::Result<Loaded> {
    let past_end_ms = (now_ms - RECENT_MS).div_euclid(WINDOW_MS) * WINDOW_MS;
    let start_ms = past_end_ms - set.shape().days * DAY_MS;
    let cluster = Cluster::start(bench, folder, &["--compaction.deletion-delay=5s"]).await?;
    let compactor = cluster.ingesters.start_process("compactor", "", &["--role=compactor"]).await?;
    let client = cluster.connect().await;
    let map = client.meta().state().shard_map.clone().context("the cluster has no shards")?;
    client.end().await;
    progress(set, "writing blocks");
    let bucket = &cluster.store.folder;
    let (past_blocks, past_samples) =
        tokio::task::block_in_place(|| past::write(set, start_ms, past_end_ms, &map, bucket))?;
    progress(set, "adopting and merging them");
    cluster.ctl(&["recover", "bucket", "--yes"]).await?;
    let cpu_ms = cluster.ingesters.cpu_ms()?;
    cluster.wait_until("all blocks are merged", is_merged).await?;
    cluster
        .wait_until("all blocks are deleted", |_| {
            files_below(&bucket.join("blocks")).next().is_none() && files_below(&bucket.join("catalog")).count() < 10
        })
        .await?;
    let compaction_cpu_ms = compactor.cpu_ms()? + cluster.ingesters.cpu_ms()? - cpu_ms;
    Ok(Loaded {
        start_ms,
        past_end_ms,
        end_ms: past_end_ms,
        past_blocks,
        past_samples,
        objects: files_below(bucket).count() as u64,
        object_bytes: bytes_below(bucket),
        compaction_cpu_ms,
        appended_samples: 0,
        append_cpu_ms: 0.0,
    })
}

/// What an earlier run has noted about a folder. Without a note, the folder is emptied: it may be loaded in part.
pub(super) fn read_state<T: DeserializeOwned>(folder: &Path) -> anyhow::Result<Option<T>> {
    let file = folder.with_extension("json");
    if file.try_exists()? {
        return serde_json::from_slice(&std::fs::read(&file)?).with_context(|| format!("read {}", file.display()));
    }
    empty(folder)?;
    Ok(None)
}

pub(super) fn write_state(folder: &Path, state: &impl Serialize) -> anyhow::Result<()> {
    Ok(std::fs::write(folder.with_extension("json"), serde_json::to_vec_pretty(state)?)?)
}

/// Creates an empty folder, or empties it.
pub(super) fn empty(folder: &Path) -> std::io::Result<()> {
    if folder.try_exists()? {
        std::fs::remove_dir_all(folder)?;
    }
    std::fs::create_dir_all(folder)
}
