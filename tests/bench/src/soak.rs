//! Soak test: the memory of a cluster under series churn, and with ten times as many series as fit into it.
//!
//! Targets are scraped every second, and a tenth of their series is replaced regularly. In the second third of the time there
//! are ten times as many more targets. Heads and processes must stay within their memory limits, and the existing series must
//! continue.

use std::time::Duration;

use anyhow::{Context, bail};
use stdx::ByteSize;

use crate::harness::{Client, Exporters, LIFECYCLE, MIB, Pages, Programs, Table};
use crate::recovery::Cluster;

/// The number of series of a target. One in ten is replaced every [`CHURN_SECONDS`].
const SERIES: usize = 500;
const CHURN_SECONDS: u64 = 20;
/// The factor of additional targets in the second third of the time.
const FLOOD: usize = 10;
/// The tolerance over the memory limit, which only applies to new series: samples of accepted ones need memory until their
/// frames are closed.
const SAMPLES: f64 = 1.25;
/// The tolerated growth of memory at the end of the test, because it varies with each window.
const GROWTH: f64 = 1.15;

/// Measures the memory of three ingesters while targets are added and removed.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The length of the test.
    #[arg(long, default_value_t = 3600)]
    seconds: u64,
    /// The interval between printed lines.
    #[arg(long, default_value_t = 60)]
    every_seconds: u64,
    /// The number of targets, each with 500 series, outside the phase with ten times as many more.
    #[arg(long, default_value_t = 20)]
    targets: usize,
    /// The memory limit of an ingester's heads.
    #[arg(long, default_value = "16MiB")]
    memory_limit: ByteSize,
    /// The memory limit of an ingester in addition to its heads: write buffers of the log, mapped files, connections.
    #[arg(long, default_value = "512MiB")]
    beside: ByteSize,
}

/// A row of the results.
#[derive(Debug)]
struct Line {
    targets: usize,
    /// The largest resident memory of an ingester, in bytes.
    resident: f64,
    heads: f64,
    series: f64,
    /// Since the start of the test.
    refused: f64,
    buffered: f64,
    lag: f64,
    unshipped: f64,
    /// The number of initial, not replaced series with samples of the last seconds.
    flowing: f64,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let options = [
        "--shards=16",
        // Ended series leave the heads soon, so that an hour of the test corresponds to weeks.
        "--block.duration=2m",
        "--storage.local-retention=0s",
        &format!("--storage.memory-limit={}", flags.memory_limit),
    ];
    let pages = Pages {
        targets: flags.targets * (FLOOD + 1),
        series: SERIES as u32,
        are_nodes: false,
        churn_seconds: Some(CHURN_SECONDS),
    };
    let exporters = Exporters::start(programs, pages, None).await?;
    let mut cluster = Cluster::start(programs, &options).await?;
    let initial = configuration(&exporters.address, flags.targets, flags.targets);
    let scraper = cluster.system.start_process("scraper", &initial, &["--role=scraper", LIFECYCLE]).await?;
    let querier = cluster.start_querier().await?;
    let table = Table::new("s", &Line::COLUMNS);
    let began = cluster.clock.now();
    let mut lines = Vec::new();
    let mut targets = flags.targets;
    loop {
        cluster.clock.sleep(Duration::from_secs(flags.every_seconds)).await;
        let seconds = cluster.clock.now().duration_since(began).as_secs();
        let line = measure(&cluster, &scraper.client, &querier, targets).await?;
        table.row(&seconds.to_string(), line.cells());
        check(&line, flags)?;
        lines.push(line);
        if seconds >= flags.seconds {
            break;
        }
        let is_flood = (1..2).contains(&(seconds * 3 / flags.seconds));
        let wanted = if is_flood { flags.targets * (FLOOD + 1) } else { flags.targets };
        if wanted != targets {
            targets = wanted;
            scraper.reload(&configuration(&exporters.address, targets, flags.targets)).await?;
        }
    }
    verdict(&lines, flags)
}

