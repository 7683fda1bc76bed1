//! Measures the memory per series in the steady state: after several cuts, with the whole local retention, and with churn.
//!
//! Time is scaled: the scrape interval, Ringwood's blocks and local retention, and the lifetimes of series are shorter by one factor.
//! All systems run at the same time. Prometheus is left out, because its blocks can't be that short.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use futures::future::try_join_all;
use futures::{TryStreamExt, stream};
use stdx::Clock;

use crate::harness::{
    Contenders, Exporters, Layout, Memory, Pages, Programs, RECEIVER, Setup, System, Table, Target, Times,
    write_request,
};

/// Compares the memory per series in the steady state.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The number of targets, each with 500 series.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..))]
    targets: u64,
    /// The real seconds that stand for an hour.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(10..=3_600))]
    hour: u64,
    /// The interval of samples, in seconds of scaled time.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=300))]
    interval: u64,
    /// Sends the samples by remote write, instead of having them scraped.
    #[arg(long)]
    push: bool,
    #[command(flatten)]
    contenders: Contenders,
}

const SERIES_PER_TARGET: u32 = 500;
const CHURN_PERCENT_PER_HOUR: u64 = 3;
/// The defaults of `--block.duration` and `--storage.local-retention`.
const BLOCK_HOURS: u64 = 2;
const RETENTION_HOURS: u64 = 6;
/// The measurement begins when the first samples are dropped at the latest, and lasts for a block.
const WARM_UP_HOURS: u64 = BLOCK_HOURS + RETENTION_HOURS;
const MEASUREMENTS: u32 = 60;
/// A request has this many samples of each series of a target, so that two cores keep up with scaled time.
const SAMPLES_PER_REQUEST: u64 = 8;
const CONCURRENT_REQUESTS: usize = 16;
const STRUCTURE_BYTES: &str = "ringwood_ingester_head_structure_bytes{structure=\"";

/// The memory of one system, in bytes.
#[derive(Default)]
struct Measured {
    peak_anonymous: f64,
    /// The means of all measurements.
    anonymous: f64,
    mapped: f64,
    structures: BTreeMap<String, f64>,
}

impl Flags {
    fn interval_ms(&self) -> u64 {
        self.interval * 1000 * self.hour / 3_600
    }

    fn hours(&self, hours: u64) -> Duration {
        Duration::from_secs(hours * self.hour)
    }
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let churn_seconds = Some(flags.hour * 10 / CHURN_PERCENT_PER_HOUR);
    let pages = Pages { targets: flags.targets as usize, series: SERIES_PER_TARGET, are_nodes: true, churn_seconds };
    let mut contenders = flags.contenders.selected(programs);
    contenders.retain(|(_, layout)| *layout != Layout::Prometheus);
    let ringwood_flags = &[
        RECEIVER,
        &format!("--block.duration={}s", flags.hours(BLOCK_HOURS).as_secs()),
        &format!("--storage.local-retention={}s", flags.hours(RETENTION_HOURS).as_secs()),
    ];
    let mut fleets = Vec::new();
    let mut systems = Vec::new();
    for &(name, layout) in &contenders {
        let mut configuration = String::new();
        if !flags.push {
            let exporters = Exporters::start(programs, pages, Some("1")).await?;
            let is_victoria = layout == Layout::Victoria;
            let plain = if is_victoria { "  disable_compression: true\n" } else { "  enable_compression: false\n" };
            configuration = exporters.configuration(flags.interval_ms(), plain);
            fleets.push(exporters);
        }
        let setup = Setup { configuration: &configuration, ringwood_flags, cores: Some("0,1"), ..Setup::default() };
        systems.push(flags.contenders.start(programs, layout, setup).await.context(name)?);
    }
    let measured = tokio::select! {
        measured = try_join_all(systems.iter().map(|system| measure(flags, system))) => measured?,
        failed = push(flags, &systems), if flags.push => return failed,
    };
    let stored = try_join_all(systems.iter().map(|system| stored_share(flags, system))).await?;

