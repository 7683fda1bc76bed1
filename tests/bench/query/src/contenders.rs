//! The systems that are compared with their default settings, and their processes.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use futures::future::try_join_all;
use http_client::{HttpClient, HttpClientConfig, Request};
use serde_json::Value;
use stdx::Clock;

use crate::system::{System, escaped};

/// The name of the scrape configuration in the folder of a system.
const CONFIG: &str = "prometheus.yml";

/// The flags that select the systems.
#[derive(Debug, clap::Args)]
pub struct Programs {
    /// Measures only the systems whose names contain one of these texts.
    #[arg(long, value_delimiter = ',', default_value = "")]
    only: Vec<String>,
    /// The number of shards of Ringwood's cluster, instead of the default.
    #[arg(long)]
    shards: Option<u32>,
    /// Ends the processes with SIGTERM instead of killing them, so that an instrumented binary writes its profile.
    #[arg(long)]
    end_gracefully: bool,
    /// The binary of Ringwood.
    #[arg(long, default_value = "target/release/ringwood")]
    pub ringwood: PathBuf,
    #[arg(long, default_value = "target/tools/prometheus")]
    prometheus: PathBuf,
    /// The VictoriaMetrics binary, which is omitted by default.
    #[arg(long)]
    victoria: Option<PathBuf>,
}

/// A system.
#[derive(Clone, Copy)]
pub enum Contender<'a> {
    /// One Prometheus.
    Prometheus,
    /// One VictoriaMetrics, with its binary.
    Victoria(&'a Path),
    /// The processes of `make cluster`, with a folder as the bucket. If the configuration has rule files, the last one is a ruler.
    Cluster,
    /// Ringwood with all roles.
    OneProcess,
}

/// How a system is started.
pub struct Setup<'a> {
    /// The scrape configuration.
    pub configuration: &'a str,
    /// More flags for each process of Ringwood.
    pub ringwood_flags: &'a [String],
    /// The cores that all processes share, as `taskset` takes them.
    pub cores: &'a str,
}

/// The running processes of one system.
pub struct Running {
    /// The client for requests to them.
    pub client: HttpClient,
    /// The first one answers queries and receives pushes.
    pub processes: Vec<System>,
    _folder: tempfile::TempDir,
}

impl<'a> Contender<'a> {
    /// The selected systems.
    pub fn all(flags: &'a Programs) -> Vec<Self> {
        let victoria = flags.victoria.as_deref().map(Self::Victoria);
        let all = [Some(Self::Prometheus), victoria, Some(Self::Cluster), Some(Self::OneProcess)].into_iter().flatten();
        all.filter(|system| flags.only.iter().any(|only| system.name().contains(only))).collect()
    }

    /// Starts its processes, and waits until they are ready.
    ///
    /// # Errors
    /// If one does not start.
    pub async fn start(self, flags: &Programs, setup: &Setup<'_>) -> anyhow::Result<Running> {
        let folder = tempfile::tempdir()?;
        let client = HttpClient::new(HttpClientConfig::default(), Clock::system())?;
        std::fs::write(folder.path().join(CONFIG), setup.configuration)?;
        let log = folder.path().join("log");
        let start = async |(port, arguments): (u16, Vec<String>)| {
            let pinned = ["--cpu-list".to_owned(), setup.cores.to_owned(), self.program(flags).display().to_string()];
            System::start(&client, (Path::new("taskset"), &[&pinned, &arguments[..]].concat()), port, &log).await
        };
        let started = try_join_all(self.processes(flags, setup, folder.path()).into_iter().map(start)).await;
        let log = || std::fs::read_to_string(&log).unwrap_or_else(|error| format!("no log: {error}"));
        Ok(Running { processes: started.with_context(log)?, client, _folder: folder })
    }

