//! A client of the HTTP API.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use http::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use http::{Method, StatusCode};
use http_client::{HttpClient, Request};
use peers::http_settings;
use serde_json::Value as Json;
use stdx::Clock;

/// The timeout of a request: a little more than the default query timeout of a server.
const LIMIT: Duration = Duration::from_secs(150);
/// The largest response.
const ANSWER_BYTES: u64 = 1 << 30;

/// A client of one server.
#[derive(Debug)]
pub(crate) struct Client {
    client: HttpClient,
    url: String,
    headers: HeaderMap,
}

impl Client {
    /// # Errors
    /// If a header or the configuration file is invalid.
    pub(crate) fn new(url: &str, headers: &[(String, String)], http_config: Option<&Path>) -> Result<Self> {
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            let wrong = || anyhow!("{name}={value} is not a valid header");
            let header = HeaderName::from_bytes(name.as_bytes()).map_err(|_| wrong())?;
            map.append(header, HeaderValue::from_str(value).map_err(|_| wrong())?);
        }
        let client = HttpClient::new(http_settings(http_config)?, Clock::system())?;
        Ok(Self { client, url: url.trim_end_matches('/').to_owned(), headers: map })
    }

    /// The JSON document at a path, for any status code.
    ///
    /// # Errors
    /// If the request fails, or the response is not JSON.
    pub(crate) async fn get(&self, path: &str) -> Result<Json> {
        self.send(Method::GET, path, Vec::new()).await
    }

    /// The JSON document at a path with query parameters, for any status code.
    ///
    /// # Errors
    /// As for [`Self::get`].
    pub(crate) async fn get_with(&self, path: &str, form: &[(&str, &str)]) -> Result<Json> {
        self.get(&format!("{path}?{}", encoded_form(form))).await
    }

    /// The JSON response to a posted form, for any status code.
    ///
    /// # Errors
    /// As for [`Self::get`].
    pub(crate) async fn post(&self, path: &str, form: &[(&str, &str)]) -> Result<Json> {
        self.send(Method::POST, path, encoded_form(form).into_bytes()).await
    }

    async fn send(&self, method: Method, path: &str, body: Vec<u8>) -> Result<Json> {
        let url = format!("{}{path}", self.url);
        let uri = url.parse().with_context(|| url.clone())?;
        let mut headers = self.headers.clone();
        if method == Method::POST {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        }
        let request =
            Request { method, headers, body: body.into(), max_bytes: ANSWER_BYTES, ..Request::get(uri, LIMIT) };
        let response = self.client.send(request).await.map_err(|error| {
            anyhow!("{}: {error}. Is the server running? Set its URL by --server or RINGWOOD_SERVER", self.url)
        })?;
        let body = response.decoded(ANSWER_BYTES).with_context(|| url.clone())?;
        serde_json::from_slice(&body).map_err(|_| not_json(&url, response.status, &body))
    }
}

fn not_json(url: &str, status: StatusCode, body: &[u8]) -> anyhow::Error {
    let text = String::from_utf8_lossy(body);
    let line = text.trim().lines().next().unwrap_or_default();
    anyhow!("{url} returned {status}: {line:?}, which is not JSON. --server must be the URL of a Prometheus HTTP API")
}

/// Encodes a form.
fn encoded_form(form: &[(&str, &str)]) -> String {
    let fields = form.iter().map(|(name, value)| format!("{}={}", percent_encoded(name), percent_encoded(value)));
    fields.collect::<Vec<_>>().join("&")
}

/// Percent-encodes a text for a path or a form.
pub(crate) fn percent_encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => encoded.push(char::from(byte)),
            _ => encoded.push_str(&format!("%{byte:02X}")),
        }
    }
    encoded
}
