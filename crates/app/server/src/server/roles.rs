//! Creates the roles of a process from its flags.

use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use alertmanager::{Schedules, renew_silences};
use cluster_state::{Client, ClientConfig, ClusterParams, ThroughGateway};
use consensus::{GroupError, LOG_TAIL, Timing};
use discovery::Context;
use distributor::Distributor;
use engine::Engine;
use gateway::Gateway;
use http_client::HttpClient;
use http_security::WebSecurity;
use ingester::{Ingester, IngesterConfig, IngesterEnv, IngesterError};
use kubernetes::{Kubernetes, ServiceAccount};
use notifier::Notifier;
use parking_lot::Mutex;
use pushgateway::Pushgateway;
use querier::{CacheLimits, Querier, QuerierEnv};
use rocks_device::{LogMetrics, OpenError, RocksDevice};
use ruler::Ruler;
use scraper::{DiskBufferConfig, Environment, Scraper};
use stdx::{Clock, CpuPool, RealDisk};

use super::Process;
use super::scaling::Scaling;
use crate::external_url::ExternalUrl;
use crate::flags::{Role, RuleFlags, ServerFlags};
use crate::jobs::ScrapeFeatures;
use crate::reload::Scraping;
use crate::remote::Remote;
use crate::ruling::Ruling;

/// The default number of shards, and that of a single-process cluster.
const SHARDS: u32 = 64;
const SINGLE_PROCESS_SHARDS: u32 = 4;
/// How often the replicas of a shard compare hashes of their state, which walks over all heads.
const DIGEST_EVERY: Duration = Duration::from_secs(300);
/// The interval in which all files are verified once.
const SCRUB_EVERY: Duration = Duration::from_secs(24 * 3600);
/// The ingester address of a single-process cluster, which is connected in memory.
const IN_MEMORY_ADDRESS: &str = "self";
/// How many snapshots are built concurrently, and likewise blocks built, snapshots received, and reads of the log.
const SAVING: usize = 2;

/// Starts the ingester, if the process has that role. Returns when it belongs to a cluster.
pub(super) async fn ingester(process: &Process, scaling: Option<&Scaling>) -> Result<Option<Arc<Ingester>>, String> {
    if !process.has(Role::Ingester) {
        return Ok(None);
    }
    let flags = &process.flags;
    let folder = flags.storage_path.join("node");
    let mut zone = flags.cluster_zone.clone();
    if let Some(scaling) = scaling {
        scaling.forget_drained_node(&folder)?;
        zone = scaling.zone().await?.unwrap_or(zone);
    }
    let log = open_log(process, &folder).await?;
    let expect = flags.cluster_bootstrap_expect.unwrap_or(if flags.is_single_process() { 1 } else { 0 });
    let address = if flags.is_single_process() { IN_MEMORY_ADDRESS.to_owned() } else { grpc_address(flags) };
    let config = IngesterConfig {
        address: address.clone(),
        zone,
        peers: if flags.is_single_process() { vec![IN_MEMORY_ADDRESS.to_owned()] } else { flags.cluster_peers.clone() },
        expect: scaling.map_or(expect, |scaling| scaling.founders(expect)),
        params: ClusterParams {
            shards: flags.shards.unwrap_or(if flags.is_single_process() { SINGLE_PROCESS_SHARDS } else { SHARDS }),
            replication: flags.replication_factor,
            block_window_ms: flags.block_duration.as_millis() as i64,
        },
        folder: folder.clone(),
        local_retention: flags.storage_local_retention,
        memory_limit_bytes: flags.storage_memory_limit.bytes(),
        snapshot_bytes: flags.storage_max_replay_bytes.bytes(),
        log_tail: LOG_TAIL,
        digest_every: DIGEST_EVERY,
        scrub_every: SCRUB_EVERY,
        max_exemplars: process.max_exemplars.subscribe(),
        retention: process.retention.subscribe(),
        replace_after: Some(flags.placement_replace_after).filter(|after| !after.is_zero()),
        move_slots_after: Some(flags.placement_move_slots_after).filter(|after| !after.is_zero()),
        tenants: ingester::TenantSizing {
            series_per_slot: NonZeroU64::new(flags.placement_tenant_series_per_slot),
            shrink_after: flags.placement_shrink_tenants_after,
        },
        move_bytes_per_second: NonZeroU64::new(flags.placement_copy_rate_limit.bytes()),
        finalize_after: flags.cluster_finalize_after,
        timing: Timing::default(),
    };
    let env = IngesterEnv {
        nodes: process.nodes.clone(),
        log,
        disk: Arc::new(RealDisk),
        bucket: process.bucket.clone(),
        clock: process.clock.clone(),
        rng: process.rng.fork(),
        registry: process.registry.clone(),
        applying: process.pools.applying.clone(),
        reading: process.pools.reading.clone(),
        saving: CpuPool::new(SAVING),
        tasks: process.tasks.child(),
    };
    let listen = if flags.is_single_process() { address } else { flags.grpc_listen_address.to_string() };
    let listener = process.nodes.net().listen(&listen).await.map_err(|error| format!("listen on {listen}: {error}"))?;
    let lost = match Ingester::start(config, env, listener).await {
        Ok(ingester) => return Ok(Some(Arc::new(ingester))),
        Err(IngesterError::Group(GroupError::Damaged(group, what))) => {
            format!("the snapshot of group {group} is damaged: {what}")
        }
        // The data of a pod that fails at each start can't be moved.
        Err(IngesterError::Ended(_)) if scaling.is_some() => "the cluster has removed this node".to_owned(),
        Err(error) => return Err(stdx::error_chain(&error)),
    };
    let aside = end_identity(process, &folder, &lost)?;
    Err(format!(
        "{lost}. The data were moved to {}: after a restart, this process joins as a new node",
        aside.display()
    ))
}

