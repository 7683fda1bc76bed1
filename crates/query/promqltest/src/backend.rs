//! The interface to the system under test.

use engine::{Annotation, Value};
use futures::future::BoxFuture;
use model::Labels;
use series::Samples;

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

/// A system that stores samples and evaluates queries. Errors are the messages that users see.
pub trait Backend: Send {
    /// Deletes all samples.
    fn clear(&mut self) -> BoxFuture<'_, Result<(), String>>;

    /// Stores samples; they must be readable when it returns.
    fn load(&mut self, series: Vec<LoadedSeries>) -> BoxFuture<'_, Result<(), String>>;

    /// Evaluates an instant query.
    fn instant<'a>(&'a self, query: &'a str, at_ms: i64) -> BoxFuture<'a, Result<QueryOutput, String>>;

    /// Evaluates a range query with a step in ms.
    fn range<'a>(
        &'a self,
        query: &'a str,
        start_ms: i64,
        end_ms: i64,
        step_ms: i64,
    ) -> BoxFuture<'a, Result<QueryOutput, String>>;
}
