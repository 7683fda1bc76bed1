//! Scrapes a fleet of nodes with one system after another, asks each the queries of dashboards, and compares their costs.
//!
//! All processes of a system run on one core, and the fleet on another one. Every system has its default settings, except that
//! caches of results are off.

#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints its progress and its result"
)]

mod contenders;
mod queries;
mod report;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, ensure};
use bench_query::system::{System, escaped};
use clap::Parser;
use futures::future::try_join_all;
use http_client::{HttpClient, HttpClientConfig, Request};
use serde_json::Value;
use stdx::Clock;

use crate::contenders::Contender;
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
    /// The number of shards of Ringwood's cluster, instead of the default.
    #[arg(long)]
    shards: Option<u32>,
    /// Measures only the systems whose names contain one of these texts.
    #[arg(long, value_delimiter = ',', default_value = "")]
    only: Vec<String>,
    /// Measures scraping only.
    #[arg(long)]
    no_queries: bool,
    /// Keeps the first system running after its measurement, for profiling.
    #[arg(long)]
    stay: bool,
    #[arg(long, default_value = "target/release/ringwood")]
    ringwood: PathBuf,
    #[arg(long, default_value = "target/release/fleet")]
    fleet: PathBuf,
    #[arg(long, default_value = "target/tools/prometheus")]
    prometheus: PathBuf,
    /// The VictoriaMetrics binary, which is omitted by default.
    #[arg(long)]
    victoria: Option<PathBuf>,
}

/// The figures of one system.
struct Measured {
    name: &'static str,
    cpu_seconds_per_million: f64,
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

/// The running processes of one system. The first one answers queries.
struct Running {
    client: HttpClient,
    processes: Vec<System>,
}

/// The process of the targets, which is killed on drop.
struct Fleet(Child);

fn main() -> anyhow::Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(compare(&Flags::parse()))
}

async fn compare(flags: &Flags) -> anyhow::Result<()> {
    let queries = if flags.no_queries { Vec::new() } else { queries::load()? };
    let (mut all, mut outcome) = (Vec::new(), Ok(()));
    for contender in Contender::all(flags) {
        if flags.only.iter().any(|only| contender.name().contains(only)) {
            // The figures of the other systems are printed before the first error.
            let measured = measure(flags, contender, &queries).await.context(contender.name());
            outcome = outcome.and(measured.map(|measured| all.push(measured)));
        }
    }
    report::print(&all, &queries);
    outcome
}

async fn measure(flags: &Flags, contender: Contender<'_>, queries: &[Query]) -> anyhow::Result<Measured> {
    let (folder, clock, port) = (tempfile::tempdir()?, Clock::system(), processes::free_ports(1)[0]);
    let _fleet = Fleet::start(flags, port)?;
    std::fs::write(folder.path().join(contenders::CONFIG), configuration(flags, port)?)?;
    let system = Running::start(flags, contender, folder.path()).await?;
    eprintln!("{}: scraping", contender.name());
    let (start_ms, interval) = (clock.wall_ms(), Duration::from_secs(flags.interval));
    clock.sleep(interval + SETTLING).await;
    let (before, period) = (system.cpu_ms()?, interval * flags.intervals);
    clock.sleep(period).await;
    let (cpu_ms, end_ms) = (system.cpu_ms()? - before, clock.wall_ms());
    let resident = system.processes.iter().map(System::resident).collect::<anyhow::Result<Vec<_>>>()?;
    let series = flags.targets as f64 * f64::from(flags.series);

    let offered = flags.targets as f64 * f64::from(flags.intervals);
    // Prometheus on one core misses a few. The CPU time is divided by the samples that are stored.
    let stored = system.stored_scrapes(period, end_ms, 0.97 * offered).await?;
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
        anonymous_bytes: resident.iter().map(|it| it.0).sum::<u64>() as f64 * 1024.0 / series,
        mapped_bytes: resident.iter().map(|it| it.1).sum::<u64>() as f64 * 1024.0 / series,
        first_samples_seconds: last_first - start_ms as f64 / 1000.0,
        longest_gap_seconds,
        queries: costs,
    };
    if flags.stay {
        report::print(std::slice::from_ref(&measured), queries);
        system.processes.iter().for_each(|process| println!("process {}: {}", process.id(), process.url));
        tokio::signal::ctrl_c().await?;
    }
    Ok(measured)
}

