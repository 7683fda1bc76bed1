//! Scrapes a fleet of nodes with one system after another, asks each the queries of dashboards, and compares their costs.
//!
//! All processes of a system run on one core, and the fleet on another one. Every system has its default settings, except that
//! caches of results are off.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints its progress and its result"
)]

mod queries;
mod report;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use bench_query::contenders::{Contender, Programs, Running, Setup};
use bench_query::nodes::Nodes;
use clap::Parser;
use stdx::Clock;

use crate::queries::{Cost, Query};

/// The warm-up is an interval, in which every series is new, and this time. Prometheus starts to scrape after five seconds.
const SETTLING: Duration = Duration::from_secs(30);
/// How long a system may take to make its last scrapes readable.
const READABLE_WITHIN: Duration = Duration::from_secs(45);

/// Compares the costs of scraping many targets, and of dashboard queries over them.
#[derive(Debug, Parser)]
struct Flags {
    /// The number of targets.
    #[arg(long, default_value_t = 2_000)]
    targets: usize,
    /// The number of series of each target.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(50..))]
    series: u32,
    /// The scrape interval, in seconds.
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u64).range(1..=240))]
    interval: u64,
    /// For how many intervals scraping is measured.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(2..))]
    intervals: u32,
    /// Measures scraping only.
    #[arg(long)]
    no_queries: bool,
    /// Keeps the first system running after its measurement, for profiling.
    #[arg(long)]
    stay: bool,
    #[arg(long, default_value = "target/release/fleet")]
    fleet: PathBuf,
    #[command(flatten)]
    programs: Programs,
}

/// The figures of one system.
struct Measured {
    name: &'static str,
    cpu_seconds_per_million: f64,
    /// The share of the scrapes that can be read.
    stored_percent: f64,
    /// Resident bytes per series.
    anonymous_bytes: f64,
    mapped_bytes: f64,
    /// The time from the start until all targets have a sample.
    first_samples_seconds: f64,
    /// The highest age that the newest sample of a target had. More than an interval means that a scrape is missing.
    longest_gap_seconds: f64,
    /// In the order of the queries.
    queries: Vec<Cost>,
}

fn main() -> anyhow::Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(compare(&Flags::parse()))
}

async fn compare(flags: &Flags) -> anyhow::Result<()> {
    let queries = if flags.no_queries { Vec::new() } else { queries::load()? };
    let mut all = Vec::new();
    let mut outcome = Ok(());
    for contender in Contender::all(&flags.programs) {
        // The figures of the other systems are printed before the first error.
        let measured = measure(flags, contender, &queries).await.context(contender.name());
        outcome = outcome.and(measured.map(|measured| all.push(measured)));
    }
    report::print(&all, &queries);
    outcome
}

async fn measure(flags: &Flags, contender: Contender<'_>, queries: &[Query]) -> anyhow::Result<Measured> {
    let clock = Clock::system();
    let nodes = Nodes::start(&flags.fleet, (flags.targets, flags.series), None)?;
    let setup =
        Setup { configuration: &nodes.configuration(flags.interval * 1000, ""), ringwood_flags: &[], cores: "0" };
    let system = contender.start(&flags.programs, &setup).await?;
    eprintln!("{}: scraping", contender.name());
    let start_ms = clock.wall_ms();
    let interval = Duration::from_secs(flags.interval);
    clock.sleep(interval + SETTLING).await;
    let before = system.cpu_ms()?;
    let period = interval * flags.intervals;
    clock.sleep(period).await;
    let cpu_ms = system.cpu_ms()? - before;
    let end_ms = clock.wall_ms();
    let (anonymous, mapped) = system.resident()?;
    let series = flags.targets as f64 * f64::from(flags.series);

    let offered = flags.targets as f64 * f64::from(flags.intervals);
    // On one core, Prometheus misses a few and VictoriaMetrics more. The CPU time is divided by the samples that are stored.
    let stored = stored_scrapes(&system, period, end_ms, 0.97 * offered).await?;
    let least = if matches!(contender, Contender::Cluster | Contender::OneProcess) { 0.97 * offered } else { 1.0 };
    ensure!(stored >= least, "only {stored} of {offered} scrapes are stored");
    let waited_seconds = (clock.wall_ms() - end_ms) / 1000;
    eprintln!("{}: {stored} of {offered} scrapes are readable after {waited_seconds} s", contender.name());
    let whole = format!("[{}s:1s]", (end_ms - start_ms) / 1000);
    let last_first = system.number(&format!("max(min_over_time(timestamp(node_load1){whole}))"), end_ms).await?;
    let longest_gap = format!("max(max_over_time((time() - timestamp(node_load1)){whole}))");
    let longest_gap_seconds = system.number(&longest_gap, end_ms).await?;

    let mut costs = Vec::new();
    for query in queries {
        let scraping = cpu_ms / period.as_millis() as f64;
        costs.push(query.measure(&system, end_ms / 1000, scraping).await.with_context(|| query.name.clone())?);
    }
    let measured = Measured {
        name: contender.name(),
        cpu_seconds_per_million: cpu_ms * 1000.0 / (stored * f64::from(flags.series)),
        stored_percent: 100.0 * stored / offered,
        anonymous_bytes: anonymous / series,
        mapped_bytes: mapped / series,
        first_samples_seconds: last_first - start_ms as f64 / 1000.0,
        longest_gap_seconds,
        queries: costs,
    };
    if flags.stay {
        report::print(std::slice::from_ref(&measured), queries);
        system.processes.iter().for_each(|process| println!("process {}: {}", process.id(), process.url));
        tokio::signal::ctrl_c().await?;
    }
    system.end(&flags.programs)?;
    Ok(measured)
}

/// The number of scrapes in a period, once `enough` of them can be read or the time for that is over.
async fn stored_scrapes(system: &Running, period: Duration, end_ms: i64, enough: f64) -> anyhow::Result<f64> {
    let count = format!("sum(count_over_time(node_load1[{}s]))", period.as_secs());
    let clock = Clock::system();
    let deadline = clock.now() + READABLE_WITHIN;
    loop {
        clock.sleep(Duration::from_secs(3)).await;
        let stored = system.number(&count, end_ms).await?;
        if stored >= enough || clock.now() >= deadline {
            return Ok(stored);
        }
    }
}
