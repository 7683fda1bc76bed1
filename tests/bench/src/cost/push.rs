//! Compares the costs of remote write from real senders: Prometheus agents, which scrape the recorded pages of one site with churn.
//!
//! All systems run at once. The CPU time that a system takes while it is empty is subtracted.

use std::time::Duration;

use anyhow::{Context, ensure};
use clap::value_parser;
use serde_json::{Value, json};
use stdx::{Clock, Instant};

use super::targets::{Targets, Workload};
use crate::harness::{Layout, Programs, RECEIVER, Setup, System, Table};

const CLUSTER: Layout = Layout::Cluster(&["receiver", "ingester", "ingester", "ingester"]);
/// The name of the system whose tenant has entries in `drop_series`.
const WITH_ENTRIES: &str = "one process, 100 entries to drop";
/// For how long empty systems settle, and are then measured.
const IDLE: Duration = Duration::from_secs(15);
/// The counters of stored samples. Ringwood also has that of Prometheus, so its own is first.
const STORED: [&str; 3] =
    ["ringwood_ingester_stored_samples_total", "prometheus_tsdb_head_samples_appended_total", "vm_rows_inserted_total"];

/// Compares the costs of receiving remote write.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The number of nodes, each with 25 pods.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u64).range(1..))]
    nodes: u64,
    /// The scrape interval, in seconds.
    #[arg(long, default_value_t = 15, value_parser = value_parser!(u64).range(1..=240))]
    interval: u64,
    /// Each node replaces one pod in this many seconds; 0 for never.
    #[arg(long, default_value_t = 600)]
    churn: u64,
    /// For how many seconds is measured. It is rounded up to whole intervals.
    #[arg(long, default_value_t = 120)]
    seconds: u64,
    /// The shards of each queue of a sender. More of them spread a scrape over more requests.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u32).range(1..))]
    sender_shards: u32,
}

/// How a system gets its samples.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sending {
    Version1,
    Version2,
    /// From both replicas of an HA pair.
    Pair,
}

/// The counters of a system at one moment.
#[derive(Clone, Copy)]
struct Reading {
    at: Instant,
    cpu_ms: f64,
    /// The samples that one copy has stored.
    samples: f64,
    /// Ringwood's entries and their bytes.
    log: Option<[f64; 2]>,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let Flags { nodes, interval, churn, .. } = *flags;
    let targets =
        Targets::serve(Workload { nodes, interval, churn, burst: 0, burst_after: 0, only_kube_state: false })?;
    let mut contenders = vec![("Prometheus", Layout::Prometheus, Sending::Version1)];
    contenders.extend(programs.victoria.is_some().then_some(("VictoriaMetrics", Layout::Victoria, Sending::Version1)));
    contenders.extend([
        ("one process", Layout::OneProcess, Sending::Version1),
        (WITH_ENTRIES, Layout::OneProcess, Sending::Version1),
        ("cluster", CLUSTER, Sending::Version1),
        ("cluster, remote write 2.0", CLUSTER, Sending::Version2),
        ("cluster behind an HA pair", CLUSTER, Sending::Pair),
    ]);
    let mut systems = Vec::new();
    let tenants_file = tempfile::NamedTempFile::new()?;
    std::fs::write(&tenants_file, entries_to_drop().to_string())?;
    let tenants_flag = format!("--tenants.file={}", tenants_file.path().display());
    for (name, layout, _) in &contenders {
        let ringwood_flags: &[&str] = if *name == WITH_ENTRIES { &[&tenants_flag] } else { &[] };
        let setup =
            Setup { ringwood_flags, prometheus_flags: &[RECEIVER], querier_flags: &[RECEIVER], ..Setup::default() };
        systems.push(System::start(programs, *layout, setup).await.context(*name)?);
    }
    let idle = measure(&systems, IDLE, IDLE).await?;

