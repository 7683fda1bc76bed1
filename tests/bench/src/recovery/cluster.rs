//! A cluster of ingesters that can be added, killed and restarted, and a querier.

use std::time::Duration;

use processes::{free_range, is_settled};
use serde_json::Value;
use stdx::Clock;

use crate::harness::{Client, Layout, Polling, Programs, Server, Setup, System};

const POLLING: Polling = Polling { pause: Duration::from_millis(50), timeout: Duration::from_secs(600) };
/// A request that takes longer has failed.
const TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) struct Cluster<'a> {
    querier: Option<Server>,
    /// Its servers are the ingesters.
    pub(crate) system: System<'a>,
    pub(crate) clock: Clock,
    ingester_flags: &'a [&'a str],
    /// The number of ingesters that have lost their disk, and with it their identity.
    wiped: usize,
}

impl<'a> Cluster<'a> {
    /// Starts three ingesters and waits until they have formed a cluster.
    pub(crate) async fn start(programs: &'a Programs, ingester_flags: &'a [&'a str]) -> anyhow::Result<Self> {
        let setup = Setup { ingester_flags, ..Setup::default() };
        let system = System::start(programs, Layout::Cluster(&["ingester"; 3]), setup).await?;
        let cluster = Self { querier: None, system, clock: Clock::system(), ingester_flags, wiped: 0 };
        cluster.settled().await?;
        Ok(cluster)
    }

    /// Starts one more ingester.
    pub(crate) async fn add(&mut self) -> anyhow::Result<()> {
        let name = format!("ingester-{}", self.system.servers.len() + 1);
        let listen = format!("--grpc.listen-address=127.0.0.1:{}", free_range(1));
        let flags = [&["--role=ingester", "--cluster.bootstrap-expect=3", &listen], self.ingester_flags].concat();
        let ingester = self.system.start_process(&name, "", &flags).await?;
        self.system.servers.push(ingester);
        Ok(())
    }

    /// Starts a querier in place of the former one.
    pub(crate) async fn start_querier(&mut self) -> anyhow::Result<Client> {
        self.querier = None;
        let querier = self.system.start_process("querier", "", &["--role=querier"]).await?;
        Ok(self.querier.insert(querier).client.with_timeout(TIMEOUT))
    }

    /// Wipes the disk of a killed ingester.
    pub(crate) fn wipe(&mut self, ingester: usize) -> std::io::Result<()> {
        self.wiped += 1;
        std::fs::remove_dir_all(&self.system.servers[ingester].folder)
    }

    pub(crate) async fn status(&self) -> anyhow::Result<Value> {
        self.system.client().with_timeout(TIMEOUT).cluster_status().await
    }

    /// Waits until the status of the cluster meets a condition.
    pub(crate) async fn wait_until(&self, what: &str, is_met: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
        POLLING.until(what, async || Ok(is_met(&self.status().await?))).await
    }

    /// Waits until every shard is stable, with a leader and three caught-up replicas on live nodes.
    pub(crate) async fn settled(&self) -> anyhow::Result<()> {
        let running = self.system.servers.len();
        self.wait_until("the cluster is healthy", |status| is_settled(status, running, self.wiped)).await
    }
}
