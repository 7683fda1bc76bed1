//! The requests of one tenant.

use std::time::Duration;

use anyhow::ensure;
use bench_query::data::{Fleet, Target, Times};
use bench_query::load;
use bench_query::system::escaped;
use bytes::Bytes;
use futures::{TryStreamExt, stream};
use http::{HeaderValue, Method, StatusCode};
use http_client::{HttpClient, HttpClientConfig, Request, Response};
use stdx::Clock;

const TIMEOUT: Duration = Duration::from_secs(150);
const HOUR_SECONDS: i64 = 3600;
/// The pause before a refused push is repeated, whatever the response asks for.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const LOADING_REQUESTS: usize = 8;

/// A client with connections of its own.
pub(crate) struct Client {
    http: HttpClient,
    url: String,
    tenant: HeaderValue,
}

impl Client {
    pub(crate) fn new(url: &str, tenant: &str) -> anyhow::Result<Self> {
        let http = HttpClient::new(HttpClientConfig::default(), Clock::system())?;
        Ok(Self { http, url: url.to_owned(), tenant: tenant.parse()? })
    }

    async fn send(&self, method: Method, path: &str, body: Bytes) -> anyhow::Result<Response> {
        let mut request = Request { method, body, ..Request::get(format!("{}{path}", self.url).parse()?, TIMEOUT) };
        request.headers.insert("x-scope-orgid", self.tenant.clone());
        Ok(self.http.send(request).await?)
    }

    /// Evaluates an expression over the last hour, and checks that it has a result.
    pub(crate) async fn query(&self, expression: &str) -> anyhow::Result<()> {
        let end = Clock::system().wall_ms() / 1000;
        let query = escaped(expression);
        let path = format!("/api/v1/query_range?query={query}&start={}&end={end}&step=15", end - HOUR_SECONDS);
        let Response { status, body, .. } = self.send(Method::GET, &path, Bytes::new()).await?;
        let start = String::from_utf8_lossy(&body[..body.len().min(500)]);
        ensure!(status.is_success() && start.contains("\"metric\""), "{expression}: {status} {start}");
        Ok(())
    }

    /// Sends a request of remote write. Returns false, after a pause, if it has to be repeated.
    pub(crate) async fn try_push(&self, body: Bytes) -> anyhow::Result<bool> {
        let Response { status, body, .. } = self.send(Method::POST, "/api/v1/write", body).await?;
        if [StatusCode::TOO_MANY_REQUESTS, StatusCode::SERVICE_UNAVAILABLE].contains(&status) {
            Clock::system().sleep(RETRY_PAUSE).await;
            return Ok(false);
        }
        ensure!(status.is_success(), "a push: {status} {}", String::from_utf8_lossy(&body));
        Ok(true)
    }

    pub(crate) async fn push(&self, body: Bytes) -> anyhow::Result<()> {
        while !self.try_push(body.clone()).await? {}
        Ok(())
    }

    /// Stores the last hour of some nodes, with a sample each minute.
    pub(crate) async fn load(&self, nodes: usize) -> anyhow::Result<()> {
        let end_ms = Clock::system().wall_ms();
        let times = Times { start_ms: end_ms - HOUR_SECONDS * 1000, end_ms, interval_ms: 60_000 };
        let fleet = Fleet { targets: (0..nodes).map(Target::node).collect(), times };
        let requests = fleet.targets.iter().map(|target| load::encode([&target.scrapes(times, 0..times.count())]));
        stream::iter(requests).try_for_each_concurrent(LOADING_REQUESTS, |body| self.push(body)).await
    }
}

/// A request with the current samples of some targets.
pub(crate) fn current_samples(targets: &[Target]) -> anyhow::Result<Bytes> {
    let now_ms = Clock::system().wall_ms();
    let interval_ms = 1;
    // The values are those of a tick after the loaded ones, and grow with the time.
    let tick = now_ms % 100_000_000;
    let times = Times { start_ms: now_ms - tick, end_ms: now_ms, interval_ms };
    let ticks = tick.unsigned_abs()..tick.unsigned_abs() + 1;
    load::encode(&targets.iter().map(|target| target.scrapes(times, ticks.clone())).collect::<Vec<_>>())
}
