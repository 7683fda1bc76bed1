//! Slices and key ranges of queries that other queriers have received.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use engine::QueryRequest;
use frontend::SliceRequest;
use futures::future::BoxFuture;
use http::header;
use model::TenantId;
use series::QueryError;

use crate::app::App;
use crate::caller::Caller;
use crate::error::ApiError;
use crate::evaluation::request::{MAX_STEPS, set_options};
use crate::params::{MAX_FORM_BYTES, Params};

pub(super) const MEDIA_TYPE: &str = "application/x-protobuf";

/// Evaluates a request, and returns the encoded reply.
type Evaluation = BoxFuture<'static, Result<Bytes, QueryError>>;

/// Evaluates slices and key ranges for other processes, with the queue, the cache and the limits of the API.
#[derive(Clone)]
pub struct Slices(pub(crate) Arc<App>);

impl Slices {
    /// The evaluation of an encoded request whose sender may read the tenant; `None` if the request is invalid.
    pub fn evaluate(&self, tenant: TenantId, request: &[u8]) -> Option<Evaluation> {
        prepare(self.0.clone(), Caller::of_process(tenant), request).ok()
    }
}

/// `/query_slice`, with the tenant and the limits of a range query.
///
/// The head of the response is sent at once, by which the sender tells a long evaluation from a querier that it can't reach.
pub(super) async fn evaluate(State(app): State<Arc<App>>, caller: Caller, body: Body) -> Result<Response, ApiError> {
    let body = axum::body::to_bytes(body, MAX_FORM_BYTES).await;
    let body = body.map_err(|error| ApiError::bad_data(format!("read the request: {error}")))?;
    let reply = futures::stream::once(prepare(app, caller, &body)?);
    Ok(([(header::CONTENT_TYPE, MEDIA_TYPE)], Body::from_stream(reply)).into_response())
}

fn prepare(app: Arc<App>, mut caller: Caller, request: &[u8]) -> Result<Evaluation, ApiError> {
    let asked = SliceRequest::from_bytes(request).filter(has_few_steps);
    let asked = asked.ok_or_else(|| ApiError::bad_data("the request is not for a part of a valid query"))?;
    caller.consistency = asked.consistency().unwrap_or(caller.consistency);
    let mut own = QueryRequest::instant("", 0);
    set_options(&app, &caller, &Params::default(), &mut own)?;
    // The reply has no warnings of storage.
    own.budget = caller.limits(&app).budget(series::Trace::default());
    Ok(Box::pin(async move { reply(&app, &caller, &asked, own).await }))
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
