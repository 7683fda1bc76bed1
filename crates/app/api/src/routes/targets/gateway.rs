//! Pages of scrapers that other processes can't connect to: see [`crate::TargetsBackend::scraper_page`].

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Path, RawQuery, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{Request, StatusCode, header};
use model::TenantId;
use tower::ServiceExt;

use crate::app::App;
use crate::backend::ScraperPageError;
use crate::caller::{Caller, TENANT_HEADER};
use crate::description::{Parameter, Right};
use crate::error::not_found;
use crate::guard::Checked;
use crate::route::Route;

/// The largest page: the targets of a large scraper.
const PAGE_BYTES: usize = 64 << 20;
/// The path for other tenants than the default one begins with this and their names, because a gateway passes no headers on.
const OF_TENANTS: &str = "/tenants/";

pub(crate) fn routes() -> Vec<Route> {
    let scraper = Parameter::in_path("scraper", "The key that the gateway has given the scraper.");
    let routes = [
        Route::of_tenant("/gateway/{scraper}/api/v1/targets", "Ask a scraper for its targets.").get(targets),
        Route::of_tenant(
            "/gateway/{scraper}/api/v1/targets/metadata",
            "Ask a scraper for the metadata of its targets.",
        )
        .get(target_metadata),
        Route::of_cluster("/gateway/{scraper}/api/v1/rules/objects", "Ask a scraper for its PrometheusRule objects.")
            .needs(Right::Read)
            .get(rule_objects),
    ];
    let note = "Other processes reach the scrapers behind a gateway this way. The query of the URL is passed on.";
    let of_gateway =
        |route: Route| route.refused_without("--role=gateway").also_unready().parameters([scraper]).note(note);
    routes.into_iter().map(of_gateway).collect()
}

/// `/gateway/{scraper}/api/v1/targets`
async fn targets(
    State(app): State<Arc<App>>,
    caller: Caller,
    Path(key): Path<String>,
    RawQuery(query): RawQuery,
) -> Response {
    page(&app, &key, &of_tenants(&caller, "/api/v1/targets"), query).await
}

/// `/gateway/{scraper}/api/v1/targets/metadata`
async fn target_metadata(
    State(app): State<Arc<App>>,
    caller: Caller,
    Path(key): Path<String>,
    RawQuery(query): RawQuery,
) -> Response {
    page(&app, &key, &of_tenants(&caller, "/api/v1/targets/metadata"), query).await
}

/// `/gateway/{scraper}/api/v1/rules/objects`
async fn rule_objects(State(app): State<Arc<App>>, Path(key): Path<String>, RawQuery(query): RawQuery) -> Response {
    page(&app, &key, "/api/v1/rules/objects", query).await
}

fn of_tenants(caller: &Caller, path: &str) -> String {
    match caller.names().as_str() {
        TenantId::DEFAULT => path.to_owned(),
        names => format!("{OF_TENANTS}{names}{path}"),
    }
}

async fn page(app: &App, key: &str, path: &str, query: Option<String>) -> Response {
    match app.backend.scraper_page(key, &format!("{path}?{}", query.unwrap_or_default())).await {
        Ok((status, body)) => {
            let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
            (status, [(header::CONTENT_TYPE, "application/json")], body).into_response()
        }
        Err(ScraperPageError::NoGateway) => not_found().await,
        Err(ScraperPageError::NoAnswer(why)) => (StatusCode::BAD_GATEWAY, why).into_response(),
    }
}

/// The answer of a router to a GET request without a connection: the status code and the body. For a scraper that answers through
/// its gateway, which has checked the user.
pub async fn answer_to(router: Router, path: &str) -> (u16, Bytes) {
    let fail = |why: String| (StatusCode::INTERNAL_SERVER_ERROR.as_u16(), Bytes::from(why));
    let request = match path.strip_prefix(OF_TENANTS).and_then(|rest| rest.split_once('/')) {
        Some((tenants, path)) => Request::get(format!("/{path}")).header(TENANT_HEADER, tenants),
        None => Request::get(path),
    };
    let request = match request.extension(Checked).body(Body::empty()) {
        Ok(request) => request,
        Err(error) => return fail(error.to_string()),
    };
    let Ok(response) = router.oneshot(request).await;
    let status = response.status().as_u16();
    match to_bytes(response.into_body(), PAGE_BYTES).await {
        Ok(body) => (status, body),
        Err(error) => fail(error.to_string()),
    }
}
