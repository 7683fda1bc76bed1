//! The configuration API of Mimir's ruler, which Grafana's editor, mimirtool and Terraform use.
//!
//! Errors are plain text, as in Mimir: Grafana looks for words in them.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use http_body_util::{BodyExt, LengthLimitError, Limited};

use crate::app::App;
use crate::backend::{RuleConfigError, RuleConfigRequest as Request, RuleConfigUser, Scope};
use crate::caller::Caller;
use crate::description::{Effect, Origin, Parameter, Right};
use crate::error::failure;
use crate::restriction::rules::visible_groups;
use crate::route::Route;

/// The largest group: several thousand rules.
const MAX_GROUP_BYTES: usize = 1 << 20;
/// How long a change waits for the groups of files. Rulers warn of a stored group with the name of one.
const RULERS_LIMIT: Duration = Duration::from_millis(500);
const YAML: &str = "application/yaml";
const NAMESPACE: Parameter = Parameter::in_path("namespace", "The namespace, which stands for a file of groups.");
const GROUP: Parameter = Parameter::in_path("group", "The name of the group.");

pub(crate) fn routes() -> Vec<Route> {
    let of_namespace = "List or delete the stored groups of a namespace, or add or replace the group in a YAML body.";
    let accepted = "A change is answered with status 202, and rulers apply it within seconds.";
    // The URL of a data source may or may not end with Mimir's prefix.
    let both = |path: &str, summary| {
        ["", "/prometheus"].map(|prefix| {
            Route::of_tenant(&format!("{prefix}/config/v1/rules{path}"), summary)
                .needs_to_change(Right::Rules)
                .applying_matchers()
                .origin(Origin::Mimir)
                .only_with("--rules.enable-config-api", |config| config.rule_config_is_enabled)
        })
    };
    let all = both("", "List the stored rule groups.")
        .map(|route| route.get(list_all).returns(YAML, "The groups of each namespace."));
    let namespace = both("/{namespace}", of_namespace).map(|route| {
        let route = route.get(list).post(put).delete(delete_namespace).changing(Effect::Data).parameters([NAMESPACE]);
        route.returns(YAML, "The namespace with its groups.").note(accepted)
    });
    let group = both("/{namespace}/{group}", "Get or delete a stored group.").map(|route| {
        route
            .get(get)
            .delete(delete)
            .changing(Effect::Data)
            .parameters([NAMESPACE, GROUP])
            .returns(YAML, "The group.")
            .note(accepted)
    });
    all.into_iter().chain(namespace).chain(group).collect()
}

/// `GET /config/v1/rules`
async fn list_all(State(app): State<Arc<App>>, caller: Caller) -> Response {
    ask(&app, &caller, Request::List(None)).await
}

/// `GET /config/v1/rules/{namespace}`
async fn list(State(app): State<Arc<App>>, caller: Caller, Path(namespace): Path<String>) -> Response {
    ask(&app, &caller, Request::List(Some(&namespace))).await
}

/// `POST /config/v1/rules/{namespace}`
async fn put(State(app): State<Arc<App>>, caller: Caller, Path(namespace): Path<String>, body: Body) -> Response {
    match Limited::new(body, MAX_GROUP_BYTES).collect().await {
        Ok(document) => ask(&app, &caller, Request::Put(&namespace, document.to_bytes())).await,
        Err(error) if error.is::<LengthLimitError>() => {
            failure(StatusCode::PAYLOAD_TOO_LARGE, &format!("a rule group may have {MAX_GROUP_BYTES} bytes: divide it"))
        }
        Err(error) => failure(StatusCode::BAD_REQUEST, &format!("read the rule group: {error}")),
    }
}

/// `DELETE /config/v1/rules/{namespace}`
async fn delete_namespace(State(app): State<Arc<App>>, caller: Caller, Path(namespace): Path<String>) -> Response {
    ask(&app, &caller, Request::DeleteNamespace(&namespace)).await
}

/// `GET /config/v1/rules/{namespace}/{group}`
async fn get(
    State(app): State<Arc<App>>,
    caller: Caller,
    Path((namespace, group)): Path<(String, String)>,
) -> Response {
    ask(&app, &caller, Request::Get(&namespace, &group)).await
}

/// `DELETE /config/v1/rules/{namespace}/{group}`
async fn delete(
    State(app): State<Arc<App>>,
    caller: Caller,
    Path((namespace, group)): Path<(String, String)>,
) -> Response {
    ask(&app, &caller, Request::Delete(&namespace, &group)).await
}

async fn ask(app: &App, caller: &Caller, request: Request<'_>) -> Response {
    if !caller.others.is_empty() {
        return failure(StatusCode::BAD_REQUEST, "rule groups belong to one tenant, and X-Scope-OrgID names several");
    }
    let missing = match request {
        Request::DeleteNamespace(_) => "group namespace does not exist",
        _ => "group does not exist",
    };
    // Grafana shows a group as being deleted if rulers have it and this API does not.
    let is_read = matches!(request, Request::List(_) | Request::Get(..));
    let limit = if is_read { app.engine.options().timeout } else { RULERS_LIMIT };
    let read_only = match app.clock.timeout(limit, visible_groups(app, caller, Scope::Cluster)).await {
        Some(Ok((groups, _))) => groups.into_iter().filter(|group| group.is_read_only).collect(),
        Some(Err(error)) => return failure(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()),
        None => Vec::new(),
    };
    let right = if is_read { Right::Read } else { Right::Rules };
    let user = RuleConfigUser { matchers: caller.matchers(), entries: caller.entries(right), read_only };
    match app.backend.rule_config(&caller.tenant, user, request).await {
        Ok(Some(document)) => ([(header::CONTENT_TYPE, YAML)], document).into_response(),
        Ok(None) => {
            let body = r#"{"status":"success","data":null,"errorType":"","error":""}"#;
            (StatusCode::ACCEPTED, [(header::CONTENT_TYPE, "application/json")], body).into_response()
        }
        Err(RuleConfigError::Invalid(why)) => failure(StatusCode::BAD_REQUEST, &why),
        Err(RuleConfigError::NotFound) => failure(StatusCode::NOT_FOUND, missing),
        Err(RuleConfigError::Taken) => {
            failure(StatusCode::FORBIDDEN, "a group of users with other matchers has this namespace and name")
        }
        Err(RuleConfigError::Unavailable(why)) => failure(StatusCode::SERVICE_UNAVAILABLE, &why),
    }
}
