//! Measures what tenants cost each other in the default cluster: the latencies of a quiet one while another floods the cluster, and
//! the CPU time and memory of idle ones.

mod noisy;
mod quiet;
mod tenant;

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use futures::{TryStreamExt, stream};
use model::TenantId;
use stdx::Clock;

use self::noisy::Done;
use self::quiet::Latencies;
use self::tenant::{Tenant, current_samples};
use crate::harness::{Contenders, MIB, Memory, Programs, RECEIVER, Setup, System, Table, Target, percentile};

/// Measures what tenants cost each other.
#[derive(clap::Args)]
pub(crate) struct Flags {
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
    contenders: Contenders,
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

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    if flags.rounds > 0 {
        measure_fairness(programs, flags, folder.path()).await?;
    }
    if flags.idle_tenants > 0 {
        measure_idle_tenants(programs, flags, folder.path()).await?;
    }
    Ok(())
}

/// Starts the default cluster, and a ruler as its last process.
async fn start<'a>(programs: &'a Programs, flags: &Flags, folder: &Path, rules: &str) -> anyhow::Result<System<'a>> {
    std::fs::write(folder.join("rules.yml"), rules)?;
    let configuration = &format!("rule_files: ['{}/rules.yml']", folder.display());
    let setup = Setup { configuration, ringwood_flags: &[RECEIVER], cores: Some(&flags.cores), ..Setup::default() };
    let mut cluster = flags.contenders.start(programs, Contenders::CLUSTER, setup).await?;
    let ruler = cluster.start_process("ruler", configuration, &["--role=ruler"]).await?;
    cluster.servers.push(ruler);
    Ok(cluster)
}

async fn measure_fairness(programs: &Programs, flags: &Flags, folder: &Path) -> anyhow::Result<()> {
    let cluster = start(programs, flags, folder, &quiet::rules()).await?;
    let clock = Clock::system();
    let url = cluster.client().url.clone();
    let time = Duration::from_secs(flags.seconds);
    let tenant = Tenant::new(&url, TenantId::DEFAULT)?;
    tenant.load(quiet::NODES).await?;
    Tenant::new(&url, noisy::TENANT)?.load(noisy::NODES).await?;
    let mut outcomes = LOADS.map(|_| Outcome::default());
    for _ in 0..flags.rounds {
        for ((load, _), outcome) in LOADS.into_iter().zip(&mut outcomes) {
            set_rate(programs, &url, if load == Load::LimitedPushes { flags.ingestion_rate } else { 0 }).await?;
            clock.sleep(WARM_UP).await;
            let url = url.clone();
            let missed = missed_evaluations(&cluster).await?;
            let flood = tokio::task::spawn_blocking(move || match load {
                Load::Nothing => Ok(Done::default()),
                _ => noisy::flood(&url, load != Load::Queries, WARM_UP + time),
            });
            clock.sleep(WARM_UP).await;
            outcome.quiet.measure(&tenant, time).await?;
            let done = flood.await??;
            outcome.noisy.queries += done.queries;
            outcome.noisy.samples += done.samples;
            outcome.missed_evaluations += missed_evaluations(&cluster).await? - missed;
        }
    }
    print_fairness(&mut outcomes, (WARM_UP + time).as_secs_f64() * f64::from(flags.rounds));
    flags.contenders.end(cluster)
}

/// Sets the rate limit of the flooding tenant, with a burst of one second.
async fn set_rate(programs: &Programs, url: &str, rate: u64) -> anyhow::Result<()> {
    let limits = format!("{{ingestion_rate: {rate}, ingestion_burst_size: {rate}}}");
    programs.run_ringwood(&["ctl", "tenant", "set", "--tenant", noisy::TENANT, "--url", url, &limits]).await
}

fn print_fairness(outcomes: &mut [Outcome], flood_seconds: f64) {
    let latencies = ["pushes: median ms", "p99", "queries: median ms", "p99"];
    let counts = ["missed evaluations", "the other's queries/s", "samples/s"];
    let table = Table::new("the other tenant sends", &[&latencies[..], &counts].concat());
    let percentiles = |times: &mut [f64]| [50, 99].map(|percent| percentile(times, percent));
    let mut alone = None;
    for ((_, name), Outcome { quiet, missed_evaluations, noisy }) in LOADS.into_iter().zip(outcomes) {
        let times = [percentiles(&mut quiet.pushes), percentiles(&mut quiet.queries)].concat();
        let alone = alone.get_or_insert_with(|| times.clone());
        let cells = times.iter().zip(alone).map(|(time, alone)| format!("{time:.1} ({:.2})", time / *alone));
        let [queries, samples] = [noisy.queries, noisy.samples].map(|count| count as f64 / flood_seconds);
        table
            .row(name, cells.chain([missed_evaluations.to_string(), format!("{queries:.1}"), format!("{samples:.0}")]));
    }
}

async fn missed_evaluations(cluster: &System<'_>) -> anyhow::Result<f64> {
    cluster.servers.last().context("the cluster has no ruler")?.client.metrics().await?.sum(MISSED)
}

/// Each tenant pushes a hundred series once.
async fn measure_idle_tenants(programs: &Programs, flags: &Flags, folder: &Path) -> anyhow::Result<()> {
    let cluster = start(programs, flags, folder, "groups: []").await?;
    let clock = Clock::system();
    let push = async |number: usize| {
        let tenant = Tenant::new(&cluster.client().url, &format!("tenant-{number}"))?;
        tenant.client.push(current_samples(&[Target::application(number)])?).await
    };
    let table = Table::new("idle tenants", &["CPU ms/s of all processes", "anonymous MiB"]);
    for tenants in [0..1, 1..flags.idle_tenants] {
        stream::iter(tenants.clone().map(Ok)).try_for_each_concurrent(8, &push).await?;
        clock.sleep(IDLE_TIME).await;
        let before = cluster.cpu_ms()?;
        clock.sleep(IDLE_TIME).await;
        let cpu = (cluster.cpu_ms()? - before) / IDLE_TIME.as_secs_f64();
        let anonymous = cluster.bytes(Memory::Anonymous)? / MIB;
        table.row(&tenants.end.to_string(), [cpu, anonymous].map(|value| format!("{value:.0}")));
    }
    flags.contenders.end(cluster)
}
