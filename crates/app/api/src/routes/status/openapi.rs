//! `/openapi.yaml`: a machine-readable description of `/api/v1`.

mod document;

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::header;

use crate::app::App;
use crate::description::{Origin, Parameter};
use crate::params::Params;
use crate::route::Route;
use document::document;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::public("/api/v1/openapi.yaml", "This description.")
            .get(describe)
            .origin(Origin::Prometheus)
            .parameters([Parameter::text("openapi_version", "3.1 or 3.2.")])
            .note("It is an OpenAPI document of the routes below `/api/v1`.")
            .returns("application/yaml", "The description."),
    ]
}

/// `/openapi.yaml`
async fn describe(State(app): State<Arc<App>>, params: Params) -> Response {
    let version = match params.first("openapi_version") {
        "3.2" | "3.2.0" => "3.2.0",
        // Unsupported versions are answered with the most common one.
        _ => "3.1.0",
    };
    let head = [
        (header::CONTENT_TYPE, "application/yaml; charset=utf-8"),
        (header::CACHE_CONTROL, "no-cache, no-store, must-revalidate"),
    ];
    (head, document(&app.endpoints, version, &app.config.build.version)).into_response()
}
