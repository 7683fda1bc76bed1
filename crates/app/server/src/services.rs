//! The services that several roles use. A process has one of each at most.

use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use bucket::DiskCache;
use cluster_state::{Client, ClientConfig, ClusterState, ThroughGateway};
use discovery::Context;
use distributor::Distributor;
use engine::{Engine, EngineOptions, Features};
use ingester::Ingester;
use kubernetes::{Kubernetes, ServiceAccount};
use promql::ParseOptions;
use push_writer::Writer;
use querier::{CacheLimits, Querier, QuerierEnv};
use series::MemoryPool;
use stdx::CpuPool;
use tenant_settings::Tenants;
use transport::Role;

use crate::cut_off::CutOff;
use crate::process::Process;
use crate::pushing_sites::PushingSites;
use crate::settings;

/// How many files of the cache on disk are read or written at once.
const DISK_CACHE_THREADS: usize = 8;

/// A service that is started only for the roles that need it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Service {
    /// The catalog of blocks, in the state of the cluster that [`Services::client`] follows.
    Catalog,
    /// Reads shards and blocks as one storage.
    Querier,
    /// Sends records to the leaders of their shards.
    Distributor,
}

/// The services of a process. Those that none of its roles needs are `None`.
pub(crate) struct Services {
    /// The client of meta.
    pub(crate) client: Client,
    pub(crate) cut_off: CutOff,
    pub(crate) querier: Option<Querier>,
    pub(crate) distributor: Option<Arc<Distributor>>,
    /// Passes samples with their own timestamps to the distributor.
    pub(crate) writer: Option<Arc<Writer>>,
    /// For the discovery of targets and of Alertmanagers.
    pub(crate) discovery: Context,
    /// The query engine, for the API and for rules.
    pub(crate) engine: Engine,
    /// The settings of tenants. Only processes with a role that applies them follow them.
    pub(crate) tenants: Tenants,
    /// The problems that a scraper reports with its lease.
    pub(crate) lease_problems: tokio::sync::watch::Sender<Vec<proto::health::Problem>>,
    pub(crate) pushing_sites: PushingSites,
}

impl Services {
    /// `ingester` is that of this process, which the services reach without the network.
    ///
    /// # Errors
    /// If the flags name no cluster, the configuration file is invalid, or the cache on disk can't be opened.
    pub(crate) fn start(process: &Process, needed: &[Service], ingester: Option<&Ingester>) -> Result<Self> {
        let client = match ingester {
            Some(ingester) => ingester.client().clone(),
            None => connect(process, needed.contains(&Service::Catalog))?,
        };
        let querier = needed.contains(&Service::Querier).then(|| querier(process, &client, ingester)).transpose()?;
        // An ingester places and deletes replicas by its state.
        if querier.is_some() && ingester.is_none() {
            client.accept_last_known_state();
        }
        let keeps_samples =
            [Role::Ingester, Role::Scraper, Role::Ruler].into_iter().any(|role| process.flags.has(role));
        if querier.is_some() && !keeps_samples && !process.flags.has(Role::Compactor) {
            client.follow_successors();
        }
        let distributor = needed.contains(&Service::Distributor).then(|| distributor(process, &client));
        let writer = distributor.as_deref().map(|distributor| {
            Arc::new(Writer::new(distributor.clone(), client.clone(), process.clock.clone(), &process.registry))
        });
        if let Some(writer) = writer.clone() {
            process.tasks.spawn_until_stopped("undecided-scrapes", async move { writer.run().await });
        }
        let tenants = process.tenants.clone();
        if [Role::Ingester, Role::Querier, Role::Ruler, Role::Receiver].into_iter().any(|role| process.flags.has(role))
        {
            let following = tenants.clone().follow(process.shared_state(&client), process.clock.clone());
            process.tasks.spawn_until_stopped("tenant-settings", following);
        }
        tenants.accounts().register(&process.registry);
        process.tasks.spawn_until_stopped("tenant-accounts", tenants.clone().expire_accounts(process.clock.clone()));
        if [Role::Ingester, Role::Querier, Role::Ruler].into_iter().any(|role| process.flags.has(role)) {
            let checking = check_site_label(client.clone(), process.flags.rules.site_label.clone());
            process.tasks.spawn_until_stopped("site-label", checking);
        }
        let discovery = discovery(process);
        let engine = engine(process)?;
        Ok(Self {
            cut_off: watch_cut_off(process, &client),
            client,
            querier,
            distributor,
            writer,
            discovery,
            engine,
            tenants,
            lease_problems: tokio::sync::watch::Sender::default(),
            pushing_sites: PushingSites::default(),
        })
    }

