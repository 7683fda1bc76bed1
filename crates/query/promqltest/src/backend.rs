//! The interface to the system under test.

use engine::{Annotation, InvalidQuery, Value};
use futures::future::BoxFuture;
use model::Labels;
use series::{QueryError, Samples};

/// A series with samples to load.
#[derive(Clone, Debug)]
pub struct LoadedSeries {
    /// Its labels.
    pub labels: Labels,
    /// Its samples, which are added to the existing ones.
    pub samples: Samples,
}

/// The result of a query.
#[derive(Clone, Debug)]
pub struct QueryOutput {
    /// The value.
    pub value: Value,
    /// Warnings and infos, worded as in the HTTP API.
    pub annotations: Vec<Annotation>,
}

/// The error of an [`HttpServer`](crate::HttpServer).
pub type ServerError = Box<dyn std::error::Error + Send + Sync>;

/// Why a backend has failed. Scripts compare the message with the failure that they expect.
#[derive(Debug, thiserror::Error)]
pub enum BackendError {
    /// The query is invalid.
    #[error(transparent)]
    Invalid(#[from] InvalidQuery),
    /// The evaluation has failed.
    #[error(transparent)]
    Query(#[from] QueryError),
    /// The server has not stored or deleted samples.
    #[error(transparent)]
    Write(ServerError),
    /// The server has not answered a query.
    #[error("HTTP: {0}")]
    Request(#[source] ServerError),
    /// The response is not that to a query.
    #[error("HTTP: {0}")]
    Response(serde_json::Value),
    /// The server and the engine disagree.
    #[error("HTTP: {found} instead of {expected}")]
    Differs {
        /// The result of the server.
        found: String,
        /// That of the engine.
        expected: String,
    },
}

/// A system that stores samples and evaluates queries.
pub trait Backend: Send {
    /// Deletes all samples.
    fn clear(&mut self) -> BoxFuture<'_, Result<(), BackendError>>;

    /// Stores samples; they must be readable when it returns.
    fn load(&mut self, series: Vec<LoadedSeries>) -> BoxFuture<'_, Result<(), BackendError>>;

    /// Evaluates an instant query.
    fn instant<'a>(&'a self, query: &'a str, at_ms: i64) -> BoxFuture<'a, Result<QueryOutput, BackendError>>;

    /// Evaluates a range query with a step in ms.
    fn range<'a>(
        &'a self,
        query: &'a str,
        start_ms: i64,
        end_ms: i64,
        step_ms: i64,
    ) -> BoxFuture<'a, Result<QueryOutput, BackendError>>;
}
