//! Loads the same samples into Ringwood, Prometheus and, optionally, VictoriaMetrics, one system after another, sends
//! each the same ten dashboard queries over HTTP, and prints their costs.
//!
//! For each query and system it prints the CPU time per request in ms (user and system), the peak growth of the
//! process's memory, and for all but Prometheus the ratio of CPU times and whether the results agree. VictoriaMetrics
//! defines `rate` differently, so its results can't agree there. Ringwood is measured twice: the second time without
//! aggregation in the shards.

mod answer;
mod question;

use std::time::Duration;

use anyhow::Context;
use serde_json::Value;
use stdx::Clock;

use self::question::{Question, questions};
use crate::harness::{
    Client, Fleet, Layout, MIB, Memory, Programs, RECEIVER, Server, Setup, System, Table, Target, Times, Writer,
    write_request,
};

/// Compares the costs of queries.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The number of series in the head.
    #[arg(long, default_value_t = 20_000)]
    recent_series: usize,
    /// The time range of the head's series in hours, with a sample every 15 seconds.
    #[arg(long, default_value_t = 2)]
    recent_hours: i64,
    /// The number of series in blocks.
    #[arg(long, default_value_t = 1_000)]
    old_series: usize,
    /// The time range of the blocks' series in days, with a sample every minute.
    #[arg(long, default_value_t = 7)]
    old_days: i64,
    /// The minimum number of requests per query: cheap queries are repeated until their CPU time is measurable.
    #[arg(long, default_value_t = 10)]
    repeats: u32,
    /// Additional flags for Ringwood.
    #[arg(long, allow_hyphen_values = true)]
    with: Vec<String>,
    /// Omits the other systems.
    #[arg(long)]
    alone: bool,
    /// Keeps Ringwood running after the queries, to inspect it.
    #[arg(long)]
    stay: bool,
}

/// CPU time is counted in steps of 10 ms: with a smaller total than this, a query that takes 7 ms could appear to take
/// 13, ...
const ENOUGH_CPU_MS: f64 = 400.0;
/// ... unless it was sent this many times.
const MOST_REPEATS: u32 = 200;

/// The cost of a query.
struct Cost {
    cpu_ms: f64,
    /// The peak growth of the process.
    growth_bytes: f64,
    answer: Value,
}

/// The data and queries for all systems.
struct Load {
    recent: Fleet,
    old: Fleet,
    questions: Vec<Question>,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let load = load_of(flags, Clock::system().wall_ms());
    let Load { recent, old, .. } = &load;
    println!(
        "{} series × {} h at 15 s, {} series × {} d at 1 m; each question at least {} times",
        recent.series(),
        flags.recent_hours,
        old.series(),
        flags.old_days,
        flags.repeats
    );
    let mut baseline = None;
    if !flags.alone {
        let costs = other_system(programs, flags, Layout::Prometheus, &load).await?;
        print_costs("Prometheus", &load.questions, &costs, None);
        baseline = Some(costs);
    }
    if programs.victoria.is_some() {
        let costs = other_system(programs, flags, Layout::Victoria, &load).await?;
        print_costs("VictoriaMetrics", &load.questions, &costs, baseline.as_deref());
    }
    let [costs, without] = ringwood(programs, flags, &load).await?;
    print_costs("Ringwood", &load.questions, &costs, baseline.as_deref());
    print_costs("Ringwood, not pushed down", &load.questions, &without, baseline.as_deref());
    Ok(())
}

fn load_of(flags: &Flags, now_ms: i64) -> Load {
    const MINUTE_MS: i64 = 60_000;
    let end_ms = now_ms.div_euclid(MINUTE_MS) * MINUTE_MS;
    let times = |end_ms, length_ms: i64, interval_ms| Times { start_ms: end_ms - length_ms, end_ms, interval_ms };
    let recent = Fleet {
        targets: (0..flags.recent_series.div_ceil(500)).map(Target::node).collect(),
        times: times(end_ms, flags.recent_hours * 60 * MINUTE_MS, 15_000),
    };
    // Sequentially, since no system accepts samples older than its newest ones.
    let old = Fleet {
        targets: (0..flags.old_series.div_ceil(100)).map(Target::application).collect(),
        times: times(recent.times.start_ms, flags.old_days * 24 * 60 * MINUTE_MS, MINUTE_MS),
    };
    let questions = questions(recent.times, old.times);
    Load { recent, old, questions }
}

