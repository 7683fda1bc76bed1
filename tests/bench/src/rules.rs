//! Evaluates public rules with Ringwood and Prometheus over the same scrapes at the same time, and compares their costs.
//!
//! All scrape the recorded pages of the shared folder and a synthetic fleet, first without rules, then with them. So the difference is
//! the cost of the rules. One more alert fires in each evaluation with its time as a label, which tells how long alerts take to
//! arrive.

mod corpus;
mod web;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use stdx::Clock;

use self::corpus::Corpus;
use self::web::Web;
use crate::harness::{Exporters, LIFECYCLE, Layout, Pages, Programs, Server, Setup, System, Table};

/// Compares the costs of rules.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// How long to measure with and without rules each, in seconds.
    #[arg(long, default_value_t = 300)]
    seconds: u64,
    /// The number of targets of the fleet.
    #[arg(long, default_value_t = 100)]
    targets: usize,
    /// The number of series of each target.
    #[arg(long, default_value_t = 1000)]
    series: u32,
    /// Instead of the comparison: three rulers share copies of the rules, at least this many rules in all.
    #[arg(long)]
    rules: Option<usize>,
}

/// The interval of groups without one of their own, in seconds.
const INTERVAL: u64 = 30;
/// How long the systems run before a measurement, so that all series exist. In their first three evaluations, rules without
/// results end the series that a former ruler may have left.
const WARM_UP: Duration = Duration::from_secs(3 * INTERVAL);
const CLUSTER: Layout = Layout::Cluster(&["ruler", "scraper", "ingester", "ingester", "ingester"]);
/// The columns after those of the CPU time.
const COLUMNS: &[&str] = &["evaluations", "failed", "missed iterations", "alert sent after, median", "at most"];

/// Processes that are measured together.
struct Contender<'a> {
    name: &'static str,
    /// The prefix of their metrics.
    prefix: &'static str,
    /// The first one evaluates the rules.
    servers: &'a [Server],
    alerts: &'a Web,
}

/// The counters of a system at one time.
#[derive(Clone, Copy)]
struct Counters {
    cpu_ms: f64,
    evaluations: f64,
    failures: f64,
    missed: f64,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let mut corpus = Corpus::load(folder.path(), INTERVAL)?;
    corpus.multiply(flags.rules.unwrap_or(0))?;
    let synthetic = Pages { targets: flags.targets, series: flags.series, ..Pages::default() };
    let exporters = Exporters::start(programs, synthetic, None).await?;
    let pages = Web::serve(corpus.pages.clone())?;
    let scrapes = corpus.scrape_configs(pages.port) + &exporters.job("fleet", |number| format!("fleet: '{number}'"));
    println!(
        "{} rules in {} groups every {INTERVAL} s, over {} recorded pages and {} × {} series, scraped every 15 s",
        corpus.rules,
        corpus.groups,
        corpus.pages.len(),
        flags.targets,
        flags.series
    );
    match flags.rules {
        Some(_) => share(programs, flags.seconds, &scrapes, &corpus.folder).await,
        None => compare(programs, flags.seconds, &scrapes, &corpus.folder).await,
    }
}

async fn compare(programs: &Programs, seconds: u64, scrapes: &str, rules: &Path) -> anyhow::Result<()> {
    let setup = Setup { prometheus_flags: &[LIFECYCLE], ringwood_flags: &[LIFECYCLE], ..Setup::default() };
    let mut systems = Vec::new();
    for layout in [Layout::Prometheus, Layout::OneProcess, CLUSTER] {
        let alerts = Web::serve(Arc::default())?;
        let configuration = &configuration(scrapes, &alerts, None);
        systems.push((layout, System::start(programs, layout, Setup { configuration, ..setup }).await?, alerts));
    }
    let mut contenders = Vec::new();
    for (layout, system, alerts) in &systems {
        let prefix = if *layout == Layout::Prometheus { "prometheus" } else { "ringwood" };
        contenders.push(Contender { name: layout.name(), prefix, servers: &system.servers, alerts });
    }
    let without = measure(&contenders, seconds).await?;
    for contender in &contenders {
        contender.servers[0].reload(&configuration(scrapes, contender.alerts, Some(rules))).await?;
    }
    let with = measure(&contenders, seconds).await?;
    let cpu_columns = ["CPU s without rules", "CPU s with rules", "CPU s of the rules"];
    let table = Table::new(&format!("{seconds} s"), &[&cpu_columns, COLUMNS].concat());
    for ((contender, without), with) in contenders.iter().zip(without).zip(with) {
        if contender.alerts.delays_ms().is_empty() {
            bail!("{} sent no alerts:\n{}", contender.name, contender.servers[0].process.log_tail());
        }
        contender.print(&table, &[without.cpu_ms, with.cpu_ms, with.cpu_ms - without.cpu_ms], with);
    }
    Ok(())
}