    /// The querier, for a role that needs [`Service::Querier`].
    pub(crate) fn querier(&self) -> &Querier {
        self.querier.as_ref().expect("the role lists the querier among its needs")
    }

    /// The distributor, for a role that needs [`Service::Distributor`].
    pub(crate) fn distributor(&self) -> &Arc<Distributor> {
        self.distributor.as_ref().expect("the role lists the distributor among its needs")
    }
}

/// A client of meta that connects to the peers, or to a gateway.
pub(crate) fn connect(process: &Process, catalog: bool) -> Result<Client> {
    let gateway = process.flags.cluster.gateway.clone();
    if process.flags.cluster.peers.is_empty() && gateway.is_none() {
        bail!("--cluster.peers (or --cluster.gateway) is required for a process without the role ingester");
    }
    let config = ClientConfig {
        seeds: gateway.clone().map_or_else(|| process.flags.cluster.peers.clone(), |address| vec![address]),
        gateway: gateway.map(|address| ThroughGateway { address, ring: process.flags.scrape.ring.clone() }),
        catalog,
        nodes: process.nodes.clone(),
        clock: process.clock.clone(),
        rng: process.rng.fork(),
    };
    Ok(Client::start(config, &process.tasks))
}

/// Warns if the cluster was formed with another label than that of the flag. An empty flag names none.
async fn check_site_label(client: Client, of_flag: String) {
    let mut states = client.watch();
    let Ok(label) = states.wait_for(|state| state.shard_map.is_some()).await.map(|state| state.site_label()) else {
        return;
    };
    if !of_flag.is_empty() && of_flag != label.as_str() {
        tracing::warn!(
            flag = of_flag,
            cluster = %label,
            "--rules.site-label differs from the label that the cluster was formed with: the flag divides rules, but series are \
             placed, and queries routed, by the cluster's label"
        );
    }
}

/// Cached results are identified by versions of the cluster's state, which a restored state uses again.
async fn clear_caches_when_replaced(client: Client, pool: MemoryPool) {
    let mut states = client.watch();
    loop {
        let known = states.borrow().generation;
        if states.wait_for(|state| state.generation != known).await.is_err() {
            return;
        }
        pool.clear_caches().await;
    }
}

fn querier(process: &Process, client: &Client, ingester: Option<&Ingester>) -> Result<Querier> {
    let page_bytes = process.sizes.page_cache.bytes();
    let mut bucket = process.bucket.clone();
    if let Some(limit) = process.flags.query.disk_cache_bytes.filter(|limit| limit.bytes() > 0 && !bucket.is_folder()) {
        let folder = process.flags.storage.path.join("cache");
        let pool = CpuPool::new(DISK_CACHE_THREADS);
        let cache = DiskCache::open(&folder, limit.bytes(), pool, &process.registry, &process.tasks);
        let cache = cache.with_context(|| format!("--query.disk-cache-bytes: open {}", folder.display()))?;
        bucket = bucket.with_disk_cache(cache.clone());
        let mut states = client.watch();
        let mut known = 0;
        process.tasks.spawn_until_stopped("disk-cache-deletions", async move {
            let id_of = |state: &ClusterState| state.lifecycle.last_completed;
            while let Ok(completed) = states.wait_for(|it| ![0, known].contains(&id_of(it))).await.map(|it| id_of(&it))
            {
                cache.clear_for(completed).await;
                known = completed;
            }
        });
    }
    let querier = Querier::new(QuerierEnv {
        client: client.clone(),
        nodes: process.nodes.clone(),
        local: ingester.map(Ingester::local_shards),
        bucket,
        cache: CacheLimits { page_bytes, index_bytes: page_bytes as usize / 2 },
        clock: process.clock.clone(),
        rng: process.rng.fork(),
        registry: process.registry.clone(),
    });
    querier.give_way_to(&process.query_memory);
    process.tasks.spawn_until_stopped(
        "replaced-state",
        clear_caches_when_replaced(client.clone(), process.query_memory.clone()),
    );
    Ok(querier.in_zone(&process.flags.cluster.zone))
}

