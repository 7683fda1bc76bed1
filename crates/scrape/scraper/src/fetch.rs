//! Fetching the page of a target.

mod body;

use std::sync::Arc;

use bytes::Bytes;
use exposition::{ContentTypeError, Format, accept_header};
use http::header::{ACCEPT, ACCEPT_ENCODING, CONTENT_LENGTH, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_client::{HttpError, Request, Response, parse_url};
use stdx::Clock;

use crate::job::Job;
use crate::memory::{Charge, MemoryError};
use crate::page::PageError;
use crate::scrape_loop::Settings;
use crate::target::Target;
use body::{BodyError, BodySize};

/// The maximum size of a page in bytes, whatever the job allows.
const MAX_PAGE_BYTES: u64 = 512 << 20;
/// The maximum overhead of a compressed page over its content, in bytes.
const COMPRESSION_OVERHEAD: u64 = 1 << 10;
/// The reader of a page has a bit for each of its bytes.
const PAGE_BYTES_PER_READER_BYTE: usize = 8;

/// The result of a request for a page.
pub(crate) struct Fetched {
    pub(crate) response: Result<Response, ScrapeError>,
    /// The memory of the scrape, which includes the body.
    pub(crate) charge: Charge,
}

/// Why a scrape failed, with Prometheus' messages.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum ScrapeError {
    #[error("{0}")]
    Forced(Arc<str>),
    #[error("invalid URL: {0}")]
    Url(String),
    #[error("Get {url}: {1}", url = go_compat::quote(.0))]
    Http(String, #[source] HttpError),
    #[error("{0}")]
    Body(#[source] HttpError),
    #[error("received a zstd-compressed response, but the \"zstd-scrape\" feature flag is not enabled")]
    Zstd,
    #[error("body size limit exceeded")]
    BodySize,
    #[error("server returned HTTP status {0}")]
    Status(String),
    #[error(transparent)]
    ContentType(#[from] ContentTypeError),
    #[error(transparent)]
    Page(PageError),
    #[error(transparent)]
    Memory(#[from] MemoryError),
}

/// What a request knows from the earlier scrapes of its target.
pub(crate) struct History {
    /// The memory for the scrape, which holds nothing yet.
    pub(crate) charge: Charge,
    /// The size of the last body as it was received, in bytes.
    pub(crate) last_body_bytes: usize,
}

/// Fetches the page of a target.
pub(crate) async fn fetch(
    settings: Arc<Settings>,
    user_agent: HeaderValue,
    clock: Clock,
    mut history: History,
) -> Fetched {
    let response = request(&settings, user_agent, &clock, &mut history).await;
    if response.is_err() {
        // The scrape may still wait for a CPU, but its body is freed.
        history.charge.release();
    }
    Fetched { response, charge: history.charge }
}

async fn request(
    settings: &Settings,
    user_agent: HeaderValue,
    clock: &Clock,
    history: &mut History,
) -> Result<Response, ScrapeError> {
    let Settings { job, target, client, forced_error } = settings;
    let History { charge, last_body_bytes } = history;
    if let Some(error) = forced_error {
        return Err(ScrapeError::Forced(error.clone()));
    }
    let uri = parse_url(&target.url).map_err(|error| ScrapeError::Url(error.to_string()))?;
    let mut request = Request::get(uri, target.timeout);
    request.headers = headers(job, target, user_agent);
    request.unix_socket.clone_from(&target.unix_socket);
    let failed = |error| ScrapeError::Http(target.url.clone(), error);
    let start = clock.now();
    let time_left = || target.timeout.saturating_sub(clock.now().duration_since(start));
    let (head, body) = client.open(request).await.map_err(failed)?.into_parts();
    if head.status != http::StatusCode::OK {
        // The status is the error, whether or not the body arrives in time.
        clock.timeout(time_left(), body::discard(body)).await;
        return Err(ScrapeError::Status(Response::from_parts(head, Bytes::new()).status_line()));
    }
    // Memory is reserved only now, so that targets that do not answer hold none.
    if clock.timeout(time_left(), charge.hold_usual()).await.is_none() {
        return Err(charge.busy().into());
    }
    let size = BodySize {
        stated: head.headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok()),
        last: *last_body_bytes,
        max: max_body(job).saturating_add(COMPRESSION_OVERHEAD),
    };
    match clock.timeout(time_left(), body::receive(body, size, charge)).await {
        Some(Ok(body)) => Ok(Response::from_parts(head, body)),
        Some(Err(BodyError::Memory(error))) => Err(error.into()),
        Some(Err(BodyError::Http(HttpError::TooLarge(_)))) => Err(ScrapeError::BodySize),
        Some(Err(BodyError::Http(error))) => Err(failed(error)),
        None => Err(failed(HttpError::Timeout)),
    }
}

fn headers(job: &Job, target: &Target, user_agent: HeaderValue) -> HeaderMap {
    let value = |text: &str| HeaderValue::from_str(text).expect("the value is ASCII letters and digits");
    let encoding = match (job.enable_compression, job.enable_zstd) {
        (false, _) => "identity",
        (true, false) => "gzip",
        (true, true) => "zstd,gzip",
    };
    let timeout = target.timeout.as_secs_f64().to_string();
    HeaderMap::from_iter([
        (ACCEPT, value(&accept_header(&job.protocols, job.escaping))),
        (ACCEPT_ENCODING, HeaderValue::from_static(encoding)),
        (USER_AGENT, user_agent),
        (HeaderName::from_static("x-prometheus-scrape-timeout-seconds"), value(&timeout)),
    ])
}

/// The maximum size of a page in bytes. A page as large as the job's limit is too large.
fn max_body(job: &Job) -> u64 {
    match job.limits.body_size {
        0 => MAX_PAGE_BYTES,
        limit => (limit - 1).min(MAX_PAGE_BYTES),
    }
}

/// The decompressed page and its format.
pub(crate) fn decode<'a>(
    response: &'a Response,
    job: &Job,
    buffer: &'a mut Vec<u8>,
    charge: &mut Charge,
) -> Result<(&'a [u8], Result<Format, ContentTypeError>), ScrapeError> {
    if response.content_encoding() == "zstd" && !job.enable_zstd {
        return Err(ScrapeError::Zstd);
    }
    let length = decompress(response, job, buffer, charge)?;
    let (body, compressed_bytes) = match length {
        Some(length) => (&buffer[..length], response.body.len()),
        None => (&response.body[..], 0),
    };
    charge.note_page_size(body.len());
    let page_bytes = compressed_bytes + body.len() + body.len() / PAGE_BYTES_PER_READER_BYTE;
    charge.set_page(page_bytes).map_err(|error| error.with_metric_of_text(body))?;
    if body.is_empty() {
        // An empty page is valid in every format.
        return Ok((body, Ok(Format::Text)));
    }
    let format = Format::of_content_type(response.content_type(), job.fallback_protocol, job.openmetrics2);
    Ok((body, format.map(|(format, _)| format)))
}

/// Decompresses a page into the start of `buffer`. Returns its length there; `None` if the page is not compressed.
fn decompress(
    response: &Response,
    job: &Job,
    buffer: &mut Vec<u8>,
    charge: &mut Charge,
) -> Result<Option<usize>, ScrapeError> {
    let mut last_reservation = Ok(());
    let mut may_allocate = |bytes| {
        last_reservation = charge.set_page(response.body.len() + bytes);
        last_reservation.is_ok()
    };
    match response.decoded_in(buffer, max_body(job), &mut may_allocate) {
        Ok(body) => Ok((!std::ptr::eq(body, &*response.body)).then_some(body.len())),
        Err(HttpError::TooLarge(length)) => match last_reservation {
            Err(error) if length < max_body(job) => {
                Err(error.with_page_size(length).with_metric_of_text(buffer).into())
            }
            _ => Err(ScrapeError::BodySize),
        },
        Err(error) => Err(ScrapeError::Body(error)),
    }
}
