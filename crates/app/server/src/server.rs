//! The server: starts, runs and stops the roles of a process.

mod certificates;
mod disk_usage;
mod roles;
mod scaling;
mod shutdown;

use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use api::{ApiConfig, BuildInfo, ServeConfig};
use bucket::{Bucket, BucketConfig};
use cluster_state::{Client, ScraperId};
use distributor::Distributor;
use engine::{Engine, EngineOptions, Features};
use futures::{FutureExt, Stream, StreamExt};
use gateway::AnswerPage;
use http_security::{Authenticate, WebSecurity};
use ingester::Ingester;
use model::{Labels, Timestamp};
use peers::Peers;
use promql::ParseOptions;
use pushgateway::Pushgateway;
use retention::Limits;
use shared_state::SharedState;
use stdx::{Clock, CpuPool, Rng, Tasks};
use telemetry::{Gauge, Registry, init_logging};
use tokio::sync::watch;
use transport::{Io, Listener, MemoryNet, Net, Nodes, RequestIdentity, TcpNet};

use self::scaling::Scaling;
use crate::backend::Parts;
use crate::flags::{Role, ServerFlags};
use crate::monitors;
use crate::queries::ActiveQueries;
use crate::reload::{ExemplarStorage, RetentionSettings, Settings, StorageSettings};
use crate::ring_rules;
use crate::rule_objects;
use crate::settings::{self, OwnAddress};

/// The resources that all roles of a process share.
pub(crate) struct Process {
    pub(crate) flags: ServerFlags,
    pub(crate) clock: Clock,
    pub(crate) rng: Rng,
    pub(crate) registry: Registry,
    pub(crate) tasks: Tasks,
    pub(crate) nodes: Nodes,
    pub(crate) bucket: Bucket,
    pub(crate) pools: Pools,
    /// How many exemplars all shards keep together, once the configuration is loaded.
    pub(crate) max_exemplars: watch::Sender<Option<u64>>,
    /// How long blocks are kept.
    pub(crate) retention: watch::Sender<Limits>,
}

impl Process {
    /// The state that this process shares with others.
    pub(crate) fn shared_state(&self, client: &Client) -> SharedState {
        SharedState::new(Arc::new(client.clone()), &self.bucket, self.pools.scraping.clone(), self.clock.clone())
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
        let depths = move || pools.iter().map(|(name, pool)| (*name, pool.under_way() as f64)).collect();
        registry.register_measured(
            ("pool_depth", "Number of tasks that run in the pool or wait for a thread.", "pool"),
            depths,
        );
    }
}

/// Runs the server until it is stopped.
///
/// # Errors
/// If the server can't start, or has failed.
pub fn run(flags: ServerFlags) -> Result<ExitCode, String> {
    let format = flags.log_format.parse().map_err(|error| format!("--log.format: {error}"))?;
    init_logging(&flags.log_level, format).map_err(|error| format!("--log.level: {error}"))?;
    flags.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    check_flags(&flags)?;
    if let Some(file) = &flags.config_file {
        // Checked first, so that a process with an invalid configuration creates no files.
        settings::load(file).map_err(|errors| errors.to_string())?;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("start the runtime: {error}"))?;
    let outcome = runtime.block_on(serve(flags));
    // The results of the remaining tasks are not needed.
    runtime.shutdown_background();
    outcome
}

/// Refuses combinations of flags that can't work.
fn check_flags(flags: &ServerFlags) -> Result<(), String> {
    if flags.has(Role::Gateway) && flags.has(Role::Ingester) {
        return Err(
            "--role: a gateway and an ingester need a process each, because both serve --grpc.listen-address".into()
        );
    }
    if flags.cluster_gateway.is_some() && flags.role != [Role::Scraper] {
        return Err("--cluster.gateway: only a process with --role=scraper can connect through a gateway".into());
    }
    if flags.enables("otlp-deltatocumulative") && flags.enables("otlp-native-delta-ingestion") {
        return Err(
            "--enable-feature: otlp-deltatocumulative and otlp-native-delta-ingestion exclude each other".into()
        );
    }
    Ok(())
}