/// Opens the Raft log. If synced entries are damaged, the node's identity can't be used any more: its data are moved aside, and
/// the process joins as a new node, if the cluster has other nodes.
async fn open_log(process: &Process, folder: &Path) -> Result<Arc<RocksDevice>, String> {
    let metrics = LogMetrics::new(&process.registry);
    match open_device(process, folder, &metrics).await {
        Err(OpenError::Lost(lost)) => {
            let aside = end_identity(process, folder, &lost.to_string())?;
            tracing::error!(%lost, aside = %aside.display(), "the Raft log is damaged; joining as a new node");
            open_device(process, folder, &metrics).await.map(Arc::new).map_err(|error| stdx::error_chain(&error))
        }
        opened => opened.map(Arc::new).map_err(|error| stdx::error_chain(&error)),
    }
}

/// Moves the data of a node aside whose identity can't be used any more. Returns their new path.
fn end_identity(process: &Process, folder: &Path, lost: &str) -> Result<PathBuf, String> {
    let others = process.flags.cluster_peers.iter().filter(|peer| **peer != grpc_address(&process.flags)).count();
    if others == 0 {
        return Err(format!("{lost}. No other node has these data: restore {} from a backup", folder.display()));
    }
    let aside = folder.with_file_name(format!("node-lost-{}", process.clock.wall_ms()));
    std::fs::rename(folder, &aside).map_err(|error| format!("move {} aside: {error}", folder.display()))?;
    Ok(aside)
}

async fn open_device(process: &Process, folder: &Path, metrics: &LogMetrics) -> Result<RocksDevice, OpenError> {
    let (folder, durability, metrics) = (folder.join("raft"), process.flags.durability, metrics.clone());
    process.pools.applying.run(move || RocksDevice::open(&folder, durability, metrics)).await
}