    let queue = |(system, (.., sending)): (&System<'_>, &(_, _, Sending))| (*sending, flags.queue(system, *sending));
    let queues: Vec<_> = systems.iter().zip(&contenders).map(queue).collect();
    let of_pair = queues.iter().filter(|(sending, _)| *sending == Sending::Pair);
    let _first = flags.start_agent(programs, &targets, json!({}), queues.iter()).await?;
    // Other external labels give its scrapes other times, as in a real pair.
    let _second = flags.start_agent(programs, &targets, json!({"__replica__": "second"}), of_pair).await?;
    let [warm_up, period] = [4 * interval + 10, flags.seconds.next_multiple_of(interval)].map(Duration::from_secs);
    let busy = measure(&systems, warm_up, period).await?;

    let table = Table::new("", &["samples/s", "CPU µs/sample", "of Prometheus", "entries/s", "log bytes/sample"]);
    // Prometheus is the first system.
    let mut cost_of_prometheus = None;
    for (((name, ..), idle), [first, last]) in contenders.iter().zip(idle).zip(busy) {
        let (seconds, samples) = ((last.at - first.at).as_secs_f64(), last.samples - first.samples);
        ensure!(samples > 0.0, "{name} has stored nothing");
        let idle_ms = (idle[1].cpu_ms - idle[0].cpu_ms) / (idle[1].at - idle[0].at).as_secs_f64() * seconds;
        let cost = (last.cpu_ms - first.cpu_ms - idle_ms) * 1000.0 / samples;
        let mut cells = vec![samples / seconds, cost, cost / *cost_of_prometheus.get_or_insert(cost)];
        if let Some(([entries, bytes], [last_entries, last_bytes])) = first.log.zip(last.log) {
            cells.extend([(last_entries - entries) / seconds, (last_bytes - bytes) / samples]);
        }
        table.row(name, cells.into_iter().map(|cell| format!("{cell:.2}")));
    }
    Ok(())
}

/// A tenants' file with 100 entries by name, by pattern and by another label. None matches, so all systems store the same samples.
fn entries_to_drop() -> Value {
    let selector = |number: u32| match number % 4 {
        0 | 1 => format!("container_unused_{number}_total{{job=\"kubelet\"}}"),
        2 => format!("{{__name__=~\"container_.+_unused_{number}\"}}"),
        _ => format!("{{namespace=\"unused-{number}\"}}"),
    };
    json!({"defaults": {"drop_series": Vec::from_iter((0..100).map(|number| json!({"selector": selector(number)})))}})
}

impl Flags {
    /// The entry of `remote_write` for a system.
    fn queue(&self, system: &System<'_>, sending: Sending) -> Value {
        let shards = json!({"min_shards": self.sender_shards, "max_shards": self.sender_shards});
        let mut queue = json!({"url": format!("{}/api/v1/write", system.client().url), "queue_config": shards});
        match sending {
            Sending::Version1 => {}
            Sending::Version2 => queue["protobuf_message"] = json!("io.prometheus.write.v2.Request"),
            Sending::Pair => {
                let label = "__replica__";
                let unless_set =
                    json!({"source_labels": [label], "regex": "", "target_label": label, "replacement": "first"});
                queue["write_relabel_configs"] = json!([unless_set]);
            }
        }
        queue
    }

    async fn start_agent<'a>(
        &self,
        programs: &'a Programs,
        targets: &Targets,
        external_labels: Value,
        queues: impl Iterator<Item = &(Sending, Value)>,
    ) -> anyhow::Result<System<'a>> {
        let interval = format!("{}s", self.interval);
        let global =
            json!({"scrape_interval": interval, "scrape_timeout": interval, "external_labels": external_labels});
        let queues: Vec<&Value> = queues.map(|(_, queue)| queue).collect();
        let configuration = json!({"global": global, "scrape_configs": targets.scrape_configs, "remote_write": queues});
        System::start(
            programs,
            Layout::Agent,
            Setup { configuration: &format!("{configuration:#}"), ..Setup::default() },
        )
        .await
    }
}

/// The readings of each system at the start and at the end of a period that begins after a pause.
async fn measure(systems: &[System<'_>], pause: Duration, period: Duration) -> anyhow::Result<Vec<[Reading; 2]>> {
    let mut readings = [Vec::new(), Vec::new()];
    for (wait, readings) in [pause, period].into_iter().zip(&mut readings) {
        Clock::system().sleep(wait).await;
        for system in systems {
            readings.push(read(system).await?);
        }
    }
    let [first, last] = readings;
    Ok(first.into_iter().zip(last).map(Into::into).collect())
}

async fn read(system: &System<'_>) -> anyhow::Result<Reading> {
    let mut reading = Reading { at: Clock::system().now(), cpu_ms: system.cpu_ms()?, samples: 0.0, log: None };
    // Ingesters count only for the shards that they lead.
    for at in system.with_role("ingester") {
        let metrics = system.servers[at].client.metrics().await?;
        // A counter may be missing until its first increase.
        reading.samples += STORED.iter().find_map(|name| metrics.sum(name).ok()).unwrap_or(0.0);
        if let [Ok(entries), Ok(bytes)] =
            ["entries", "entry_bytes"].map(|name| metrics.sum(&format!("ringwood_ingester_{name}_total")))
        {
            let [all_entries, all_bytes] = reading.log.unwrap_or_default();
            reading.log = Some([all_entries + entries, all_bytes + bytes]);
        }
    }
    Ok(reading)
}
