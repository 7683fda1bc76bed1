//! Evaluates public rules with Ringwood and Prometheus over the same scrapes at the same time, and compares their costs.
//!
//! All scrape the recorded pages of the shared folder and a synthetic fleet, first without rules, then with them. So the difference is
//! the cost of the rules. One more alert fires in each evaluation with its time as a label, which tells how long alerts take to
//! arrive.

#![expect(clippy::print_stdout, reason = "a command line tool prints its result")]

mod contenders;
mod corpus;
mod rulers;
mod web;

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail};
use bench_query::system::System;
use clap::Parser;
use http_client::{HttpClient, HttpClientConfig, Request};
use stdx::Clock;

use crate::contenders::Layout;
use crate::corpus::Corpus;
use crate::web::Web;

/// Compares the costs of rules.
#[derive(Debug, Parser)]
struct Flags {
    /// How long to measure with and without rules each, in seconds.
    #[arg(long, default_value_t = 300)]
    seconds: u64,
    /// The number of targets of the fleet.
    #[arg(long, default_value_t = 100)]
    targets: usize,
    /// The number of series of each target.
    #[arg(long, default_value_t = 1000)]
    series: usize,
    /// Instead of the comparison: three rulers share copies of the rules, at least this many rules in all.
    #[arg(long)]
    rules: Option<usize>,
    #[arg(long, default_value = "target/release/ringwood")]
    ringwood: PathBuf,
    #[arg(long, default_value = "target/release/fleet")]
    fleet: PathBuf,
    #[arg(long, default_value = "target/tools/prometheus")]
    prometheus: PathBuf,
}

/// The interval of groups without one of their own, in seconds.
const INTERVAL: u64 = 30;
/// How long the systems run before a measurement, so that all series exist. In their first three evaluations, rules without
/// results end the series that a former ruler may have left.
const WARM_UP: Duration = Duration::from_secs(3 * INTERVAL);
const LIMIT: Duration = Duration::from_secs(10);

/// The names of a system's metrics.
struct Names {
    evaluations: &'static str,
    failures: &'static str,
    missed: &'static str,
}

const PROMETHEUS: Names = Names {
    evaluations: "prometheus_rule_evaluations_total",
    failures: "prometheus_rule_evaluation_failures_total",
    missed: "prometheus_rule_group_iterations_missed_total",
};
const RINGWOOD: Names = Names {
    evaluations: "ringwood_rule_evaluations_total",
    failures: "ringwood_rule_evaluation_failures_total",
    missed: "ringwood_rule_group_iterations_missed_total",
};

/// A system with its folder and the server that gets its alerts.
struct Contender {
    name: &'static str,
    names: Names,
    /// The process that evaluates the rules.
    system: System,
    others: Vec<System>,
    config: PathBuf,
    alerts: Web,
}

/// The counters of a system at one time.
#[derive(Clone, Copy)]
struct Counters {
    cpu_ms: f64,
    evaluations: f64,
    failures: f64,
    missed: f64,
}

/// The fleet, which is killed on drop.
struct Fleet(Child);

impl Drop for Fleet {
    fn drop(&mut self) {
        // It may have ended already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn main() -> anyhow::Result<()> {
    let flags = Flags::parse();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(compare(&flags))
}

async fn compare(flags: &Flags) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let clock = Clock::system();
    let client = HttpClient::new(HttpClientConfig::default(), clock.clone())?;
    let mut corpus = Corpus::load(folder.path(), INTERVAL)?;
    corpus.multiply(flags.rules.unwrap_or(0))?;
    let port = processes::free_ports(1)[0];
    let fleet = Command::new(&flags.fleet)
        .args([port.to_string(), flags.targets.to_string(), flags.series.to_string()])
        .stdout(Stdio::null())
        .spawn();
    let _fleet = Fleet(fleet.with_context(|| format!("start {}", flags.fleet.display()))?);
    let pages = Web::serve(corpus.pages.clone())?;
    let scrapes = corpus.scrape_configs(pages.port) + &fleet_config(port, flags.targets);
    println!(
        "{} rules in {} groups every {INTERVAL} s, over {} recorded pages and {} × {} series, scraped every 15 s",
        corpus.rules,
        corpus.groups,
        corpus.pages.len(),
        flags.targets,
        flags.series
    );

    if flags.rules.is_some() {
        return rulers::run(flags, &client, folder.path(), &corpus, &scrapes).await;
    }
    let mut contenders = Vec::new();
    for layout in [Layout::Prometheus, Layout::OneProcess, Layout::Cluster] {
        contenders.push(contenders::start(flags, &client, layout, folder.path(), &scrapes).await?);
    }

