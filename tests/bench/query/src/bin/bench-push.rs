//! Sends the same requests of remote write to Prometheus, Ringwood and, optionally, VictoriaMetrics, and compares their costs.
//!
//! Requests have 2,000 series with one sample each, as Prometheus sends them. All processes of a system run on one core.

#![expect(clippy::print_stdout, reason = "a command line tool prints its result")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use bench_query::data::{Fleet, Target, Times};
use bench_query::load;
use bench_query::system::System;
use bytes::Bytes;
use clap::Parser;
use futures::future::try_join_all;
use futures::{TryStreamExt, stream};
use http_client::{HttpClient, HttpClientConfig, Request};
use stdx::Clock;

/// Compares the costs of receiving remote write.
#[derive(Debug, Parser)]
struct Flags {
    /// The number of series.
    #[arg(long, default_value_t = 1_000_000)]
    series: usize,
    /// The number of samples of each series.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(i64).range(2..))]
    samples: i64,
    /// Measures only the systems whose names contain this text.
    #[arg(long, default_value = "")]
    only: String,
    #[arg(long, default_value = "target/release/ringwood")]
    ringwood: PathBuf,
    #[arg(long, default_value = "target/tools/prometheus")]
    prometheus: PathBuf,
    /// The VictoriaMetrics binary, which is omitted by default.
    #[arg(long)]
    victoria: Option<PathBuf>,
}

const SERIES_PER_TARGET: usize = 500;
const TARGETS_PER_REQUEST: usize = 4;
const CONCURRENT_REQUESTS: usize = 16;
const INTERVAL_MS: i64 = 15_000;
/// The pause before each measurement, for work that a system does in the background.
const SETTLING: Duration = Duration::from_secs(3);

/// A system: its name, its program, and the HTTP port and the flags of each process. The first one receives.
struct Contender<'a>(&'static str, &'a Path, Vec<(u16, Vec<String>)>);

fn main() -> anyhow::Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(compare(&Flags::parse()))
}

async fn compare(flags: &Flags) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let end_ms = Clock::system().wall_ms();
    std::fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n")?;
    let times = Times { start_ms: end_ms - (flags.samples - 1) * INTERVAL_MS, end_ms, interval_ms: INTERVAL_MS };
    let fleet = Fleet { targets: (0..flags.series.div_ceil(SERIES_PER_TARGET)).map(Target::node).collect(), times };
    let requests = |tick| {
        let scrapes: Vec<_> = fleet.targets.iter().map(|target| target.scrapes(fleet.times, tick..tick + 1)).collect();
        scrapes.chunks(TARGETS_PER_REQUEST).map(load::encode).collect()
    };
    let ticks: Vec<Vec<Bytes>> = (0..times.count()).map(requests).collect::<Result<_, _>>()?;
    println!(
        "{:<24} {:>20} {:>14} {:>20} {:>14}",
        "", "CPU s/M new series", "bytes/series", "CPU s/M samples", "bytes/series"
    );
    for contender in contenders(flags, folder.path()).iter().filter(|it| it.0.contains(&flags.only)) {
        measure(contender, folder.path(), &ticks, fleet.targets.len()).await?;
    }
    Ok(())
}