    let series = flags.targets as f64 * f64::from(SERIES_PER_TARGET);
    let per_series = |bytes: f64| format!("{:.0}", bytes / series);
    let table = Table::new("bytes per active series", &contenders.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    table.row("anonymous, mean", measured.iter().map(|system| per_series(system.anonymous)));
    table.row("anonymous, peak", measured.iter().map(|system| per_series(system.peak_anonymous)));
    table.row("mapped, mean", measured.iter().map(|system| per_series(system.mapped)));
    for name in measured.last().into_iter().flat_map(|last| last.structures.keys()) {
        let cell = |system: &Measured| system.structures.get(name).copied().map(per_series).unwrap_or_default();
        table.row(&format!("heads: {name}"), measured.iter().map(cell));
    }
    table.row("% of the samples that are stored", stored.iter().map(|share| format!("{:.1}", 100.0 * share)));
    ensure!(stored.iter().all(|share| *share > 0.9), "samples are missing: use a longer --hour or fewer --targets");
    systems.into_iter().try_for_each(|system| flags.contenders.end(system))
}

async fn measure(flags: &Flags, system: &System<'_>) -> anyhow::Result<Measured> {
    let clock = Clock::system();
    let mut measured = Measured::default();
    let count = f64::from(MEASUREMENTS);
    let start = clock.now() + flags.hours(WARM_UP_HOURS);
    for measurement in 1..=MEASUREMENTS {
        clock.sleep_until(start + flags.hours(BLOCK_HOURS) * measurement / MEASUREMENTS).await;
        let anonymous = system.bytes(Memory::Anonymous)?;
        measured.peak_anonymous = measured.peak_anonymous.max(anonymous);
        measured.anonymous += anonymous / count;
        measured.mapped += system.bytes(Memory::Mapped)? / count;
        for server in &system.servers {
            for line in server.client.metrics().await?.0.lines() {
                if let Some((name, bytes)) = line.strip_prefix(STRUCTURE_BYTES).and_then(|rest| rest.split_once("\"} "))
                {
                    *measured.structures.entry(name.to_owned()).or_default() += bytes.parse::<f64>()? / count;
                }
            }
        }
    }
    Ok(measured)
}

/// The share of the samples of the local retention that a system has. The last hour may not be readable yet.
async fn stored_share(flags: &Flags, system: &System<'_>) -> anyhow::Result<f64> {
    let range_ms = flags.hours(RETENTION_HOURS).as_millis();
    let end_ms = Clock::system().wall_ms() - flags.hour as i64 * 1000;
    let count = format!("sum(count_over_time(node_memory_MemTotal_bytes[{range_ms}ms]))");
    let stored = system.client().number_at(&count, end_ms).await?;
    Ok(stored * flags.interval_ms() as f64 / range_ms as f64 / flags.targets as f64)
}

/// Sends the same requests to all systems, and replaces one target after another. Returns only errors.
async fn push(flags: &Flags, systems: &[System<'_>]) -> anyhow::Result<()> {
    let clock = Clock::system();
    let times = Times { start_ms: clock.wall_ms(), end_ms: i64::MAX, interval_ms: flags.interval_ms() as i64 };
    let mut targets: Vec<Target> = (0..flags.targets as usize).map(Target::node).collect();
    let mut replaced = 0;
    for end in (1..).map(|round| round * SAMPLES_PER_REQUEST) {
        let elapsed_ms = end * flags.interval_ms();
        clock.sleep(Duration::from_millis((times.start_ms + elapsed_ms as i64 - clock.wall_ms()).max(0) as u64)).await;
        while replaced < flags.targets * CHURN_PERCENT_PER_HOUR * elapsed_ms / (100_000 * flags.hour) {
            targets[(replaced % flags.targets) as usize] = Target::node((flags.targets + replaced) as usize);
            replaced += 1;
        }
        let bodies =
            targets.iter().map(|target| write_request([&target.scrapes(times, end - SAMPLES_PER_REQUEST..end)]));
        let send = async |body: bytes::Bytes| {
            try_join_all(systems.iter().map(|system| system.client().push(body.clone()))).await.map(drop)
        };
        stream::iter(bodies).try_for_each_concurrent(CONCURRENT_REQUESTS, send).await?;
    }
    Ok(())
}
