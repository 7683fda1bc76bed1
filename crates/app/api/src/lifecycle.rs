//! Health, reloading, and the process' own metrics.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, Method, StatusCode, header};
use telemetry::to_text_format;

use crate::app::App;
use crate::endpoint::{Origin, Right};
use crate::format::{Encoding, Format};
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let routes = [
        Route::public("/-/healthy", "Check that the process runs.").for_anyone().get(healthy),
        Route::of_cluster("/-/reload", "Reload the configuration.")
            .post_or_put(reload)
            .refusing_get(wrong_method)
            .changing()
            .refused_without("--web.enable-lifecycle")
            .note("`--web.enable-lifecycle` is on by default."),
        Route::of_cluster("/-/quit", "Stop the process. Not enabled.")
            .post_or_put(not_enabled)
            .refusing_get(wrong_method)
            .changing(),
        Route::of_cluster("/metrics", "Scrape the metrics of this process.").needs(Right::Read).get(metrics),
    ];
    routes.into_iter().map(|route| route.origin(Origin::Prometheus).also_unready()).collect()
}

/// `/-/healthy`
async fn healthy() -> &'static str {
    "Prometheus Server is Healthy.\n"
}

/// `/-/ready`
pub(crate) async fn ready() -> &'static str {
    "Prometheus Server is Ready.\n"
}

/// `/-/reload`
async fn reload(State(app): State<Arc<App>>) -> Response {
    if !app.config.lifecycle_is_enabled {
        return not_enabled().await;
    }
    match app.backend.reload().await {
        Ok(()) => StatusCode::OK.into_response(),
        Err(fault) => failure(StatusCode::INTERNAL_SERVER_ERROR, &format!("failed to reload config: {fault}")),
    }
}

/// The response if lifecycle requests are not enabled.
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

/// An error of an endpoint without JSON, in the format of Go's servers.
pub(crate) fn failure(status: StatusCode, message: &str) -> Response {
    (status, [(header::X_CONTENT_TYPE_OPTIONS, "nosniff")], format!("{message}\n")).into_response()
}

/// Marks a response without CORS headers, as for unknown paths.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WithoutCors;

/// Adds the mark.
pub(crate) async fn without_cors(response: Response) -> Response {
    (Extension(WithoutCors), response).into_response()
}

/// The response for unknown paths.
pub(crate) async fn not_found() -> Response {
    (Extension(WithoutCors), failure(StatusCode::NOT_FOUND, "404 page not found")).into_response()
}

/// The response for unsupported methods. The router adds a header with the supported ones.
pub(crate) async fn method_not_allowed(method: Method) -> Response {
    if method == Method::OPTIONS {
        return StatusCode::OK.into_response();
    }
    (Extension(WithoutCors), failure(StatusCode::METHOD_NOT_ALLOWED, "Method Not Allowed")).into_response()
}

/// The response if the remote write receiver is not enabled.
pub(crate) async fn no_remote_write() -> Response {
    failure(StatusCode::NOT_FOUND, "remote write receiver needs to be enabled with --web.enable-remote-write-receiver")
}

/// The response if the OTLP receiver is not enabled.
pub(crate) async fn no_otlp() -> Response {
    failure(StatusCode::NOT_FOUND, "otlp write receiver needs to be enabled with --web.enable-otlp-receiver")
}