fn contenders<'a>(flags: &'a Flags, folder: &Path) -> Vec<Contender<'a>> {
    let ports = processes::free_ports(9);
    let folder = folder.display();
    let receiver = |port: u16, storage: &str, more: &[String]| {
        let own = [
            format!("--config.file={folder}/empty.yml"),
            format!("--web.listen-address=127.0.0.1:{port}"),
            format!("{storage}={folder}/{port}"),
            "--web.enable-remote-write-receiver".to_owned(),
        ];
        (port, [&own, more].concat())
    };
    let peers: Vec<String> = ports[6..].iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let replica = |at: usize| {
        let mut more =
            ["--role=ingester,querier", "--cluster.bootstrap-expect=3", "--shards=4"].map(str::to_owned).to_vec();
        more.extend([format!("--cluster.peers={}", peers.join(",")), format!("--grpc.listen-address={}", peers[at])]);
        more.push(format!("--bucket.url=file://{folder}/bucket"));
        receiver(ports[3 + at], "--storage.path", &more)
    };
    let victoria = vec![
        format!("-storageDataPath={folder}/victoria"),
        format!("-httpListenAddr=127.0.0.1:{}", ports[2]),
        "-search.latencyOffset=0s".to_owned(),
    ];
    let mut all = vec![
        Contender("Prometheus", &flags.prometheus, vec![receiver(ports[0], "--storage.tsdb.path", &[])]),
        Contender("Ringwood, one process", &flags.ringwood, vec![receiver(ports[1], "--storage.path", &[])]),
        Contender("Ringwood, three replicas", &flags.ringwood, (0..3).map(replica).collect()),
    ];
    all.extend(
        flags.victoria.as_ref().map(|program| Contender("VictoriaMetrics", program, vec![(ports[2], victoria)])),
    );
    all
}

async fn measure(contender: &Contender<'_>, folder: &Path, ticks: &[Vec<Bytes>], targets: usize) -> anyhow::Result<()> {
    let Contender(name, program, processes) = contender;
    let client = HttpClient::new(HttpClientConfig::default(), Clock::system())?;
    let start = async |(port, flags): &(u16, Vec<String>)| {
        let arguments =
            [&["--cpu-list".to_owned(), "0".to_owned(), program.display().to_string()], &flags[..]].concat();
        System::start(&client, (Path::new("taskset"), &arguments), *port, &folder.join("log")).await
    };
    let systems = try_join_all(processes.iter().map(start)).await?;
    let url = format!("{}/api/v1/write", systems[0].url);
    let series = (targets * SERIES_PER_TARGET) as f64;
    let cpu_ms = || systems.iter().map(System::cpu_ms).sum::<anyhow::Result<f64>>();
    let cost = async |ticks: &[Vec<Bytes>]| {
        let before = cpu_ms()?;
        for requests in ticks {
            let requests = stream::iter(requests.iter().cloned().map(Ok));
            requests.try_for_each_concurrent(CONCURRENT_REQUESTS, |body| load::post(&client, &url, body)).await?;
        }
        Clock::system().sleep(SETTLING).await;
        anyhow::Ok((cpu_ms()? - before) * 1000.0 / series / ticks.len() as f64)
    };
    let resident =
        || anyhow::Ok(systems.iter().map(System::reset_peak).sum::<anyhow::Result<u64>>()? as f64 * 1024.0 / series);
    let new = cost(&ticks[..1]).await?;
    let new_bytes = resident()?;
    let known = cost(&ticks[1..]).await?;
    let known_bytes = resident()?;
    println!("{name:<24} {new:>20.2} {new_bytes:>14.0} {known:>20.2} {known_bytes:>14.0}");

    // VictoriaMetrics shows samples only some seconds after it has accepted them.
    let mut stored = None;
    for _ in 0..60 {
        stored = count_samples(&client, &systems[0].url).await?;
        if stored == Some(targets * ticks.len()) {
            break;
        }
        Clock::system().sleep(Duration::from_secs(1)).await;
    }
    ensure!(stored == Some(targets * ticks.len()), "{name} has {stored:?} of {} samples", targets * ticks.len());
    Ok(())
}

/// The number of samples of a metric that has one series for each target.
async fn count_samples(client: &HttpClient, url: &str) -> anyhow::Result<Option<usize>> {
    let query = format!("{url}/api/v1/query?nocache=1&query=sum(count_over_time(node_memory_MemTotal_bytes%5B1d%5D))");
    let answer = client.send(Request::get(query.parse()?, Duration::from_secs(60))).await?;
    let answer: serde_json::Value = serde_json::from_slice(&answer.body)?;
    Ok(answer["data"]["result"][0]["value"][1].as_str().and_then(|count| count.parse().ok()))
}
