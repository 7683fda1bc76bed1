//! Refuses samples that this cluster sends to itself.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http::StatusCode;
use http_body_util::{BodyExt, Limited};
use receiver::{CLUSTER_HEADER, MAX_REQUEST_BYTES};

use crate::app::App;
use crate::lifecycle::failure;

/// The status is one that senders retry, so that they lose nothing until their URL is corrected.
pub(crate) async fn other_cluster(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let sender = request.headers().get(CLUSTER_HEADER).and_then(|id| u128::from_str_radix(id.to_str().ok()?, 16).ok());
    if sender.is_none() || sender != app.backend.cluster_id() {
        return next.run(request).await;
    }
    // A sender whose body is not read may see a broken connection instead of the reason.
    let mut body = Limited::new(request.into_body(), MAX_REQUEST_BYTES);
    while let Some(Ok(_)) = body.frame().await {}
    failure(StatusCode::LOOP_DETECTED, "this remote_write leads back into the cluster that sends it")
}
