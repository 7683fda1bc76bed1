//! `/alertmanagers/…`: alerts, silences and their schedules, for users who can't reach Alertmanager themselves.

use std::fmt::Display;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{Method, StatusCode};
use model::{MatchOp, Matcher};
use serde_json::Value;

use crate::answer::success;
use crate::app::App;
use crate::backend::{AlertmanagerError, AlertmanagerRequest as Request};
use crate::caller::Caller;
use crate::caller::tenants::TENANT;
use crate::description::{Control, Effect, Parameter, Right};
use crate::error::{ApiError, ErrorKind};
use crate::json::Raw;
use crate::params::Params;
use crate::restriction::silences::{
    IsOwn, SILENCE_KEYS, bound, has_matcher, is_own_alert, is_own_schedule, is_own_silence,
};
use crate::route::Route;

const SILENCES: Request<'static> = Request::Forward(Method::GET, "silences", Bytes::new());

pub(crate) fn routes() -> Vec<Route> {
    let forwarded = "The answer of the first Alertmanager that can be reached. Without any, the status is 404.";
    let of_silences = "List the silences of Alertmanager, or create one from a JSON body.";
    let of_schedules = "List the schedules of weekly silences, or add one from a JSON body.";
    let deliveries = "For each Alertmanager: whether and when it received the alert, what mutes it, and its routes.";
    vec![
        Route::of_tenant("/api/v1/alertmanagers/alerts", "List the alerts of Alertmanager.")
            .applying_matchers()
            .get(alerts)
            .returns_json(forwarded),
        Route::of_tenant("/api/v1/alertmanagers/delivery", "Ask each Alertmanager what it does with an alert.")
            .get(delivery)
            .parameters([Parameter::text("labels", "All labels of the alert, in braces.").required()])
            .returns_json(deliveries),
        Route::of_tenant("/api/v1/alertmanagers/silences", of_silences)
            .needs_to_change(Right::Silences)
            .applying_matchers()
            .get(silences)
            .post(create_silence)
            .changing(Effect::Control(Control::Silences))
            .returns_json(forwarded),
        Route::of_tenant("/api/v1/alertmanagers/silences/{id}", "End a silence.")
            .needs_to_change(Right::Silences)
            .applying_matchers()
            .delete(end_silence)
            .changing(Effect::Control(Control::Silences))
            .parameters([Parameter::ID])
            .returns_nothing("The silence has expired."),
        Route::of_tenant("/api/v1/alertmanagers/schedules", of_schedules)
            .needs_to_change(Right::Silences)
            .applying_matchers()
            .get(schedules)
            .post(add_schedule)
            .changing(Effect::Control(Control::Silences))
            .returns_json("The schedules, or the id of the new one."),
        Route::of_tenant("/api/v1/alertmanagers/schedules/{id}", "Remove a schedule.")
            .needs_to_change(Right::Silences)
            .applying_matchers()
            .delete(remove_schedule)
            .changing(Effect::Control(Control::Silences))
            .parameters([Parameter::ID])
            .returns_nothing("It is removed, and its silences have expired."),
    ]
}

/// `GET /alertmanagers/alerts`
async fn alerts(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    list(&app, &caller, Request::Forward(Method::GET, "alerts", Bytes::new()), is_own_alert).await
}

/// `GET /alertmanagers/silences`
async fn silences(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    list(&app, &caller, SILENCES, is_own_silence).await
}

/// `POST /alertmanagers/silences`
async fn create_silence(State(app): State<Arc<App>>, caller: Caller, mut body: Bytes) -> Result<Response, ApiError> {
    let matchers = bounds_of(&app, &caller, &body);
    if !matchers.is_empty() {
        let mut silence = app.pool.run(move || bound(&matchers, &body)).await?;
        silence.retain(|key, _| SILENCE_KEYS.contains(&key.as_str()));
        // With an id, the silence replaces another one.
        if let Some(id) = silence.get("id").and_then(Value::as_str).filter(|id| !id.is_empty()) {
            check_own(&app, &caller, SILENCES, is_own_silence, id).await?;
        }
        body = Value::Object(silence).to_string().into();
    }
    log_request(&caller, &body);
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
    check_own(&app, &caller, SILENCES, is_own_silence, &id).await?;
    ask(&app, &caller, Request::Forward(Method::DELETE, &format!("silence/{id}"), Bytes::new())).await
}

