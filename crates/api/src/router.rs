//! The routes of the API.

use std::sync::Arc;

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::middleware::{Next, from_fn, from_fn_with_state, map_response};
use axum::response::Response;
use axum::routing::{MethodRouter, delete, get, post};
use engine::Engine;
use model::Timestamp;
use series::Budget;
use stdx::{Clock, CpuPool};
use telemetry::Registry;
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;

use crate::app::App;
use crate::backend::Backend;
use crate::clean_path::clean_path;
use crate::config::{ApiConfig, is_valid_prefix};
use crate::cors::{AllowedOrigins, cors};
use crate::federate::federate;
use crate::lifecycle::{method_not_allowed, not_found, without_cors};
use crate::methods::methods;
use crate::metrics::Metrics;
use crate::other_cluster::other_cluster;
use crate::own_origin::own_origin;
use crate::query::{Gate, Queries, Usage};
use crate::ready::{probe, when_ready};
use crate::{
    alertmanager, blocks, cardinality, exemplars, expression, features, gateway, labels, lifecycle, links, metadata,
    openapi, otlp, page, pushgateway, query, receive, remote_read, remote_write, rules, search, self_metrics, status,
    targets,
};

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
    let gate = Gate::new(config.max_concurrent_queries);
    let read_gate = Gate::new(config.max_concurrent_remote_reads);
    let prefix = config.route_prefix.trim_matches('/').to_owned();
    if !is_valid_prefix(&prefix) {
        return Err(InvalidApiConfig::RoutePrefix(config.route_prefix));
    }
    let metrics = Metrics::register(registry);
    let (queries, usage) = (Queries::default(), Usage::new(Timestamp(clock.wall_ms())));
    let receiving = Budget::new(receive::RECEIVING_BYTES);
    let delta_totals = receiver::DeltaTotals::default();
    let app =
        App { config, backend, engine, clock, pool, gate, read_gate, receiving, delta_totals, queries, usage, metrics };
    let app = Arc::new(app);
    let otlp_grpc = otlp::grpc::routes().layer(from_fn_with_state(app.clone(), count)).with_state(app.clone());
    let api = api(&app).layer(from_fn_with_state(origins, cors));
    let routes = pages(&app).nest("/api/v1", api);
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
    let api_root: Arc<str> = if prefix.is_empty() { "/api/v1".into() } else { format!("/{prefix}/api/v1").into() };
    let by_methods = Router::new().fallback_service(all.with_state(app.clone())).layer(from_fn(methods));
    Ok(Routers { http: by_methods.layer(from_fn_with_state(api_root, clean_path)), otlp_grpc })
}

/// Nests all routes below the prefix, if there is one.
fn below(prefix: &str, routes: Router<Arc<App>>) -> Router<Arc<App>> {
    if prefix.is_empty() {
        return routes;
    }
    Router::new()
        .route("/", get(page::home))
        .route(&format!("/{prefix}/"), get(page::home))
        .nest(&format!("/{prefix}"), routes)
}

/// The routes below `/api/v1`.
fn api(app: &Arc<App>) -> Router<Arc<App>> {
    let checks = (from_fn(own_origin), map_response(without_cors), from_fn_with_state(app.clone(), other_cluster));
    let ready = Router::new()
        .route("/query", get(query::instant).post(query::instant))
        .route("/query_range", get(query::range).post(query::range))
        .route("/query_exemplars", get(exemplars::query).post(exemplars::query))
        .route("/format_query", get(expression::format).post(expression::format))
        .route("/parse_query", get(expression::parse_tree).post(expression::parse_tree))
        .route("/labels", get(labels::names).post(labels::names))
        .route("/label/{name}/values", get(labels::values))
        .route("/series", get(labels::series).post(labels::series))
        .route("/search/metric_names", get(search::metric_names).post(search::metric_names))
        .route("/search/label_names", get(search::label_names).post(search::label_names))
        .route("/search/label_values", get(search::label_values).post(search::label_values))
        .route("/metadata", get(metadata::of_metrics))
        .route("/targets", get(targets::list))
        .route("/targets/metadata", get(metadata::of_targets))
        .route("/targets/relabel_steps", get(targets::relabel_steps))
        .route("/scrape_pools", get(targets::pools))
        .route("/scrape_pools/config", get(targets::pool_config))
        .route("/read", post(remote_read::read).layer(map_response(without_cors)))
        .route("/write", post(remote_write::write).layer(checks))
        .route("/otlp/v1/metrics", post(otlp::write).layer(map_response(without_cors)).layer(from_fn(own_origin)))
        .route("/rules", get(rules::groups))
        .route("/rules/objects", get(rules::objects))
        .route("/alerts", get(rules::alerts))
        .route("/alertmanagers", get(rules::alertmanagers))
        .route("/alertmanagers/alerts", get(alertmanager::alerts))
        .route("/alertmanagers/delivery", get(alertmanager::delivery))
        .route("/features", get(features::list))
        .route("/status/config", get(status::config))
        .route("/status/flags", get(status::flags))
        .route("/status/runtimeinfo", get(status::runtime_info))
        .route("/status/buildinfo", get(status::build_info))
        .route("/status/cluster", get(status::cluster))
        .route("/status/blocks", get(blocks::over_time))
        .route("/status/queries", get(query::list))
        .route("/status/metric_usage", get(query::metric_usage))
        .route("/status/self_metrics", get(self_metrics::list))
        .route("/status/tsdb", get(cardinality::status))
        .route("/status/tsdb/blocks", get(status::blocks))
        .route("/openapi.yaml", get(openapi::describe))
        .merge(costs(app))
        .merge(changing())
        .merge(pushes(app))
        .route_layer(from_fn_with_state(app.clone(), when_ready));
    ready
        .route("/status/walreplay", get(status::wal_replay))
        .route("/notifications", get(status::notifications))
        .route("/notifications/live", get(status::live_notifications))
        .fallback(not_found)
        .method_not_allowed_fallback(method_not_allowed)
}