    let without = measure(&client, &clock, &contenders, flags.seconds).await?;
    for contender in &contenders {
        write_config(&contender.config, &scrapes, contender.alerts.port, Some(&corpus.folder))?;
        reload(&client, &contender.system.url).await?;
    }
    let with = measure(&client, &clock, &contenders, flags.seconds).await?;
    println!(
        "| {} s | CPU s without rules | CPU s with rules | CPU s of the rules | evaluations | failed | missed iterations | alert sent after, median | at most |",
        flags.seconds
    );
    println!("| --- | --- | --- | --- | --- | --- | --- | --- | --- |");
    for ((contender, without), with) in contenders.iter().zip(without).zip(with) {
        let delays = contender.alerts.delays_ms();
        if delays.is_empty() {
            bail!("{} sent no alerts: see its log in {}", contender.name, folder.keep().display());
        }
        let median = delays[delays.len() / 2];
        let longest = delays[delays.len() - 1];
        println!(
            "| {} | {:.2} | {:.2} | {:.2} | {} | {} | {} | {median} ms | {longest} ms |",
            contender.name,
            without.cpu_ms / 1000.0,
            with.cpu_ms / 1000.0,
            (with.cpu_ms - without.cpu_ms) / 1000.0,
            with.evaluations,
            with.failures,
            with.missed,
        );
    }
    Ok(())
}

/// The growth of each system's counters in this many seconds.
async fn measure(
    client: &HttpClient,
    clock: &Clock,
    contenders: &[Contender],
    seconds: u64,
) -> anyhow::Result<Vec<Counters>> {
    clock.sleep(WARM_UP).await;
    let mut before = Vec::new();
    for contender in contenders {
        contender.alerts.forget();
        before.push(contender.counters(client).await?);
    }
    clock.sleep(Duration::from_secs(seconds)).await;
    let mut growth = Vec::new();
    for (contender, before) in contenders.iter().zip(before) {
        let now = contender.counters(client).await?;
        growth.push(Counters {
            cpu_ms: now.cpu_ms - before.cpu_ms,
            evaluations: now.evaluations - before.evaluations,
            failures: now.failures - before.failures,
            missed: now.missed - before.missed,
        });
    }
    Ok(growth)
}

impl Contender {
    async fn counters(&self, client: &HttpClient) -> anyhow::Result<Counters> {
        let request = Request::get(format!("{}/metrics", self.system.url).parse()?, LIMIT);
        let response = client.send(request).await?;
        let page = String::from_utf8_lossy(&response.body);
        let sum = |metric: &str| -> f64 {
            let of_metric = page.lines().filter_map(|line| line.strip_prefix(metric)?.strip_prefix('{'));
            of_metric.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
        };
        let Names { evaluations, failures, missed } = self.names;
        Ok(Counters {
            cpu_ms: self.others.iter().chain([&self.system]).map(System::cpu_ms).sum::<anyhow::Result<_>>()?,
            evaluations: sum(evaluations),
            failures: sum(failures),
            missed: sum(missed),
        })
    }
}

fn write_config(path: &Path, scrapes: &str, alertmanager: u16, rules: Option<&Path>) -> anyhow::Result<()> {
    let rules = rules.map(|folder| format!("rule_files: ['{}/*.yml']\n", folder.display())).unwrap_or_default();
    let text = format!(
        "global: {{scrape_interval: 15s, evaluation_interval: {INTERVAL}s}}\n{rules}\
         alerting: {{alertmanagers: [{{static_configs: [{{targets: ['127.0.0.1:{alertmanager}']}}]}}]}}\n\
         scrape_configs:\n{scrapes}"
    );
    Ok(std::fs::write(path, text)?)
}

fn fleet_config(port: u16, targets: usize) -> String {
    let target = |number: usize| {
        format!("  - {{targets: ['127.0.0.1:{port}'], labels: {{fleet: '{number}', __metrics_path__: '/{number}'}}}}\n")
    };
    format!("- job_name: fleet\n  static_configs:\n{}", (0..targets).map(target).collect::<String>())
}

async fn reload(client: &HttpClient, url: &str) -> anyhow::Result<()> {
    let request = Request {
        method: http_client::Method::POST,
        ..Request::get(format!("{url}/-/reload").parse()?, Duration::from_secs(60))
    };
    let response = client.send(request).await?;
    match response.status.is_success() {
        true => Ok(()),
        false => bail!("{url} can't load the rules: {}", String::from_utf8_lossy(&response.body)),
    }
}
