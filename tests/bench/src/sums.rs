//! What an entry that sums over pods saves, beside vmagent's stream aggregation.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::value_parser;
use processes::free_range;
use serde_json::{Value, json};
use stdx::Clock;

use crate::harness::{
    Layout, MIB, Memory, Polling, Programs, RECEIVER, Reply, Server, Setup, System, Table, Traffic, serve,
};

const ROLES: &[&str] = &["querier,receiver", "ingester", "ingester", "ingester"];
/// The series of each path: a counter for each status code, and a histogram.
const CODES: [&str; 3] = ["200", "404", "500"];
const BOUNDS: [&str; 10] = ["0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "5", "+Inf"];
const SELECTOR: &str = r#"{__name__=~"shop_.+"}"#;
/// The share by which a stored rate may differ from the true one.
const TOLERANCE: f64 = 0.01;

/// Scrapes the pods of one service three times at once: as they are, with an entry that sums `pod` and `instance` away, and with
/// vmagent's stream aggregation. Each has a centre of its own. It fails if a rate of Ringwood is wrong by more than 1 %.
#[derive(clap::Args)]
pub(crate) struct Flags {
    /// The binary of vmagent. Debian 12's is too old for stream aggregation.
    #[arg(long)]
    vmagent: PathBuf,
    /// The number of pods.
    #[arg(long, default_value_t = 200, value_parser = value_parser!(u32).range(1..))]
    pods: u32,
    /// The number of paths of each pod, which have 15 series each.
    #[arg(long, default_value_t = 60, value_parser = value_parser!(u32).range(1..))]
    paths: u32,
    /// The interval of scrapes, in seconds.
    #[arg(long, default_value_t = 15, value_parser = value_parser!(u64).range(1..))]
    interval: u64,
    /// For how many intervals the costs are measured.
    #[arg(long, default_value_t = 8, value_parser = value_parser!(u64).range(4..))]
    intervals: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    Plain,
    Entry,
    Vmagent,
}

/// A centre, and the process that scrapes for it, which is the last of its servers.
struct Contender<'a> {
    way: Way,
    system: System<'a>,
    link: Traffic,
}

pub(crate) async fn run(programs: &Programs, flags: &Flags) -> anyhow::Result<()> {
    let (clock, files, paths) = (Clock::system(), tempfile::tempdir()?, flags.paths);
    let (serving, started) = (clock.clone(), clock.now());
    let port = serve(move |pod, _| Ok(Reply::Plain(page(pod, paths, serving.now() - started)?.into())))?;
    let pod = |number: u32| {
        let name = format!("shop-7d9c5b6f4-{number:05}");
        let labels =
            json!({"pod": name, "instance": name, "namespace": "shop", "__metrics_path__": format!("/{number}")});
        json!({"targets": [format!("127.0.0.1:{port}")], "labels": labels})
    };
    let configuration = json!({
        "global": {"scrape_interval": format!("{}s", flags.interval), "external_labels": {"cluster": "eu"}},
        "scrape_configs": [{"job_name": "shop", "static_configs": Value::from_iter((0..flags.pods).map(pod))}],
    });
    let mut all = Vec::new();
    for way in [Way::Plain, Way::Entry, Way::Vmagent] {
        all.push(Contender::start(programs, flags, way, &configuration.to_string(), files.path()).await?);
    }
    for contender in &all {
        let are_up = async || Ok(contender.system.client().number("sum(up)").await? == f64::from(flags.pods));
        Polling::each_second_for(60 + 2 * flags.interval).until("all pods are up", are_up).await?;
    }
    clock.sleep(Duration::from_secs(3 * flags.interval)).await;

    let seconds = flags.intervals * flags.interval;
    let before = all.iter_mut().map(Contender::spent).collect::<anyhow::Result<Vec<_>>>()?;
    for _ in 0..flags.intervals {
        clock.sleep(Duration::from_secs(flags.interval)).await;
        all.iter_mut().try_for_each(|it| it.link.poll().map(drop))?;
    }
    let after = all.iter_mut().map(Contender::spent).collect::<anyhow::Result<Vec<_>>>()?;
    let mut columns = Vec::new();
    for (contender, (before, after)) in all.iter().zip(before.into_iter().zip(after)) {
        let [cpu, centre_cpu, link] = [0, 1, 2].map(|at| (after[at] - before[at]) / seconds as f64);
        let [series, head_mib, scraper_mib, rate] = contender.outcome(seconds).await?;
        let share = rate / f64::from(flags.pods * flags.paths * CODES.len() as u32);
        ensure!(contender.way == Way::Vmagent || (share - 1.0).abs() < TOLERANCE, "a rate is {share} of the true one");
        columns.push([series, head_mib, scraper_mib, link / 1024.0, cpu, centre_cpu, 100.0 * share]);
    }
    let table = Table::new(&format!("{} pods", flags.pods), &["all series", "an entry", "vmagent"]);
    let names = [
        "series in the centre",
        "heads of an ingester, MiB",
        "memory of the scraper, MiB",
        "link, KiB per second",
        "scraper, millicores",
        "centre, millicores",
        "stored rate, % of the true one",
    ];
    for (at, name) in names.into_iter().enumerate() {
        table.row(name, columns.iter().map(|column| format!("{:.1}", column[at])));
    }
    Ok(())
}

