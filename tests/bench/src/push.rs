//! Sends the same requests of remote write to Prometheus, Ringwood and, optionally, VictoriaMetrics, and compares their costs.
//!
//! Requests have 2,000 series with one sample each, as Prometheus sends them. All processes of a system run on one core.

use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use futures::{TryStreamExt, stream};
use stdx::Clock;

use crate::harness::{Layout, Memory, Polling, Programs, RECEIVER, Setup, System, Table, Target, Times, write_request};

/// Compares the costs of receiving remote write.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The number of series.
    #[arg(long, default_value_t = 1_000_000)]
    series: usize,
    /// The number of samples of each series.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(i64).range(2..))]
    samples: i64,
    /// Measures only the systems whose names contain this text.
    #[arg(long, default_value = "")]
    only: String,
}

const SERIES_PER_TARGET: usize = 500;
const TARGETS_PER_REQUEST: usize = 4;
const CONCURRENT_REQUESTS: usize = 16;
const INTERVAL_MS: i64 = 15_000;
/// The pause before each measurement, for work that a system does in the background.
const SETTLING: Duration = Duration::from_secs(3);

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let end_ms = Clock::system().wall_ms();
    let times = Times { start_ms: end_ms - (flags.samples - 1) * INTERVAL_MS, end_ms, interval_ms: INTERVAL_MS };
    let targets: Vec<_> = (0..flags.series.div_ceil(SERIES_PER_TARGET)).map(Target::node).collect();
    let requests = |tick| {
        let scrapes: Vec<_> = targets.iter().map(|target| target.scrapes(times, tick..tick + 1)).collect();
        scrapes.chunks(TARGETS_PER_REQUEST).map(write_request).collect()
    };
    let ticks: Vec<Vec<Bytes>> = (0..times.count()).map(requests).collect::<Result<_, _>>()?;
    let mut contenders = vec![
        ("Prometheus", Layout::Prometheus),
        ("Ringwood, one process", Layout::OneProcess),
        ("Ringwood, three replicas", Layout::Cluster(&["ingester,querier"; 3])),
    ];
    contenders.extend(programs.victoria.is_some().then_some(("VictoriaMetrics", Layout::Victoria)));
    let setup = Setup {
        cores: Some("0"),
        prometheus_flags: &[RECEIVER],
        ringwood_flags: &[RECEIVER],
        ingester_flags: &["--shards=4"],
        ..Setup::default()
    };
    let table = Table::new("", &["CPU s/M new series", "bytes/series", "CPU s/M samples", "bytes/series"]);
    for (name, layout) in contenders.into_iter().filter(|(name, _)| name.contains(&flags.only)) {
        let system = System::start(programs, layout, setup).await?;
        let new = measure(&system, &ticks[..1], targets.len()).await?;
        let known = measure(&system, &ticks[1..], targets.len()).await?;
        table.row(name, [new, known].concat());
        check_samples(&system, targets.len() * ticks.len()).await.context(name)?;
    }
    Ok(())
}

/// Sends the requests of some ticks. Returns the cells for the CPU time and for the memory afterwards.
async fn measure(system: &System<'_>, ticks: &[Vec<Bytes>], targets: usize) -> anyhow::Result<[String; 2]> {
    let series = (targets * SERIES_PER_TARGET) as f64;
    let before = system.cpu_ms()?;
    for requests in ticks {
        let requests = stream::iter(requests.iter().cloned().map(Ok));
        requests.try_for_each_concurrent(CONCURRENT_REQUESTS, |body| system.client().push(body)).await?;
    }
    Clock::system().sleep(SETTLING).await;
    let cpu = (system.cpu_ms()? - before) * 1000.0 / series / ticks.len() as f64;
    Ok([format!("{cpu:.2}"), format!("{:.0}", system.bytes(Memory::Resident)? / series)])
}

/// Checks the number of samples of a metric that has one series for each target.
async fn check_samples(system: &System<'_>, sent: usize) -> anyhow::Result<()> {
    let has_all = async || {
        let stored = system.client().number("sum(count_over_time(node_memory_MemTotal_bytes[1d]))").await?;
        ensure!(stored == sent as f64, "it has {stored} of {sent} samples");
        Ok(true)
    };
    // VictoriaMetrics shows samples only some seconds after it has accepted them.
    Polling::each_second_for(60).until("all samples are readable", has_all).await
}