async fn other_system(programs: &Programs, flags: &Flags, layout: Layout, load: &Load) -> anyhow::Result<Vec<Cost>> {
    let setup = Setup { prometheus_flags: &[RECEIVER], victoria_flags: &["-retentionPeriod=1y"], ..Setup::default() };
    let system = System::start(programs, layout, setup).await?;
    for scrapes in load.old.batches().chain(load.recent.batches()).flatten() {
        system.client().push(write_request([&scrapes])?).await?;
    }
    if layout == Layout::Victoria {
        // New samples become readable after some seconds.
        Clock::system().sleep(Duration::from_secs(30)).await;
    }
    ask_all(system.client(), &system.servers[0], &load.questions, flags.repeats).await
}

async fn ringwood(programs: &Programs, flags: &Flags, load: &Load) -> anyhow::Result<[Vec<Cost>; 2]> {
    let folder = tempfile::tempdir()?;
    let layout = Layout::Cluster(&["all"]);
    let grpc_port = Some(processes::free_range(1));
    let setup = Setup { folder: Some(folder.path()), grpc_port, ingester_flags: &["--shards=4"], ..Setup::default() };
    // While old samples are loaded, they must be accepted despite their age.
    let ringwood_flags = &["--storage.local-retention=1000d"];
    let system = System::start(programs, layout, Setup { ringwood_flags, ..setup }).await?;
    let writer = Writer::connect(&system.peers[0]).await;
    writer.append(&load.old).await?;
    writer.append(&load.recent).await?;
    writer.end().await;
    // Blocks are cut and shipped within some seconds of the last sample.
    Clock::system().sleep(Duration::from_secs(20)).await;
    system.end()?;

    let ringwood_flags = &flags.with.iter().map(String::as_str).collect::<Vec<_>>();
    let system = System::start(programs, layout, Setup { ringwood_flags, ..setup }).await?;
    Clock::system().sleep(Duration::from_secs(20)).await;
    let costs = ask_all(system.client(), &system.servers[0], &load.questions, flags.repeats).await?;
    let selecting = system.client().with_header("x-query-push-down", "off")?;
    let without = ask_all(&selecting, &system.servers[0], &load.questions, flags.repeats).await?;
    if flags.stay {
        print_costs("Ringwood", &load.questions, &costs, None);
        println!("{} {}", system.client().url, system.folder.display());
        load.questions.iter().for_each(|question| println!("{}: {}", question.name, question.path));
        tokio::signal::ctrl_c().await?;
    }
    system.end()?;
    Ok([costs, without])
}

async fn ask_all(client: &Client, server: &Server, questions: &[Question], repeats: u32) -> anyhow::Result<Vec<Cost>> {
    let mut costs = Vec::with_capacity(questions.len());
    for question in questions {
        server.wait_until_idle().await?;
        // The first request is not measured, since its caches are cold.
        let before = server.reset_peak()?;
        let body = client.get(&question.path).await.context(question.name)?;
        let growth_bytes = (server.bytes(Memory::Peak)? - before).max(0.0);
        let answer = serde_json::from_slice(&body).with_context(|| question.name)?;
        let before = server.cpu_ms()?;
        let mut asked = 0;
        let mut spent_ms = 0.0;
        while asked < repeats || spent_ms < ENOUGH_CPU_MS && asked < MOST_REPEATS {
            client.get(&question.path).await.context(question.name)?;
            asked += 1;
            spent_ms = server.cpu_ms()? - before;
        }
        let cpu_ms = spent_ms / f64::from(asked);
        costs.push(Cost { cpu_ms, growth_bytes, answer });
    }
    Ok(costs)
}

fn print_costs(name: &str, questions: &[Question], costs: &[Cost], reference: Option<&[Cost]>) {
    let table = Table::new(name, &["CPU ms", "peak MiB", "ratio", "agrees"]);
    for (at, (question, cost)) in questions.iter().zip(costs).enumerate() {
        let mut cells = vec![format!("{:.1}", cost.cpu_ms), format!("{:.1}", cost.growth_bytes / MIB)];
        if let Some(reference) = reference {
            let agrees = if answer::agree(&cost.answer, &reference[at].answer) { "yes" } else { "no" };
            cells.extend([format!("{:.2}", cost.cpu_ms / reference[at].cpu_ms), agrees.to_owned()]);
        }
        table.row(question.name, cells);
    }
    let total = |costs: &[Cost]| costs.iter().map(|cost| cost.cpu_ms).sum::<f64>();
    let ratio = reference.map(|reference| format!("{:.2}", total(costs) / total(reference)));
    let peak = costs.iter().map(|cost| cost.growth_bytes).fold(0.0, f64::max);
    table.row("all", [format!("{:.1}", total(costs)), format!("{:.1}", peak / MIB), ratio.unwrap_or_default()]);
}