/// The routes for query costs below `/api/v1`, if these are limited.
fn costs(app: &App) -> Router<Arc<App>> {
    if !app.config.query_cost_is_enabled {
        return Router::new();
    }
    Router::new()
        .route("/query_cost", get(query::cost::of_instant).post(query::cost::of_instant))
        .route("/query_range_cost", get(query::cost::of_range).post(query::cost::of_range))
}

/// The routes below `/api/v1` that change something.
fn changing() -> Router<Arc<App>> {
    Router::new()
        .route("/alertmanagers/silences", get(alertmanager::silences).post(alertmanager::create_silence))
        .route("/alertmanagers/silences/{id}", delete(alertmanager::end_silence))
        .route("/alertmanagers/schedules", get(alertmanager::schedules).post(alertmanager::add_schedule))
        .route("/alertmanagers/schedules/{id}", delete(alertmanager::remove_schedule))
        .route("/rules/backfill", post(rules::backfill))
        .route("/links", post(links::create))
        .route("/status/queries/{id}", delete(query::cancel))
        .route("/admin/tsdb/delete_series", post(status::admin).put(status::admin))
        .route("/admin/tsdb/clean_tombstones", post(status::admin).put(status::admin))
        .route("/admin/tsdb/snapshot", post(status::admin).put(status::admin))
        .route_layer(from_fn(own_origin))
}

/// The route for groups of pushed metrics below `/api/v1`, if they are enabled.
fn pushes(app: &App) -> Router<Arc<App>> {
    if !app.config.pushgateway_is_enabled {
        return Router::new();
    }
    Router::new().route("/metrics", get(pushgateway::list))
}

/// The routes outside of the API.
fn pages(app: &Arc<App>) -> Router<Arc<App>> {
    let ready = receive::routes(app)
        .route("/federate", get(federate))
        .route("/-/ready", get(probe))
        .route_layer(from_fn_with_state(app.clone(), when_ready));
    ready
        .merge(page::routes())
        .route("/s/{id}", get(links::follow))
        .route("/version", get(status::version))
        .route("/metrics", get(lifecycle::metrics))
        .route("/gateway/{scraper}/{*path}", get(gateway::page))
        .route("/-/healthy", get(lifecycle::healthy))
        .route("/-/reload", changes(post(lifecycle::reload).put(lifecycle::reload)))
        .route("/-/quit", changes(post(lifecycle::not_enabled).put(lifecycle::not_enabled)))
}

/// A lifecycle route, which rejects `GET` requests with a message.
fn changes(route: MethodRouter<Arc<App>>) -> MethodRouter<Arc<App>> {
    route.get(lifecycle::wrong_method).layer(from_fn(own_origin))
}

/// Counts requests by their route pattern.
async fn count(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let start = app.clock.now();
    let path = request.extensions().get::<MatchedPath>().cloned();
    let response = next.run(request).await;
    let took = app.clock.now().saturating_duration_since(start);
    let handler = path.as_ref().map_or("none", MatchedPath::as_str);
    app.metrics.answered(handler, response.status().as_u16(), took);
    response
}
