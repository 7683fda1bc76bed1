//! Measures the memory per series in the steady state: after several cuts, with the whole local retention, and with churn.
//!
//! Time is scaled: the scrape interval, Ringwood's blocks and local retention, and the lifetimes of series are shorter by one factor.
//! All systems run at the same time. Prometheus is left out, because its blocks can't be that short.

#![expect(clippy::print_stdout, reason = "a command line tool prints its result")]

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use bench_query::contenders::{Contender, Programs, Running, Setup};
use bench_query::data::{Target, Times};
use bench_query::load;
use bench_query::nodes::Nodes;
use clap::Parser;
use futures::future::try_join_all;
use futures::{TryStreamExt, stream};
use stdx::Clock;

/// Compares the memory per series in the steady state.
#[derive(Debug, Parser)]
struct Flags {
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
    #[arg(long, default_value = "target/release/fleet")]
    fleet: PathBuf,
    #[command(flatten)]
    programs: Programs,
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

fn main() -> anyhow::Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(compare(&Flags::parse()))
}

impl Flags {
    fn interval_ms(&self) -> u64 {
        self.interval * 1000 * self.hour / 3_600
    }

    fn hours(&self, hours: u64) -> Duration {
        Duration::from_secs(hours * self.hour)
    }
}

async fn compare(flags: &Flags) -> anyhow::Result<()> {
    let churn_seconds = flags.hour * 10 / CHURN_PERCENT_PER_HOUR;
    let mut contenders = Contender::all(&flags.programs);
    contenders.retain(|contender| !matches!(contender, Contender::Prometheus));
    let ringwood_flags = [
        format!("--block.duration={}s", flags.hours(BLOCK_HOURS).as_secs()),
        format!("--storage.local-retention={}s", flags.hours(RETENTION_HOURS).as_secs()),
        "--web.enable-remote-write-receiver".to_owned(),
    ];
    let mut fleets = Vec::new();
    let mut systems = Vec::new();
    for contender in &contenders {
        let mut configuration = "scrape_configs: []\n".to_owned();
        if !flags.push {
            let nodes = Nodes::start(&flags.fleet, (flags.targets as usize, SERIES_PER_TARGET), Some(churn_seconds))?;
            let is_victoria = matches!(contender, Contender::Victoria(_));
            let plain = if is_victoria { "  disable_compression: true\n" } else { "  enable_compression: false\n" };
            configuration = nodes.configuration(flags.interval_ms(), plain);
            fleets.push(nodes);
        }
        let setup = Setup { configuration: &configuration, ringwood_flags: &ringwood_flags, cores: "0,1" };
        systems.push(contender.start(&flags.programs, &setup).await.context(contender.name())?);
    }
    let measured = tokio::select! {
        measured = try_join_all(systems.iter().map(|system| measure(flags, system))) => measured?,
        failed = push(flags, &systems), if flags.push => return failed,
    };
    let stored = try_join_all(systems.iter().map(|system| stored_share(flags, system))).await?;

    let series = flags.targets as f64 * f64::from(SERIES_PER_TARGET);
    let row = |name: &str, cell: &dyn Fn(usize) -> String| {
        println!("{name:<44}{}", (0..systems.len()).map(|at| format!("{:>18}", cell(at))).collect::<String>());
    };
    let per_series = |bytes: f64| format!("{:.0}", bytes / series);
    row("bytes per active series", &|at| contenders[at].name().to_owned());
    row("anonymous, mean", &|at| per_series(measured[at].anonymous));
    row("anonymous, peak", &|at| per_series(measured[at].peak_anonymous));
    row("mapped, mean", &|at| per_series(measured[at].mapped));
    for name in measured.last().into_iter().flat_map(|last| last.structures.keys()) {
        row(&format!("heads: {name}"), &|at| {
            measured[at].structures.get(name).copied().map(per_series).unwrap_or_default()
        });
    }
    row("% of the samples that are stored", &|at| format!("{:.1}", 100.0 * stored[at]));
    ensure!(stored.iter().all(|share| *share > 0.9), "samples are missing: use a longer --hour or fewer --targets");
    systems.into_iter().try_for_each(|system| system.end(&flags.programs))
}

async fn measure(flags: &Flags, system: &Running) -> anyhow::Result<Measured> {
    let clock = Clock::system();
    let mut measured = Measured::default();
    let count = f64::from(MEASUREMENTS);
    let start = clock.now() + flags.hours(WARM_UP_HOURS);
    for measurement in 1..=MEASUREMENTS {
        clock.sleep_until(start + flags.hours(BLOCK_HOURS) * measurement / MEASUREMENTS).await;
        let (anonymous, mapped) = system.resident()?;
        measured.peak_anonymous = measured.peak_anonymous.max(anonymous);
        measured.anonymous += anonymous / count;
        measured.mapped += mapped / count;
        for process in &system.processes {
            let page = system.get_from(process, "/metrics").await?;
            for line in std::str::from_utf8(&page)?.lines() {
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
async fn stored_share(flags: &Flags, system: &Running) -> anyhow::Result<f64> {
    let range_ms = flags.hours(RETENTION_HOURS).as_millis();
    let end_ms = Clock::system().wall_ms() - flags.hour as i64 * 1000;
    let stored =
        system.number(&format!("sum(count_over_time(node_memory_MemTotal_bytes[{range_ms}ms]))"), end_ms).await?;
    Ok(stored * flags.interval_ms() as f64 / range_ms as f64 / flags.targets as f64)
}

/// Sends the same requests to all systems, and replaces one target after another. Returns only errors.
async fn push(flags: &Flags, systems: &[Running]) -> anyhow::Result<()> {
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
            targets.iter().map(|target| load::encode([&target.scrapes(times, end - SAMPLES_PER_REQUEST..end)]));
        let send = async |body: bytes::Bytes| {
            let urls: Vec<String> =
                systems.iter().map(|system| format!("{}/api/v1/write", system.processes[0].url)).collect();
            try_join_all(systems.iter().zip(&urls).map(|(system, url)| load::post(&system.client, url, body.clone())))
                .await
                .map(drop)
        };
        stream::iter(bodies).try_for_each_concurrent(CONCURRENT_REQUESTS, send).await?;
    }
    Ok(())
}
