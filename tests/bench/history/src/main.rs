//! Measures a default cluster with months of samples in a slow bucket, beside Prometheus and VictoriaMetrics on local disks.
//!
//! The past is written as the blocks of shards, which a compactor merges; the last hours are sent to the ingesters. The other
//! systems get the same samples by remote write. All data are kept, and a later run adds only what is new.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints its progress and its result"
)]

mod cluster;
mod data;
mod downsampling;
mod figures;
mod loading;
mod past;
mod peer;
mod requests;
mod restart;
mod store;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use bench_query::system::System;
use clap::Parser;
use http_client::{HttpClient, HttpClientConfig, Request};
use serde_json::Value;
use stdx::Clock;

use crate::data::DataSet;
use crate::figures::Figures;
use crate::peer::{Kind, Peer};

/// Measures long queries, compaction, downsampling, bytes at rest and a restart with a large catalog.
#[derive(Debug, Parser)]
struct Flags {
    /// The data sets to measure. Without a value, only the restart is measured.
    #[arg(long, num_args = 0.., value_delimiter = ',', default_value = "month,year,pushed,dense")]
    sets: Vec<DataSet>,
    /// The size of the catalog for the restart; 0 omits it.
    #[arg(long, default_value_t = 2_000_000)]
    unmerged_blocks: u64,
    /// The delay of each request to the bucket while queries are measured.
    #[arg(long, default_value_t = 50)]
    delay_ms: u64,
    /// Where the data of all systems are kept between runs.
    #[arg(long, default_value = "target/bench-history")]
    folder: PathBuf,
    /// The first of three ports for the ingesters, which must be the same in each run.
    #[arg(long, default_value_t = 19_480)]
    port: u16,
    #[arg(long, default_value = "target/release/ringwood")]
    ringwood: PathBuf,
    #[arg(long, default_value = "target/tools/versitygw")]
    versitygw: PathBuf,
    #[arg(long, default_value = "target/tools/prometheus")]
    prometheus: PathBuf,
    /// Omits Prometheus, which takes longest to load.
    #[arg(long)]
    without_prometheus: bool,
    /// The VictoriaMetrics binary, which is omitted by default.
    #[arg(long)]
    victoria: Option<PathBuf>,
    /// Keeps the cluster of the first data set running with a querier, instead of measuring it.
    #[arg(long)]
    stay: bool,
}

struct Bench {
    flags: Flags,
    client: HttpClient,
}

fn main() -> anyhow::Result<()> {
    let mut flags = Flags::parse();
    flags.folder = std::path::absolute(&flags.folder)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let bench = Bench { flags, client: HttpClient::new(HttpClientConfig::default(), Clock::system())? };
        for set in &bench.flags.sets {
            bench.measure(*set).await?;
        }
        if bench.flags.unmerged_blocks > 0 {
            restart::print(&bench, Clock::system().wall_ms()).await?;
        }
        Ok(())
    })
}

impl Bench {
    async fn measure(&self, set: DataSet) -> anyhow::Result<()> {
        let folder = self.flags.folder.join(set.shape().name);
        let (cluster, loaded) = loading::load(self, set, &folder.join("ringwood"), Clock::system().wall_ms()).await?;
        if self.flags.stay {
            cluster.store.set_delay(self.flags.delay_ms);
            let querier = cluster.start_querier(1, &[]).await?;
            println!(
                "{} has samples up to {} ms; its flags: {}",
                querier.url,
                loaded.end_ms,
                cluster.store.flags().join(" ")
            );
            tokio::signal::ctrl_c().await?;
        }
        let victoria = self.flags.victoria.as_deref().map(|program| (Kind::VictoriaMetrics, program));
        let prometheus = (!self.flags.without_prometheus).then_some((Kind::Prometheus, &*self.flags.prometheus));
        let mut peers = Vec::new();
        for program in victoria.into_iter().chain(prometheus) {
            peers.push(Peer::load(self, program, set, &folder, &loaded).await?);
        }
        let printed = Figures { bench: self, set, cluster: &cluster, loaded, peers: &peers }.print().await;
        // They have samples in memory that the next run expects.
        peers.into_iter().try_for_each(|peer| peer.system.end())?;
        printed
    }

    /// The body of a successful response.
    async fn get(&self, system: &System, path: &str) -> anyhow::Result<Vec<u8>> {
        let url = format!("{}{path}", system.url);
        let response = self.client.send(Request::get(url.parse()?, Duration::from_secs(300))).await?;
        ensure!(
            response.status.is_success(),
            "{url}: {}: {}",
            response.status,
            String::from_utf8_lossy(&response.body)
        );
        Ok(response.body.into())
    }

    async fn get_json(&self, system: &System, path: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.get(system, path).await?)?)
    }
}

fn progress(set: DataSet, step: &str) {
    eprintln!("{}: {step}", set.shape().name);
}