async fn serve(flags: ServerFlags) -> Result<ExitCode, String> {
    let http = TcpNet.listen(&flags.web_listen_address().to_string()).await;
    let http = http.map_err(|error| format!("listen on {}: {error}", flags.web_listen_address()))?;
    // An ingester can wait long for its cluster, and process 1 of a container gets no signal without a handler.
    let mut stop = shutdown::StopSignals::listen()?;
    let running = tokio::select! {
        running = Running::start(flags, Clock::system(), http) => running?,
        () = stop.next() => return Ok(ExitCode::SUCCESS),
    };
    shutdown::watch_node_exporter(&running.process, &running.settings);
    let flags = &running.process.flags;
    tracing::info!(address = %flags.web_listen_address(), roles = flags.shown.get("role"), "serving");
    running.run_until_stopped(stop).await
}

/// A running server.
pub struct Running {
    process: Process,
    settings: Arc<Settings>,
    /// The ingester, if the process has that role.
    pub ingester: Option<Arc<Ingester>>,
    /// The distributor, if a role of the process writes samples.
    pub distributor: Option<Arc<Distributor>>,
    pushgateway: Option<Arc<Pushgateway>>,
    is_stopping: Arc<AtomicBool>,
    scaling: Option<Arc<Scaling>>,
}

impl Running {
    /// Starts the roles, and serves the HTTP API on `http`.
    ///
    /// # Errors
    /// If the server can't start, or has failed.
    pub async fn start(flags: ServerFlags, clock: Clock, http: Box<dyn Listener>) -> Result<Self, String> {
        let (rng, registry, tasks) = (Rng::from_entropy(), Registry::new(), Tasks::new());
        registry.register_process();
        let started = Timestamp(clock.wall_ms());
        let net: Arc<dyn Net> = match (flags.is_single_process(), flags.tls.is_on()) {
            (true, _) => Arc::new(MemoryNet::default()),
            (false, true) => certificates::load_patiently(&clock, || flags.tls.net(&clock)).await?,
            (false, false) => flags.tls.net(&clock)?,
        };
        if !flags.is_single_process() && !flags.tls.is_on() {
            tracing::warn!("connections to other processes are plain text: set --cluster.tls-cert (SECURITY.md)");
        }
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let pools = Pools::new(cores);
        pools.register(&registry);
        let help = "Whether connections to other processes of the cluster use TLS (1) or are plain text (0).";
        let uses_tls = flags.tls.is_on() || flags.is_single_process();
        let tls: Gauge = registry.register("cluster_tls", help, Gauge::default());
        tls.set(i64::from(uses_tls));
        let process = Process {
            bucket: open_bucket(&flags, &clock, &rng, &registry)?,
            nodes: Nodes::new(net, RequestIdentity::new()),
            pools,
            flags,
            clock,
            rng,
            registry,
            tasks,
            max_exemplars: watch::Sender::new(None),
            retention: watch::Sender::default(),
        };
        let scaling = Scaling::of(&process)?.map(Arc::new);
        let ingester = roles::ingester(&process, scaling.as_deref()).await?;
        if let (Some(scaling), Some(ingester)) = (scaling.clone(), ingester.clone()) {
            process.tasks.spawn_until_stopped("return-node", async move { scaling.return_node(&ingester).await });
        }
        if let Some(ingester) = &ingester {
            disk_usage::watch(&process, ingester);
        }
        let client = roles::client(&process, ingester.as_deref())?;
        let gateway = roles::gateway(&process, &client).await?;
        let security = certificates::load_patiently(&process.clock, || roles::web_security(&process.flags)).await?;
        let querier = roles::querier(&process, &client, ingester.as_deref());
        let distributor = roles::distributor(&process, &client);
        let discovery = roles::discovery(&process);
        let scraping = roles::scraper(&process, &client, distributor.as_ref(), &discovery)?;
        let engine = engine(&process)?;
        let ruling = roles::ruler(&process, &client, distributor.as_ref(), discovery, querier.as_ref(), &engine);
        let own_address = OwnAddress {
            host: format!("localhost:{}", process.flags.web_listen_address().port()),
            has_tls: security.as_ref().is_some_and(WebSecurity::has_tls),
        };
        if process.flags.config_file.is_none() && security.as_ref().is_some_and(WebSecurity::has_users) {
            tracing::warn!("this process can't scrape itself without a password: set --config.file");
        }
        let file = process.flags.config_file.clone();
        let exemplars =
            ExemplarStorage { is_on: process.flags.enables("exemplar-storage"), limit: process.max_exemplars.clone() };
        let retention = RetentionSettings { of_flags: process.flags.retention(), limits: process.retention.clone() };
        let remote = roles::remote(&process, &client, querier.as_ref());
        let storage = StorageSettings { exemplars, retention, remote };
        let clock = process.clock.clone();
        let settings =
            Arc::new(Settings::load(file, own_address, scraping, ruling, storage, clock, &process.registry)?);
        monitors::follow(&process, &settings)?;
        rule_objects::follow(&process, &settings)?;
        ring_rules::follow(&process, &client, &settings)?;
        let interval = settings.current().config.global.scrape_interval;
        let pushgateway = roles::pushgateway(&process, &client, distributor.as_ref(), interval);
        let is_stopping = Arc::new(AtomicBool::new(false));
        let writer = distributor.as_deref().map(|distributor| {
            push_writer::Writer::new(distributor.clone(), client.clone(), process.clock.clone(), &process.registry)
        });
        let parts = Parts {
            settings: settings.clone(),
            client,
            ingester: ingester.clone(),
            querier,
            gateway,
            writer,
            pushgateway: pushgateway.clone(),
            bucket: process.bucket.clone(),
            peers: Peers::new(process.flags.http_config_file.as_deref(), process.clock.clone())?,
            active_queries: active_queries(&process),
            external_url: roles::external_url(&process.flags)?,
            scraper: ScraperId { ring: process.flags.scrape_ring.clone(), name: roles::scraper_name(&process.flags) },
            registry: process.registry.clone(),
            clock: process.clock.clone(),
            started,
            is_stopping: is_stopping.clone(),
            was_ready: AtomicBool::new(false),
            flags: process.flags.clone(),
        };
        serve_http(&process, http, parts, security, (&settings, engine)).await?;
        Ok(Self { process, settings, ingester, distributor, pushgateway, is_stopping, scaling })
    }
}

