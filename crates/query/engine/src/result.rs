//! Query results.

use std::sync::Arc;

use model::{Histogram, Labels};
use series::Charge;

use crate::{Annotation, Matrix, Statistics};

/// The result of a query. Its memory is charged to the query's budget until it is dropped.
#[derive(Debug)]
pub struct QueryResult {
    /// The value of the expression.
    pub value: Value,
    /// The annotations, in the order in which Prometheus collects them, without duplicates.
    pub annotations: Vec<Annotation>,
    /// The statistics of the query.
    pub statistics: Statistics,
    pub(crate) charge: Charge,
}

/// The value of an expression. Range queries always return a matrix.
#[derive(Clone, Debug)]
pub enum Value {
    /// A scalar.
    Scalar(f64),
    /// A string.
    String(String),
    /// Series with one value each, at the time of the query. They are unordered unless the outermost function sorts.
    Vector(Vec<VectorSample>),
    /// Series with values at several times, sorted by labels.
    Matrix(Matrix),
}

/// A series with one value.
#[derive(Clone, Debug)]
pub struct VectorSample {
    /// Its labels.
    pub labels: Labels,
    /// Its value.
    pub value: model::Value,
}

/// A series with values at several times. A timestamp is in at most one of the columns.
#[derive(Clone, Debug)]
pub struct MatrixSeries {
    /// Its labels.
    pub labels: Labels,
    /// Timestamps in ms and floats, ascending.
    pub floats: Vec<(i64, f64)>,
    /// Timestamps in ms and histograms, ascending.
    pub histograms: Vec<(i64, Arc<Histogram>)>,
}

impl QueryResult {
    /// The number of bytes charged to the budget.
    pub fn size_bytes(&self) -> u64 {
        self.charge.bytes()
    }
}
