//! A cluster of three ingesters with default settings, whose data outlast the run.

use std::path::Path;

use processes::is_settled;
use serde_json::Value;

use super::Bench;
use super::store::Store;
use crate::harness::{Layout, Polling, Server, Setup, System, Writer};

/// The processes end on drop.
pub(super) struct Cluster<'a> {
    pub(super) ingesters: System<'a>,
    pub(super) store: Store,
}

impl<'a> Cluster<'a> {
    /// Starts the bucket and the ingesters, with further flags.
    pub(super) async fn start(bench: &Bench<'a>, folder: &Path, flags: &[&str]) -> anyhow::Result<Self> {
        let store = Store::start(&bench.flags.versitygw, &folder.join("store")).await?;
        let cluster = Self::with_store(bench, folder, store, flags).await?;
        cluster.wait_until("all shards have their replicas", |status| is_settled(status, 3, 0)).await?;
        Ok(cluster)
    }

    /// Starts the ingesters, and waits until they are ready.
    pub(super) async fn with_store(
        bench: &Bench<'a>,
        folder: &Path,
        store: Store,
        flags: &[&str],
    ) -> anyhow::Result<Self> {
        let bucket_flags = store.flags();
        let setup = Setup {
            folder: Some(folder),
            grpc_port: Some(bench.flags.port),
            bucket_flags: Some(&bucket_flags),
            ingester_flags: &[&["--shards=64"], flags].concat(),
            ..Setup::default()
        };
        Ok(Self { ingesters: System::start(bench.programs, Layout::Cluster(&["ingester"; 3]), setup).await?, store })
    }

    /// Starts a querier with empty caches.
    pub(super) async fn start_querier(&self, number: usize, flags: &[&str]) -> anyhow::Result<Server> {
        self.ingesters.start_process(&format!("querier-{number}"), "", &[&["--role=querier"], flags].concat()).await
    }

    /// Connects a client that writes like a scraper.
    pub(super) async fn connect(&self) -> Writer {
        Writer::connect(&self.ingesters.peers[0]).await
    }

    /// Runs a command of `ringwood ctl` that takes the flags of the bucket.
    pub(super) async fn ctl(&self, arguments: &[&str]) -> anyhow::Result<()> {
        let bucket = self.store.flags();
        let bucket: Vec<&str> = bucket.iter().map(String::as_str).collect();
        self.ingesters.ctl(&[arguments, &bucket].concat()).await
    }

    /// Waits until the status of the cluster meets a condition.
    pub(super) async fn wait_until(&self, what: &str, is_met: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
        let client = self.ingesters.client();
        Polling::each_second_for(3600).until(what, async || Ok(is_met(&client.cluster_status().await?))).await
    }
}