/// `GET /alertmanagers/delivery`
async fn delivery(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let matchers = app.parse_selector(params.first("labels")).await.ok();
    let pairs = matchers.filter(|all| all.iter().all(|matcher| matcher.op() == MatchOp::Equal));
    let pairs = pairs
        .ok_or_else(|| ApiError::parameter("labels", r#"expected a label set like {alertname="Down", job="db"}"#))?;
    if is_kept_from_others(&app, &caller) && pairs.iter().any(|pair| pair.name() == TENANT) {
        return Err(ApiError::new(ErrorKind::Forbidden, format!("an alert with {TENANT} is of another tenant")));
    }
    let labels = pairs.iter().map(|pair| (pair.name(), pair.value())).collect();
    ask(&app, &caller, Request::Delivery(labels)).await
}

/// `GET /alertmanagers/schedules`
async fn schedules(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    list(&app, &caller, Request::Schedules, is_own_schedule).await
}

/// `POST /alertmanagers/schedules`
async fn add_schedule(State(app): State<Arc<App>>, caller: Caller, mut body: Bytes) -> Result<Response, ApiError> {
    let matchers = bounds_of(&app, &caller, &body);
    if !matchers.is_empty() {
        body = Value::Object(app.pool.run(move || bound(&matchers, &body)).await?).to_string().into();
    }
    log_request(&caller, &body);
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
    check_own(&app, &caller, Request::Schedules, is_own_schedule, &id).await?;
    ask(&app, &caller, Request::RemoveSchedule(&id)).await
}

/// Whether the caller's Alertmanagers have alerts of tenants that the caller does not have.
fn is_kept_from_others(app: &App, caller: &Caller) -> bool {
    !caller.has_all_tenants() && app.backend.shares_alertmanagers(&caller.tenant)
}

/// What the alerts that the caller sees and silences must pass. Empty: there is no restriction.
fn matchers_of(app: &App, caller: &Caller) -> Vec<Matcher> {
    let of_own_tenant = is_kept_from_others(app, caller).then(|| Matcher::equal(TENANT, ""));
    caller.matchers().iter().cloned().chain(of_own_tenant).collect()
}

/// The same for a new silence. Even that of a user with all tenants mutes other tenants only if it has a matcher for them.
pub(super) fn bounds_of(app: &App, caller: &Caller, silence: &[u8]) -> Vec<Matcher> {
    let mut matchers = matchers_of(app, caller);
    if caller.has_all_tenants() && app.backend.shares_alertmanagers(&caller.tenant) && !has_matcher(silence, TENANT) {
        matchers.push(Matcher::equal(TENANT, ""));
    }
    matchers
}

/// Logs what a user wants to mute. The author in a silence is only what its sender says.
fn log_request(caller: &Caller, body: &[u8]) {
    if let (Some(user), Ok(silence)) = (caller.user(), serde_json::from_slice::<Value>(body)) {
        tracing::info!(target: "audit", user, matchers = %silence["matchers"], "a user has requested a silence");
    }
}

/// Responds with the items of a list that the caller may see.
pub(super) async fn list(
    app: &App,
    caller: &Caller,
    request: Request<'_>,
    is_own: IsOwn,
) -> Result<Response, ApiError> {
    if matchers_of(app, caller).is_empty() {
        return ask(app, caller, request).await;
    }
    Ok(success(Raw(&Value::Array(own_items(app, caller, request, is_own).await?).to_string())))
}

/// Refuses the id of an item that a caller with matchers does not see, whether it exists or not.
async fn check_own(app: &App, caller: &Caller, list: Request<'_>, is_own: IsOwn, id: &str) -> Result<(), ApiError> {
    if matchers_of(app, caller).is_empty()
        || own_items(app, caller, list, is_own).await?.iter().any(|item| item["id"] == id)
    {
        return Ok(());
    }
    Err(ApiError::new(ErrorKind::NotFound, format!("nothing with the id {id:?} is within the matchers of the user")))
}

pub(super) async fn own_items(
    app: &App,
    caller: &Caller,
    list: Request<'_>,
    is_own: IsOwn,
) -> Result<Vec<Value>, ApiError> {
    let no_list = |error| unavailable(format!("Alertmanager did not answer with a list: {error}"));
    let text = answer_to(app, caller, list).await?;
    let items: Vec<Value> = serde_json::from_str(&text).map_err(no_list)?;
    let matchers = matchers_of(app, caller);
    Ok(app.pool.run(move || items.into_iter().filter(|item| is_own(&matchers, item)).collect()).await)
}

async fn ask(app: &App, caller: &Caller, request: Request<'_>) -> Result<Response, ApiError> {
    let text = answer_to(app, caller, request).await?;
    Ok(if text.is_empty() { StatusCode::NO_CONTENT.into_response() } else { success(Raw(&text)) })
}

/// The body of a successful answer: JSON, or nothing.
async fn answer_to(app: &App, caller: &Caller, request: Request<'_>) -> Result<String, ApiError> {
    let (status, body) = app.backend.alertmanager(&caller.tenant, request).await.map_err(|error| match error {
        AlertmanagerError::Absent(why) => ApiError::new(ErrorKind::NotFound, why),
        AlertmanagerError::Failed(why) => unavailable(why),
    })?;
    let text = String::from_utf8_lossy(&body);
    match status {
        200..300 => Ok(text.trim().to_owned()),
        // Its errors are JSON strings.
        400..500 => Err(ApiError::bad_data(text.trim().trim_matches('"'))),
        _ => Err(unavailable(format!("Alertmanager answered with status {status}: {}", text.trim()))),
    }
}

fn unavailable(why: impl Display) -> ApiError {
    ApiError::new(ErrorKind::Unavailable, why)
}