/// The client of meta: that of the process's own ingester, or a new one that connects to the peers.
pub(super) fn client(process: &Process, ingester: Option<&Ingester>) -> Result<Client, String> {
    if let Some(ingester) = ingester {
        return Ok(ingester.client().clone());
    }
    let gateway = process.flags.cluster_gateway.clone();
    if process.flags.cluster_peers.is_empty() && gateway.is_none() {
        let what = "--cluster.peers (or --cluster.gateway) is required for a process without the role ingester";
        return Err(what.to_owned());
    }
    let config = ClientConfig {
        seeds: gateway.clone().map_or_else(|| process.flags.cluster_peers.clone(), |address| vec![address]),
        gateway: gateway.map(|address| ThroughGateway { address, ring: process.flags.scrape_ring.clone() }),
        catalog: process.has(Role::Querier) || process.has(Role::Ruler),
        nodes: process.nodes.clone(),
        clock: process.clock.clone(),
        rng: process.rng.fork(),
    };
    Ok(Client::start(config, &process.tasks))
}

/// The gateway, if the process has that role.
pub(super) async fn gateway(process: &Process, client: &Client) -> Result<Option<Gateway>, String> {
    if !process.has(Role::Gateway) {
        return Ok(None);
    }
    let listen = process.flags.grpc_listen_address.to_string();
    let listener = process.nodes.net().listen(&listen).await.map_err(|error| format!("listen on {listen}: {error}"))?;
    let environment = gateway::Environment {
        client: client.clone(),
        nodes: process.nodes.clone(),
        clock: process.clock.clone(),
        rng: process.rng.fork(),
        tasks: process.tasks.clone(),
    };
    Ok(Some(Gateway::start(http_address(&process.flags), environment, listener)))
}

/// The settings of `--web.config.file`.
pub(super) fn web_security(flags: &ServerFlags) -> Result<Option<WebSecurity>, String> {
    let load = |file: &PathBuf| {
        WebSecurity::load(file, Clock::system()).map_err(|error| format!("--web.config.file: {error}"))
    };
    flags.web_config_file.as_ref().map(load).transpose()
}

/// The querier, if the process has that role, or evaluates rules.
pub(super) fn querier(process: &Process, client: &Client, ingester: Option<&Ingester>) -> Option<Querier> {
    let page_bytes = process.flags.query_cache_bytes.bytes();
    (process.has(Role::Querier) || process.has(Role::Ruler)).then(|| {
        Querier::new(QuerierEnv {
            client: client.clone(),
            nodes: process.nodes.clone(),
            local: ingester.map(Ingester::local_shards),
            bucket: process.bucket.clone(),
            cache: CacheLimits { page_bytes, index_bytes: page_bytes as usize / 2 },
            clock: process.clock.clone(),
            rng: process.rng.fork(),
            registry: process.registry.clone(),
        })
    })
}

/// Remote write and remote read, if the process has the role querier.
pub(super) fn remote(process: &Process, client: &Client, querier: Option<&Querier>) -> Option<Remote> {
    let (querier, flags) = (querier.filter(|_| process.has(Role::Querier))?, &process.flags);
    let config = remote_write::Config {
        name: scraper_name(flags),
        address: http_address(flags),
        tenant: flags.scrape_tenant.clone(),
        late_window: flags.storage_remote_write_late_window,
    };
    Some(Remote::start(process, client, querier, config))
}

/// The distributor, if the process scrapes, evaluates rules or receives samples.
pub(super) fn distributor(process: &Process, client: &Client) -> Option<Arc<Distributor>> {
    if !process.has(Role::Scraper) && !process.has(Role::Ruler) && !process.flags.receives() {
        return None;
    }
    let (flags, clock, registry, tasks) = (&process.flags, &process.clock, &process.registry, &process.tasks);
    let config = distributor::Config { buffer: flags.scrape_buffer, ..distributor::Config::default() };
    let routes = Arc::new(client.clone());
    let distributor =
        Distributor::new(config, process.nodes.clone(), routes, clock.clone(), process.rng.fork(), registry, tasks);
    Some(Arc::new(distributor))
}

