//! Requests to the APIs that list targets.

use std::time::Duration;

use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue};
use http_client::{HttpClient, Method, Request, Response, StatusCode, parse_url};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;

/// The timeout of a request.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
/// The content type of a form.
pub(crate) const FORM: &str = "application/x-www-form-urlencoded";
/// The maximum size of a response.
const MAX_BYTES: u64 = 256 << 20;
/// How many characters of a failed response are shown.
const MESSAGE_LENGTH: usize = 1000;
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A text as a part of a URL or a form.
pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// A form or a query, without the fields that are empty.
pub(crate) fn form(fields: &[(&str, &str)]) -> String {
    let given = fields.iter().filter(|(_, value)| !value.is_empty());
    given.map(|(name, value)| format!("{name}={}", encoded(value))).collect::<Vec<_>>().join("&")
}

/// One header, whose value may be a secret. `name` is in lower case.
pub(crate) fn header(name: &'static str, value: &str) -> Result<HeaderMap, String> {
    let mut value = HeaderValue::from_str(value).map_err(|_| format!("the value for the header {name} is invalid"))?;
    value.set_sensitive(true);
    Ok(HeaderMap::from_iter([(HeaderName::from_static(name), value)]))
}

pub(crate) fn get(url: &str) -> Result<Request, String> {
    Ok(Request::get(parse_url(url).map_err(|error| format!("parse URL {url:?}: {error}"))?, TIMEOUT))
}

pub(crate) fn post(url: &str, content_type: &'static str, body: String) -> Result<Request, String> {
    let mut request = Request { method: Method::POST, body: body.into(), ..get(url)? };
    request.headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    Ok(request)
}

/// The response, whatever its status.
pub(crate) async fn send(client: &HttpClient, request: Request) -> Result<Response, String> {
    client.send(Request { max_bytes: MAX_BYTES, ..request }).await.map_err(|error| error.message())
}

/// The error for a response with an unexpected status.
pub(crate) fn failure(response: &Response) -> String {
    let message: String = String::from_utf8_lossy(&response.body).trim().chars().take(MESSAGE_LENGTH).collect();
    format!("server returned HTTP status {}: {message}", response.status)
}

/// The response, if its status is OK.
pub(crate) async fn fetch(client: &HttpClient, request: Request) -> Result<Response, String> {
    let response = send(client, request).await?;
    if response.status == StatusCode::OK { Ok(response) } else { Err(failure(&response)) }
}

pub(crate) async fn fetch_json<T: DeserializeOwned>(client: &HttpClient, request: Request) -> Result<T, String> {
    from_json(&fetch(client, request).await?)
}

pub(crate) fn from_json<T: DeserializeOwned>(response: &Response) -> Result<T, String> {
    serde_json::from_slice(&response.body).map_err(|error| format!("decode response: {error}"))
}
