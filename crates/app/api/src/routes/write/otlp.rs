//! `/api/v1/otlp/v1/metrics`: the receiver of OTLP over HTTP.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, StatusCode, header};
use receiver::{Compression, Faults, OtlpEncoding, Protocol, Received, Refusal, RequestMemory, read_otlp};

use super::receive::{Push, read_samples, refuse, store, tenant_of};
use crate::app::App;
use crate::caller::Caller;
use crate::description::{Effect, Origin, Right};
use crate::error::failure;
use crate::restriction;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let flag = "--web.enable-otlp-receiver";
    let summary = "Store metrics of OpenTelemetry, if the server has this enabled. The body is protobuf or JSON.";
    vec![
        Route::of_tenant("/api/v1/otlp/v1/metrics", summary)
            .needs(Right::Write)
            .applying_matchers()
            .post(write)
            .origin(Origin::Prometheus)
            .changing(Effect::Data)
            .refused_without(flag)
            .without_cors()
            .returns_nothing("All samples are stored."),
        Route::of_tenant("/otlp/v1/metrics", "Store metrics as `/api/v1/otlp/v1/metrics` does.")
            .needs(Right::Write)
            .applying_matchers()
            .post(write)
            .origin(Origin::Mimir)
            .changing(Effect::Data)
            .refused_without(flag),
    ]
}

/// `/otlp/v1/metrics`
async fn write(State(app): State<Arc<App>>, caller: Caller, headers: HeaderMap, body: Body) -> Response {
    if !app.config.otlp_is_enabled {
        let why = "otlp write receiver needs to be enabled with --web.enable-otlp-receiver";
        return failure(StatusCode::NOT_FOUND, why);
    }
    match receive(&app, &caller, &headers, body).await {
        Ok(faults) if faults.is_empty() => StatusCode::OK.into_response(),
        Ok(faults) => failure(StatusCode::BAD_REQUEST, &faults.to_string()),
        Err(refusal) => refuse(refusal),
    }
}

/// Stores what is valid of a request.
async fn receive(app: &App, caller: &Caller, headers: &HeaderMap, body: Body) -> Result<Faults, Refusal> {
    tenant_of(caller)?;
    let (encoding, compression) = encoding_of(headers)?;
    let Push { body, memory, in_flight } = read_samples(app, caller, body).await?;
    let (received, memory) = convert(app, caller, body, encoding, compression, memory).await?;
    store(app, caller, received, &memory, in_flight).await.map(|(_, faults)| faults)
}

/// The series of a request, and the charge for their memory.
pub(super) async fn convert(
    app: &App,
    caller: &Caller,
    body: Bytes,
    encoding: OtlpEncoding,
    compression: Compression,
    mut memory: RequestMemory,
) -> Result<(Received, RequestMemory), Refusal> {
    let settings = app.backend.otlp_settings();
    let mut received = Received::new(Protocol::Otlp, app.now(), app.config.start_timestamps_are_stored);
    let decoding = app.pool.run(move || {
        read_otlp(body, encoding, compression, &settings, &mut received, &mut memory)?;
        Ok::<_, Refusal>((received, memory))
    });
    let (received, memory) = decoding.await?;
    Ok((restriction::writes::admitted(caller.matchers(), received), memory))
}

/// The encoding and the compression that the headers announce. Errors have the words of Prometheus.
fn encoding_of(headers: &HeaderMap) -> Result<(OtlpEncoding, Compression), Refusal> {
    let text = |name: HeaderName| {
        headers.get(name).map_or_else(String::new, |value| String::from_utf8_lossy(value.as_bytes()).into_owned())
    };
    let content_type = text(header::CONTENT_TYPE);
    let encoding = match content_type.split(';').next().unwrap_or_default().trim() {
        "application/x-protobuf" => OtlpEncoding::Protobuf,
        "application/json" => OtlpEncoding::Json,
        _ => {
            let supported = "[application/json, application/x-protobuf]";
            return Err(Refusal::Invalid(format!("unsupported content type: {content_type}, supported: {supported}")));
        }
    };
    match text(header::CONTENT_ENCODING).to_ascii_lowercase().as_str() {
        "" | "identity" => Ok((encoding, Compression::None)),
        "gzip" => Ok((encoding, Compression::Gzip)),
        other => Err(Refusal::Invalid(format!(
            "unsupported compression: {other}. Only \"gzip\" or no compression supported"
        ))),
    }
}
