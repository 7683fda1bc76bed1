//! Requests to the APIs of clouds, which limit the rate of requests.

use std::time::Duration;

use http::header::{ACCEPT, RETRY_AFTER, USER_AGENT};
use http::{HeaderMap, HeaderValue};
use http_client::{HttpClient, HttpClientConfig, Request, Response, StatusCode};
use serde_json::Value;
use stdx::Clock;

use crate::discoverer::Context;
use crate::fetch::{failure, from_json, get, send};

/// The delay before each retry, unless the server asks for another one.
const RETRY_DELAYS: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4)];
/// If a server asks for a longer delay, the refresh fails instead.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

/// A client that retries throttled requests and temporary failures: one refresh may need hundreds of requests.
#[derive(Clone)]
pub(crate) struct CloudClient {
    client: HttpClient,
    clock: Clock,
}

impl CloudClient {
    pub(crate) fn new(client: HttpClient, clock: Clock) -> Self {
        Self { client, clock }
    }

    pub(crate) fn with_settings(settings: &HttpClientConfig, context: &Context) -> Result<Self, String> {
        Ok(Self::new(context.client(settings).map_err(|error| error.message())?, context.clock.clone()))
    }

    /// The last response, whatever its status.
    pub(crate) async fn send(&self, mut request: Request) -> Result<Response, String> {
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

    /// The body of a successful response. The error names the request, without its query.
    pub(crate) async fn json(&self, mut request: Request) -> Result<Value, String> {
        request.headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        let name = format!("{} {}{}", request.method, request.uri.host().unwrap_or_default(), request.uri.path());
        self.send(request).await.and_then(|response| decode(&response)).map_err(|why| format!("{name}: {why}"))
    }

    pub(crate) async fn get(&self, url: &str, headers: &HeaderMap) -> Result<Value, String> {
        self.json(Request { headers: headers.clone(), ..get(url)? }).await
    }
}

/// The body of a response, if its status is a success.
pub(crate) fn decode(response: &Response) -> Result<Value, String> {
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
