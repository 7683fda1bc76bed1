//! The resources that all roles of a process share.

use std::sync::Arc;

use anyhow::{Context, Result};
use bucket::{Bucket, BucketConfig};
use cluster_state::Client;
use model::Timestamp;
use peers::{ApiClient, Peers};
use retention::Limits;
use scraper::ScrapeMemory;
use series::MemoryPool;
use shared_state::SharedState;
use stdx::{Clock, CpuPool, Rng, Tasks};
use telemetry::{Gauge, Registry};
use tenant_settings::Tenants;
use tokio::sync::watch;
use transport::{MemoryNet, Net, Nodes, RequestIdentity, TcpNet, WebPort};

use crate::flags::ServerFlags;
use crate::sizes::{Sizes, resident_memory};
use crate::{certificates, cluster_port, prometheus_metrics, zone};

/// The resources that all roles of a process share.
pub(crate) struct Process {
    pub(crate) flags: ServerFlags,
    pub(crate) clock: Clock,
    pub(crate) started: Timestamp,
    pub(crate) rng: Rng,
    pub(crate) registry: Registry,
    pub(crate) tasks: Tasks,
    pub(crate) nodes: Nodes,
    pub(crate) web_port: WebPort,
    pub(crate) peers: Peers,
    pub(crate) bucket: Bucket,
    pub(crate) pools: Pools,
    pub(crate) sizes: Sizes,
    /// The memory of all queries, rules and reads.
    pub(crate) query_memory: MemoryPool,
    /// The memory of all scraped pages and their series.
    pub(crate) scrape_memory: ScrapeMemory,
    /// How many exemplars all shards keep together, once the configuration is loaded.
    pub(crate) max_exemplars: watch::Sender<Option<u64>>,
    /// Why a single process stores no samples, while its disk is full.
    pub(crate) refusal_of_samples: watch::Sender<Option<String>>,
    /// The retention of the flags and of the configuration, once that is loaded.
    pub(crate) retention: watch::Sender<Option<Limits>>,
    /// The retention policies of the tenants' file.
    pub(crate) retention_policies: watch::Sender<Option<cluster_state::Policies>>,
    /// The values in effect of the settings that all processes must agree on, once meta has answered.
    pub(crate) agreed_settings: watch::Sender<ownership::Settings>,
    /// What else the leader of meta tells this process.
    pub(crate) standing: watch::Sender<ownership::Standing>,
    /// The settings of tenants, which [`Services`](crate::services::Services) keeps current.
    pub(crate) tenants: Tenants,
    /// The rules that a scraper offers to rulers.
    pub(crate) offering: Arc<ruler::Offering>,
    /// How far the ingester has imported the history of Prometheus, for which rules wait.
    pub(crate) import: ruler::ImportProgress,
}

impl Process {
    /// # Errors
    /// If the certificate of the process, `--http.config.file` or the bucket can't be used, or an ingester can't learn its zone.
    pub(crate) async fn new(mut flags: ServerFlags, clock: Clock) -> Result<Self> {
        let sizes = Sizes::of(&flags);
        sizes.show_in(&mut flags);
        zone::learn(&mut flags, &clock).await?;
        let rng = Rng::from_entropy();
        let registry = prometheus_metrics::registry(flags.build.revision);
        let tasks = Tasks::new();
        registry.register_process();
        tasks.spawn_until_stopped("log-repeats", log_repeats(clock.clone()));
        let started = Timestamp(clock.wall_ms());
        let net = net(&flags, &clock).await?;
        let plain_text = cluster_port::plain_text_warning(&flags);
        if let Some(warning) = plain_text {
            let is_open_to_other_hosts = cluster_port::is_open_to_other_hosts(&flags);
            tracing::warn!(is_open_to_other_hosts, "{warning}: see SECURITY.md");
        }
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let pools = Pools::new(cores);
        pools.register(&registry);
        let help = "Whether connections to other processes of the cluster always use TLS (1) or may be plain text (0).";
        let tls: Gauge = registry.register("cluster_tls", help, Gauge::default());
        tls.set(i64::from(plain_text.is_none()));
        certificates::watch(net.tls(), &registry, clock.clone(), &tasks);
        let nodes = Nodes::new(net, RequestIdentity::new());
        let web_port = WebPort::new(Arc::new(TcpNet), &nodes, clock.clone());
        let http = ApiClient::new(flags.web.http_config_file.as_deref(), clock.clone())?;
        Ok(Self {
            bucket: open_bucket(&flags, &clock, &rng, &registry)?,
            peers: Peers::new(web_port.clone(), http, clock.clone()),
            import: ruler::ImportProgress::default(),
            nodes,
            web_port,
            pools,
            sizes,
            query_memory: MemoryPool::new(sizes.all_queries.bytes()),
            scrape_memory: ScrapeMemory::new(sizes.scrape_limits(), resident_memory),
            flags,
            clock,
            started,
            rng,
            registry,
            tasks,
            max_exemplars: watch::Sender::new(None),
            refusal_of_samples: watch::Sender::default(),
            retention: watch::Sender::default(),
            retention_policies: watch::Sender::new(Some(cluster_state::Policies::default())),
            agreed_settings: watch::Sender::default(),
            standing: watch::Sender::default(),
            offering: Arc::default(),
            tenants: Tenants::default(),
        })
    }

