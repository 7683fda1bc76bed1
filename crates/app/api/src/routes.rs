//! All routes of the HTTP server, each with its scope.

use axum::middleware::map_response;
use axum::routing::{delete, get, post, put};

use crate::lifecycle::without_cors;
use crate::route::{Route, RouteScope};
use crate::{
    alertmanager, blocks, cardinality, exemplars, expression, features, federate, gateway, influx, labels, lifecycle,
    links, metadata, openapi, otlp, page, pushgateway, query, ready, remote_read, remote_write, rules, search,
    self_metrics, status, targets,
};

/// The path below which the API is.
pub(crate) const API: &str = "/api/v1";

/// The paths of all routes that a configuration may enable, with their scopes. Parameters are in braces.
pub fn route_scopes() -> Vec<(String, RouteScope)> {
    let api = of_api().into_iter().map(|route| (format!("{API}{}", route.path), route.scope));
    api.chain(outside_of_api().into_iter().map(|route| (route.path, route.scope))).collect()
}

/// The routes below [`API`].
pub(crate) fn of_api() -> Vec<Route> {
    [queries(), scraping(), alerting(), writes(), statuses()].into_iter().flatten().collect()
}

fn queries() -> Vec<Route> {
    vec![
        Route::of_tenant("/query", get(query::instant).post(query::instant)),
        Route::of_tenant("/query_range", get(query::range).post(query::range)),
        Route::of_tenant("/query_cost", get(query::cost::of_instant).post(query::cost::of_instant))
            .only_if(|config| config.query_cost_is_enabled),
        Route::of_tenant("/query_range_cost", get(query::cost::of_range).post(query::cost::of_range))
            .only_if(|config| config.query_cost_is_enabled),
        Route::of_tenant("/query_exemplars", get(exemplars::query).post(exemplars::query)),
        Route::of_tenant("/labels", get(labels::names).post(labels::names)),
        Route::of_tenant("/label/{name}/values", get(labels::values)),
        Route::of_tenant("/series", get(labels::series).post(labels::series)),
        Route::of_tenant("/search/metric_names", get(search::metric_names).post(search::metric_names)),
        Route::of_tenant("/search/label_names", get(search::label_names).post(search::label_names)),
        Route::of_tenant("/search/label_values", get(search::label_values).post(search::label_values)),
        Route::of_tenant("/metadata", get(metadata::of_metrics)),
        Route::of_tenant("/read", post(remote_read::read).layer(map_response(without_cors))),
        Route::public("/format_query", get(expression::format).post(expression::format)),
        Route::public("/parse_query", get(expression::parse_tree).post(expression::parse_tree)),
        Route::public("/links", post(links::create)).changing(),
    ]
}

fn scraping() -> Vec<Route> {
    vec![
        Route::of_tenant("/targets", get(targets::list)),
        Route::of_tenant("/targets/metadata", get(metadata::of_targets)),
        Route::of_tenant("/targets/relabel_steps", get(targets::relabel_steps)),
        Route::of_tenant("/scrape_pools", get(targets::pools)),
        Route::of_tenant("/scrape_pools/config", get(targets::pool_config)),
    ]
}

fn alerting() -> Vec<Route> {
    let silences = get(alertmanager::silences).post(alertmanager::create_silence);
    let schedules = get(alertmanager::schedules).post(alertmanager::add_schedule);
    vec![
        Route::of_tenant("/rules", get(rules::groups)),
        Route::of_cluster("/rules/objects", get(rules::objects)),
        Route::of_tenant("/rules/backfill", post(rules::backfill)).changing(),
        Route::of_tenant("/alerts", get(rules::alerts)),
        Route::of_tenant("/alertmanagers", get(rules::alertmanagers)),
        Route::of_tenant("/alertmanagers/alerts", get(alertmanager::alerts)),
        Route::of_tenant("/alertmanagers/delivery", get(alertmanager::delivery)),
        Route::of_tenant("/alertmanagers/silences", silences).changing(),
        Route::of_tenant("/alertmanagers/silences/{id}", delete(alertmanager::end_silence)).changing(),
        Route::of_tenant("/alertmanagers/schedules", schedules).changing(),
        Route::of_tenant("/alertmanagers/schedules/{id}", delete(alertmanager::remove_schedule)).changing(),
    ]
}

