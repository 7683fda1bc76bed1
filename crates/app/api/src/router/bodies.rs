//! Charges the bodies of requests other than pushes, which charge theirs themselves.

use std::sync::Arc;

use axum::body::HttpBody;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::Method;
use http::header::CONTENT_LENGTH;

use super::accounting::tenant_of;
use crate::app::App;
use crate::error::{ApiError, ErrorKind};
use crate::params::MAX_FORM_BYTES;

/// A request of this size takes no more memory than its connection.
const SMALL_BYTES: u64 = 16 << 10;
/// A body is in memory as it was received, and as its parameters.
const COPIES: u64 = 2;

/// Reserves the memory for the query string and the body before that is read. A body of unknown length counts as the largest form.
pub(super) async fn reserve(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let largest = MAX_FORM_BYTES as u64;
    // The body's own hint is lost in the layer that limits its time.
    let announced = request.headers().get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let unannounced = if matches!(*request.method(), Method::POST | Method::PUT) { largest } else { 0 };
    let body_bytes = announced.or(request.body().size_hint().upper()).unwrap_or(unannounced).min(largest);
    let bytes = body_bytes + request.uri().query().map_or(0, |query| query.len() as u64);
    if bytes <= SMALL_BYTES {
        return next.run(request).await;
    }
    let budget = app.receiving.budget(&tenant_of(&request).unwrap_or_default(), app.clock.now());
    let Some(_charge) = budget.ok().and_then(|budget| budget.charge(COPIES * bytes, String::new).ok()) else {
        let why = "too many large requests are being received: send this one again later";
        return ApiError::new(ErrorKind::Overloaded, why).into_response();
    };
    next.run(request).await
}