async fn measure(cluster: &Cluster<'_>, scraper: &Client, querier: &Client, targets: usize) -> anyhow::Result<Line> {
    let mut pages = Vec::new();
    for ingester in &cluster.system.servers {
        pages.push(ingester.client.metrics().await?);
    }
    let most =
        |name: &str| -> anyhow::Result<f64> { pages.iter().try_fold(0.0, |most, page| Ok(page.sum(name)?.max(most))) };
    let scraping = scraper.metrics().await?;
    let flowing = r#"count(last_over_time({__name__=~"node_synthetic.*",generation="",fleet="expected"}[10s]))"#;
    Ok(Line {
        targets,
        resident: most("process_resident_memory_bytes")?,
        heads: most("ringwood_ingester_head_memory_bytes")?,
        series: most("ringwood_ingester_series")?,
        refused: scraping.sum("ringwood_target_scrapes_refused_series_total")?,
        buffered: scraping.sum("ringwood_distributor_buffer_bytes")?,
        lag: most("ringwood_ingester_follower_lag_entries")?,
        unshipped: most("ringwood_ingester_unshipped_cuts")?,
        flowing: querier.number(flowing).await?,
    })
}

/// Checks the conditions that must always hold.
fn check(line: &Line, flags: &Flags) -> anyhow::Result<()> {
    let limit = flags.memory_limit.bytes() as f64;
    if line.heads > limit * SAMPLES {
        bail!("the heads use {} bytes, more than the limit of {limit}", line.heads);
    }
    let allowed = limit + flags.beside.bytes() as f64;
    if line.resident > allowed {
        bail!("an ingester uses {} bytes, more than the limit of {allowed}", line.resident);
    }
    let steady = (flags.targets * SERIES * 9 / 10) as f64;
    if line.flowing < steady {
        bail!("{} of {steady} series have no samples of the last ten seconds", steady - line.flowing);
    }
    Ok(())
}

/// Checks the conditions at the end: series were rejected during overload but no longer are, and memory has stopped growing.
fn verdict(lines: &[Line], flags: &Flags) -> anyhow::Result<()> {
    let last = lines.last().context("nothing was measured")?;
    if lines.iter().any(|line| line.targets > flags.targets) && last.refused == 0.0 {
        bail!("no series was rejected during overload");
    }
    let calm: Vec<f64> =
        lines.iter().rev().take_while(|line| line.targets == flags.targets).map(|line| line.resident).collect();
    let (late, early) = calm.split_at(calm.len() / 2);
    let late = mean(late);
    let early = mean(early);
    println!("\nresident at the end: {:.0} MiB, before that {:.0} MiB", late / MIB, early / MIB);
    if late > early * GROWTH {
        bail!("an ingester's memory grows: {early} bytes, then {late}");
    }
    Ok(())
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len().max(1) as f64
}

impl Line {
    const COLUMNS: [&str; 9] = [
        "targets",
        "resident MiB",
        "heads MiB",
        "series in heads",
        "refused",
        "buffered KiB",
        "entries behind",
        "cuts to ship",
        "steady series",
    ];

    fn cells(&self) -> [String; 9] {
        let Self { targets, resident, heads, series, refused, buffered, lag, unshipped, flowing } = *self;
        [targets as f64, resident / MIB, heads / MIB, series, refused, buffered / 1024.0, lag, unshipped, flowing]
            .map(|value| format!("{value:.0}"))
    }
}

/// A job for each target.
fn configuration(address: &str, targets: usize, expected: usize) -> String {
    let mut text = "global: {scrape_interval: 1s, scrape_timeout: 1s}\nscrape_configs:\n".to_owned();
    for number in 0..targets {
        let fleet = if number < expected { "expected" } else { "flood" };
        text.push_str(&format!(
            "- {{job_name: t{number}, metrics_path: /{number}, static_configs: [{{targets: ['{address}'], labels: {{fleet: {fleet}}}}}]}}\n"
        ));
    }
    text
}