fn open_bucket(flags: &ServerFlags, clock: &Clock, rng: &Rng, registry: &Registry) -> Result<Bucket, String> {
    let url = match &flags.bucket_url {
        Some(url) => url.clone(),
        None => {
            let folder = flags.storage_path.join("bucket");
            std::fs::create_dir_all(&folder).map_err(|error| format!("make {}: {error}", folder.display()))?;
            let folder = folder.canonicalize().map_err(|error| format!("find {}: {error}", folder.display()))?;
            format!("file://{}", folder.display())
        }
    };
    let settings = flags.bucket_setting.iter().cloned().collect();
    let config = BucketConfig { settings, ..BucketConfig::new(&url) };
    Bucket::open(config, clock.clone(), rng, registry).map_err(|error| format!("--bucket.url: {error}"))
}

/// Opens the file of active queries, and logs those that the previous process did not finish. If that fails, the querier runs
/// without the file.
fn active_queries(process: &Process) -> Option<ActiveQueries> {
    if !process.has(Role::Querier) {
        return None;
    }
    let folder = &process.flags.storage_path;
    let path = folder.join("queries.active");
    let opened = std::fs::create_dir_all(folder)
        .and_then(|()| ActiveQueries::open(&path, process.flags.query_max_concurrency, process.clock.clone()));
    match opened {
        Ok((active, unfinished)) => {
            for query in unfinished {
                tracing::warn!(query, "query was active when the previous process ended");
            }
            Some(active)
        }
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "can't open the file of active queries");
            None
        }
    }
}

/// The query engine, for the API and for rules.
fn engine(process: &Process) -> Result<Engine, String> {
    let flags = &process.flags;
    let loaded = flags.config_file.as_deref().map(settings::load).transpose().map_err(|errors| errors.to_string())?;
    let defaults = EngineOptions::default();
    let options = EngineOptions {
        lookback: flags.query_lookback_delta,
        max_samples: flags.query_max_samples,
        timeout: flags.query_timeout,
        subquery_step: loaded.map_or(defaults.subquery_step, |loaded| loaded.config.global.evaluation_interval),
        features: features_of(&flags.enable_feature),
        push_down: flags.query_push_down,
    };
    Ok(Engine::new(options, process.clock.clone(), process.pools.evaluating.clone()))
}

