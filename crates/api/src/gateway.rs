//! Pages of scrapers that other processes can't connect to: see [`Backend::scraper_page`](crate::Backend::scraper_page).

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Path, RawQuery, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{Request, StatusCode, header};
use tower::ServiceExt;

use crate::app::App;
use crate::lifecycle::not_found;

/// The largest page: the targets of a large scraper.
const PAGE_BYTES: usize = 64 << 20;
/// The pages that may be read: those that processes of a cluster ask each other for.
const PAGES: [&str; 3] = ["api/v1/rules/objects", "api/v1/targets", "api/v1/targets/metadata"];

/// `/gateway/{scraper}/{path}`
pub(crate) async fn page(
    State(app): State<Arc<App>>,
    Path((key, path)): Path<(String, String)>,
    RawQuery(query): RawQuery,
) -> Response {
    if !PAGES.contains(&path.as_str()) {
        return not_found().await.into_response();
    }
    let path = format!("/{path}?{}", query.unwrap_or_default());
    match app.backend.scraper_page(&key, &path).await {
        None => not_found().await.into_response(),
        Some(Ok((status, body))) => {
            let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
            (status, [(header::CONTENT_TYPE, "application/json")], body).into_response()
        }
        Some(Err(why)) => (StatusCode::BAD_GATEWAY, why).into_response(),
    }
}

/// The answer of a router to a GET request without a connection: the status code and the body. For a scraper that answers through
/// its gateway.
pub async fn answer_to(router: Router, path: &str) -> (u16, Bytes) {
    let fail = |why: String| (StatusCode::INTERNAL_SERVER_ERROR.as_u16(), Bytes::from(why));
    let request = match Request::get(path).body(Body::empty()) {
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
