//! The requests of one tenant.

use std::time::Duration;

use anyhow::ensure;
use bytes::Bytes;
use futures::{TryStreamExt, stream};
use stdx::Clock;

use crate::harness::{Client, Target, Times, escaped, write_request};

const HOUR_SECONDS: i64 = 3600;
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const LOADING_REQUESTS: usize = 8;

/// A tenant with connections of its own.
pub(crate) struct Tenant {
    pub(crate) client: Client,
}

impl Tenant {
    pub(crate) fn new(url: &str, name: &str) -> anyhow::Result<Self> {
        let mut client = Client::new(url)?.with_header("x-scope-orgid", name)?;
        client.retry_pause = RETRY_PAUSE;
        Ok(Self { client })
    }

    /// Evaluates an expression over the last hour, and checks that it has a result.
    pub(crate) async fn query(&self, expression: &str) -> anyhow::Result<()> {
        let end = Clock::system().wall_ms() / 1000;
        let query = escaped(expression);
        let path = format!("/api/v1/query_range?query={query}&start={}&end={end}&step=15", end - HOUR_SECONDS);
        let body = self.client.get(&path).await?;
        let start = String::from_utf8_lossy(&body[..body.len().min(500)]);
        ensure!(start.contains("\"metric\""), "{expression} has no result: {start}");
        Ok(())
    }

    /// Stores the last hour of some nodes, with a sample each minute.
    pub(crate) async fn load(&self, nodes: usize) -> anyhow::Result<()> {
        let end_ms = Clock::system().wall_ms();
        let times = Times { start_ms: end_ms - HOUR_SECONDS * 1000, end_ms, interval_ms: 60_000 };
        let requests = (0..nodes).map(|node| write_request([&Target::node(node).scrapes(times, 0..times.count())]));
        stream::iter(requests).try_for_each_concurrent(LOADING_REQUESTS, |body| self.client.push(body)).await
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
    write_request(&targets.iter().map(|target| target.scrapes(times, ticks.clone())).collect::<Vec<_>>())
}
