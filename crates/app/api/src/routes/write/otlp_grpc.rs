//! The receiver of OTLP over gRPC.
//!
//! The one unary method is framed here and not by tonic, so that a request counts against the memory of all receivers while it is read.

use std::convert::Infallible;
use std::sync::Arc;

use access::{Denial, Need, Reach, Right};
use axum::Router;
use axum::body::Body;
use axum::extract::{FromRequestParts, State};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use bytes::{Buf, Bytes};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use http_body_util::StreamBody;
use hyper::body::Frame;
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use receiver::{Compression, OtlpEncoding, Refusal, otlp_response};
use tenant_settings::Activity;

use super::otlp::convert;
use super::receive::{Push, read_samples, store, tenant_of};
use crate::app::App;
use crate::caller::Caller;
use crate::error::failure;
use crate::guard::admit;

const EXPORT: &str = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
const CONTENT_TYPE: &str = "application/grpc";
/// The bytes that are encoded in `grpc-message`.
const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');
/// Clients refuse headers of more than 8 KiB.
const MAX_MESSAGE_BYTES: usize = 2048;

/// Status codes of gRPC. Of these, exporters retry only `Unavailable`.
#[derive(Clone, Copy)]
enum Code {
    InvalidArgument = 3,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    Unimplemented = 12,
    Unavailable = 14,
    Unauthenticated = 16,
}

struct Status(Code, String);

pub(crate) fn routes() -> Router<Arc<App>> {
    let unknown = |headers: HeaderMap| async move {
        if is_grpc(&headers) {
            Status(Code::Unimplemented, format!("the only method is {EXPORT}")).into_response()
        } else {
            not_grpc()
        }
    };
    Router::new().route(EXPORT, post(export)).fallback(unknown)
}

fn is_grpc(headers: &HeaderMap) -> bool {
    headers.get(header::CONTENT_TYPE).is_some_and(|value| value == CONTENT_TYPE || value == "application/grpc+proto")
}

fn not_grpc() -> Response {
    let fault = "this port takes OTLP over gRPC; OTLP over HTTP is at /api/v1/otlp/v1/metrics of the HTTP API";
    failure(StatusCode::UNSUPPORTED_MEDIA_TYPE, fault)
}

async fn export(State(app): State<Arc<App>>, mut request: Parts, body: Body) -> Result<Response, Status> {
    if !is_grpc(&request.headers) {
        return Ok(not_grpc());
    }
    if let Some(access) = &app.config.access {
        let user = access.authenticate(&request.headers, &request.extensions).await?;
        admit(&user, Need { right: Right::Write, reach: Reach::Series }, &mut request)?;
    }
    app.serves().map_err(|why| Status(Code::Unavailable, why.to_string()))?;
    let caller = Caller::from_request_parts(&mut request, &()).await;
    let caller = caller.map_err(|error| Status(Code::InvalidArgument, error.message))?;
    let account = app.backend.account(tenant_of(&caller)?, Activity::Pushes);
    account.run(receive(&app, &caller, &request.headers, body)).await
}

async fn receive(app: &App, caller: &Caller, headers: &HeaderMap, body: Body) -> Result<Response, Status> {
    let Push { body, memory, in_flight } = read_samples(app, caller, body).await?;
    let (message, compression) = unframe(body, headers)?;
    let (received, memory) = convert(app, caller, message, OtlpEncoding::Protobuf, compression, memory).await?;
    let sent = received.counts.samples + received.counts.histograms + received.rejected;
    let (stored, faults) = store(app, caller, received, &memory, in_flight).await?;
    let stored = stored.samples + stored.histograms;
    // Many exporters do not show a partial success.
    if stored == 0 && !faults.is_empty() {
        return Err(Status(Code::InvalidArgument, faults.to_string()));
    }
    let message = otlp_response(sent.saturating_sub(stored), &faults);
    let framed = Bytes::from([&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat());
    let trailers = HeaderMap::from_iter([(HeaderName::from_static("grpc-status"), HeaderValue::from(0))]);
    let frames = [Frame::data(framed), Frame::trailers(trailers)].map(Ok::<_, Infallible>);
    Ok(([(header::CONTENT_TYPE, CONTENT_TYPE)], Body::new(StreamBody::new(futures::stream::iter(frames))))
        .into_response())
}

/// The message of a request, and its compression.
fn unframe(mut body: Bytes, headers: &HeaderMap) -> Result<(Bytes, Compression), Status> {
    let prefix = body.try_get_u8().ok().zip(body.try_get_u32().ok());
    match prefix.filter(|(_, length)| *length as usize == body.len()) {
        Some((0, _)) => Ok((body, Compression::None)),
        Some((1, _)) if headers.get("grpc-encoding").is_some_and(|name| name == "gzip") => {
            Ok((body, Compression::Gzip))
        }
        Some((1, _)) => Err(Status(Code::Unimplemented, "the only supported compression is gzip".to_owned())),
        _ => Err(Status(Code::InvalidArgument, "the request is not exactly one gRPC message".to_owned())),
    }
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Invalid(fault) => Self(Code::InvalidArgument, fault),
            Refusal::TooLarge(fault) => Self(Code::ResourceExhausted, fault),
            // Senders repeat a request with this code, and drop one with `ResourceExhausted`.
            Refusal::Busy(fault) | Refusal::Throttled(fault, _) => Self(Code::Unavailable, fault),
        }
    }
}

impl From<Denial> for Status {
    fn from(denial: Denial) -> Self {
        match denial {
            Denial::Unauthenticated(why) => Self(Code::Unauthenticated, why),
            Denial::Forbidden(why) => Self(Code::PermissionDenied, why),
            Denial::NoTenant(why) => Self(Code::InvalidArgument, why),
            Denial::Unavailable(why) => Self(Code::Unavailable, why),
        }
    }
}

impl IntoResponse for Status {
    fn into_response(self) -> Response {
        let message = &self.1[..self.1.floor_char_boundary(MAX_MESSAGE_BYTES)];
        let headers = [
            ("content-type", CONTENT_TYPE.to_owned()),
            ("grpc-accept-encoding", "gzip".to_owned()),
            ("grpc-status", (self.0 as u8).to_string()),
            ("grpc-message", percent_encode(message.as_bytes(), ESCAPED).to_string()),
        ];
        headers.into_response()
    }
}
