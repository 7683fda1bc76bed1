//! Status information about the server.

pub(super) mod blocks;
pub(super) mod cardinality;
pub(super) mod drops;
pub(super) mod features;
pub(super) mod openapi;
pub(super) mod sites;
pub(super) mod stored;
pub(super) mod sums;

use std::sync::Arc;

use access::{Need, Reach, User};
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::request::Parts;
use http::{StatusCode, header};
use model::{Timestamp, format_duration};

use crate::answer::{Yaml, success};
use crate::app::App;
use crate::backend::{BuildInfo, Intervals, Notice, RuntimeInfo};
use crate::caller::{Caller, names_tenant};
use crate::description::{Origin, Right};
use crate::error::ApiError;
use crate::json::{Json, Raw, ToJson, to_bytes};
use crate::route::Route;
use crate::time::rfc3339;

/// How the names of the flags begin that tenants see: those that say what a client can do. Others have names and addresses.
const FLAGS_FOR_TENANTS: [&str; 6] = [
    "query.",
    "web.enable-",
    "enable-feature",
    "storage.tsdb.retention.",
    "rules.enable-backfill",
    "alertmanager.renew-silences",
];

pub(crate) fn routes() -> Vec<Route> {
    let of_blocks = "List the blocks of this process. There are none, since blocks are stored in the bucket.";
    vec![
        Route::of_cluster("/api/v1/status/cluster", "Get the state of the cluster: nodes, shards and leaders.")
            .needs(Right::Read)
            .get(cluster)
            .also_unready()
            .returns_json("The state of the cluster."),
        Route::of_cluster("/api/v1/status/events", "List the events of the cluster.")
            .get(events)
            .returns_json("The last 100 events of each kind, the oldest first."),
        Route::public("/api/v1/status/config", "Get the configuration.")
            .get(config)
            .origin(Origin::Prometheus)
            .note("Only an operator with the right `admin` gets all of it. Others get the two intervals of `global`.")
            .returns_json("The configuration as YAML, with defaults and without secrets."),
        Route::of_tenant("/api/v1/status/flags", "Get the command-line flags.")
            .applying_matchers()
            .get(flags)
            .origin(Origin::Prometheus)
            .returns_json("The values by name."),
        Route::of_tenant("/api/v1/status/runtimeinfo", "Get runtime information.")
            .applying_matchers()
            .get(runtime_info)
            .origin(Origin::Prometheus)
            .returns_json("The runtime information."),
        Route::public("/api/v1/status/buildinfo", "Get build information.")
            .get(build_info)
            .origin(Origin::Prometheus)
            .note("`version` is that of the Prometheus with the same API, and `ringwoodVersion` that of Ringwood.")
            .returns_json("The versions of the API and the build."),
        Route::public("/version", "Get the build information without the usual envelope.")
            .get(version)
            .origin(Origin::Prometheus)
            .also_unready(),
        Route::public("/api/v1/status/walreplay", "Get the progress of the WAL replay.")
            .get(wal_replay)
            .origin(Origin::Prometheus)
            .also_unready()
            .note("The numbers of all segments are always 0.")
            .returns_json("The first, the last and the current segment."),
        Route::of_tenant("/api/v1/status/tsdb/blocks", of_blocks)
            .applying_matchers()
            .get(blocks)
            .origin(Origin::Prometheus)
            .returns_json("An empty list."),
        Route::of_tenant("/api/v1/notifications", "List notifications for operators.")
            .applying_matchers()
            .get(notifications)
            .origin(Origin::Prometheus)
            .also_unready()
            .returns_json("The notifications."),
        Route::public("/api/v1/notifications/live", "Subscribe to notifications. No subscriptions are accepted.")
            .get(live_notifications)
            .origin(Origin::Prometheus)
            .also_unready()
            .returns_nothing("The limit of subscribers is reached."),
    ]
}

/// `/status/config`. Tools such as pint and Kiali read the intervals. The rest has the names and addresses of all tenants.
async fn config(State(app): State<Arc<App>>, request: Parts) -> Response {
    let is_admin = |user: &Arc<User>| user.permit(Need { right: Right::Admin, reach: Reach::Cluster }, None).is_ok();
    let may_see_all = app.config.access.is_none() || request.extensions.get().is_some_and(is_admin);
    if may_see_all && !names_tenant(&request.headers) {
        return success(Yaml(app.backend.config_yaml()));
    }
    let Intervals { scrape, evaluation } = app.backend.intervals();
    let [scrape, evaluation] = [scrape, evaluation].map(|interval| format_duration(interval.as_millis() as i64));
    success(Yaml(format!("global:\n  scrape_interval: {scrape}\n  evaluation_interval: {evaluation}\n")))
}

