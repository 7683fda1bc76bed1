//! Refuses samples that this cluster sends to itself.

use axum::body::Body;
use axum::response::Response;
use http::{HeaderMap, StatusCode};
use http_body_util::{BodyExt, Limited};
use prompb::CLUSTER_HEADER;
use receiver::MAX_REQUEST_BYTES;

use crate::app::App;
use crate::error::failure;

/// Whether a request comes from this cluster.
pub(crate) fn is_own(app: &App, headers: &HeaderMap) -> bool {
    let sender = headers.get(CLUSTER_HEADER).and_then(|id| u128::from_str_radix(id.to_str().ok()?, 16).ok());
    sender.is_some() && sender == app.backend.cluster_id()
}

/// The status is one that senders retry, so that they lose nothing until their URL is corrected.
pub(crate) async fn refuse(body: Body) -> Response {
    // A sender whose body is not read may see a broken connection instead of the reason.
    let mut body = Limited::new(body, MAX_REQUEST_BYTES);
    while let Some(Ok(_)) = body.frame().await {}
    failure(StatusCode::LOOP_DETECTED, "this remote_write leads back into the cluster that sends it")
}