impl<'a> Contender<'a> {
    async fn start(
        programs: &'a Programs,
        flags: &Flags,
        way: Way,
        configuration: &str,
        files: &Path,
    ) -> anyhow::Result<Self> {
        let tenants = files.join("tenants.yml");
        let entry = json!({"selector": SELECTOR, "without": ["pod", "instance"]});
        std::fs::write(&tenants, json!({"defaults": {"drop_series": [entry]}}).to_string())?;
        let tenants_flag = format!("--tenants.file={}", tenants.display());
        let ingester_flags = Vec::from_iter((way == Way::Entry).then_some(tenants_flag.as_str()));
        let setup =
            Setup { has_tls: true, ingester_flags: &ingester_flags, querier_flags: &[RECEIVER], ..Setup::default() };
        let mut system = System::start(programs, Layout::Cluster(ROLES), setup).await?;
        let destination = if way == Way::Vmagent {
            let url = system.client().url.clone();
            system.servers.push(start_vmagent(flags, configuration, &url, files).await?);
            url.trim_start_matches("http://").to_owned()
        } else {
            let gateway = system.add_gateway(0, &[]).await?;
            system.add_edge("eu", configuration, &gateway, &[]).await?;
            gateway
        };
        let scraper = system.servers.last().context("find the scraper")?.process.id();
        Ok(Self { way, system, link: Traffic::new(vec![scraper], vec![destination]) })
    }

    fn scraper(&self) -> anyhow::Result<&Server> {
        self.system.servers.last().context("find the scraper")
    }

    /// The CPU time of the scraper and of the centre in ms, and the bytes on the link, all since the start.
    fn spent(&mut self) -> anyhow::Result<[f64; 3]> {
        let of_scraper = self.scraper()?.cpu_ms()?;
        Ok([of_scraper, self.system.cpu_ms()? - of_scraper, self.link.poll()? as f64])
    }

    /// The stored series, the memory of the heads and of the scraper in MiB, and the rate of requests in the last seconds.
    async fn outcome(&self, seconds: u64) -> anyhow::Result<[f64; 4]> {
        let client = self.system.client();
        let ingester = &self.system.servers[self.system.with_role("ingester")[0]];
        Ok([
            client.number(r#"count({job="shop"})"#).await?,
            ingester.client.metrics().await?.sum("ringwood_ingester_head_memory_bytes")? / MIB,
            self.scraper()?.bytes(Memory::Anonymous)? / MIB,
            client.number(&format!("sum(rate(shop_requests_total[{seconds}s]))")).await?,
        ])
    }
}

async fn start_vmagent(flags: &Flags, configuration: &str, centre: &str, files: &Path) -> anyhow::Result<Server> {
    let sums = json!([{
        "match": SELECTOR, "interval": format!("{}s", flags.interval), "without": ["pod", "instance"],
        "outputs": ["total"], "keep_metric_names": true,
    }]);
    let (folder, port) = (files.join("vmagent"), free_range(1));
    let mut command = Command::new(&flags.vmagent);
    for (flag, content) in [("promscrape.config", configuration), ("streamAggr.config", &sums.to_string())] {
        let file = files.join(flag);
        std::fs::write(&file, content)?;
        command.arg(format!("-{flag}={}", file.display()));
    }
    command.args([format!("-remoteWrite.url={centre}/api/v1/write"), format!("-httpListenAddr=127.0.0.1:{port}")]);
    command.arg(format!("-remoteWrite.tmpDataPath={}", folder.display()));
    Server::start(command, port, folder).await
}

/// The page of a pod. Each counter rises unevenly and in its own way, by 1 per second on average. Equal counters would compress to
/// nothing.
fn page(pod: &str, paths: u32, age: Duration) -> io::Result<Vec<u8>> {
    let (mut text, seconds) = (Vec::new(), age.as_secs_f64());
    let mut series = (0u32..).map(|number| BuildHasherDefault::<DefaultHasher>::default().hash_one((pod, number)));
    let mut next_count = || {
        let offset = (series.next().unwrap_or_default() % 100_000) as f64;
        (offset + seconds + 4.0 * (offset + seconds / 5.0).sin() + 4.0).floor()
    };
    writeln!(text, "# TYPE shop_requests_total counter")?;
    for (path, code) in (0..paths).flat_map(|path| CODES.map(|code| (path, code))) {
        writeln!(text, r#"shop_requests_total{{code="{code}",path="/api/{path}"}} {}"#, next_count())?;
    }
    writeln!(text, "# TYPE shop_request_seconds histogram")?;
    for path in 0..paths {
        let mut below = 0.0;
        for bound in BOUNDS {
            below += next_count();
            writeln!(text, r#"shop_request_seconds_bucket{{path="/api/{path}",le="{bound}"}} {below}"#)?;
        }
        writeln!(text, r#"shop_request_seconds_sum{{path="/api/{path}"}} {}"#, below * 0.173)?;
        writeln!(text, r#"shop_request_seconds_count{{path="/api/{path}"}} {below}"#)?;
    }
    Ok(text)
}