/// `/status/flags`
async fn flags(State(app): State<Arc<App>>, caller: Caller) -> Response {
    let is_shown = |name: &str| caller.is_operator || FLAGS_FOR_TENANTS.iter().any(|start| name.starts_with(start));
    success(Texts(app.backend.flags().into_iter().filter(|(name, _)| is_shown(name)).collect()))
}

/// `/status/runtimeinfo`. Tenants do not see where the process runs, nor its load.
async fn runtime_info(State(app): State<Arc<App>>, caller: Caller) -> Response {
    let mut info = app.backend.runtime_info();
    if !caller.is_operator {
        info = RuntimeInfo { working_directory: String::new(), hostname: String::new(), task_count: 0, ..info };
    }
    success(Runtime { info, server_time: rfc3339(app.now()) })
}

/// `/status/buildinfo`
async fn build_info(State(app): State<Arc<App>>) -> Response {
    success(Build { info: &app.config.build, has_rule_config: app.config.rule_config_is_enabled })
}

/// `/version`
async fn version(State(app): State<Arc<App>>) -> Response {
    // The content type is text, and the body ends with a line break.
    let mut line = to_bytes(Build { info: &app.config.build, has_rule_config: false });
    line.push(b'\n');
    ([(header::CONTENT_TYPE, "text/plain; charset=utf-8")], line).into_response()
}

/// `/status/tsdb/blocks`: always empty, since blocks are stored in the bucket.
async fn blocks() -> Response {
    success(Raw(r#"{"blocks":[]}"#))
}

/// `/status/walreplay`: a server that responds has finished its replay.
async fn wal_replay() -> Response {
    success(Raw(r#"{"min":0,"max":0,"current":0}"#))
}

/// `/status/cluster`: the state of the cluster for operators, an extension of Prometheus' API.
async fn cluster(State(app): State<Arc<App>>) -> Result<Response, ApiError> {
    let status = app.backend.cluster_status().await?;
    Ok(success(Raw(&status)))
}

async fn events(State(app): State<Arc<App>>) -> Result<Response, ApiError> {
    Ok(success(Raw(&app.backend.events().await?)))
}

/// `/notifications`
async fn notifications(State(app): State<Arc<App>>, caller: Caller) -> Response {
    let now = app.now();
    let mut notices = app.backend.notices().await;
    notices.retain(|notice| caller.is_operator || notice.is_public);
    // They name the metrics of the whole tenant.
    if caller.matchers().is_empty() {
        notices.extend(app.backend.limit_notices(&caller.tenant).await);
    }
    success(notices.into_iter().map(|notice| Shown { notice, now }).collect::<Vec<_>>())
}

struct Shown {
    notice: Notice,
    now: Timestamp,
}

impl ToJson for Shown {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("text", &self.notice.text);
            json.member("date", rfc3339(self.notice.since.unwrap_or(self.now)));
            json.member("active", true);
        });
    }
}

/// `/notifications/live`: always responds as Prometheus does when its limit of subscribers is reached.
async fn live_notifications() -> Response {
    StatusCode::NO_CONTENT.into_response()
}

/// An object whose members are strings.
struct Texts(Vec<(String, String)>);

impl ToJson for Texts {
    fn write(&self, json: &mut Json) {
        json.open_object();
        for (key, value) in &self.0 {
            json.key_text(key).text(value);
        }
        json.close_object();
    }
}

struct Runtime {
    info: RuntimeInfo,
    server_time: String,
}

impl ToJson for Runtime {
    fn write(&self, json: &mut Json) {
        let info = &self.info;
        json.object(|json| {
            json.member("startTime", rfc3339(info.start_time));
            json.member("CWD", &info.working_directory);
            json.member("hostname", &info.hostname);
            json.member("serverTime", &self.server_time);
            json.member("reloadConfigSuccess", info.config_is_loaded);
            json.member("lastConfigTime", rfc3339(info.config_time));
            json.member("corruptionCount", info.corruption_count);
            json.member("goroutineCount", info.task_count);
            json.member("GOMAXPROCS", info.thread_count);
            // Go's output if nothing is limited or set.
            json.member("GOMEMLIMIT", i64::MAX);
            json.member("GOGC", "");
            json.member("GODEBUG", "");
            json.member("storageRetention", &info.storage_retention);
        });
    }
}

struct Build<'a> {
    info: &'a BuildInfo,
    has_rule_config: bool,
}

impl ToJson for Build<'_> {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("version", &self.info.version);
            json.member("revision", &self.info.revision);
            json.member("branch", &self.info.branch);
            json.member("buildUser", &self.info.build_user);
            json.member("buildDate", &self.info.build_date);
            json.member("goVersion", &self.info.compiler);
            json.member("ringwoodVersion", env!("CARGO_PKG_VERSION"));
            // Grafana takes a server with this member for Mimir, and offers its editor for rules.
            if self.has_rule_config {
                json.member("features", Raw(r#"{"ruler_config_api":"true"}"#));
            }
        });
    }
}
