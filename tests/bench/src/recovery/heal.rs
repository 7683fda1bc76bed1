//! Ingesters that restart, lose their disk, and are drained.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use futures::future::try_join_all;
use processes::{list, node_at};
use serde_json::Value;

use super::{Cluster, Measurement, Probes, quantile, thousands};
use crate::harness::{Client, Fleet, MIB, Memory, Target, Times, Writer};

const SERIES_PER_TARGET: usize = 500;
const INTERVAL_MS: i64 = 15_000;
const LENGTH_MS: i64 = 2 * 3600 * 1000;
/// The index of the ingester to restart and wipe.
const VICTIM: usize = 1;

/// Writes two hours of samples.
pub(super) async fn load(cluster: &Cluster<'_>, series: usize) -> anyhow::Result<()> {
    let end_ms = cluster.clock.wall_ms() / INTERVAL_MS * INTERVAL_MS;
    let fleet = Fleet {
        targets: (0..series.div_ceil(SERIES_PER_TARGET)).map(Target::node).collect(),
        times: Times { start_ms: end_ms - LENGTH_MS, end_ms, interval_ms: INTERVAL_MS },
    };
    let writer = Writer::connect(&cluster.system.peers[0]).await;
    writer.append(&fleet).await?;
    writer.end().await;
    cluster.settled().await
}

/// Kills an ingester and starts it again.
pub(super) async fn restart(cluster: &mut Cluster<'_>, series: usize) -> anyhow::Result<[Measurement; 2]> {
    let running = cluster.system.servers[VICTIM].bytes(Memory::Resident)?;
    cluster.system.servers[VICTIM].process.kill();
    let began = cluster.clock.now();
    cluster.system.servers[VICTIM].restart().await?;
    let ready = cluster.clock.now().duration_since(began);
    cluster.settled().await?;
    let settled = cluster.clock.now().duration_since(began);
    let peak = cluster.system.servers[VICTIM].bytes(Memory::Peak)?;
    let what = format!("restart after SIGKILL, {} series × 2 h", thousands(series));
    let time = Measurement {
        what: format!("{what}: until ready"),
        wanted: "5 s",
        measured: format!(
            "{:.1} s, and {:.1} s until it has caught up with the others",
            ready.as_secs_f64(),
            settled.as_secs_f64()
        ),
    };
    let memory = Measurement {
        what: format!("{what}: peak of resident memory"),
        wanted: "what it was before",
        measured: format!("{:.0} MiB, before {:.0} MiB", peak / MIB, running / MIB),
    };
    Ok([time, memory])
}

/// Wipes an ingester's disk and restarts it as a new node.
pub(super) async fn wiped(cluster: &mut Cluster<'_>, series: usize) -> anyhow::Result<Measurement> {
    cluster.system.servers[VICTIM].process.kill();
    cluster.wipe(VICTIM)?;
    let began = cluster.clock.now();
    cluster.system.servers[VICTIM].restart().await?;
    cluster.settled().await?;
    let took = cluster.clock.now().duration_since(began);
    Ok(Measurement {
        what: format!("disk lost, {} series × 2 h: until all shards have three replicas again", thousands(series)),
        wanted: "60 s",
        measured: format!("{:.1} s", took.as_secs_f64()),
    })
}

/// Adds three ingesters, and drains one of the six under writes to all shards and queries.
pub(super) async fn drain(cluster: &mut Cluster<'_>, probes: &Probes) -> anyhow::Result<Measurement> {
    for _ in 0..3 {
        cluster.add().await?;
    }
    let querier = cluster.start_querier().await?;
    let shards = probes.shards().count();
    // Half of an even share: moves are throttled, and balancing is not measured here.
    let is_filled = |status: &Value| {
        let nodes = list(&status["nodes"]).iter().filter(|node| node["state"] == "up");
        nodes.clone().count() == 6 && nodes.into_iter().all(|node| list(&node["replicas"]).len() * 4 >= shards)
    };
    cluster.wait_until("six ingesters share the shards", is_filled).await?;
    let node = node_at(&cluster.status().await?, &cluster.system.peers[0]).context("ingester 1 has joined")?;
    let is_over = AtomicBool::new(false);
    let draining = async {
        let began = cluster.clock.now();
        cluster.system.ctl(&["drain", &node.to_string()]).await?;
        let is_empty = |status: &Value| {
            let holds = |list_name: &str| {
                list(&status["shards"]).iter().any(|shard| list(&shard[list_name]).contains(&node.into()))
            };
            !holds("replicas") && !holds("leaving")
        };
        let emptied = cluster.wait_until("the node is drained", is_empty).await;
        let took = cluster.clock.now().duration_since(began);
        is_over.store(true, Ordering::Relaxed);
        emptied.map(|()| took)
    };
    let writing = try_join_all(probes.shards().map(|shard| write_on(cluster, probes, shard, &is_over)));
    let (took, written, asked) = tokio::join!(draining, writing, ask_on(cluster, &querier, &is_over));
    let took = took?;
    let mut written = written?.concat();
    let (answered, failed) = asked;
    Ok(Measurement {
        what: "one of six ingesters drained, under load".to_owned(),
        wanted: "no write, no query fails",
        measured: format!(
            "{:.1} s; {} writes, none failed, p99 {} ms, at most {} ms; {answered} queries, {failed} failed",
            took.as_secs_f64(),
            written.len(),
            quantile(&mut written, 990),
            quantile(&mut written, 1000)
        ),
    })
}

/// Writes to a shard continuously. Returns the latency of each write.
async fn write_on(
    cluster: &Cluster<'_>,
    probes: &Probes,
    shard: u64,
    is_over: &AtomicBool,
) -> anyhow::Result<Vec<Duration>> {
    const PAUSE: Duration = Duration::from_millis(100);
    let mut written = Vec::new();
    while !is_over.load(Ordering::Relaxed) {
        written.push(probes.write(shard).await?);
        cluster.clock.sleep(PAUSE).await;
    }
    Ok(written)
}

/// Sends queries continuously. Returns the numbers of successful and of failed ones.
async fn ask_on(cluster: &Cluster<'_>, querier: &Client, is_over: &AtomicBool) -> (u64, u64) {
    const PAUSE: Duration = Duration::from_millis(50);
    let mut answered = 0;
    let mut failed = 0;
    while !is_over.load(Ordering::Relaxed) {
        match querier.get("/api/v1/query?query=count(probe)").await {
            Ok(_) => answered += 1,
            Err(error) => {
                eprintln!("  {}", stdx::error_chain(error.as_ref()));
                failed += 1;
            }
        }
        cluster.clock.sleep(PAUSE).await;
    }
    (answered, failed)
}
