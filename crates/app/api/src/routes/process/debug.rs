//! Profiles, the end of the log, and its level.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};

use crate::app::App;
use crate::backend::Profile;
use crate::description::{Control, Effect, Origin, Parameter};
use crate::error::{ApiError, failure};
use crate::params::FormParams;
use crate::route::Route;

const PROFILE: &str = "application/octet-stream";
/// One sample type, and the table of its strings.
const EMPTY_PROFILE: &[u8] = b"\x0a\x04\x08\x01\x10\x02\x32\x00\x32\x07samples\x32\x05count";
const DEFAULT_SECONDS: u64 = 30;
const MAX_SECONDS: u64 = 300;

pub(crate) fn routes() -> Vec<Route> {
    let routes = [
        Route::of_cluster("/debug/pprof/profile", "Record a CPU profile.")
            .get(cpu)
            .origin(Origin::Prometheus)
            .parameters([Parameter::integer("seconds", "For how long, up to 300; by default 30.")])
            .returns(PROFILE, "A profile for `go tool pprof`."),
        Route::of_cluster("/debug/pprof/heap", "Get a profile of the memory in use.")
            .get(heap)
            .origin(Origin::Prometheus)
            .returns(PROFILE, "A profile for `go tool pprof`."),
        Route::of_cluster(
            "/debug/pprof/{kind}",
            "Get an empty profile of Go's runtime, which `promtool debug` requires.",
        )
        .get(of_go)
        .origin(Origin::Prometheus)
        .parameters([Parameter::in_path("kind", "`block`, `goroutine`, `mutex` or `threadcreate`.")])
        .returns(PROFILE, "A profile without samples."),
        Route::of_cluster("/debug/log", "Get the last 256 KiB of the log.")
            .get(log)
            .returns("text/plain", "The lines."),
        Route::of_cluster("/-/log-level", "Change the log level of this process.")
            .post_or_put(set_level)
            .changing(Effect::Control(Control::LogLevels))
            .note("With `--web.enable-lifecycle=false`, local requests and users need `--web.enable-log-levels` too.")
            .parameters([Parameter::text("level", "As for `--log.level`.").required()]),
    ];
    routes.map(Route::also_unready).into()
}

async fn cpu(State(app): State<Arc<App>>, FormParams(params): FormParams) -> Result<Response, ApiError> {
    let seconds = match params.first("seconds") {
        "" => Some(DEFAULT_SECONDS),
        text => text.parse().ok().filter(|seconds| (1..=MAX_SECONDS).contains(seconds)),
    };
    let seconds =
        seconds.ok_or_else(|| ApiError::parameter("seconds", format!("it must be from 1 to {MAX_SECONDS}")))?;
    Ok(profile(&app, Profile::Cpu(Duration::from_secs(seconds))).await)
}

async fn heap(State(app): State<Arc<App>>) -> Response {
    profile(&app, Profile::Heap).await
}

async fn of_go(Path(kind): Path<String>) -> Response {
    match kind.as_str() {
        "block" | "goroutine" | "mutex" | "threadcreate" => {
            ([(header::CONTENT_TYPE, PROFILE)], EMPTY_PROFILE).into_response()
        }
        _ => crate::error::not_found().await,
    }
}

async fn profile(app: &App, kind: Profile) -> Response {
    match app.backend.profile(kind).await {
        Ok(profile) => ([(header::CONTENT_TYPE, PROFILE)], profile).into_response(),
        // With this header, pprof shows the text.
        Err(error) => ([("x-go-pprof", "1")], failure(StatusCode::INTERNAL_SERVER_ERROR, &stdx::error_chain(&error)))
            .into_response(),
    }
}

async fn log(State(app): State<Arc<App>>) -> Response {
    ([(header::X_CONTENT_TYPE_OPTIONS, "nosniff")], app.backend.recent_log()).into_response()
}

async fn set_level(FormParams(params): FormParams) -> Result<Response, ApiError> {
    let level = params.first("level");
    let changed = telemetry::check_log_level(level).and_then(|()| telemetry::set_log_level(level));
    changed.map_err(|error| ApiError::parameter("level", error))?;
    tracing::info!(name: stdx::event::RELOAD, to = level, "the log level has changed");
    Ok(StatusCode::OK.into_response())
}