fn writes() -> Vec<Route> {
    let admin = || post(status::admin).put(status::admin);
    vec![
        Route::of_tenant("/write", post(remote_write::write).layer(map_response(without_cors))).changing(),
        Route::of_tenant("/otlp/v1/metrics", post(otlp::write).layer(map_response(without_cors))).changing(),
        Route::of_tenant("/metrics", get(pushgateway::list)).only_if(|config| config.pushgateway_is_enabled),
        Route::of_tenant("/admin/tsdb/delete_series", admin()).changing(),
        Route::of_tenant("/admin/tsdb/clean_tombstones", admin()).changing(),
        Route::of_cluster("/admin/tsdb/snapshot", admin()).changing(),
    ]
}

fn statuses() -> Vec<Route> {
    vec![
        Route::of_cluster("/status/cluster", get(status::cluster)).also_unready(),
        Route::of_cluster("/status/config", get(status::config)),
        Route::of_cluster("/status/self_metrics", get(self_metrics::list)),
        Route::of_tenant("/status/flags", get(status::flags)),
        Route::of_tenant("/status/blocks", get(blocks::over_time)),
        Route::of_tenant("/status/queries", get(query::list)),
        Route::of_tenant("/status/queries/{id}", delete(query::cancel)).changing(),
        Route::of_tenant("/status/metric_usage", get(query::metric_usage)),
        Route::of_tenant("/status/tsdb", get(cardinality::status)),
        Route::of_tenant("/status/tsdb/blocks", get(status::blocks)),
        Route::of_tenant("/status/runtimeinfo", get(status::runtime_info)),
        Route::of_tenant("/notifications", get(status::notifications)).also_unready(),
        Route::public("/notifications/live", get(status::live_notifications)).also_unready(),
        Route::public("/status/buildinfo", get(status::build_info)),
        Route::public("/status/walreplay", get(status::wal_replay)).also_unready(),
        Route::public("/features", get(features::list)),
        Route::public("/openapi.yaml", get(openapi::describe)),
    ]
}

/// The other routes.
pub(crate) fn outside_of_api() -> Vec<Route> {
    let group = put(pushgateway::replace).post(pushgateway::merge).delete(pushgateway::delete);
    let reload = post(lifecycle::reload).put(lifecycle::reload).get(lifecycle::wrong_method);
    let quit = post(lifecycle::not_enabled).put(lifecycle::not_enabled).get(lifecycle::wrong_method);
    let when_ready = [
        Route::of_tenant("/federate", get(federate::federate)),
        Route::of_tenant("/metrics/{*group}", group).changing().only_if(|config| config.pushgateway_is_enabled),
        Route::of_tenant("/write", post(influx::write)).changing().only_if(|config| config.influx_is_enabled),
        Route::of_tenant("/api/v2/write", post(influx::write)).changing().only_if(|config| config.influx_is_enabled),
        Route::public("/query", post(influx::query)).changing().only_if(|config| config.influx_is_enabled),
        Route::public("/ping", get(influx::ping)).only_if(|config| config.influx_is_enabled),
        Route::public("/health", get(influx::health)).only_if(|config| config.influx_is_enabled),
        // The paths of Mimir and Cortex.
        Route::of_tenant("/api/v1/push", post(remote_write::write)).changing(),
        Route::of_tenant("/otlp/v1/metrics", post(otlp::write)).changing(),
        Route::public("/-/ready", get(ready::probe)),
    ];
    let always = [
        Route::of_tenant("/gateway/{scraper}/api/v1/targets", get(gateway::targets)),
        Route::of_tenant("/gateway/{scraper}/api/v1/targets/metadata", get(gateway::target_metadata)),
        Route::of_cluster("/gateway/{scraper}/api/v1/rules/objects", get(gateway::rule_objects)),
        Route::of_cluster("/metrics", get(lifecycle::metrics)),
        Route::of_cluster("/-/reload", reload).changing(),
        Route::of_cluster("/-/quit", quit).changing(),
        Route::public("/-/healthy", get(lifecycle::healthy)),
        Route::public("/version", get(status::version)),
        // The id is a hash of the link, so it can't be guessed.
        Route::public("/s/{id}", get(links::follow)),
    ];
    when_ready.into_iter().chain(always.into_iter().chain(page::routes()).map(Route::also_unready)).collect()
}
