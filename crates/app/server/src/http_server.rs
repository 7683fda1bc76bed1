//! The HTTP server, which every process has: the API, the web pages and the metrics.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use anyhow::{Context, Result};
use api::{ApiConfig, BuildInfo, ServeConfig};
use cluster_state::ScraperId;
use frontend::FrontendConfig;
use futures::{FutureExt, Stream, StreamExt};
use http_security::{Authenticate, Connection};
use model::Labels;
use peers::PeerService;
use transport::{Io, Listener, Net, ServerLimits, TcpNet};

use crate::addresses::{external_url, member_name};
use crate::backend::{Links, ProcessBackend, Snapshots, StoredRules};
use crate::flags::ServerFlags;
use crate::process::Process;
use crate::roles::Roles;

/// Serves `http`, and the further addresses of the flags. Once `is_stopping` is set, the process reports that it is not ready.
///
/// # Errors
/// If a flag is invalid, or an address is in use.
pub(crate) async fn start(
    process: &Process,
    roles: &Roles,
    http: Box<dyn Listener>,
    is_stopping: Arc<AtomicBool>,
) -> Result<()> {
    let flags = &process.flags;
    let backend = Arc::new(backend(process, roles, is_stopping)?);
    let config = api_config(process, roles, backend.external_url.path.clone());
    let clock = process.clock.clone();
    let working = process.pools.evaluating.clone();
    let engine = roles.services.engine.clone();
    let api::Routers { http: router, otlp_grpc, slices, queries } =
        api::routers(config, backend.clone(), engine, clock, working, &process.registry)?;
    let service = PeerService {
        backend: backend.clone(),
        slices,
        queries,
        querier_incarnation: roles.querier.as_ref().and_then(|role| role.ring.as_ref()).map(|ring| ring.incarnation),
        ring: flags.scrape.ring.clone(),
        offering: roles.settings.offering.clone(),
        discovery: roles.services.discovery.clone(),
        scrapers: roles.gateway.as_ref().map(|role| role.gateway.pages().clone()),
    };
    if flags.cluster.gateway.is_some() {
        let pages = router.clone();
        let answer = service.clone().behind_gateway(Box::new(move |path| {
            let router = pages.clone();
            async move { api::answer_to(router, &path).await }.boxed()
        }));
        let serving =
            gateway::serve_pages(process.nodes.clone(), process.clock.clone(), backend.scraper.clone(), answer);
        process.tasks.spawn_until_stopped("scraper-pages", serving);
    }
    let serving = ServeConfig {
        max_connections: process.sizes.connections,
        stall_timeout: flags.query.timeout,
        ..ServeConfig::default()
    };
    let otlp = otlp_listener(flags).await?.map(|listener| (listener, otlp_grpc));
    let mut listeners = vec![serve_peers(process, service, http)?];
    for address in &flags.web.listen_addresses[1..] {
        let listener = TcpNet.listen(&address.to_string()).await;
        listeners.push(listener.with_context(|| format!("listen on {address}"))?);
    }
    for (listener, router) in otlp.into_iter().chain(listeners.into_iter().map(|http| (http, router.clone()))) {
        match roles.security.clone() {
            None => {
                let client = |it: &Io| api::Client { address: it.client(), certificate: None };
                api::serve_clients(connections(listener), client, router, serving, &process.clock, &process.tasks);
            }
            Some(security) => {
                let router = router.layer(match roles.settings.access {
                    Some(_) => Authenticate::before_access_control(security.clone()),
                    None => Authenticate::new(security.clone()),
                });
                let connections = connections(listener).map(move |connection| security.accept(connection));
                let client = |it: &Connection<Io>| api::Client {
                    address: it.inner().and_then(Io::client),
                    certificate: it.certificate_names(),
                };
                api::serve_clients(connections, client, router, serving, &process.clock, &process.tasks);
            }
        }
    }
    Ok(())
}

/// Takes the gRPC calls of other processes from the connections of `listener`, and returns the listener for HTTP.
fn serve_peers(process: &Process, service: PeerService, listener: Box<dyn Listener>) -> Result<Box<dyn Listener>> {
    let flags = &process.flags;
    // A call without a certificate has no credential, and would go around the users of the HTTP API.
    let is_open = flags.web.config_file.is_none() && flags.web.access_file.is_none();
    if flags.is_single_process() || !(process.web_port.has_tls() || is_open) {
        return Ok(listener);
    }
    let port = process.web_port.share(listener).context("--web.listen-address")?;
    transport::serve_within(
        ServerLimits { grace: ServeConfig::default().grace, max_connections: process.sizes.connections },
        port.grpc,
        service.into_routes(),
        process.nodes.identity().clone(),
        &process.clock,
        &process.tasks,
    );
    Ok(port.http)
}

