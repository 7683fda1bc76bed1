//! Requests to the APIs of clouds, which limit the rate of requests.

use std::time::Duration;

use http::header::{ACCEPT, RETRY_AFTER, USER_AGENT};
use http::{HeaderMap, HeaderValue};
use serde_json::Value;
use stdx::Clock;

use super::{RestError, failure, from_json, get, send};
use crate::{HttpClient, Request, Response, StatusCode};

/// The delay before each retry, unless the server asks for another one.
const RETRY_DELAYS: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4)];
/// If a server asks for a longer delay, the call fails instead.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

/// A client that retries throttled requests and temporary failures: one list of targets may need hundreds of requests.
#[derive(Clone)]
pub struct CloudClient {
    client: HttpClient,
    clock: Clock,
}

impl CloudClient {
    /// Sends requests with `client`, and waits on `clock` before a retry.
    pub fn new(client: HttpClient, clock: Clock) -> Self {
        Self { client, clock }
    }

    /// The last response, whatever its status.
    pub async fn send(&self, mut request: Request) -> Result<Response, RestError> {
        request.headers.insert(USER_AGENT, HeaderValue::from_static(concat!("Ringwood/", env!("CARGO_PKG_VERSION"))));
        let mut delays = RETRY_DELAYS.into_iter();
        loop {
            let response = send(&self.client, request.clone()).await?;
            match delays.next().map(|usual| retry_after(&response).unwrap_or(usual)) {
                Some(delay) if is_temporary(&response) && delay <= MAX_RETRY_DELAY => self.clock.sleep(delay).await,
                _ => return Ok(response),
            }
        }
    }

    /// The response, if its status is a success.
    pub async fn fetch(&self, request: Request) -> Result<Response, RestError> {
        let response = self.send(request).await?;
        if response.status.is_success() { Ok(response) } else { Err(failure(&response)) }
    }

    /// The body of a successful response. The error names the request, without its query.
    pub async fn json(&self, mut request: Request) -> Result<Value, RestError> {
        request.headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        let name = format!("{} {}{}", request.method, request.uri.host().unwrap_or_default(), request.uri.path());
        self.send(request).await.and_then(|response| decode(&response)).map_err(|error| error.in_call(name))
    }

    /// Like [`Self::json`], for a GET request.
    pub async fn get(&self, url: &str, headers: &HeaderMap) -> Result<Value, RestError> {
        self.json(Request { headers: headers.clone(), ..get(url)? }).await
    }
}

/// The body of a response, if its status is a success.
pub fn decode(response: &Response) -> Result<Value, RestError> {
    if response.status.is_success() { from_json(response) } else { Err(failure(response)) }
}

fn is_temporary(response: &Response) -> bool {
    // AWS reports throttling as a bad request.
    let is_throttled =
        response.status == StatusCode::BAD_REQUEST && String::from_utf8_lossy(&response.body).contains("Throttling");
    is_throttled || matches!(response.status.as_u16(), 408 | 429 | 500 | 502..=504)
}

fn retry_after(response: &Response) -> Option<Duration> {
    response.headers.get(RETRY_AFTER)?.to_str().ok()?.parse().ok().map(Duration::from_secs)
}
