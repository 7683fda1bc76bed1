//! A cluster of three ingesters with default settings, whose data outlast the run.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, bail};
use bench_query::load::Ringwood;
use bench_query::system::System;
use futures::future::try_join_all;
use processes::{free_ports, is_settled};
use serde_json::Value;
use stdx::Clock;

use crate::Bench;
use crate::store::Store;

/// The limit of all waits.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// The processes end on drop.
pub(crate) struct Cluster<'a> {
    bench: &'a Bench,
    folder: PathBuf,
    pub(crate) ingesters: Vec<System>,
    pub(crate) store: Store,
}

impl<'a> Cluster<'a> {
    /// Starts the bucket and the ingesters, with further flags.
    pub(crate) async fn start(bench: &'a Bench, folder: &Path, flags: &[&str]) -> anyhow::Result<Self> {
        let store = Store::start(&bench.client, &bench.flags.versitygw, &folder.join("store")).await?;
        let mut cluster = Self { bench, folder: folder.to_owned(), ingesters: Vec::new(), store };
        std::fs::write(folder.join("prometheus.yml"), "scrape_configs: []\n")?;
        cluster.restart(flags).await?;
        cluster.wait_until("all shards have their replicas", |status| is_settled(status, 3, 0)).await?;
        Ok(cluster)
    }

    /// Kills the ingesters, starts them, and waits until they are ready.
    pub(crate) async fn restart(&mut self, flags: &[&str]) -> anyhow::Result<()> {
        self.ingesters.clear();
        let start = async |(number, address)| {
            let listen = format!("--grpc.listen-address={address}");
            let own = ["--role=ingester", "--cluster.bootstrap-expect=3", "--shards=64", &listen];
            self.start_process(&format!("ingester-{number}"), &[&own, flags].concat()).await
        };
        // None is ready before all have started.
        self.ingesters = try_join_all((1..).zip(self.addresses()).map(start)).await?;
        Ok(())
    }

    /// Starts a querier with empty caches.
    pub(crate) async fn start_querier(&self, number: usize, flags: &[&str]) -> anyhow::Result<System> {
        self.start_process(&format!("querier-{number}"), &[&["--role=querier"], flags].concat()).await
    }

    /// Starts a process, and waits until it is ready.
    pub(crate) async fn start_process(&self, name: &str, flags: &[&str]) -> anyhow::Result<System> {
        let port = free_ports(1)[0];
        let log = self.folder.join(format!("{name}.log"));
        let mut arguments = vec![
            format!("--web.listen-address=127.0.0.1:{port}"),
            format!("--config.file={}", self.folder.join("prometheus.yml").display()),
            format!("--storage.path={}", self.folder.join(name).display()),
        ];
        arguments.extend(self.shared_flags().chain(flags.iter().map(|flag| (*flag).to_owned())));
        let started = System::start(&self.bench.client, (&self.bench.flags.ringwood, &arguments), port, &log).await;
        started.with_context(|| format!("see {}", log.display()))
    }

    fn addresses(&self) -> [String; 3] {
        [0, 1, 2].map(|number| format!("127.0.0.1:{}", self.bench.flags.port + number))
    }

    fn shared_flags(&self) -> impl Iterator<Item = String> {
        self.store.flags().into_iter().chain([format!("--cluster.peers={}", self.addresses().join(","))])
    }

    /// Connects a client that writes like a scraper.
    pub(crate) async fn connect(&self) -> Ringwood {
        Ringwood::connect(&self.addresses()[0]).await
    }

    /// Adds the blocks of the bucket to the catalog.
    pub(crate) async fn adopt_blocks(&self) -> anyhow::Result<()> {
        self.ctl(&["recover", "bucket", "--yes"]).await
    }

    /// Runs a command of `ringwood ctl` that takes the flags of the bucket.
    pub(crate) async fn ctl(&self, arguments: &[&str]) -> anyhow::Result<()> {
        let mut command = tokio::process::Command::new(&self.bench.flags.ringwood);
        let done = command.arg("ctl").args(arguments).args(self.shared_flags()).stdin(Stdio::null()).output().await?;
        if !done.status.success() {
            bail!("ctl {}: {}", arguments.join(" "), String::from_utf8_lossy(&done.stderr));
        }
        Ok(())
    }

    /// The CPU time of all ingesters, in ms.
    pub(crate) fn cpu_ms(&self) -> anyhow::Result<f64> {
        self.ingesters.iter().map(System::cpu_ms).sum()
    }

    /// Waits until the status of the cluster meets a condition.
    pub(crate) async fn wait_until(&self, what: &str, is_met: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
        let clock = Clock::system();
        let waiting = async {
            // Without a leader of meta, the status is briefly unavailable.
            while !self
                .bench
                .get_json(&self.ingesters[0], "/api/v1/status/cluster")
                .await
                .is_ok_and(|it| is_met(&it["data"]))
            {
                clock.sleep(Duration::from_secs(1)).await;
            }
        };
        clock.timeout(TIMEOUT, waiting).await.with_context(|| format!("waited for {TIMEOUT:?}: {what}"))
    }
}
