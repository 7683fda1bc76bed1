//! Measures what tenants cost each other in the default cluster: the latencies of a quiet one while another floods the cluster, and
//! the CPU time and memory of idle ones.

#![expect(clippy::print_stdout, reason = "a command line tool prints its result")]

mod client;
mod noisy;
mod quiet;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use bench_query::contenders::{Contender, Programs, Running, Setup};
use bench_query::data::Target;
use clap::Parser;
use futures::{TryStreamExt, stream};
use model::TenantId;
use stdx::Clock;

use self::client::{Client, current_samples};
use self::noisy::Done;
use self::quiet::{Latencies, percentiles};

/// Measures what tenants cost each other.
#[derive(Debug, Parser)]
struct Flags {
    /// How often each load is measured. The loads alternate. 0: only idle tenants are measured.
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// The length of a measurement.
    #[arg(long, default_value_t = 20)]
    seconds: u64,
    /// The limit of the flooding tenant, in samples per second.
    #[arg(long, default_value_t = 20_000)]
    ingestion_rate: u64,
    /// The number of idle tenants.
    #[arg(long, default_value_t = 1000)]
    idle_tenants: usize,
    /// The cores that all processes share, as `taskset` takes them.
    #[arg(long, default_value = "0-1")]
    cores: String,
    #[command(flatten)]
    programs: Programs,
}

/// The time in which the cluster applies changed settings, and in which a flood reaches its full strength.
const WARM_UP: Duration = Duration::from_secs(5);
/// The wait before idle tenants are measured, and the length of the measurement.
const IDLE_TIME: Duration = Duration::from_secs(45);
const MISSED: &str = "ringwood_rule_group_iterations_missed_total";

/// What the other tenant does.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Load {
    Nothing,
    Queries,
    LimitedPushes,
    UnlimitedPushes,
}

const LOADS: [(Load, &str); 4] = [
    (Load::Nothing, "nothing"),
    (Load::Queries, "heavy queries"),
    (Load::LimitedPushes, "these, and pushes with `ingestion_rate`"),
    (Load::UnlimitedPushes, "these, and pushes without a limit"),
];

#[derive(Default)]
struct Outcome {
    quiet: Latencies,
    missed_evaluations: f64,
    noisy: Done,
}

fn main() -> anyhow::Result<()> {
    let flags = Flags::parse();
    let folder = tempfile::tempdir()?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        if flags.rounds > 0 {
            measure_fairness(&flags, folder.path()).await?;
        }
        if flags.idle_tenants > 0 {
            measure_idle_tenants(&flags, folder.path()).await?;
        }
        Ok(())
    })
}

async fn start(flags: &Flags, folder: &Path, rules: &str) -> anyhow::Result<Running> {
    std::fs::write(folder.join("rules.yml"), rules)?;
    let configuration = format!("rule_files: ['{}/rules.yml']", folder.display());
    let ringwood_flags = ["--web.enable-remote-write-receiver".to_owned()];
    let setup = Setup { configuration: &configuration, ringwood_flags: &ringwood_flags, cores: &flags.cores };
    Contender::Cluster.start(&flags.programs, &setup).await
}

async fn measure_fairness(flags: &Flags, folder: &Path) -> anyhow::Result<()> {
    let cluster = start(flags, folder, &quiet::rules()).await?;
    let clock = Clock::system();
    let url = cluster.processes[0].url.clone();
    let time = Duration::from_secs(flags.seconds);
    let client = Client::new(&url, TenantId::DEFAULT)?;
    client.load(quiet::NODES).await?;
    Client::new(&url, noisy::TENANT)?.load(noisy::NODES).await?;
    let mut outcomes = LOADS.map(|_| Outcome::default());
    for _ in 0..flags.rounds {
        for ((load, _), outcome) in LOADS.into_iter().zip(&mut outcomes) {
            set_rate(flags, &url, if load == Load::LimitedPushes { flags.ingestion_rate } else { 0 })?;
            clock.sleep(WARM_UP).await;
            let url = url.clone();
            let missed = missed_evaluations(&cluster).await?;
            let flood = tokio::task::spawn_blocking(move || match load {
                Load::Nothing => Ok(Done::default()),
                _ => noisy::flood(&url, load != Load::Queries, WARM_UP + time),
            });
            clock.sleep(WARM_UP).await;
            outcome.quiet.measure(&client, time).await?;
            let done = flood.await??;
            outcome.noisy.queries += done.queries;
            outcome.noisy.samples += done.samples;
            outcome.missed_evaluations += missed_evaluations(&cluster).await? - missed;
        }
    }
    print_fairness(&mut outcomes, (WARM_UP + time).as_secs_f64() * f64::from(flags.rounds));
    cluster.end(&flags.programs)
}

