//! Charges the bodies of requests other than pushes, which charge theirs themselves, and those of large responses.

use std::sync::Arc;

use axum::body::{Body, HttpBody};
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, stream};
use http::Method;
use http::header::CONTENT_LENGTH;
use series::Budget;

use super::accounting::tenant_of;
use crate::answer::{body_in_pieces, holding};
use crate::app::App;
use crate::error::{ApiError, ErrorKind};
use crate::params::MAX_FORM_BYTES;

/// A request of this size takes no more memory than its connection.
const SMALL_BYTES: u64 = 16 << 10;
/// A syntax tree takes this many times the size of its text.
const COPIES: u64 = 24;
/// A larger response is charged, and sent in pieces of this size.
const RESPONSE_BYTES: usize = 256 << 10;

/// Reserves the memory for the query string and the body before that is read. A body of unknown length counts as the largest form.
pub(super) async fn reserve(State(app): State<Arc<App>>, mut request: Request, next: Next) -> Response {
    let largest = MAX_FORM_BYTES as u64;
    // The body's own hint is lost in the layer that limits its time.
    let announced = request.headers().get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let known = match announced.or(request.body().size_hint().upper()) {
        None if matches!(*request.method(), Method::POST | Method::PUT) => length_if_small(request.body_mut()).await,
        known => known.or(Some(0)),
    };
    let body_bytes = known.unwrap_or(largest).min(largest);
    let bytes = body_bytes + request.uri().query().map_or(0, |query| query.len() as u64);
    if bytes <= SMALL_BYTES {
        return next.run(request).await;
    }
    let budget = app.receiving.budget(&tenant_of(&request).unwrap_or_default(), app.clock.now());
    // One request always fits, and leaves room for pushes.
    let charge = |budget: Budget| budget.charge((COPIES * bytes).min(budget.limit() / 2), String::new).ok();
    let Some(_charge) = budget.ok().and_then(charge) else {
        let why = "too many large requests are being received: send this one again later";
        return ApiError::new(ErrorKind::Overloaded, why).into_response();
    };
    next.run(request).await
}

/// Charges a large response that was built as a whole, until it is sent. Those for slow clients would add up.
pub(super) async fn charge_response(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    let tenant = tenant_of(&request).filter(|_| request.method() == Method::GET);
    let response = next.run(request).await;
    let bytes = response.body().size_hint().exact().filter(|bytes| *bytes > RESPONSE_BYTES as u64);
    let Some((tenant, bytes)) = tenant.zip(bytes) else { return response };
    let charge = match app.engine.options().memory.of_tenant(&tenant).charge(bytes, || "the response".to_owned()) {
        Ok(charge) => charge,
        Err(error) => return ApiError::from(error).into_response(),
    };
    let (parts, body) = response.into_parts();
    let mut rest = match axum::body::to_bytes(body, usize::MAX).await {
        Ok(whole) => whole,
        Err(error) => return ApiError::new(ErrorKind::Internal, error).into_response(),
    };
    let next_piece = move || (!rest.is_empty()).then(|| rest.split_to(rest.len().min(RESPONSE_BYTES)).to_vec());
    holding(Response::from_parts(parts, body_in_pieces(next_piece)), charge)
}

/// Reads ahead in a body without an announced length.
async fn length_if_small(body: &mut Body) -> Option<u64> {
    let mut rest = std::mem::take(body).into_data_stream().fuse();
    let mut read = Vec::new();
    let mut bytes = 0;
    while bytes <= SMALL_BYTES
        && read.last().is_none_or(Result::is_ok)
        && let Some(piece) = rest.next().await
    {
        bytes += piece.as_ref().map_or(0, |piece| piece.len() as u64);
        read.push(piece);
    }
    *body = Body::from_stream(stream::iter(read).chain(rest));
    (bytes <= SMALL_BYTES).then_some(bytes)
}
