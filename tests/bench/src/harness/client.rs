//! The HTTP client.

use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use http_client::{HeaderMap, HttpClient, HttpClientConfig, Method, Request, Response, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use stdx::Clock;

use super::metrics::Metrics;

/// Longer than the query timeouts of all systems.
const TIMEOUT: Duration = Duration::from_secs(300);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// A client of one server. Clones share their connections.
#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) url: String,
    /// The pause before a refused push is repeated, whatever the response asks for.
    pub(crate) retry_pause: Duration,
    http: HttpClient,
    headers: HeaderMap,
    timeout: Duration,
}

impl Client {
    pub(crate) fn new(url: &str) -> anyhow::Result<Self> {
        let http = HttpClient::new(HttpClientConfig::default(), Clock::system())?;
        Ok(Self { url: url.to_owned(), retry_pause: RETRY_PAUSE, http, headers: HeaderMap::new(), timeout: TIMEOUT })
    }

    pub(crate) fn with_header(&self, name: &'static str, value: &str) -> anyhow::Result<Self> {
        let mut client = self.clone();
        client.headers.insert(name, value.parse()?);
        Ok(client)
    }

    pub(crate) fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// The body of a successful response.
    pub(crate) async fn send(&self, method: Method, path: &str, body: Bytes) -> anyhow::Result<Bytes> {
        self.body_of(path, self.exchange(method, path, body).await?)
    }

    pub(crate) async fn get(&self, path: &str) -> anyhow::Result<Bytes> {
        self.send(Method::GET, path, Bytes::new()).await
    }

    /// The field `data` of a successful response of Prometheus' API.
    pub(crate) async fn data(&self, path: &str) -> anyhow::Result<Value> {
        let mut answer: Value = serde_json::from_slice(&self.get(path).await?)?;
        ensure!(answer["status"] == "success", "{}{path}: the answer is {answer}", self.url);
        Ok(answer["data"].take())
    }

    /// The only value in the result of an instant query at the present time; 0 if there is none.
    pub(crate) async fn number(&self, query: &str) -> anyhow::Result<f64> {
        only_value(&self.data(&format!("/api/v1/query?query={}", escaped(query))).await?)
    }

    /// Like [`Self::number`], at the last whole second up to a time.
    pub(crate) async fn number_at(&self, query: &str, time_ms: i64) -> anyhow::Result<f64> {
        only_value(&self.data(&format!("/api/v1/query?query={}&time={}", escaped(query), time_ms / 1000)).await?)
    }

    pub(crate) async fn metrics(&self) -> anyhow::Result<Metrics> {
        Ok(Metrics(String::from_utf8(self.get("/metrics").await?.into())?))
    }

    /// The state of a cluster, as in `ringwood ctl status`.
    pub(crate) async fn cluster_status(&self) -> anyhow::Result<Value> {
        self.data("/api/v1/status/cluster").await
    }

    /// Sends a request of remote write 1.0, and repeats it while the server is unavailable or limits the rate.
    pub(crate) async fn push(&self, body: Bytes) -> anyhow::Result<()> {
        const PATH: &str = "/api/v1/write";
        let client = self.with_header("content-type", "application/x-protobuf")?;
        let client = client.with_header("content-encoding", "snappy")?;
        let clock = Clock::system();
        let deadline = clock.now() + self.timeout;
        loop {
            let response = client.exchange(Method::POST, PATH, body.clone()).await?;
            let is_refused = matches!(response.status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE);
            if !is_refused || clock.now() > deadline {
                return self.body_of(PATH, response).map(drop);
            }
            clock.sleep(self.retry_pause).await;
        }
    }

    async fn exchange(&self, method: Method, path: &str, body: Bytes) -> anyhow::Result<Response> {
        let url = format!("{}{path}", self.url);
        let request =
            Request { method, body, headers: self.headers.clone(), ..Request::get(url.parse()?, self.timeout) };
        Box::pin(self.http.send(request)).await.context(url)
    }

    fn body_of(&self, path: &str, response: Response) -> anyhow::Result<Bytes> {
        let Response { status, body, .. } = response;
        ensure!(status.is_success(), "{}{path}: {status}: {}", self.url, String::from_utf8_lossy(&body));
        Ok(body)
    }
}

/// Escapes a URL parameter.
pub(crate) fn escaped(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

fn only_value(data: &Value) -> anyhow::Result<f64> {
    Ok(data["result"][0]["value"][1].as_str().unwrap_or("0").parse()?)
}