fn backend(process: &Process, roles: &Roles, is_stopping: Arc<AtomicBool>) -> Result<ProcessBackend> {
    let flags = &process.flags;
    let services = &roles.services;
    Ok(ProcessBackend {
        flags: flags.clone(),
        settings: roles.settings.clone(),
        agreed_settings: process.agreed_settings.subscribe(),
        standing: process.standing.subscribe(),
        client: services.client.clone(),
        shared_state: process.shared_state(&services.client),
        tenants: services.tenants.clone(),
        ingester: roles.ingester.as_ref().map(|role| role.ingester.clone()),
        import: roles.ingester.as_ref().map(|role| role.import.clone()).unwrap_or_default(),
        querier: services.querier.clone(),
        gateway: roles.gateway.as_ref().map(|role| role.gateway.clone()),
        writer: services.writer.clone(),
        refusal_of_samples: process.refusal_of_samples.subscribe(),
        pushing_sites: services.pushing_sites.clone(),
        pushgateway: roles.receiver.as_ref().and_then(|role| role.pushgateway.clone()),
        bucket: process.bucket.clone(),
        links: Links::new(&process.bucket),
        peers: process.peers.clone(),
        external_url: external_url(flags)?,
        active_queries: roles.querier.as_ref().and_then(|role| role.active_queries.clone()),
        usage: roles.querier.as_ref().map(|role| role.usage.clone()),
        snapshots: services.querier.clone().map(|querier| Snapshots::new(process, querier)),
        stored_rules: StoredRules::start(process, services, roles.settings.access.clone()),
        scraper: ScraperId { ring: flags.scrape.ring.clone(), name: member_name(flags) },
        registry: process.registry.clone(),
        profiler: diagnostics::Profiler::new(flags.storage.path.clone(), process.clock.clone()),
        clock: process.clock.clone(),
        started: process.started,
        is_stopping,
        cut_off: services.cut_off.clone(),
        was_ready: AtomicBool::new(false),
    })
}

fn api_config(process: &Process, roles: &Roles, external_path: String) -> ApiConfig {
    let flags = &process.flags;
    let ring = roles.querier.as_ref().and_then(|role| role.ring.clone());
    ApiConfig {
        route_prefix: flags.web.route_prefix.clone(),
        external_path,
        cors_origin: flags.web.cors_origin.clone(),
        access: roles.settings.access.clone(),
        max_concurrent_queries: flags.query.max_concurrency,
        query_memory: process.sizes.query,
        receiving_memory: process.sizes.receiving,
        frontend: FrontendConfig {
            slice: flags.query.slice_duration,
            cache: process.sizes.results_cache,
            queriers: ring.map(|ring| ring as _),
            key_range_samples: flags.query.key_range_samples,
        },
        admin_is_enabled: flags.web.enable_admin_api,
        rule_config_is_enabled: flags.rules.enables_config_api,
        open_controls: flags.web.open_controls(),
        lifecycle_is_enabled: flags.web.enable_lifecycle != Some(false),
        per_step_stats: flags.enables("promql-per-step-stats"),
        query_cost_is_enabled: flags.enables("query-cost"),
        search_is_enabled: flags.enables("search-api"),
        search_max_limit: flags.web.search_max_limit,
        max_concurrent_remote_reads: flags.remote.read_concurrent_limit,
        remote_read_sample_limit: flags.remote.read_sample_limit,
        remote_read_frame_bytes: flags.remote.read_max_bytes_in_frame,
        assets: web::ASSETS,
        manual: flags.build.manual,
        // Numbers in JavaScript have 53 bits.
        first_query_id: process.rng.u64() >> 12,
        remote_write_is_enabled: flags.receiver.enable_remote_write,
        otlp_is_enabled: flags.receiver.enable_otlp,
        pushgateway_is_enabled: flags.receiver.enable_pushgateway,
        influx_is_enabled: flags.receiver.enable_influx,
        start_timestamps_are_stored: flags.start_use().is_some(),
        // A ring with a name stores its external labels with the series.
        external_labels: match flags.scrape.ring.is_named() {
            true => roles.settings.active.watch(|_| Labels::empty()),
            false => roles.settings.active.watch(|loaded| loaded.config.global.external_labels()),
        },
        build: BuildInfo { revision: flags.build.revision.to_owned(), ..BuildInfo::default() },
    }
}

/// The listener for OTLP over gRPC, if that is enabled.
async fn otlp_listener(flags: &ServerFlags) -> Result<Option<Box<dyn Listener>>> {
    let Some(address) = flags.receiver.otlp_grpc_listen_address else { return Ok(None) };
    let listener = TcpNet.listen(&address.to_string()).await;
    listener.map(Some).with_context(|| format!("--otlp.grpc.listen-address: listen on {address}"))
}

/// The connections that a listener accepts.
fn connections(listener: Box<dyn Listener>) -> impl Stream<Item = Io> + Send {
    futures::stream::unfold(listener, |mut listener| async move { Some((listener.accept().await.ok()?, listener)) })
}
