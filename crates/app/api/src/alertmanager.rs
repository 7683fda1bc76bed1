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
use crate::endpoint::Parameter;
use crate::error::{ApiError, ErrorKind};
use crate::json::Raw;
use crate::params::Params;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let forwarded = "The answer of the first Alertmanager that can be reached.";
    let of_silences = "List the silences of Alertmanager, or create one from a JSON body.";
    let of_schedules = "List the schedules of weekly silences, or add one from a JSON body.";
    let deliveries = "For each Alertmanager: whether and when it received the alert, what mutes it, and its routes.";
    vec![
        Route::of_tenant("/api/v1/alertmanagers/alerts", "List the alerts of Alertmanager.")
            .get(alerts)
            .returns_json(forwarded),
        Route::of_tenant("/api/v1/alertmanagers/delivery", "Ask each Alertmanager what it does with an alert.")
            .get(delivery)
            .parameters([Parameter::text("labels", "All labels of the alert, in braces.").required()])
            .returns_json(deliveries),
        Route::of_tenant("/api/v1/alertmanagers/silences", of_silences)
            .get(silences)
            .post(create_silence)
            .changing()
            .returns_json(forwarded),
        Route::of_tenant("/api/v1/alertmanagers/silences/{id}", "End a silence.")
            .delete(end_silence)
            .changing()
            .parameters([Parameter::ID])
            .returns_nothing("The silence has expired."),
        Route::of_tenant("/api/v1/alertmanagers/schedules", of_schedules)
            .get(schedules)
            .post(add_schedule)
            .changing()
            .returns_json("The schedules, or the id of the new one."),
        Route::of_tenant("/api/v1/alertmanagers/schedules/{id}", "Remove a schedule.")
            .delete(remove_schedule)
            .changing()
            .parameters([Parameter::ID])
            .returns_nothing("It is removed, and its silences have expired."),
    ]
}

/// `GET /alertmanagers/alerts`
async fn alerts(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::Forward(Method::GET, "alerts", Bytes::new())).await
}

/// `GET /alertmanagers/silences`
async fn silences(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::Forward(Method::GET, "silences", Bytes::new())).await
}

/// `POST /alertmanagers/silences`
async fn create_silence(State(app): State<Arc<App>>, caller: Caller, body: Bytes) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::Forward(Method::POST, "silences", body)).await
}

/// `DELETE /alertmanagers/silences/{id}`
async fn end_silence(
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
async fn delivery(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let matchers = promql::parse_selector(params.first("labels"), app.syntax()).ok();
    let pairs = matchers.filter(|all| all.iter().all(|matcher| matcher.op() == MatchOp::Equal));
    let pairs = pairs
        .ok_or_else(|| ApiError::parameter("labels", r#"expected a label set like {alertname="Down", job="db"}"#))?;
    let labels = pairs.iter().map(|pair| (pair.name(), pair.value())).collect();
    ask(&app, &caller, Request::Delivery(labels)).await
}

/// `GET /alertmanagers/schedules`
async fn schedules(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::Schedules).await
}

/// `POST /alertmanagers/schedules`
async fn add_schedule(State(app): State<Arc<App>>, caller: Caller, body: Bytes) -> Result<Response, ApiError> {
    ask(&app, &caller, Request::AddSchedule(body)).await
}

/// `DELETE /alertmanagers/schedules/{id}`
async fn remove_schedule(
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