/// What service discovery uses.
pub(super) fn discovery(process: &Process) -> Context {
    let (clock, registry, tasks) = (&process.clock, &process.registry, &process.tasks);
    let metrics = discovery::Metrics::register(registry);
    let environment = kubernetes::Environment {
        clock: clock.clone(),
        rng: process.rng.fork(),
        tasks: tasks.clone(),
        service_account: ServiceAccount::from_environment(),
    };
    let kubernetes = Kubernetes::with_kubeconfig(environment, process.flags.kubernetes.kubeconfig.clone(), registry);
    Context { clock: clock.clone(), tasks: tasks.clone(), metrics, transport: None, kubernetes }
}

/// The ruler, if the process has that role.
pub(super) fn ruler(
    process: &Process,
    client: &Client,
    distributor: Option<&Arc<Distributor>>,
    context: Context,
    querier: Option<&Querier>,
    engine: &Engine,
) -> Option<Ruling> {
    let (Some(distributor), Some(querier)) = (distributor, querier) else { return None };
    if !process.has(Role::Ruler) {
        return None;
    }
    let (flags, clock, registry, tasks) = (&process.flags, &process.clock, &process.registry, &process.tasks);
    let RuleFlags {
        outage_tolerance,
        grace_period,
        resend_delay,
        max_concurrency,
        max_catch_up,
        queue_capacity,
        batch_size,
        optional_metrics,
        renews_silences,
        max_results,
        enables_backfill: _,
    } = flags.rules.clone();
    let config = ruler::Config {
        name: scraper_name(flags),
        incarnation: process.rng.u64(),
        address: http_address(flags),
        tenant: flags.scrape_tenant.clone(),
        max_concurrency,
        max_results,
        max_catch_up,
        resend_delay,
        outage_tolerance,
        grace_period,
        optional_metrics,
    };
    let notifier = Notifier::new(clock.clone(), registry, tasks);
    if renews_silences {
        tasks.spawn_until_stopped("silences", renew_silences(notifier.clone(), clock.clone(), resend_delay));
    }
    let state = process.shared_state(client);
    let schedules = Schedules::new(state.clone(), flags.scrape_tenant.clone(), notifier.clone(), clock.clone());
    tasks.spawn_until_stopped("silence-schedules", schedules.clone().run(process.rng.fork()));
    let (querier, tenant) = (querier.clone(), flags.scrape_tenant.clone());
    let environment = ruler::Environment {
        cluster: Arc::new(client.clone()),
        sink: distributor.clone(),
        state,
        engine: engine.clone(),
        query_memory: flags.query_memory_limit,
        storage: move |consistency, batch| match batch {
            Some(metrics) => querier.storage_for(&tenant, consistency, metrics),
            None => querier.storage(&tenant, consistency),
        },
        notifier: notifier.clone(),
        clock: clock.clone(),
        registry: registry.clone(),
        tasks: tasks.clone(),
    };
    Some(Ruling {
        ruler: Arc::new(Ruler::start(config, environment)),
        notifier,
        schedules,
        context,
        discoverers: Mutex::default(),
        external_url: external_address(flags).trim_end_matches('/').to_owned(),
        syntax: engine.options().features.parse,
        queue_capacity,
        batch_size,
        objects: Mutex::default(),
    })
}

/// The receiver of pushed metrics, if it is enabled.
pub(super) fn pushgateway(
    process: &Process,
    client: &Client,
    distributor: Option<&Arc<Distributor>>,
    interval: Duration,
) -> Option<Arc<Pushgateway>> {
    let distributor = distributor.filter(|_| process.flags.web_enable_pushgateway)?;
    let config = pushgateway::Config {
        name: scraper_name(&process.flags),
        incarnation: process.rng.u64(),
        address: http_address(&process.flags),
        interval,
    };
    let environment = pushgateway::Environment {
        cluster: Arc::new(client.clone()),
        sink: distributor.clone(),
        state: process.shared_state(client),
        cpu: process.pools.scraping.clone(),
        rng: process.rng.fork(),
        clock: process.clock.clone(),
        registry: process.registry.clone(),
        tasks: process.tasks.clone(),
    };
    Some(Arc::new(Pushgateway::start(config, environment)))
}

