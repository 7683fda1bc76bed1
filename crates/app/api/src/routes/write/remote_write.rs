//! `/api/v1/write`: the receiver of remote write 1.0 and 2.0.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, HeaderName, StatusCode, header};
use receiver::{Counts, Faults, Protocol, Received, Refusal, read_remote_write};

use super::other_cluster;
use super::receive::{Push, read_samples, refuse, store, tenant_of};
use crate::app::App;
use crate::caller::Caller;
use crate::description::{Effect, Origin, Right};
use crate::error::failure;
use crate::restriction;
use crate::route::Route;

pub(crate) fn routes() -> Vec<Route> {
    let flag = "--web.enable-remote-write-receiver";
    let summary = "Store samples with the remote write protocol, if the server has this enabled. \
                   The body is a Snappy-compressed message.";
    vec![
        Route::of_tenant("/api/v1/write", summary)
            .needs(Right::Write)
            .applying_matchers()
            .post(write)
            .origin(Origin::Prometheus)
            .changing(Effect::Data)
            .refused_without(flag)
            .without_cors()
            .returns_nothing("All samples are stored."),
        Route::of_tenant("/api/v1/push", "Store samples as `/api/v1/write` does.")
            .needs(Right::Write)
            .applying_matchers()
            .post(write)
            .origin(Origin::Mimir)
            .changing(Effect::Data)
            .refused_without(flag)
            .outside_of_api(),
    ]
}

/// `/write`
async fn write(State(app): State<Arc<App>>, caller: Caller, headers: HeaderMap, body: Body) -> Response {
    if other_cluster::is_own(&app, &headers) {
        return other_cluster::refuse(body).await;
    }
    if !app.config.remote_write_is_enabled {
        let why = "remote write receiver needs to be enabled with --web.enable-remote-write-receiver";
        return failure(StatusCode::NOT_FOUND, why);
    }
    let protocol = match protocol_of(&headers) {
        Ok(protocol) => protocol,
        Err(fault) => return failure(StatusCode::UNSUPPORTED_MEDIA_TYPE, &fault.to_string()),
    };
    let (response, counts) = match receive(&app, &caller, protocol, body).await {
        Ok((counts, faults)) if faults.is_empty() => (StatusCode::NO_CONTENT.into_response(), counts),
        Ok((counts, faults)) => (failure(StatusCode::BAD_REQUEST, &faults.to_string()), counts),
        Err(refusal) => (refuse(refusal), Counts::default()),
    };
    if protocol == Protocol::RemoteWrite1 {
        return response;
    }
    // Senders of version 2 expect these headers in every response.
    let headers = [
        ("x-prometheus-remote-write-samples-written", counts.samples),
        ("x-prometheus-remote-write-histograms-written", counts.histograms),
        ("x-prometheus-remote-write-exemplars-written", counts.exemplars),
    ];
    let headers = headers.map(|(name, count)| (HeaderName::from_static(name), count.to_string()));
    (headers, response).into_response()
}

/// Stores what is valid of a request.
async fn receive(app: &App, caller: &Caller, protocol: Protocol, body: Body) -> Result<(Counts, Faults), Refusal> {
    tenant_of(caller)?;
    let Push { body, mut memory, in_flight } = read_samples(app, caller, body).await?;
    let mut received = Received::new(protocol, app.now(), app.config.start_timestamps_are_stored);
    let adds_types = app.engine.options().features.type_and_unit_labels;
    let decoding = app.pool.run(move || {
        read_remote_write(&body, adds_types, &mut received, &mut memory)?;
        Ok::<_, Refusal>((received, memory))
    });
    let (received, memory) = decoding.await?;
    let received = restriction::writes::admitted(caller.matchers(), received);
    store(app, caller, received, &memory, in_flight).await
}

/// Why the headers announce no supported protocol, in the words of Prometheus.
#[derive(Debug, thiserror::Error)]
enum Unsupported {
    #[error("{0} encoding (compression) is not accepted by this server; only snappy is acceptable")]
    Encoding(String),
    #[error("expected application/x-protobuf as the first (media) part, got {content_type} content-type")]
    MediaType { content_type: String },
    #[error(
        "as per https://www.rfc-editor.org/rfc/rfc9110#parameter expected parameters to be key-values, got {part} in \
         {content_type} content-type"
    )]
    Parameter { part: String, content_type: String },
    #[error(
        "got {content_type} content type; unknown type for remote write protobuf message {name}, supported: \
         prometheus.WriteRequest, io.prometheus.write.v2.Request"
    )]
    Message { name: String, content_type: String },
}

/// The protocol that the headers announce.
fn protocol_of(headers: &HeaderMap) -> Result<Protocol, Unsupported> {
    let text = |name: HeaderName| {
        headers.get(name).map_or_else(String::new, |value| String::from_utf8_lossy(value.as_bytes()).trim().to_owned())
    };
    let encoding = text(header::CONTENT_ENCODING);
    if !encoding.is_empty() && encoding != "snappy" {
        return Err(Unsupported::Encoding(encoding));
    }
    let content_type = text(header::CONTENT_TYPE);
    let mut parts = content_type.split(';').map(str::trim);
    let media_type = parts.next().unwrap_or_default();
    if !media_type.is_empty() && !media_type.eq_ignore_ascii_case("application/x-protobuf") {
        return Err(Unsupported::MediaType { content_type });
    }
    for part in parts {
        let Some((name, value)) = part.split_once('=') else {
            return Err(Unsupported::Parameter { part: part.to_owned(), content_type });
        };
        if name.trim().eq_ignore_ascii_case("proto") {
            return match value.trim().trim_matches('"') {
                "prometheus.WriteRequest" => Ok(Protocol::RemoteWrite1),
                "io.prometheus.write.v2.Request" => Ok(Protocol::RemoteWrite2),
                other => Err(Unsupported::Message { name: other.to_owned(), content_type }),
            };
        }
    }
    Ok(Protocol::RemoteWrite1)
}
