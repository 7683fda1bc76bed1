//! Readiness, health, reloading, and the process' own metrics.

pub(super) mod debug;
pub(super) mod self_metrics;

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode, header};
use telemetry::to_text_format;

use crate::app::App;
use crate::backend::NotReady;
use crate::description::{Control, Effect, Origin, Right};
use crate::error::failure;
use crate::format::{Encoding, Format};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let readiness = ["/-/ready", "/prometheus/-/ready"].map(|path| {
        Route::public(path, "Check that the process is ready.")
            .for_anyone()
            .get(ready)
            .note("It also fails while a shard is being opened or elects a leader, so that rolling updates wait.")
    });
    let others = [
        Route::public("/-/healthy", "Check that the process runs.").for_anyone().get(healthy),
        Route::public("/prometheus/-/healthy", "Check that the process runs.").for_anyone().get(healthy),
        Route::of_cluster("/-/reload", "Reload the configuration.")
            .post_or_put(reload)
            .refusing_get(wrong_method)
            .changing(Effect::Control(Control::Reloads))
            .note("`--web.enable-lifecycle=false` refuses all reloads, also those of local requests and of users."),
        Route::of_cluster("/-/quit", "Stop the process. Not enabled.")
            .post_or_put(not_enabled)
            .refusing_get(wrong_method),
        Route::of_cluster("/metrics", "Scrape the metrics of this process.").needs(Right::Read).get(metrics),
    ];
    let routes = readiness.into_iter().chain(others.map(Route::also_unready));
    routes.map(|route| route.origin(Origin::Prometheus)).collect()
}

/// `/-/healthy`
async fn healthy() -> &'static str {
    "Prometheus Server is Healthy.\n"
}

/// `/-/ready`, which also fails for a degraded process, so that rolling updates wait for it.
async fn ready(State(app): State<Arc<App>>) -> Result<&'static str, NotReady> {
    app.backend.readiness()?;
    Ok("Prometheus Server is Ready.\n")
}

/// `/-/reload`
async fn reload(State(app): State<Arc<App>>) -> Response {
    match app.backend.reload().await {
        Ok(()) => StatusCode::OK.into_response(),
        Err(fault) => failure(StatusCode::INTERNAL_SERVER_ERROR, &format!("failed to reload config: {fault}")),
    }
}

/// `/-/quit`, which no flag enables.
async fn not_enabled() -> Response {
    (StatusCode::FORBIDDEN, "Lifecycle API is not enabled.").into_response()
}

/// The response to `GET` on a lifecycle path.
async fn wrong_method() -> Response {
    (StatusCode::METHOD_NOT_ALLOWED, "Only POST or PUT requests allowed").into_response()
}

/// `/metrics`, in the format that the client accepts.
async fn metrics(State(app): State<Arc<App>>, headers: HeaderMap) -> Response {
    let format = Format::of_accept(&headers, &[Encoding::OpenMetrics, Encoding::Text]);
    let page = app.backend.metrics_text();
    let page = if format.encoding == Encoding::OpenMetrics { page } else { to_text_format(&page) };
    ([(header::CONTENT_TYPE, format.content_type())], page).into_response()
}