/// The scraper, if the process has that role.
pub(super) fn scraper(
    process: &Process,
    client: &Client,
    distributor: Option<&Arc<Distributor>>,
    context: &Context,
) -> Result<Option<Scraping>, String> {
    let Some(distributor) = distributor.filter(|_| process.has(Role::Scraper)) else { return Ok(None) };
    let (flags, clock, registry, tasks) = (&process.flags, &process.clock, &process.registry, &process.tasks);
    let config = scraper::Config {
        ring: flags.scrape_ring.clone(),
        name: scraper_name(flags),
        incarnation: process.rng.u64(),
        address: http_address(flags),
        tenant: flags.scrape_tenant.clone(),
        is_behind_gateway: flags.cluster_gateway.is_some(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        journal: flags.scrape_journal.clone(),
        disk_buffer: flags.scrape_buffer_path.clone().map(|folder| DiskBufferConfig {
            folder,
            limit: flags.scrape_buffer_path_size,
            memory: flags.scrape_buffer,
            disk: Arc::new(RealDisk),
        }),
    };
    let environment = Environment {
        cluster: Arc::new(client.clone()),
        sink: distributor.clone(),
        make_client: Arc::new(HttpClient::new),
        clock: clock.clone(),
        rng: process.rng.fork(),
        cpu: process.pools.scraping.clone(),
        registry: registry.clone(),
        tasks: tasks.clone(),
    };
    let scraper = Scraper::new(config, environment).map_err(|error| format!("start the scraper: {error}"))?;
    let scraping = Scraping {
        features: ScrapeFeatures {
            start_timestamps: flags.enables("st-storage"),
            type_and_unit_labels: flags.enables("type-and-unit-labels"),
            openmetrics2: flags.enables("openmetrics2"),
            zstd: flags.enables("zstd-scrape"),
        },
        ring: flags.scrape_ring.clone(),
        scraper: Arc::new(scraper),
        context: context.clone(),
        discoverers: Mutex::default(),
        awaits_monitors: flags.kubernetes.monitors()?.is_some().into(),
    };
    Ok(Some(scraping))
}

/// The gRPC address for other processes.
fn grpc_address(flags: &ServerFlags) -> String {
    flags.cluster_advertise_address.clone().unwrap_or_else(|| reachable(flags.grpc_listen_address))
}

/// The HTTP address for other processes: a URL if the server speaks TLS.
fn http_address(flags: &ServerFlags) -> String {
    let address = host_and_port(flags);
    let has_tls = web_security(flags).is_ok_and(|security| security.is_some_and(|security| security.has_tls()));
    if has_tls && !address.contains("://") { format!("https://{address}") } else { address }
}

fn host_and_port(flags: &ServerFlags) -> String {
    flags.web_advertise_address.clone().unwrap_or_else(|| reachable(flags.web_listen_address()))
}

/// The external URL of this process.
pub(super) fn external_url(flags: &ServerFlags) -> Result<ExternalUrl, String> {
    ExternalUrl::new(&external_address(flags), flags.web_listen_address().port())
        .map_err(|error| format!("--web.external-url: {error}"))
}

fn external_address(flags: &ServerFlags) -> String {
    let port = flags.web_listen_address().port();
    match flags.web_external_url.as_deref().unwrap_or_default() {
        url if url.contains("://") => url.to_owned(),
        path => format!("http://{}:{port}/{}", hostname(), path.trim_start_matches('/')),
    }
}

pub(super) fn scraper_name(flags: &ServerFlags) -> String {
    flags.scrape_name.clone().unwrap_or_else(|| host_and_port(flags))
}

/// The address for other processes: an unspecified IP address is replaced by the host name.
fn reachable(listen: std::net::SocketAddr) -> String {
    if !listen.ip().is_unspecified() {
        return listen.to_string();
    }
    format!("{}:{}", hostname(), listen.port())
}

fn hostname() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    if name.trim().is_empty() { "localhost".to_owned() } else { name.trim().to_owned() }
}