/// Measures three rulers that share the rules, and read another process over the network.
async fn share(programs: &Programs, seconds: u64, scrapes: &str, rules: &Path) -> anyhow::Result<()> {
    const NAMES: [&str; 4] = ["ingester,scraper", "ruler-1", "ruler-2", "ruler-3"];
    let alerts = NAMES.iter().map(|_| Web::serve(Arc::default())).collect::<Result<Vec<_>, _>>()?;
    let setup = Setup { configuration: &configuration(scrapes, &alerts[0], Some(rules)), ..Setup::default() };
    let mut system = System::start(programs, Layout::Cluster(&["ingester,scraper"]), setup).await?;
    for (name, alerts) in NAMES.iter().zip(&alerts).skip(1) {
        let ruler = system.start_process(name, &configuration(scrapes, alerts, Some(rules)), &["--role=ruler"]).await?;
        system.servers.push(ruler);
    }
    let mut processes = Vec::new();
    for ((name, servers), alerts) in NAMES.into_iter().zip(system.servers.chunks(1)).zip(&alerts) {
        processes.push(Contender { name, prefix: "ringwood", servers, alerts });
    }
    let table = Table::new(&format!("{seconds} s"), &[&["CPU s"], COLUMNS].concat());
    for (process, counters) in processes.iter().zip(measure(&processes, seconds).await?) {
        process.print(&table, &[counters.cpu_ms], counters);
    }
    Ok(())
}

/// The growth of each system's counters in this many seconds.
async fn measure(contenders: &[Contender<'_>], seconds: u64) -> anyhow::Result<Vec<Counters>> {
    let clock = Clock::system();
    clock.sleep(WARM_UP).await;
    let mut before = Vec::new();
    for contender in contenders {
        contender.alerts.forget();
        before.push(contender.counters().await?);
    }
    clock.sleep(Duration::from_secs(seconds)).await;
    let mut growth = Vec::new();
    for (contender, before) in contenders.iter().zip(before) {
        let now = contender.counters().await?;
        growth.push(Counters {
            cpu_ms: now.cpu_ms - before.cpu_ms,
            evaluations: now.evaluations - before.evaluations,
            failures: now.failures - before.failures,
            missed: now.missed - before.missed,
        });
    }
    Ok(growth)
}

impl Contender<'_> {
    async fn counters(&self) -> anyhow::Result<Counters> {
        let metrics = self.servers[0].client.metrics().await?;
        // A process without rules lacks these metrics.
        let sum = |name: &str| metrics.sum(&format!("{}_rule_{name}_total", self.prefix)).unwrap_or(0.0);
        Ok(Counters {
            cpu_ms: self.servers.iter().map(Server::cpu_ms).sum::<anyhow::Result<_>>()?,
            evaluations: sum("evaluations"),
            failures: sum("evaluation_failures"),
            missed: sum("group_iterations_missed"),
        })
    }

    fn print(&self, table: &Table, cpu_ms: &[f64], counters: Counters) {
        let cpu = cpu_ms.iter().map(|ms| format!("{:.2}", ms / 1000.0));
        let counts = [counters.evaluations, counters.failures, counters.missed].map(|count| count.to_string());
        let delays = self.alerts.delays_ms();
        let delays = [delays.get(delays.len() / 2), delays.last()].into_iter().flatten().map(|ms| format!("{ms} ms"));
        table.row(self.name, cpu.chain(counts).chain(delays));
    }
}

fn configuration(scrapes: &str, alerts: &Web, rules: Option<&Path>) -> String {
    let alertmanager = alerts.port;
    let rules = rules.map(|folder| format!("rule_files: ['{}/*.yml']\n", folder.display())).unwrap_or_default();
    format!(
        "global: {{scrape_interval: 15s, evaluation_interval: {INTERVAL}s}}\n{rules}\
         alerting: {{alertmanagers: [{{static_configs: [{{targets: ['127.0.0.1:{alertmanager}']}}]}}]}}\n\
         scrape_configs:\n{scrapes}"
    )
}