    /// Its name in tables.
    pub fn name(self) -> &'static str {
        match self {
            Self::Prometheus => "Prometheus",
            Self::Victoria(_) => "VictoriaMetrics",
            Self::Cluster => "default cluster",
            Self::OneProcess => "one process",
        }
    }

    fn program(self, flags: &'a Programs) -> &'a Path {
        match self {
            Self::Prometheus => &flags.prometheus,
            Self::Victoria(program) => program,
            Self::Cluster | Self::OneProcess => &flags.ringwood,
        }
    }

    /// The HTTP port and the arguments of each process. The first one answers queries.
    fn processes(self, flags: &Programs, setup: &Setup<'_>, folder: &Path) -> Vec<(u16, Vec<String>)> {
        let ports = processes::free_ports(11);
        let folder = folder.display();
        let common = |port: u16, storage: &str| {
            vec![
                format!("--config.file={folder}/{CONFIG}"),
                format!("--web.listen-address=127.0.0.1:{port}"),
                format!("{storage}={folder}/{port}"),
            ]
        };
        let ringwood = |port: u16, more: Vec<String>| {
            let uncached = vec!["--query.results-cache-bytes=0".to_owned()];
            (port, [common(port, "--storage.path"), uncached, more, setup.ringwood_flags.to_vec()].concat())
        };
        match self {
            Self::Prometheus => vec![(ports[0], common(ports[0], "--storage.tsdb.path"))],
            Self::Victoria(_) => {
                let arguments = vec![
                    format!("-promscrape.config={folder}/{CONFIG}"),
                    format!("-httpListenAddr=127.0.0.1:{}", ports[0]),
                    format!("-storageDataPath={folder}/victoria"),
                    "-search.latencyOffset=0s".to_owned(),
                    "-search.disableCache".to_owned(),
                    "-search.maxUniqueTimeseries=100000000".to_owned(),
                ];
                vec![(ports[0], arguments)]
            }
            Self::OneProcess => vec![ringwood(ports[0], Vec::new())],
            Self::Cluster => {
                let peers: Vec<String> = ports[8..].iter().map(|port| format!("127.0.0.1:{port}")).collect();
                let roles = ["querier", "scraper", "scraper", "compactor", "ingester", "ingester", "ingester"];
                let mut addresses = peers.iter();
                let process = |(role, port): (&str, &u16)| {
                    let mut more = vec![
                        format!("--role={role}"),
                        format!("--cluster.peers={}", peers.join(",")),
                        format!("--bucket.url=file://{folder}/bucket"),
                    ];
                    if role == "ingester" {
                        more.push("--cluster.bootstrap-expect=3".to_owned());
                        more.extend(addresses.next().map(|address| format!("--grpc.listen-address={address}")));
                        more.extend(flags.shards.map(|shards| format!("--shards={shards}")));
                    }
                    ringwood(*port, more)
                };
                let ruler = setup.configuration.contains("rule_files").then_some("ruler");
                roles.into_iter().chain(ruler).zip(&ports).map(process).collect()
            }
        }
    }
}

impl Running {
    /// Ends all processes, the ingesters last.
    ///
    /// # Errors
    /// If one can't be ended.
    pub fn end(self, flags: &Programs) -> anyhow::Result<()> {
        if flags.end_gracefully { self.processes.into_iter().try_for_each(System::end) } else { Ok(()) }
    }

    /// The CPU time of all processes, in ms.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn cpu_ms(&self) -> anyhow::Result<f64> {
        self.processes.iter().map(System::cpu_ms).sum()
    }

    /// The resident bytes of all processes: the anonymous ones, and those of mapped files.
    ///
    /// # Errors
    /// If they can't be read.
    pub fn resident(&self) -> anyhow::Result<(f64, f64)> {
        self.processes.iter().try_fold((0.0, 0.0), |sums, process| {
            let (anonymous, mapped) = process.resident()?;
            Ok((sums.0 + anonymous as f64 * 1024.0, sums.1 + mapped as f64 * 1024.0))
        })
    }

    /// The only value in the result of an instant query; 0 if there is none.
    ///
    /// # Errors
    /// If the query fails.
    pub async fn number(&self, query: &str, time_ms: i64) -> anyhow::Result<f64> {
        let answer = self.get_json(&format!("/api/v1/query?query={}&time={}", escaped(query), time_ms / 1000)).await?;
        Ok(answer["data"]["result"][0]["value"][1].as_str().unwrap_or("0").parse()?)
    }

    /// The body of a response of the first process.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn get(&self, path: &str) -> anyhow::Result<bytes::Bytes> {
        self.get_from(&self.processes[0], path).await
    }

    /// The body of a response of a process.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn get_from(&self, process: &System, path: &str) -> anyhow::Result<bytes::Bytes> {
        let url = format!("{}{path}", process.url);
        let response = self.client.send(Request::get(url.parse()?, Duration::from_secs(120))).await?;
        ensure!(response.status.is_success(), "{}: {}", response.status, String::from_utf8_lossy(&response.body));
        Ok(response.body)
    }

    /// Like [`Self::get`], for JSON.
    ///
    /// # Errors
    /// If the request fails, or the body is not JSON.
    pub async fn get_json(&self, path: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.get(path).await?)?)
    }
}
