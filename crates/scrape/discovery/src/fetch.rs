//! Requests to the APIs that list targets.

use std::time::Duration;

use http_client::{HttpClient, Request, Response, StatusCode, parse_url};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;

/// The timeout of a request.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum size of a response.
const MAX_BYTES: u64 = 256 << 20;
/// How many characters of a failed response are shown.
const MESSAGE_LENGTH: usize = 1000;
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A text as a part of a URL or a form.
pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) fn get(url: &str) -> Result<Request, String> {
    Ok(Request::get(parse_url(url).map_err(|error| format!("parse URL {url:?}: {error}"))?, TIMEOUT))
}

/// The response, if its status is OK.
pub(crate) async fn fetch(client: &HttpClient, request: Request) -> Result<Response, String> {
    let response = client.send(Request { max_bytes: MAX_BYTES, ..request }).await.map_err(|error| error.message())?;
    if response.status != StatusCode::OK {
        let message: String = String::from_utf8_lossy(&response.body).trim().chars().take(MESSAGE_LENGTH).collect();
        return Err(format!("server returned HTTP status {}: {message}", response.status));
    }
    Ok(response)
}

pub(crate) async fn fetch_json<T: DeserializeOwned>(client: &HttpClient, request: Request) -> Result<T, String> {
    serde_json::from_slice(&fetch(client, request).await?.body).map_err(|error| format!("decode response: {error}"))
}
