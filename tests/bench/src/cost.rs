//! Compares what monitoring one Kubernetes cluster costs: recorded pages, and the rules and dashboards of kube-prometheus-stack.
//!
//! All systems run at once and get the same pages, so that other load on the machine affects them alike.

mod at_rest;
mod checks;
mod corpus;
mod dashboards;
mod history;
mod page;
pub(crate) mod push;
mod report;
pub(crate) mod sites;
mod systems;
mod targets;
mod usage;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{bail, ensure};
use clap::value_parser;
use stdx::Clock;
use tokio::signal::unix::{SignalKind, signal};

use self::checks::Checks;
use self::corpus::Rules;
use self::dashboards::Dashboards;
use self::history::History;
use self::report::Report;
use self::systems::{Contender, Systems};
use self::targets::{Targets, Workload};
use crate::harness::Programs;

/// Compares the costs of a Kubernetes cluster's pages, rules and dashboards. A phase of 0 seconds is skipped.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The systems, of which the first is the base of ratios. By default all, VictoriaMetrics only with --victoria.
    #[arg(long, value_delimiter = ',')]
    systems: Vec<Contender>,
    #[command(flatten)]
    workload: Workload,
    /// For how many seconds scraping alone is measured. It is rounded up to whole intervals, like the other phases.
    #[arg(long, default_value_t = 300)]
    scraping: u64,
    /// For how many seconds scraping with rules is measured.
    #[arg(long, default_value_t = 1200)]
    rules: u64,
    /// Evaluates the rules of the Helm chart, first on young systems, and then on new ones with the 30 days that these rules read.
    /// No dashboards are measured.
    #[arg(long, conflicts_with = "remote_write")]
    history: bool,
    /// The seconds that graphs show when all panels are queried without caches of results.
    #[arg(long, default_value_t = 1200)]
    dashboards: u64,
    /// The seconds that graphs show when they advance by one step. Ringwood's queriers restart for this, with caches of results.
    #[arg(long, default_value_t = 1200)]
    refresh: u64,
    /// Writes the CPU time and the number of series of each panel to this file, as JSON.
    #[arg(long)]
    panels: Option<PathBuf>,
    /// Measures the bytes per sample at rest. The run must last until Ringwood has shipped blocks.
    #[arg(long)]
    at_rest: bool,
    /// Measures the bytes per sample that the cluster's scrapers or the agent send. This needs the program `ss`.
    #[arg(long)]
    sent_bytes: bool,
    /// One Prometheus agent scrapes the pages, and sends them to all systems. Its own cost does not count.
    #[arg(long)]
    remote_write: bool,
    /// The number of Ringwood's shards, instead of the default.
    #[arg(long, value_parser = value_parser!(u32).range(1..))]
    shards: Option<u32>,
    /// One more flag for all processes of Ringwood. It can be repeated.
    #[arg(long, allow_hyphen_values = true)]
    flag: Vec<String>,
    /// Keeps all systems running until SIGINT or SIGTERM, for profiling.
    #[arg(long)]
    stay: bool,
}

impl Flags {
    fn whole_intervals(&self, seconds: u64) -> u64 {
        seconds.next_multiple_of(self.workload.interval)
    }

    /// Waits until new targets or rules are in their steady state. Prometheus starts to scrape after five seconds.
    async fn warm_up(&self) {
        Clock::system().sleep(Duration::from_secs(3 * self.workload.interval + 5)).await;
    }
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    // Without a handler, a signal would leave the processes and their data behind.
    let mut signalled = async || {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    };
    let rules = if flags.history { Rules::load_chart()? } else { Rules::load()? };
    let targets = Targets::serve(flags.workload)?;
    let Workload { nodes, interval, .. } = flags.workload;
    println!("{nodes} nodes, {} series on their pages, {} rules, every {interval} s", targets.series, rules.count);
    let mut systems = Systems::start(programs, flags, &targets).await?;
    systems.print_addresses();
    let mut report = Report::new(systems.names());
    let outcome = tokio::select! {
        outcome = measure(programs, flags, &rules, &mut systems, &mut report) => outcome,
        () = signalled() => bail!("interrupted"),
    };
    // The figures so far are printed before an error.
    report.print();
    if flags.stay {
        if let Err(error) = &outcome {
            eprintln!("bench: {error:#}");
        }
        systems.print_addresses();
        signalled().await;
    }
    outcome
}

async fn measure<'a>(
    programs: &'a Programs,
    flags: &Flags,
    rules: &Rules,
    systems: &mut Systems<'a>,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut checks = Checks::default();
    // The fetched recordings have no dashboards.
    let has_dashboards = !flags.history && flags.dashboards + flags.refresh > 0;
    let mut dashboards =
        Dashboards::new(if has_dashboards { corpus::panels(flags.workload)? } else { Vec::new() }, flags);
    flags.warm_up().await;
    if flags.scraping > 0 {
        let period = usage::measure("scraping", flags.whole_intervals(flags.scraping), systems, report).await?;
        checks.scrapes(&period, systems, report).await?;
    }
    if flags.rules > 0 {
        systems.load_rules(&rules.files).await?;
        measure_rules("with rules", rules, systems, &mut checks, report).await?;
    }
    if flags.history {
        let history = History::find(rules, systems).await?;
        systems.start_again(programs, &history, report).await?;
        // Each group reads the history once before the measurement, because that fills the caches of a new process.
        systems.load_rules(&rules.files).await?;
        let longest_interval = rules.own_intervals.iter().map(|(_, seconds)| *seconds).max().unwrap_or(0);
        Clock::system().sleep(Duration::from_secs(longest_interval)).await;
        measure_rules("with rules and history", rules, systems, &mut checks, report).await?;
    }
    if flags.dashboards > 0 && !flags.history {
        dashboards.open(systems, report).await?;
    }
    if flags.refresh > 0 && !flags.history {
        systems.allow_caches().await?;
        flags.warm_up().await;
        dashboards.refresh(systems, report).await?;
    }
    if flags.at_rest {
        at_rest::measure(systems, report).await?;
    }
    let differences = [checks.differences, dashboards.failures].concat();
    ensure!(differences.is_empty(), "the systems have not done the same work:\n{}", differences.join("\n"));
    Ok(())
}

/// Measures systems that have just got the rules.
async fn measure_rules(
    name: &'static str,
    rules: &Rules,
    systems: &Systems<'_>,
    checks: &mut Checks,
    report: &mut Report,
) -> anyhow::Result<()> {
    let flags = systems.flags;
    flags.warm_up().await;
    let period = usage::measure(name, flags.whole_intervals(flags.rules), systems, report).await?;
    checks.scrapes(&period, systems, report).await?;
    checks.rules(rules, &period, systems, report).await
}