    /// The bucket for changes of the cluster's data, which are refused unless the cluster owns these.
    pub(crate) fn guarded_bucket(&self, client: &Client) -> Bucket {
        ownership::Guard::new(client, &self.bucket, &self.clock).into_bucket()
    }

    /// The state that this process shares with others.
    pub(crate) fn shared_state(&self, client: &Client) -> SharedState {
        SharedState::new(Arc::new(client.clone()), self.pools.scraping.clone(), self.clock.clone())
    }
}

/// The pools for CPU-bound work, each with as many threads as there are cores. Two kinds of work must not share a pool: a query
/// waits for reads and a read for applies, and a waiting task occupies its thread.
pub(crate) struct Pools {
    /// Applies entries.
    pub(crate) applying: CpuPool,
    /// Reads shards.
    pub(crate) reading: CpuPool,
    /// Evaluates queries.
    pub(crate) evaluating: CpuPool,
    /// Parses scrape responses, and encodes shared state.
    pub(crate) scraping: CpuPool,
}

impl Pools {
    fn new(cores: usize) -> Self {
        let pool = || CpuPool::new(cores);
        Self { applying: pool(), reading: pool(), evaluating: pool(), scraping: pool() }
    }

    /// Registers the metric of the pools' depths.
    fn register(&self, registry: &Registry) {
        let pools = [
            ("applying", self.applying.clone()),
            ("reading", self.reading.clone()),
            ("evaluating", self.evaluating.clone()),
            ("scraping", self.scraping.clone()),
        ];
        let depths = move || pools.iter().map(|(name, pool)| ([(*name).to_owned()], pool.under_way() as f64)).collect();
        registry.register_measured(
            "pool_depth",
            "Number of tasks that run in the pool or wait for a thread.",
            ["pool"],
            depths,
        );
    }
}

/// The network for connections to other processes.
async fn net(flags: &ServerFlags, clock: &Clock) -> Result<Arc<dyn Net>> {
    if flags.is_single_process() {
        return Ok(Arc::new(MemoryNet::default()));
    }
    let plain: Arc<dyn Net> = match &flags.cluster.gateway {
        Some(gateway) => {
            let uplink = proxy_net::uplink(gateway, flags.cluster.proxy_url.as_deref(), clock.clone());
            Arc::new(uplink.context("--cluster.proxy-url")?)
        }
        None => Arc::new(TcpNet),
    };
    let load = || flags.tls.net(plain.clone(), clock);
    if flags.tls.is_on() { certificates::load_patiently(clock, load).await } else { load() }
}

/// The bounds for repeated log lines apply to each minute.
async fn log_repeats(clock: Clock) {
    loop {
        clock.sleep_about(std::time::Duration::from_secs(60)).await;
        telemetry::log_repeats();
    }
}

fn open_bucket(flags: &ServerFlags, clock: &Clock, rng: &Rng, registry: &Registry) -> Result<Bucket> {
    let url = match &flags.storage.bucket_url {
        Some(url) => url.clone(),
        None => match default_bucket_url(flags) {
            // A scraper needs no bucket, and still has to scrape if its `--storage.path` is read-only.
            Err(_) if !flags.uses_bucket() => "memory://".to_owned(),
            url => url?,
        },
    };
    let settings = flags.storage.bucket_setting.iter().cloned().collect();
    let config = BucketConfig { settings, ..BucketConfig::new(&url) };
    Bucket::open(config, clock.clone(), rng, registry).context("--bucket.url")
}

/// Creates the folder of the default bucket.
fn default_bucket_url(flags: &ServerFlags) -> Result<String> {
    let folder = flags.storage.path.join("bucket");
    std::fs::create_dir_all(&folder).with_context(|| format!("make {}", folder.display()))?;
    let folder = folder.canonicalize().with_context(|| format!("find {}", folder.display()))?;
    Ok(format!("file://{}", folder.display()))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[tokio::test]
    async fn only_roles_that_use_the_bucket_need_a_writable_storage_path() {
        // Even root can't create a folder in a regular file.
        let file = tempfile::NamedTempFile::new().unwrap();
        let path = format!("--storage.path={}", file.path().display());
        let opens = |role| {
            let flags = ServerFlags::parse_from(["ringwood", role, path.as_str()]);
            open_bucket(&flags, &Clock::system(), &Rng::from_entropy(), &Registry::new()).is_ok()
        };
        assert_eq!(["--role=scraper", "--role=scraper,ingester"].map(opens), [true, false]);
    }
}
