//! Rejects requests until the process is ready.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::StatusCode;

use crate::app::App;
use crate::backend::NotReady;
use crate::endpoint::Origin;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::public("/-/ready", "Check that the process is ready.")
            .for_anyone()
            .get(probe)
            .origin(Origin::Prometheus)
            .note("It also fails while a shard is being opened or elects a leader, so that rolling updates wait."),
    ]
}

/// Passes requests on if the process serves them.
pub(crate) async fn when_ready(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    match serves(&app) {
        Ok(()) => next.run(request).await,
        Err(why) => unavailable(&why),
    }
}

/// Whether the process serves requests.
pub(crate) fn serves(app: &App) -> Result<(), NotReady> {
    app.backend.readiness().or_else(|why| if matches!(why, NotReady::Degraded(_)) { Ok(()) } else { Err(why) })
}

/// `/-/ready`, which also fails for a degraded process, so that rolling updates wait for it.
async fn probe(State(app): State<Arc<App>>) -> Response {
    match app.backend.readiness() {
        Ok(()) => crate::lifecycle::ready().await.into_response(),
        Err(why) => unavailable(&why),
    }
}

fn unavailable(why: &NotReady) -> Response {
    let is_stopping = if *why == NotReady::Stopping { "true" } else { "false" };
    let text = format!("Service Unavailable: {why}\n");
    (StatusCode::SERVICE_UNAVAILABLE, [("X-Prometheus-Stopping", is_stopping)], text).into_response()
}
