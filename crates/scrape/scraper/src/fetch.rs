//! Fetching the page of a target.

use std::sync::Arc;

use exposition::{ContentTypeError, Format, accept_header};
use http::header::{ACCEPT, ACCEPT_ENCODING, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_client::{HttpError, Request, Response, parse_url};

use crate::job::Job;
use crate::page::PageError;
use crate::scrape_loop::Settings;
use crate::target::Target;

/// The maximum size of a page in bytes, whatever the job allows.
const MAX_PAGE_BYTES: u64 = 512 << 20;
/// The maximum overhead of a compressed page over its content, in bytes.
const COMPRESSION_OVERHEAD: u64 = 1 << 10;

/// A page that was fetched, or why there is none.
pub(crate) type Fetched = Result<Response, ScrapeError>;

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
    Page(#[from] PageError),
}

/// Fetches the page of a target.
pub(crate) async fn fetch(settings: Arc<Settings>, user_agent: HeaderValue) -> Fetched {
    let Settings { job, target, client, forced_error } = &*settings;
    if let Some(error) = forced_error {
        return Err(ScrapeError::Forced(error.clone()));
    }
    let uri = parse_url(&target.url).map_err(|error| ScrapeError::Url(error.to_string()))?;
    let mut request = Request::get(uri, target.timeout);
    request.headers = headers(job, target, user_agent);
    request.unix_socket.clone_from(&target.unix_socket);
    request.max_bytes = max_body(job).saturating_add(COMPRESSION_OVERHEAD);
    let response = client.send(request).await.map_err(|error| match error {
        HttpError::TooLarge(_) => ScrapeError::BodySize,
        error => ScrapeError::Http(target.url.clone(), error),
    })?;
    if response.status != http::StatusCode::OK {
        return Err(ScrapeError::Status(response.status_line()));
    }
    Ok(response)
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
) -> Result<(&'a [u8], Result<Format, ContentTypeError>), ScrapeError> {
    if response.content_encoding() == "zstd" && !job.enable_zstd {
        return Err(ScrapeError::Zstd);
    }
    let body = response.decoded_in(buffer, max_body(job)).map_err(|error| match error {
        HttpError::TooLarge(_) => ScrapeError::BodySize,
        error => ScrapeError::Body(error),
    })?;
    if body.is_empty() {
        // An empty page is valid in every format.
        return Ok((body, Ok(Format::Text)));
    }
    let format = Format::of_content_type(response.content_type(), job.fallback_protocol, job.openmetrics2);
    Ok((body, format.map(|(format, _)| format)))
}
