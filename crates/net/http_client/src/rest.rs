//! Calls of the REST APIs of other systems, such as those that list targets or issue tokens.

mod client;
mod error;
mod json;

use std::time::Duration;

use futures::future::BoxFuture;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;

pub use self::client::{CloudClient, decode};
pub use self::error::RestError;
pub use self::json::Json;
use crate::{HttpClient, HttpError, Method, Request, Response, StatusCode, parse_url};

/// The timeout of a request.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// The content type of a form.
pub const FORM: &str = "application/x-www-form-urlencoded";
/// The maximum size of a response.
const MAX_BYTES: u64 = 256 << 20;
/// How many characters of a failed response are shown.
const MESSAGE_LENGTH: usize = 1000;
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// A text as a part of a URL or a form.
pub fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// A form or a query, without the fields that are empty.
pub fn form(fields: &[(&str, &str)]) -> String {
    let given = fields.iter().filter(|(_, value)| !value.is_empty());
    given.map(|(name, value)| format!("{name}={}", encoded(value))).collect::<Vec<_>>().join("&")
}

/// One header, whose value may be a secret. `name` is in lower case.
pub fn header(name: &'static str, value: &str) -> Result<HeaderMap, RestError> {
    let mut value = HeaderValue::from_str(value).map_err(|_| RestError::Header(name))?;
    value.set_sensitive(true);
    Ok(HeaderMap::from_iter([(HeaderName::from_static(name), value)]))
}

/// A GET request with the usual timeout.
pub fn get(url: &str) -> Result<Request, RestError> {
    Ok(Request::get(parse_url(url).map_err(|error| RestError::Url(url.to_owned(), error))?, TIMEOUT))
}

/// A POST request with the usual timeout.
pub fn post(url: &str, content_type: &'static str, body: String) -> Result<Request, RestError> {
    let mut request = Request { method: Method::POST, body: body.into(), ..get(url)? };
    request.headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    Ok(request)
}

/// The response, whatever its status.
fn send(client: &HttpClient, request: Request) -> BoxFuture<'_, Result<Response, HttpError>> {
    Box::pin(client.send(Request { max_bytes: MAX_BYTES, ..request }))
}

/// The error for a response with an unexpected status.
fn failure(response: &Response) -> RestError {
    let message: String = String::from_utf8_lossy(&response.body).trim().chars().take(MESSAGE_LENGTH).collect();
    RestError::Status(response.status, message)
}

/// The response, if its status is OK.
pub async fn fetch(client: &HttpClient, request: Request) -> Result<Response, RestError> {
    let response = send(client, request).await?;
    if response.status == StatusCode::OK { Ok(response) } else { Err(failure(&response)) }
}

/// The JSON body of the response, if its status is OK.
pub async fn fetch_json<T: DeserializeOwned>(client: &HttpClient, request: Request) -> Result<T, RestError> {
    from_json(&fetch(client, request).await?)
}

/// The JSON body of a response, whatever its status.
pub fn from_json<T: DeserializeOwned>(response: &Response) -> Result<T, RestError> {
    serde_json::from_slice(&response.body).map_err(|error| RestError::Decode(error.into()))
}