/// Sets the rate limit of the flooding tenant, with a burst of one second.
fn set_rate(flags: &Flags, url: &str, rate: u64) -> anyhow::Result<()> {
    let mut command = Command::new(&flags.programs.ringwood);
    command.args(["ctl", "tenant", "set", "--tenant", noisy::TENANT, "--url", url]);
    let output = command.arg(format!("{{ingestion_rate: {rate}, ingestion_burst_size: {rate}}}")).output()?;
    ensure!(output.status.success(), "set the rate: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

fn print_fairness(outcomes: &mut [Outcome], flood_seconds: f64) {
    println!(
        "| the other tenant sends | pushes: median ms | p99 | queries: median ms | p99 | missed evaluations | the other's queries/s | samples/s |"
    );
    println!("|{}", " --- |".repeat(8));
    let mut alone = None;
    for ((_, name), Outcome { quiet, missed_evaluations, noisy }) in LOADS.into_iter().zip(outcomes) {
        let times = [percentiles(&mut quiet.pushes), percentiles(&mut quiet.queries)].concat();
        let alone = alone.get_or_insert_with(|| times.clone());
        let cells: Vec<_> =
            times.iter().zip(alone).map(|(time, alone)| format!("{time:.1} ({:.2})", time / *alone)).collect();
        let [queries, samples] = [noisy.queries, noisy.samples].map(|count| count as f64 / flood_seconds);
        println!("| {name} | {} | {missed_evaluations} | {queries:.1} | {samples:.0} |", cells.join(" | "));
    }
}

async fn missed_evaluations(cluster: &Running) -> anyhow::Result<f64> {
    let page = cluster.get_from(cluster.processes.last().context("the cluster has no ruler")?, "/metrics").await?;
    let page = String::from_utf8_lossy(&page);
    let line =
        page.lines().find(|line| line.starts_with(MISSED)).with_context(|| format!("the ruler has no {MISSED}"))?;
    Ok(line.rsplit(' ').next().unwrap_or_default().parse()?)
}

/// Each tenant pushes a hundred series once.
async fn measure_idle_tenants(flags: &Flags, folder: &Path) -> anyhow::Result<()> {
    let cluster = start(flags, folder, "groups: []").await?;
    let clock = Clock::system();
    let push = async |number: usize| {
        let client = Client::new(&cluster.processes[0].url, &format!("tenant-{number}"))?;
        client.push(current_samples(&[Target::application(number)])?).await
    };
    println!("\n| idle tenants | CPU ms/s of all processes | anonymous MiB |\n| --- | --- | --- |");
    for tenants in [0..1, 1..flags.idle_tenants] {
        stream::iter(tenants.clone().map(Ok)).try_for_each_concurrent(8, &push).await?;
        clock.sleep(IDLE_TIME).await;
        let before = cluster.cpu_ms()?;
        clock.sleep(IDLE_TIME).await;
        let cpu = (cluster.cpu_ms()? - before) / IDLE_TIME.as_secs_f64();
        let (anonymous, _) = cluster.resident()?;
        println!("| {} | {cpu:.0} | {:.0} |", tenants.end, anonymous / f64::from(1 << 20));
    }
    cluster.end(&flags.programs)
}
