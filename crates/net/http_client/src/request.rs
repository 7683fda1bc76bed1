//! Requests and responses.

use std::io::Read;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use flate2::bufread::MultiGzDecoder;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri};
use hyper::ext::ReasonPhrase;

use crate::cause::Cause;
use crate::error::HttpError;

/// The base-two logarithm of the largest window that zstd may use, which is memory per response: 8 MiB, as in Prometheus.
const MAX_WINDOW_LOG: u32 = 23;

/// An HTTP request.
#[derive(Clone, Debug)]
pub struct Request {
    /// The method.
    pub method: Method,
    /// An absolute URL of scheme `http` or `https`. A name and password in it are used if the settings have none.
    pub uri: Uri,
    /// Headers in addition to those of the settings. Compression is requested only if they contain `Accept-Encoding`.
    pub headers: HeaderMap,
    /// The body.
    pub body: Bytes,
    /// The socket to connect to instead of the URL's host.
    pub unix_socket: Option<PathBuf>,
    /// The timeout for everything: connecting, redirects, and reading the body.
    pub timeout: Duration,
    /// The maximum size of the response's body in bytes, before decompression.
    pub max_bytes: u64,
}

impl Request {
    /// A GET request without a limit on the size of the response.
    pub fn get(uri: Uri, timeout: Duration) -> Self {
        let headers = HeaderMap::new();
        Self { method: Method::GET, uri, headers, body: Bytes::new(), unix_socket: None, timeout, max_bytes: u64::MAX }
    }
}

/// Converts the headers of a configuration.
///
/// # Errors
/// [`HttpError::Header`] if a name or a value is invalid.
pub fn parse_headers<'a>(headers: impl IntoIterator<Item = (&'a String, &'a String)>) -> Result<HeaderMap, HttpError> {
    let parse = |(name, value): (&String, &String)| {
        let parsed = HeaderName::try_from(name).ok().zip(HeaderValue::try_from(value).ok());
        parsed.ok_or_else(|| HttpError::Header(name.clone()))
    };
    headers.into_iter().map(parse).collect()
}

/// A response, whatever its status.
#[derive(Clone, Debug)]
pub struct Response {
    /// The status.
    pub status: StatusCode,
    /// The reason phrase of the status, if it is not the standard one.
    pub reason: Option<Box<str>>,
    /// The headers.
    pub headers: HeaderMap,
    /// The body as received, possibly compressed; see [`Response::decoded`].
    pub body: Bytes,
}

impl Response {
    /// The response with this head, as [`HttpClient::open`](crate::HttpClient::open) returns it, and this body.
    pub fn from_parts(parts: http::response::Parts, body: Bytes) -> Self {
        let reason = parts.extensions.get::<ReasonPhrase>();
        let reason = reason.map(|reason| String::from_utf8_lossy(reason.as_bytes()).into());
        Self { status: parts.status, reason, headers: parts.headers, body }
    }

    /// The status as the server sent it: code and reason phrase.
    pub fn status_line(&self) -> String {
        let reason = self.reason.as_deref().or(self.status.canonical_reason()).unwrap_or_default();
        format!("{} {reason}", self.status.as_str()).trim_end().to_owned()
    }

    /// The header `Content-Type`; empty if there is none, or none that is text.
    pub fn content_type(&self) -> &str {
        self.text_header(CONTENT_TYPE)
    }

    /// The header `Content-Encoding`; empty if there is none.
    pub fn content_encoding(&self) -> &str {
        self.text_header(CONTENT_ENCODING)
    }

    /// The body, decompressed if `Content-Encoding` is `gzip` or `zstd`. Other values are ignored, as in Prometheus: some servers
    /// send `utf-8` or `none`.
    ///
    /// This is CPU-bound, at some hundreds of megabytes a second: callers that expect large bodies should call it outside the
    /// async runtime.
    ///
    /// # Errors
    /// [`HttpError::TooLarge`] if the result has more than `max_bytes`; no more than that is ever held in memory;
    /// [`HttpError::Decompress`] if it is not compressed in that way.
    pub fn decoded(&self, max_bytes: u64) -> Result<Bytes, HttpError> {
        let mut buffer = Vec::new();
        let length = self.decoded_in(&mut buffer, max_bytes, &mut |_| true)?.len();
        Ok(if buffer.is_empty() { self.body.clone() } else { Bytes::from(buffer).slice(..length) })
    }

    /// Like [`Self::decoded`], with a buffer that can be used again. Before the buffer is enlarged, `may_allocate` is asked with the
    /// bytes that the buffer takes meanwhile.
    ///
    /// # Errors
    /// As [`Self::decoded`], and [`HttpError::TooLarge`] if the buffer is full and may not be enlarged.
    pub fn decoded_in<'a>(
        &'a self,
        buffer: &'a mut Vec<u8>,
        max_bytes: u64,
        may_allocate: &mut dyn FnMut(usize) -> bool,
    ) -> Result<&'a [u8], HttpError> {
        match self.content_encoding() {
            "gzip" => {
                // The last bytes give the size. What is reserved on their word is bounded by what was received.
                let stated = self.body.last_chunk().map_or(0, |size| u32::from_le_bytes(*size) as usize);
                let expected_bytes = stated.min(100 * self.body.len());
                decompress(MultiGzDecoder::new(&*self.body), expected_bytes, max_bytes, buffer, may_allocate)
            }
            "zstd" => {
                let fail = |error| HttpError::Decompress(Cause::new(error));
                let mut decoder = zstd::Decoder::with_buffer(&*self.body).map_err(fail)?;
                decoder.window_log_max(MAX_WINDOW_LOG).map_err(fail)?;
                // Scrape responses compress about ten times.
                decompress(decoder, 10 * self.body.len(), max_bytes, buffer, may_allocate)
            }
            _ if self.body.len() as u64 > max_bytes => Err(HttpError::TooLarge(max_bytes)),
            _ => Ok(&self.body),
        }
    }

    fn text_header(&self, name: HeaderName) -> &str {
        let value = self.headers.get(name).map(http::HeaderValue::as_bytes);
        value.and_then(|value| std::str::from_utf8(value).ok()).unwrap_or_default()
    }
}

/// The buffer keeps its length, so that it is not filled with zeros again.
fn decompress<'a>(
    mut decoder: impl Read,
    expected_bytes: usize,
    max_bytes: u64,
    buffer: &'a mut Vec<u8>,
    may_allocate: &mut dyn FnMut(usize) -> bool,
) -> Result<&'a [u8], HttpError> {
    let too_many = usize::try_from(max_bytes).unwrap_or(usize::MAX).saturating_add(1);
    let first_length = too_many.min(expected_bytes + expected_bytes / 16 + 1024);
    // The expected size may be too high, so a refusal is no error yet.
    if buffer.len() <= expected_bytes && may_allocate(first_length) {
        *buffer = vec![0; first_length];
    }
    let mut length = 0;
    while length < too_many {
        if length == buffer.len() {
            let next_length = too_many.min(length + length / 4 + 1024);
            if !may_allocate(length + next_length) {
                return Err(HttpError::TooLarge(length as u64));
            }
            buffer.reserve_exact(next_length - length);
            buffer.resize(next_length, 0);
        }
        match decoder.read(&mut buffer[length..]).map_err(|error| HttpError::Decompress(Cause::new(error)))? {
            0 => return Ok(&buffer[..length]),
            count => length += count,
        }
    }
    Err(HttpError::TooLarge(max_bytes))
}
