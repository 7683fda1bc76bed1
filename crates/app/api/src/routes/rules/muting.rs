//! Which alerts are muted, and which alerts a silence mutes.
//!
//! Silences match the labels with which an alert is sent. External labels and relabelling make these differ from the labels that the
//! alert has from its rule, so a client can't work out the answers itself.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use http::Method;
use model::{Labels, Matcher, is_legacy_label_name};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::alertmanager::{bounds_of, list, own_items};
use crate::answer::success_with;
use crate::app::App;
use crate::backend::{AlertmanagerRequest as Request, Scope};
use crate::caller::Caller;
use crate::description::Parameter;
use crate::error::ApiError;
use crate::evaluation::labels_of_result;
use crate::json::Raw;
use crate::params::Params;
use crate::restriction::rules::visible_groups;
use crate::restriction::silences::{bound_matchers, is_own_alert, read_matchers};
use crate::route::Route;

const FIRING: &str = r#"ALERTS{alertstate="firing"}"#;

pub(crate) fn routes() -> Vec<Route> {
    let silence = || Parameter::text("silence", "A silence in JSON, of which only the matchers are read.").required();
    let of_statuses = "For each alert that relabelling does not drop: its `ruleLabels`, the `labels` with which it is sent, \
                       and its `status` and `receivers` if Alertmanager has it.";
    vec![
        Route::of_tenant("/api/v1/alertmanagers/statuses", "List the active alerts with their status in Alertmanager.")
            .applying_matchers()
            .get(statuses)
            .returns_json(of_statuses),
        Route::of_tenant("/api/v1/alertmanagers/preview", "List the alerts that a new silence would mute.")
            .applying_matchers()
            .get(preview)
            .parameters([silence()])
            .returns_json("The matching alerts of Alertmanager."),
        Route::of_tenant("/api/v1/alertmanagers/ended", "List the alerts that have ended during a silence.")
            .applying_matchers()
            .get(ended)
            .parameters([
                silence(),
                Parameter::time("start", "The time at which the alerts were firing.").required(),
                Parameter::time("end", "The time at which they no longer fire; now at the latest, and by default."),
            ])
            .returns_json("The `ruleLabels` of each alert, and the `labels` with which it is sent."),
    ]
}

/// `GET /alertmanagers/statuses`
async fn statuses(State(app): State<Arc<App>>, caller: Caller) -> Result<Response, ApiError> {
    let (groups, annotations) = visible_groups(&app, &caller, Scope::Cluster).await?;
    let alerts = super::alerts_of(groups).map(|alert| alert.labels).collect();
    let items = own_items(&app, &caller, Request::Statuses(alerts), is_own_alert).await?;
    Ok(success_with(Raw(&Value::Array(items).to_string()), &annotations))
}

/// `GET /alertmanagers/preview`
async fn preview(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let silence = params.first("silence").to_owned();
    let bounds = bounds_of(&app, &caller, silence.as_bytes());
    let matchers = app.pool.run(move || bound_matchers(&bounds, read_matchers(silence.as_bytes())?)).await?;
    let path = format!("alerts?{}", matchers.iter().map(filter_parameter).collect::<Vec<_>>().join("&"));
    list(&app, &caller, Request::Forward(Method::GET, &path, Bytes::new()), is_own_alert).await
}

/// `GET /alertmanagers/ended`. Alertmanager lists no alerts that have ended, so they are read from the series `ALERTS`.
async fn ended(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let silence = params.first("silence").to_owned();
    let matchers = app.pool.run(move || read_matchers(silence.as_bytes())).await?;
    let start = params.time("start")?;
    let end = params.time_or("end", app.now())?.min(app.now());
    let query = format!("{FIRING} @ {} unless {FIRING}", start.as_ms() as f64 / 1000.0);
    let (series, annotations) = labels_of_result(&app, &caller, query, end).await?;
    let alerts: Vec<Labels> = series.iter().map(|labels| labels.without(&["__name__", "alertstate"])).collect();
    let items = own_items(&app, &caller, Request::Statuses(alerts), is_own_alert).await?;
    let muted = app.pool.run(move || items.into_iter().filter(|item| is_own_alert(&matchers, item)).collect()).await;
    Ok(success_with(Raw(&Value::Array(muted).to_string()), &annotations))
}

/// A matcher as a parameter for Alertmanager's list of alerts. It has only the escapes that both parsers of Alertmanager know.
fn filter_parameter(matcher: &Matcher) -> String {
    let quote = |text: &str| format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n"));
    let name = if is_legacy_label_name(matcher.name()) { matcher.name().to_owned() } else { quote(matcher.name()) };
    let filter = format!("{name}{}{}", matcher.op().as_str(), quote(matcher.value()));
    format!("filter={}", utf8_percent_encode(&filter, NON_ALPHANUMERIC))
}
