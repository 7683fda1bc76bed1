//! Scrapes synthetic targets every second with one system after another, and compares the bytes per sample in the log and at rest.
//!
//! All processes of a system run on one core, and the targets on another one.

use std::time::Duration;

use clap::builder::BoolishValueParser;
use stdx::Clock;

use crate::harness::{Blocks, Exporters, Layout, Memory, Pages, Polling, Programs, Setup, System, Table, bytes_below};

/// Compares the bytes per sample in the log and at rest, and measures the cost of TLS between processes.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// How long each system is measured, in seconds.
    #[arg(long, env = "DURATION", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..))]
    duration: u64,
    /// How long it runs before, in seconds.
    #[arg(long, env = "WARMUP", default_value_t = 20)]
    warmup: u64,
    /// The number of targets.
    #[arg(long, env = "TARGETS", default_value_t = 200)]
    targets: usize,
    /// The number of series of each target.
    #[arg(long, env = "SERIES", default_value_t = 500)]
    series: u32,
    /// The systems to measure, separated by spaces.
    #[arg(long, env = "SYSTEMS", value_delimiter = ' ', default_value = "prometheus all replicas tls")]
    systems: Vec<Contender>,
    /// Whether blocks of two minutes are measured too, which takes ten minutes.
    #[arg(long, env = "REST", default_value = "1", action = clap::ArgAction::Set, value_parser = BoolishValueParser::new())]
    rest: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Contender {
    Prometheus,
    /// Ringwood in one process.
    All,
    /// Three ingesters, a scraper and a querier.
    Replicas,
    /// The same with mutual TLS.
    Tls,
}

const CLUSTER: Layout = Layout::Cluster(&["querier", "scraper", "ingester", "ingester", "ingester"]);
const SHARDS: &str = "--shards=4";
/// The samples of a series in a block of two minutes.
const SAMPLES_PER_BLOCK: u64 = 120;
/// The time until the last scrapes are stored.
const DELIVERY: Duration = Duration::from_secs(2);

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let pages = Pages { targets: flags.targets, series: flags.series, ..Pages::default() };
    let exporters = Exporters::start(programs, pages, Some("1")).await?;
    let settings = format!("enable_compression: false, static_configs: [{{targets: ['{}']}}]", exporters.address);
    let job = |number| format!("- {{job_name: t{number}, metrics_path: /{number}, {settings}}}\n");
    let jobs: String = (0..flags.targets).map(job).collect();
    let configuration = &format!("global: {{scrape_interval: 1s, scrape_timeout: 1s}}\nscrape_configs:\n{jobs}");
    let setup = Setup { configuration, cores: Some("0"), ..Setup::default() };

    let table = Table::new("", &["CPU s/M samples", "bytes/series", "stored %", "log bytes/sample"]);
    for contender in &flags.systems {
        measure(programs, flags, *contender, setup, &table).await?;
    }
    if flags.rest {
        measure_blocks(programs, flags, setup).await?;
    }
    Ok(())
}

async fn measure(
    programs: &Programs,
    flags: &Flags,
    contender: Contender,
    setup: Setup<'_>,
    table: &Table,
) -> anyhow::Result<()> {
    let (name, layout, log) = match contender {
        Contender::Prometheus => ("Prometheus", Layout::Prometheus, "prometheus/wal"),
        Contender::All => ("Ringwood, role all", Layout::OneProcess, "ringwood/node/raft"),
        Contender::Replicas => ("Ringwood, 3 replicas", CLUSTER, "ingester-1/node/raft"),
        Contender::Tls => ("Ringwood, 3 with TLS", CLUSTER, "ingester-1/node/raft"),
    };
    let setup = Setup { ringwood_flags: &[SHARDS], has_tls: contender == Contender::Tls, ..setup };
    let system = System::start(programs, layout, setup).await?;

    let clock = Clock::system();
    clock.sleep(Duration::from_secs(flags.warmup)).await;
    let before = system.cpu_ms()?;
    clock.sleep(Duration::from_secs(flags.duration)).await;
    let cpu_ms = system.cpu_ms()? - before;
    let end_ms = clock.wall_ms();
    clock.sleep(DELIVERY).await;
    let count = format!("sum(count_over_time({{__name__=~\"node_synthetic.*\"}}[{}s]))", flags.duration);
    let stored = system.client().number_at(&count, end_ms).await?;
    let series = flags.targets as f64 * f64::from(flags.series);
    let offered = series * flags.duration as f64;
    let logged = series * (flags.warmup + flags.duration) as f64;
    let cells = [
        format!("{:.3}", cpu_ms * 1000.0 / offered),
        format!("{:.0}", system.bytes(Memory::Resident)? / series),
        format!("{:.1}", 100.0 * stored / offered),
        format!("{:.2}", bytes_below(&system.folder.join(log)) as f64 / logged),
    ];
    table.row(name, cells);
    Ok(())
}

/// Measures the bytes per sample in blocks, index included.
async fn measure_blocks(programs: &Programs, flags: &Flags, setup: Setup<'_>) -> anyhow::Result<()> {
    let setup = Setup {
        prometheus_flags: &["--storage.tsdb.min-block-duration=2m", "--storage.tsdb.max-block-duration=2m"],
        ringwood_flags: &[SHARDS, "--block.duration=2m"],
        ..setup
    };
    let samples = flags.targets as u64 * u64::from(flags.series) * SAMPLES_PER_BLOCK;
    let table = Table::new("", &["block bytes/sample"]);
    for (layout, folder) in [(Layout::Prometheus, "prometheus"), (Layout::OneProcess, "ringwood/bucket")] {
        let system = System::start(programs, layout, setup).await?;
        let blocks = || Blocks::below(&system.folder.join(folder));
        Polling::each_second_for(600)
            .until("blocks have two minutes", async || Ok(blocks()?.samples >= samples))
            .await?;
        table.row(layout.name(), [format!("{:.2}", blocks()?.bytes_per_sample())]);
    }
    Ok(())
}
