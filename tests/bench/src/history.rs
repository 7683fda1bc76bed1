//! Measures a default cluster with months of samples in a slow bucket, beside Prometheus and VictoriaMetrics on local disks.
//!
//! The past is written as the blocks of shards, which a compactor merges; the last hours are sent to the ingesters. The other
//! systems get the same samples by remote write. All data are kept, and a later run adds only what is new.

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

use stdx::Clock;

use self::data::DataSet;
use self::figures::Figures;
use self::peer::Peer;
use crate::harness::{Layout, Programs};

/// Measures long queries, compaction, downsampling, bytes at rest and a restart with a large catalog.
#[derive(clap::Args)]
pub(crate) struct Flags {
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
    /// The binary of the S3 server.
    #[arg(long, default_value = "target/tools/versitygw")]
    versitygw: PathBuf,
    /// Omits Prometheus, which takes longest to load.
    #[arg(long)]
    without_prometheus: bool,
    /// Keeps the cluster of the first data set running with a querier, instead of measuring it.
    #[arg(long)]
    stay: bool,
}

struct Bench<'a> {
    programs: &'a Programs,
    flags: &'a Flags,
    /// The absolute path of `--folder`.
    folder: PathBuf,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let bench = Bench { programs, flags, folder: std::path::absolute(&flags.folder)? };
    for set in &flags.sets {
        bench.measure(*set).await?;
    }
    if flags.unmerged_blocks > 0 {
        restart::print(&bench, Clock::system().wall_ms()).await?;
    }
    Ok(())
}

impl Bench<'_> {
    async fn measure(&self, set: DataSet) -> anyhow::Result<()> {
        let folder = self.folder.join(set.shape().name);
        let (cluster, loaded) = loading::load(self, set, &folder.join("ringwood"), Clock::system().wall_ms()).await?;
        if self.flags.stay {
            cluster.store.set_delay(self.flags.delay_ms);
            let querier = cluster.start_querier(1, &[]).await?;
            println!(
                "{} has samples up to {} ms; its flags: {}",
                querier.client.url,
                loaded.end_ms,
                cluster.store.flags().join(" ")
            );
            tokio::signal::ctrl_c().await?;
        }
        let victoria = self.programs.victoria.is_some().then_some(Layout::Victoria);
        let prometheus = (!self.flags.without_prometheus).then_some(Layout::Prometheus);
        let mut peers = Vec::new();
        for layout in victoria.into_iter().chain(prometheus) {
            peers.push(Peer::load(self.programs, layout, set, &folder, &loaded).await?);
        }
        let printed = Figures { bench: self, set, cluster: &cluster, loaded, peers: &peers }.print().await;
        // They have samples in memory that the next run expects.
        peers.into_iter().try_for_each(|peer| peer.system.end())?;
        printed
    }
}

fn progress(set: DataSet, step: &str) {
    eprintln!("{}: {step}", set.shape().name);
}