fn distributor(process: &Process, client: &Client) -> Arc<Distributor> {
    let clock = &process.clock;
    let registry = &process.registry;
    let tasks = &process.tasks;
    let config = distributor::Config { buffer: process.sizes.scrape_buffer, ..distributor::Config::default() };
    let routes = Arc::new(client.clone());
    let distributor =
        Distributor::new(config, process.nodes.clone(), routes, clock.clone(), process.rng.fork(), registry, tasks);
    Arc::new(distributor)
}

fn discovery(process: &Process) -> Context {
    let clock = &process.clock;
    let registry = &process.registry;
    let tasks = &process.tasks;
    let metrics = discovery::Metrics::register(registry);
    let environment = kubernetes::Environment {
        clock: clock.clone(),
        rng: process.rng.fork(),
        tasks: tasks.clone(),
        service_account: ServiceAccount::from_environment(),
    };
    let kubernetes = Kubernetes::with_kubeconfig(environment, process.flags.kubernetes.kubeconfig.clone(), registry);
    let variables = discovery::Variables::of_process();
    Context {
        clock: clock.clone(),
        tasks: tasks.clone(),
        metrics,
        transport: None,
        kubernetes,
        variables,
        sharing: discovery::Sharing::default(),
    }
}

fn engine(process: &Process) -> Result<Engine> {
    let flags = &process.flags;
    let loaded = flags.config_file.as_deref().map(settings::load).transpose()?;
    let defaults = EngineOptions::default();
    let options = EngineOptions {
        lookback: flags.query.lookback_delta,
        max_samples: flags.query.max_samples,
        timeout: flags.query.timeout,
        subquery_step: loaded.map_or(defaults.subquery_step, |loaded| loaded.config.global.evaluation_interval.into()),
        features: features_of(&flags.enable_feature),
        memory: process.query_memory.clone(),
        push_down: flags.query.push_down,
        site_label: flags.rules.label_of_sites().to_string(),
    };
    Ok(Engine::new(options, process.clock.clone(), process.pools.evaluating.clone()))
}

/// The features of PromQL that `--enable-feature` names. Logs the names that are unknown.
pub(crate) fn features_of(names: &[String]) -> Features {
    let mut features = Features { parse: ParseOptions::default(), ..Features::default() };
    for name in names {
        match name.as_str() {
            "promql-experimental-functions" => features.parse.experimental_functions = true,
            "promql-binop-fill-modifiers" => features.parse.binop_fill_modifiers = true,
            "promql-unquoted-utf8-names" => features.parse.unquoted_utf8_names = true,
            "promql-delayed-name-removal" => features.delayed_name_removal = true,
            "use-start-timestamps" => features.start_timestamps = true,
            "type-and-unit-labels" => features.type_and_unit_labels = true,
            "promql-extended-range-selectors"
            | "promql-duration-expr"
            | "concurrent-rule-eval"
            | "metadata-wal-records"
            | "ooo-native-histograms" => {
                tracing::warn!(feature = name, "the feature is always on: its flag has no effect");
            }
            "auto-recording-metadata"
            | "native-histograms"
            | "memory-snapshot-on-shutdown"
            | "delayed-compaction"
            | "fast-startup"
            | "histograms-st-encoding"
            | "use-uncached-io"
            | "xor2-encoding"
            | "old-ui" => {
                tracing::warn!(feature = name, "the feature flag has no effect: docs/operate/configuration.md")
            }
            // Other parts of the process check these flags.
            "promql-per-step-stats"
            | "auto-reload-config"
            | "query-cost"
            | "search-api"
            | "exemplar-storage"
            | "extra-scrape-metrics"
            | "created-timestamp-zero-ingestion"
            | "st-storage"
            | "st-synthesis"
            | "openmetrics2"
            | "otlp-deltatocumulative"
            | "otlp-native-delta-ingestion"
            | "zstd-scrape"
            | "" => {}
            other => tracing::warn!(feature = other, "unknown feature flag"),
        }
    }
    features
}

fn watch_cut_off(process: &Process, client: &Client) -> CutOff {
    let cut_off = CutOff::default();
    let has = |role| process.flags.has(role);
    if !has(Role::Ingester) && (has(Role::Querier) || has(Role::Receiver)) {
        let bucket = has(Role::Querier).then(|| process.bucket.clone());
        process.tasks.spawn_until_stopped("cut-off", cut_off.clone().watch(client.clone(), bucket));
    }
    cut_off
}
