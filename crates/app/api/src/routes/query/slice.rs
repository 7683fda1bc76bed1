//! Slices and key ranges of queries that other queriers have received.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use engine::QueryRequest;
use frontend::SliceRequest;
use http::header;
use series::QueryError;

use super::request::{MAX_STEPS, set_options};
use crate::app::App;
use crate::caller::Caller;
use crate::error::ApiError;
use crate::params::{MAX_FORM_BYTES, Params};

pub(super) const MEDIA_TYPE: &str = "application/x-protobuf";

/// `/query_slice`, with the tenant and the limits of a range query.
///
/// The head of the response is sent at once, by which the sender tells a long evaluation from a querier that it can't reach.
pub(super) async fn evaluate(
    State(app): State<Arc<App>>,
    mut caller: Caller,
    body: Body,
) -> Result<Response, ApiError> {
    let body = axum::body::to_bytes(body, MAX_FORM_BYTES).await;
    let body = body.map_err(|error| ApiError::bad_data(format!("read the request: {error}")))?;
    let asked = SliceRequest::from_bytes(&body).filter(has_few_steps);
    let asked = asked.ok_or_else(|| ApiError::bad_data("the request is not for a part of a valid query"))?;
    caller.consistency = asked.consistency().unwrap_or(caller.consistency);
    let mut own = QueryRequest::instant("", 0);
    set_options(&app, &caller, &Params::default(), &mut own)?;
    let reply = futures::stream::once(async move { reply(&app, &caller, &asked, own).await });
    Ok(([(header::CONTENT_TYPE, MEDIA_TYPE)], Body::from_stream(reply)).into_response())
}

async fn reply(app: &App, caller: &Caller, asked: &SliceRequest, own: QueryRequest) -> Result<Bytes, QueryError> {
    let limit = app.engine.options().timeout;
    let limits = caller.limits(app);
    let concurrency = limits.concurrency();
    let _turn = app.slice_gate.enter(&caller.tenant, concurrency, &app.clock, limit, &app.metrics).await?;
    Ok(app.frontend.serve(asked, own, caller.storage(app), &|query| limits.check(query).is_ok()).await)
}

fn has_few_steps(asked: &SliceRequest) -> bool {
    let (start, end) = asked.times().bounds();
    (i128::from(end) - i128::from(start)) / i128::from(asked.times().step_ms().max(1)) <= MAX_STEPS
}
