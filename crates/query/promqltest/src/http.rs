//! Runs scripts over HTTP.

mod shown;

use engine::EngineOptions;
use futures::FutureExt;
use futures::future::BoxFuture;
use serde_json::Value as Json;

use crate::{Backend, BackendError, LoadedSeries, MemoryBackend, QueryOutput, ServerError};
use shown::{Shown, read, shown};

/// The maximum number of steps that the API accepts.
const MAX_STEPS: i64 = 11_000;

/// A server with Prometheus' HTTP API that stores samples.
pub trait HttpServer: Send + Sync {
    /// Deletes all samples.
    fn clear(&mut self) -> BoxFuture<'_, Result<(), ServerError>>;

    /// Stores samples; they must be readable when it returns.
    fn load(&mut self, series: Vec<LoadedSeries>) -> BoxFuture<'_, Result<(), ServerError>>;

    /// The response body for a path below the server's root, whatever its status.
    fn get<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Json, ServerError>>;
}

/// A backend that sends queries to a server, and compares its responses with those of an in-memory engine.
///
/// Scripts check properties that JSON does not include, such as the schema of a histogram or the width of its zero
/// bucket. So the expectations are compared with the engine's results, and these, digit by digit, with the server's
/// response. If they differ, the query fails with an error that begins with `HTTP: `.
#[derive(Debug)]
pub struct Compared<S> {
    reference: MemoryBackend,
    server: S,
}

impl<S: HttpServer> Compared<S> {
    /// A server without series, and an engine with these options.
    pub fn new(options: EngineOptions, server: S) -> Self {
        Self { reference: MemoryBackend::new(options), server }
    }

    async fn compare(
        &self,
        expected: Result<QueryOutput, BackendError>,
        path: &str,
    ) -> Result<QueryOutput, BackendError> {
        let json = self.server.get(path).await.map_err(BackendError::Request)?;
        let found = read(&json).ok_or(BackendError::Response(json))?;
        let is_same = match (&expected, &found) {
            // The API adds the name of the invalid parameter.
            (Err(error), Shown::Error(found)) => {
                error.to_string() == found.strip_prefix("invalid parameter \"query\": ").unwrap_or(found)
            }
            (Ok(answer), found) => shown(answer) == *found,
            (Err(_), _) => false,
        };
        if !is_same {
            let expected = expected.map(|answer| shown(&answer)).map_err(|error| error.to_string());
            return Err(BackendError::Differs { found: format!("{found:?}"), expected: format!("{expected:?}") });
        }
        expected
    }
}

impl<S: HttpServer> Backend for Compared<S> {
    fn clear(&mut self) -> BoxFuture<'_, Result<(), BackendError>> {
        async {
            self.reference.clear().await?;
            self.server.clear().await.map_err(BackendError::Write)
        }
        .boxed()
    }

    fn load(&mut self, series: Vec<LoadedSeries>) -> BoxFuture<'_, Result<(), BackendError>> {
        async {
            self.reference.load(series.clone()).await?;
            self.server.load(series).await.map_err(BackendError::Write)
        }
        .boxed()
    }

    fn instant<'a>(&'a self, query: &'a str, at_ms: i64) -> BoxFuture<'a, Result<QueryOutput, BackendError>> {
        async move {
            let path = format!("/api/v1/query?query={}&time={}", encoded(query), seconds(at_ms));
            self.compare(self.reference.instant(query, at_ms).await, &path).await
        }
        .boxed()
    }

    fn range<'a>(
        &'a self,
        query: &'a str,
        start_ms: i64,
        end_ms: i64,
        step_ms: i64,
    ) -> BoxFuture<'a, Result<QueryOutput, BackendError>> {
        async move {
            let expected = self.reference.range(query, start_ms, end_ms, step_ms).await;
            if (end_ms - start_ms) / step_ms > MAX_STEPS {
                return expected;
            }
            let times = [("start", start_ms), ("end", end_ms), ("step", step_ms)];
            let times = times.map(|(name, ms)| format!("&{name}={}", seconds(ms))).concat();
            let path = format!("/api/v1/query_range?query={}{times}", encoded(query));
            self.compare(expected, &path).await
        }
        .boxed()
    }
}

fn seconds(ms: i64) -> String {
    (ms as f64 / 1000.0).to_string()
}

fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02x}")).collect()
}