async fn serve_http(
    process: &Process,
    http: Box<dyn Listener>,
    parts: Parts,
    security: Option<WebSecurity>,
    (settings, engine): (&Settings, Engine),
) -> Result<(), String> {
    let flags = &process.flags;
    let config = ApiConfig {
        route_prefix: flags.web_route_prefix.clone(),
        external_path: parts.external_url.path.clone(),
        cors_origin: flags.web_cors_origin.clone(),
        max_concurrent_queries: flags.query_max_concurrency,
        query_memory: flags.query_memory_limit,
        lifecycle_is_enabled: flags.web_enable_lifecycle,
        per_step_stats: flags.enables("promql-per-step-stats"),
        query_cost_is_enabled: flags.enables("query-cost"),
        search_is_enabled: flags.enables("search-api"),
        search_max_limit: flags.web_search_max_limit,
        max_concurrent_remote_reads: flags.storage_remote_read_concurrent_limit,
        remote_read_sample_limit: flags.storage_remote_read_sample_limit,
        remote_read_frame_bytes: flags.storage_remote_read_max_bytes_in_frame,
        assets: web::ASSETS,
        remote_write_is_enabled: flags.web_enable_remote_write_receiver,
        otlp_is_enabled: flags.web_enable_otlp_receiver,
        pushgateway_is_enabled: flags.web_enable_pushgateway,
        influx_is_enabled: flags.web_enable_influx_receiver,
        start_timestamps_are_stored: flags.enables("st-storage"),
        // A ring with a name stores its external labels with the series.
        external_labels: match flags.scrape_ring.is_named() {
            true => Labels::empty(),
            false => settings.current().config.global.external_labels(),
        },
        build: BuildInfo::default(),
    };
    let (clock, working) = (process.clock.clone(), process.pools.evaluating.clone());
    let routers = api::routers(config, Arc::new(parts), engine, clock, working, &process.registry);
    let api::Routers { http: router, otlp_grpc } = routers.map_err(|error| error.to_string())?;
    if flags.cluster_gateway.is_some() {
        let pages = router.clone();
        let answer: AnswerPage = Arc::new(move |path| {
            let router = pages.clone();
            async move { api::answer_to(router, &path).await }.boxed()
        });
        let scraper = (flags.scrape_ring.as_str().to_owned(), roles::scraper_name(flags));
        let serving = gateway::serve_pages(process.nodes.clone(), process.clock.clone(), scraper, answer);
        process.tasks.spawn_until_stopped("scraper-pages", serving);
    }
    let serving = ServeConfig {
        max_connections: flags.web_max_connections,
        stall_timeout: flags.query_timeout,
        ..ServeConfig::default()
    };
    let otlp = otlp_listener(flags).await?.map(|listener| (listener, otlp_grpc));
    let mut listeners = vec![http];
    for address in &flags.web_listen_addresses[1..] {
        let listener = TcpNet.listen(&address.to_string()).await;
        listeners.push(listener.map_err(|error| format!("listen on {address}: {error}"))?);
    }
    for (listener, router) in otlp.into_iter().chain(listeners.into_iter().map(|http| (http, router.clone()))) {
        match security.clone() {
            None => api::serve(connections(listener), router, serving, &process.clock, &process.tasks),
            Some(security) => {
                let router = router.layer(Authenticate::new(security.clone()));
                let connections = connections(listener).map(move |connection| security.accept(connection));
                api::serve(connections, router, serving, &process.clock, &process.tasks);
            }
        }
    }
    Ok(())
}

/// The listener for OTLP over gRPC, if that is enabled.
async fn otlp_listener(flags: &ServerFlags) -> Result<Option<Box<dyn Listener>>, String> {
    let Some(address) = flags.otlp_grpc_listen_address else { return Ok(None) };
    let listener = TcpNet.listen(&address.to_string()).await;
    listener.map(Some).map_err(|error| format!("--otlp.grpc.listen-address: listen on {address}: {error}"))
}

/// The connections that a listener accepts.
fn connections(listener: Box<dyn Listener>) -> impl Stream<Item = Io> + Send {
    futures::stream::unfold(listener, |mut listener| async move {
        loop {
            match listener.accept().await {
                Ok(io) => return Some((io, listener)),
                Err(error) => {
                    tracing::warn!(%error, "can't accept a connection");
                    // Most likely the process has no free file descriptors: let other tasks close some.
                    tokio::task::yield_now().await;
                }
            }
        }
    })
}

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
            "promql-extended-range-selectors" => {
                tracing::warn!(feature = name, "the feature is always on: its flag has no effect");
            }
            // Other parts of the process check these flags.
            "promql-per-step-stats"
            | "query-cost"
            | "search-api"
            | "exemplar-storage"
            | "st-storage"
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

impl Process {
    pub(crate) fn has(&self, role: Role) -> bool {
        self.flags.has(role)
    }
}
