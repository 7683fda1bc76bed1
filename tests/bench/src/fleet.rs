//! Scrapes a fleet of nodes with one system after another, asks each the queries of dashboards, and compares their costs.
//!
//! All processes of a system run on one core, and the fleet on another one. Every system has its default settings, except that
//! caches of results are off.

mod queries;
mod report;

use std::time::Duration;

use anyhow::{Context, ensure};
use stdx::Clock;

use self::queries::{Cost, Query};
use crate::harness::{Client, Contenders, Exporters, Layout, Memory, Pages, Programs, Setup};

/// The warm-up is an interval, in which every series is new, and this time. Prometheus starts to scrape after five seconds.
const SETTLING: Duration = Duration::from_secs(30);
/// How long a system may take to make its last scrapes readable.
const READABLE_WITHIN: Duration = Duration::from_secs(45);

/// Compares the costs of scraping many targets, and of dashboard queries over them.
#[derive(clap::Args)]
pub(crate) struct Flags {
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
    #[command(flatten)]
    contenders: Contenders,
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

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let queries = if flags.no_queries { Vec::new() } else { queries::load()? };
    let mut all = Vec::new();
    let mut outcome = Ok(());
    for (name, layout) in flags.contenders.selected(programs) {
        // The figures of the other systems are printed before the first error.
        let measured = measure(programs, flags, name, layout, &queries).await.context(name);
        outcome = outcome.and(measured.map(|measured| all.push(measured)));
    }
    report::print(&all, &queries);
    outcome
}

async fn measure(
    programs: &Programs,
    flags: &Flags,
    name: &'static str,
    layout: Layout,
    queries: &[Query],
) -> anyhow::Result<Measured> {
    let clock = Clock::system();
    let pages = Pages { targets: flags.targets, series: flags.series, are_nodes: true, churn_seconds: None };
    let exporters = Exporters::start(programs, pages, Some("1")).await?;
    let configuration = &exporters.configuration(flags.interval * 1000, "");
    let setup = Setup { configuration, cores: Some("0"), ..Setup::default() };
    let system = flags.contenders.start(programs, layout, setup).await?;
    let client = system.client();
    eprintln!("{name}: scraping");
    let start_ms = clock.wall_ms();
    let interval = Duration::from_secs(flags.interval);
    clock.sleep(interval + SETTLING).await;
    let before = system.cpu_ms()?;
    let period = interval * flags.intervals;
    clock.sleep(period).await;
    let cpu_ms = system.cpu_ms()? - before;
    let end_ms = clock.wall_ms();
    let anonymous = system.bytes(Memory::Anonymous)?;
    let mapped = system.bytes(Memory::Mapped)?;
    let series = flags.targets as f64 * f64::from(flags.series);

    let offered = flags.targets as f64 * f64::from(flags.intervals);
    // On one core, Prometheus misses a few and VictoriaMetrics more. The CPU time is divided by the samples that are stored.
    let stored = stored_scrapes(client, period, end_ms, 0.97 * offered).await?;
    let least = if matches!(layout, Layout::Cluster(_) | Layout::OneProcess) { 0.97 * offered } else { 1.0 };
    ensure!(stored >= least, "only {stored} of {offered} scrapes are stored");
    let waited_seconds = (clock.wall_ms() - end_ms) / 1000;
    eprintln!("{name}: {stored} of {offered} scrapes are readable after {waited_seconds} s");
    let whole = format!("[{}s:1s]", (end_ms - start_ms) / 1000);
    let last_first = client.number_at(&format!("max(min_over_time(timestamp(node_load1){whole}))"), end_ms).await?;
    let longest_gap = format!("max(max_over_time((time() - timestamp(node_load1)){whole}))");
    let longest_gap_seconds = client.number_at(&longest_gap, end_ms).await?;

    let mut costs = Vec::new();
    for query in queries {
        let scraping = cpu_ms / period.as_millis() as f64;
        costs.push(query.measure(&system, end_ms / 1000, scraping).await.with_context(|| query.name.clone())?);
    }
    let measured = Measured {
        name,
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
        system.servers.iter().for_each(|server| println!("process {}: {}", server.process.id(), server.client.url));
        tokio::signal::ctrl_c().await?;
    }
    flags.contenders.end(system)?;
    Ok(measured)
}

/// The number of scrapes in a period, once `enough` of them can be read or the time for that is over.
async fn stored_scrapes(client: &Client, period: Duration, end_ms: i64, enough: f64) -> anyhow::Result<f64> {
    let count = format!("sum(count_over_time(node_load1[{}s]))", period.as_secs());
    let clock = Clock::system();
    let deadline = clock.now() + READABLE_WITHIN;
    loop {
        clock.sleep(Duration::from_secs(3)).await;
        let stored = client.number_at(&count, end_ms).await?;
        if stored >= enough || clock.now() >= deadline {
            return Ok(stored);
        }
    }
}
