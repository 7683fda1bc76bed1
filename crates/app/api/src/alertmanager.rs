//! `/alertmanagers/…`: alerts, silences and their schedules, for users who can't reach Alertmanager themselves.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{Method, StatusCode};
use model::MatchOp;

use crate::answer::success;
use crate::app::App;
use crate::backend::AlertmanagerRequest as Request;
use crate::caller::Caller;
use crate::error::{ApiError, ErrorKind};
use crate::json::Raw;
use crate::params::Params;

/// `GET /alertmanagers/alerts`
pub(crate) async fn alerts(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::Forward(Method::GET, "alerts", Bytes::new())).await
}

/// `GET /alertmanagers/silences`
pub(crate) async fn silences(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::Forward(Method::GET, "silences", Bytes::new())).await
}

/// `POST /alertmanagers/silences`
pub(crate) async fn create_silence(
    State(app): State<Arc<App>>,
    caller: Caller,
    body: Bytes,
) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::Forward(Method::POST, "silences", body)).await
}

/// `DELETE /alertmanagers/silences/{id}`
pub(crate) async fn end_silence(
    State(app): State<Arc<App>>,
    caller: Caller,
    Path(id): Path<String>,
) -> Result<Response, ApiError> {
    if id.is_empty() || !id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
        return Err(ApiError::bad_data("a silence has an id like 6d8b1b3a-5a9f-4d5c-9a3e-0c5a6f3f1b2e"));
    }
    ask(&app, &caller, Request::Forward(Method::DELETE, &format!("silence/{id}"), Bytes::new())).await
}

/// `GET /alertmanagers/delivery`
pub(crate) async fn delivery(
    State(app): State<Arc<App>>,
    caller: Caller,
    params: Params,
) -> Result<Response, ApiError> {
    let matchers = promql::parse_selector(params.first("labels"), app.syntax()).ok();
    let pairs = matchers.filter(|all| all.iter().all(|matcher| matcher.op() == MatchOp::Equal));
    let pairs = pairs
        .ok_or_else(|| ApiError::parameter("labels", r#"expected a label set like {alertname="Down", job="db"}"#))?;
    let labels = pairs.iter().map(|pair| (pair.name(), pair.value())).collect();
    ask(&app, &caller, Request::Delivery(labels)).await
}

/// `GET /alertmanagers/schedules`
pub(crate) async fn schedules(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::Schedules).await
}

/// `POST /alertmanagers/schedules`
pub(crate) async fn add_schedule(
    State(app): State<Arc<App>>,
    caller: Caller,
    body: Bytes,
) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::AddSchedule(body)).await
}

/// `DELETE /alertmanagers/schedules/{id}`
pub(crate) async fn remove_schedule(
    State(app): State<Arc<App>>,
    caller: Caller,
    Path(id): Path<String>,
) -> Result<Response, ApiError> {
    if id.is_empty() || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(ApiError::bad_data("a schedule has an id like 6d8b1b3a5a9f4d5c"));
    }
    ask(&app, &caller, Request::RemoveSchedule(&id)).await
}

async fn ask(app: &App, caller: &Caller, request: Request<'_>) -> Result<Response, ApiError> {
    let unavailable = |why| ApiError::new(ErrorKind::Unavailable, why);
    let (status, body) = app.backend.alertmanager(&caller.tenant, request).await.map_err(unavailable)?;
    let text = String::from_utf8_lossy(&body);
    match status {
        200..300 if text.trim().is_empty() => Ok(StatusCode::NO_CONTENT.into_response()),
        200..300 => Ok(success(Raw(text.trim()))),
        // Its errors are JSON strings.
        400..500 => Err(ApiError::bad_data(text.trim().trim_matches('"'))),
        _ => Err(unavailable(format!("Alertmanager answered with status {status}: {}", text.trim()))),
    }
}