/// One job for all targets.
fn configuration(flags: &Flags, port: u16) -> anyhow::Result<String> {
    let seconds = flags.interval;
    let mut text =
        format!("global: {{scrape_interval: {seconds}s}}\nscrape_configs:\n- job_name: node\n  static_configs:\n");
    for number in 0..flags.targets {
        let labels = format!("{{instance: node-{number}, __metrics_path__: /{number}}}");
        writeln!(text, "  - {{targets: ['127.0.0.1:{port}'], labels: {labels}}}")?;
    }
    Ok(text)
}

impl Running {
    async fn start(flags: &Flags, contender: Contender<'_>, folder: &Path) -> anyhow::Result<Self> {
        let client = HttpClient::new(HttpClientConfig::default(), Clock::system())?;
        let start = async |(port, arguments): (u16, Vec<String>)| {
            let pinned = ["--cpu-list".to_owned(), "0".to_owned(), contender.program(flags).display().to_string()];
            let arguments = [&pinned, &arguments[..]].concat();
            System::start(&client, (Path::new("taskset"), &arguments), port, &folder.join("log")).await
        };
        let started = try_join_all(contender.processes(flags, folder).into_iter().map(start)).await;
        let log = || std::fs::read_to_string(folder.join("log")).unwrap_or_else(|error| format!("no log: {error}"));
        Ok(Self { processes: started.with_context(log)?, client })
    }

    fn cpu_ms(&self) -> anyhow::Result<f64> {
        self.processes.iter().map(System::cpu_ms).sum()
    }

    /// The number of scrapes in a period, once at least `least` of them can be read.
    async fn stored_scrapes(&self, period: Duration, end_ms: i64, least: f64) -> anyhow::Result<f64> {
        let count = format!("sum(count_over_time(node_load1[{}s]))", period.as_secs());
        let clock = Clock::system();
        let deadline = clock.now() + READABLE_WITHIN;
        loop {
            clock.sleep(Duration::from_secs(3)).await;
            let stored = self.number(&count, end_ms).await?;
            if stored >= least {
                return Ok(stored);
            }
            ensure!(clock.now() < deadline, "only {stored} scrapes are stored, instead of at least {least}");
        }
    }

    /// The only value in the result of an instant query; 0 if there is none.
    async fn number(&self, query: &str, time_ms: i64) -> anyhow::Result<f64> {
        let answer = self.get_json(&format!("/api/v1/query?query={}&time={}", escaped(query), time_ms / 1000)).await?;
        Ok(answer["data"]["result"][0]["value"][1].as_str().unwrap_or("0").parse()?)
    }

    /// The body of a successful response.
    async fn get(&self, path: &str) -> anyhow::Result<bytes::Bytes> {
        let url = format!("{}{path}", self.processes[0].url);
        let response = self.client.send(Request::get(url.parse()?, Duration::from_secs(120))).await?;
        ensure!(response.status.is_success(), "{}: {}", response.status, String::from_utf8_lossy(&response.body));
        Ok(response.body)
    }

    async fn get_json(&self, path: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.get(path).await?)?)
    }
}

impl Fleet {
    fn start(flags: &Flags, port: u16) -> anyhow::Result<Self> {
        let mut command = Command::new("taskset");
        command.args(["--cpu-list", "1"]).arg(&flags.fleet).arg("--nodes");
        command.args([port.to_string(), flags.targets.to_string(), flags.series.to_string()]);
        Ok(Self(command.spawn().context("start the fleet")?))
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        // The process may have exited already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}
