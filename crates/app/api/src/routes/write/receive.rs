//! Requests with samples: what all receivers have in common.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::{Bytes, BytesMut};
use http::{HeaderMap, StatusCode, header};
use http_body_util::BodyExt;
use model::TenantId;
use receiver::{Compression, Counts, Faults, MAX_REQUEST_BYTES, Received, Refusal, RequestMemory, Written};

use crate::app::App;
use crate::app::receiving::InFlight;
use crate::caller::Caller;
use crate::error::{ErrorId, failure};
use crate::restriction::hide_growth;
use crate::restriction::writes::admitted_after_relabelling;

/// While other requests take more quarters of the memory than this, new series have to wait: they cost more than known ones.
const OVERLOAD_QUARTERS: u64 = 2;
/// After how many seconds a sender should repeat a request that was refused because of too much load.
const RETRY_AFTER_SECONDS: &str = "5";
/// Ingesters send their reasons as texts. Those about limits begin like this.
const LIMIT_REASON: &str = "the tenant's limit ";

/// The response to a request that is not accepted.
pub(crate) fn refuse(refusal: Refusal) -> Response {
    match refusal {
        Refusal::Invalid(fault) => failure(StatusCode::BAD_REQUEST, &fault),
        Refusal::TooLarge(fault) => failure(StatusCode::PAYLOAD_TOO_LARGE, &fault),
        Refusal::Busy(fault) => {
            let response = failure(StatusCode::SERVICE_UNAVAILABLE, &ErrorId::PushBusy.after(&fault));
            ([(header::RETRY_AFTER, RETRY_AFTER_SECONDS)], response).into_response()
        }
        Refusal::Throttled(fault, wait) => {
            let seconds = wait.as_millis().div_ceil(1000).to_string();
            ([(header::RETRY_AFTER, seconds)], failure(StatusCode::TOO_MANY_REQUESTS, &ErrorId::PushRate.after(&fault)))
                .into_response()
        }
    }
}

/// The tenant of received samples.
///
/// # Errors
/// If the request names several.
pub(crate) fn tenant_of(caller: &Caller) -> Result<&TenantId, Refusal> {
    let several = || Refusal::Invalid("header X-Scope-OrgID names several tenants; samples are for one".to_owned());
    if caller.others.is_empty() { Ok(&caller.tenant) } else { Err(several()) }
}

/// The compression that a request of Pushgateway's API or with Influx line protocol announces.
///
/// # Errors
/// If it is not supported.
pub(crate) fn compression_of(headers: &HeaderMap) -> Result<Compression, Refusal> {
    Compression::of(headers.get(header::CONTENT_ENCODING).and_then(|value| value.to_str().ok()).unwrap_or_default())
}

/// Reads the body of a request. Also returns the memory of the request, to which the body is charged.
///
/// # Errors
/// If it names several tenants, if it is too large, or if there is no memory for it at the moment.
pub(crate) async fn read_body(app: &App, caller: &Caller, mut body: Body) -> Result<(Bytes, RequestMemory), Refusal> {
    let budget = app.receiving.budget(tenant_of(caller)?, app.clock.now())?;
    let mut memory = RequestMemory::new(&budget);
    let mut read = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(Refusal::invalid)?;
        let Ok(bytes) = frame.into_data() else { continue };
        if read.len() + bytes.len() > MAX_REQUEST_BYTES {
            return Err(Refusal::TooLarge(format!("request body exceeds the {MAX_REQUEST_BYTES} bytes limit")));
        }
        memory.grow(bytes.len() as u64)?;
        read.extend_from_slice(&bytes);
    }
    Ok((read.freeze(), memory))
}

/// A request with samples whose turn has come.
pub(crate) struct Push {
    pub(crate) body: Bytes,
    pub(crate) memory: RequestMemory,
    pub(crate) in_flight: Option<InFlight>,
}

/// Like [`read_body`], for samples that the rate limit and the bound for bytes in flight apply to.
///
/// # Errors
/// Also if the tenant is known to be above its rate, which spares decoding the request.
pub(crate) async fn read_samples(app: &App, caller: &Caller, body: Body) -> Result<Push, Refusal> {
    // A client that is still sending might not read the response.
    let (body, memory) = read_body(app, caller, body).await?;
    let in_flight = app.receiving.enter(&caller.tenant, body.len() as u64, &app.clock).await;
    let push = Push { body, memory, in_flight };
    let Err(refusal) = app.receiving.check_rate(&caller.tenant, app.clock.now()) else { return Ok(push) };
    drop(push);
    Err(delayed(app, caller, refusal).await)
}

/// Returns a refusal when its response is due.
async fn delayed(app: &App, caller: &Caller, refusal: Refusal) -> Refusal {
    if matches!(refusal, Refusal::Throttled(..)) {
        app.clock.sleep(app.receiving.delay_refusal(&caller.tenant, app.clock.now())).await;
    }
    refusal
}

/// Stores the series of a request, which are charged to `memory`. Returns what is stored, and what was rejected.
///
/// # Errors
/// If it is not known whether everything else is stored.
pub(crate) async fn store(
    app: &App,
    caller: &Caller,
    received: Received,
    memory: &RequestMemory,
    in_flight: Option<InFlight>,
) -> Result<(Counts, Faults), Refusal> {
    let Received { series, metadata, mut counts, mut faults, rejected, string_fields, protocol, .. } =
        admitted_after_relabelling(app, caller, received);
    let before = counts.samples + counts.histograms;
    // A large request by itself is no overload: it would never be accepted.
    let is_overloaded = app.receiving.used().saturating_sub(memory.bytes()) > app.receiving.quarters(OVERLOAD_QUARTERS);
    let rejections = match series.is_empty() && metadata.is_empty() {
        true => Vec::new(),
        false => {
            let began = app.clock.now();
            let written = app.backend.write(&caller.tenant, Written { series, metadata, is_overloaded }).await;
            if let Some(in_flight) = in_flight.filter(|_| written.is_ok()) {
                in_flight.stored_after(app.clock.now() - began);
            }
            match written.inspect_err(|error| app.receiving.note(&caller.tenant, error, app.clock.now())) {
                Ok(rejections) => rejections,
                Err(error) => return Err(delayed(app, caller, error.into()).await),
            }
        }
    };
    for mut rejection in rejections {
        hide_growth(caller.matchers(), &mut rejection.reason);
        counts.subtract(&rejection);
        if !protocol.reports(&rejection) {
            continue;
        }
        // The series comes last, because a long fault is cut.
        let reason = rejection.reason;
        let reason = if reason.starts_with(LIMIT_REASON) { ErrorId::PushLimit.after(&reason) } else { reason };
        faults.add(match &rejection.series {
            Some(series) => format!("{reason} for series {series}"),
            None => reason,
        });
    }
    let stored = counts.samples + counts.histograms;
    let rejected = rejected + before - stored;
    app.metrics.received(protocol.as_str(), stored, rejected);
    app.metrics.skipped_string_fields.inc_by(string_fields);
    if rejected > 0 {
        tracing::warn!(tenant = %caller.tenant, first = faults.first(), "pushed samples were rejected");
    }
    Ok((counts, faults))
}
