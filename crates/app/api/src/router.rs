//! Builds the servers of a process from its routes.

mod accounting;
mod bodies;
mod clean_path;
mod cors;
mod layers;
mod methods;
mod own_origin;

use std::sync::Arc;

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::get;
use engine::Engine;
use frontend::Frontend;
use stdx::{Clock, CpuPool, Rng};
use telemetry::{Registry, Span, TRACE_PARENT};
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;
use usage::Usage;

use self::clean_path::clean_path;
use self::cors::{AllowedOrigins, cors};
use self::layers::router_of;
use self::methods::methods;
use crate::app::App;
use crate::app::gate::Gate;
use crate::app::late_sites::LateSites;
use crate::app::metrics::{EngineMetrics, Metrics};
use crate::app::receiving::Receiving;
use crate::app::running::Queries;
use crate::backend::Backend;
use crate::config::{ApiConfig, is_valid_prefix};
use crate::description::API;
use crate::error::{method_not_allowed, not_found};
use crate::routes::query::list::QueryLists;
use crate::routes::query::slice::Slices;
use crate::routes::{self, pages, write};

/// The size of a list of targets or rules is known only when it is built. One is built at a time for this much memory of queries.
const LIST_BYTES: u64 = 32 << 20;

/// Where data sources that were set up for Mimir or Cortex expect the API.
const MIMIR_API: &str = "/prometheus/api/v1";

/// Why the configuration of the API is invalid.
#[derive(Clone, Debug, thiserror::Error)]
pub enum InvalidApiConfig {
    /// [`ApiConfig::cors_origin`] is not a valid regular expression.
    #[error("parse the allowed origins")]
    CorsOrigin(#[from] re2::Error),
    /// [`ApiConfig::route_prefix`] has characters that are invalid in paths.
    #[error("\"{0}\" is not a valid route prefix")]
    RoutePrefix(String),
}

/// The servers of a process. They share limits and metrics.
pub struct Routers {
    /// The HTTP API and the web pages.
    pub http: Router,
    /// The receiver of OTLP over gRPC, for a port of its own.
    pub otlp_grpc: Router,
    /// For the calls of other queriers.
    pub slices: Slices,
    /// Likewise.
    pub queries: QueryLists,
}

/// Creates the API of a process.
///
/// CPU-bound work other than the evaluation of queries runs in `pool`.
///
/// # Errors
/// If the configuration is invalid.
pub fn router(
    config: ApiConfig,
    backend: Arc<dyn Backend>,
    engine: Engine,
    clock: Clock,
    pool: CpuPool,
    registry: &Registry,
) -> Result<Router, InvalidApiConfig> {
    routers(config, backend, engine, clock, pool, registry).map(|routers| routers.http)
}

/// Like [`router`], with the servers for other ports.
///
/// # Errors
/// If the configuration is invalid.
pub fn routers(
    config: ApiConfig,
    backend: Arc<dyn Backend>,
    engine: Engine,
    clock: Clock,
    pool: CpuPool,
    registry: &Registry,
) -> Result<Routers, InvalidApiConfig> {
    let origins = AllowedOrigins::new(&config.cors_origin)?;
    let prefix = config.route_prefix.trim_matches('/').to_owned();
    if !is_valid_prefix(&prefix) {
        return Err(InvalidApiConfig::RoutePrefix(config.route_prefix));
    }
    let lists = usize::try_from(engine.options().memory.limit() / LIST_BYTES).unwrap_or(usize::MAX);
    let lists = lists.max(2).min(config.max_concurrent_queries);
    let app = Arc::new(App {
        late_sites: LateSites::default(),
        endpoints: routes::all().map(|route| route.endpoint).collect(),
        metrics: Metrics::register(registry),
        engine_metrics: EngineMetrics::register(registry, config.max_concurrent_queries, &clock),
        frontend: Frontend::new(config.frontend.clone(), engine.clone(), clock.clone(), pool.clone(), registry),
        gate: Gate::new(config.max_concurrent_queries),
        slice_gate: Gate::new(config.max_concurrent_queries),
        read_gate: Gate::new(config.max_concurrent_remote_reads),
        list_gate: Gate::new(lists),
        own_list_gate: Gate::new(lists),
        queries: Queries::new(config.first_query_id),
        usage: backend.usage().unwrap_or_else(|| Usage::new(None, clock.clone(), Rng::from_entropy())),
        receiving: Receiving::new(config.receiving_memory.bytes()),
        config,
        backend,
        engine,
        clock,
        pool,
    });
    let otlp_grpc = write::otlp_grpc::routes().layer(from_fn_with_state(app.clone(), count)).with_state(app.clone());
    let (in_api, outside_of_api) = routes::all().partition(|route| route.endpoint.is_in_api);
    let api = router_of(in_api, &app).fallback(not_found).method_not_allowed_fallback(method_not_allowed);
    let api = api.layer(from_fn_with_state(origins, cors));
    let routes = router_of(outside_of_api, &app).nest(API, api.clone()).nest(MIMIR_API, api);
    let at = |prefix| below(prefix, routes.clone()).fallback(not_found).method_not_allowed_fallback(method_not_allowed);
    let mut all = at(&prefix);
    if app.config.public_prefix() != prefix {
        // An ingress may or may not remove its path. As a fallback, a path like /metrics hides no other route.
        all = all.fallback_service(at(app.config.public_prefix()).with_state(app.clone()));
    }
    let all = all
        // JSON compresses well even at the fastest level, and compression delays other requests.
        .layer(CompressionLayer::new().quality(CompressionLevel::Fastest))
        .layer(from_fn_with_state(app.clone(), count));
    // The supported methods are known only outside of the inner router's layers.
    let api_root: Arc<str> = if prefix.is_empty() { API.into() } else { format!("/{prefix}{API}").into() };
    let by_methods = Router::new().fallback_service(all.with_state(app.clone())).layer(from_fn(methods));
    Ok(Routers {
        http: by_methods.layer(from_fn_with_state(api_root, clean_path)),
        otlp_grpc,
        queries: QueryLists(app.clone()),
        slices: Slices(app),
    })
}

/// Nests all routes below the prefix, if there is one.
fn below(prefix: &str, routes: Router<Arc<App>>) -> Router<Arc<App>> {
    if prefix.is_empty() {
        return routes;
    }
    Router::new()
        .route("/", get(pages::home))
        .route(&format!("/{prefix}/"), get(pages::home))
        .nest(&format!("/{prefix}"), routes)
}

/// Counts and traces requests by their route pattern.
async fn count(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let start = app.clock.now();
    let path = request.extensions().get::<MatchedPath>().cloned();
    let handler = path.as_ref().map_or("none", MatchedPath::as_str);
    let parent = request.headers().get(TRACE_PARENT).and_then(|it| it.to_str().ok());
    let span = Span::root(format_args!("{} {handler}", request.method()), parent).with("http.route", handler);
    let response = span.run(next.run(request)).await;
    if response.status().is_server_error() {
        span.fail(&response.status());
    }
    let took = app.clock.now().saturating_duration_since(start);
    app.metrics.answered(handler, response.status().as_u16(), took);
    response
}
