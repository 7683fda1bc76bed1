//! Query statistics.

use std::time::Duration;

/// The statistics of a query. Samples are counted as Prometheus counts them: a histogram as its size divided by that of
/// a float.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Statistics {
    /// The durations.
    pub timings: Timings,
    /// The samples in all windows of all steps.
    pub queryable_samples: u64,
    /// The samples that were read: each window counts only those that are in no earlier window.
    pub samples_read: u64,
    /// The number of series read, counted once per selector.
    pub series_touched: u64,
    /// The peak number of samples that Prometheus would have held at once.
    pub peak_samples: u64,
    /// [`Self::queryable_samples`] by step: timestamps in ms and counts.
    pub queryable_samples_by_step: Vec<(i64, u64)>,
    /// [`Self::samples_read`] by step.
    pub samples_read_by_step: Vec<(i64, u64)>,
}

/// The durations of a query's phases, named as in the HTTP API.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timings {
    /// Preparation, evaluation and sorting.
    pub eval_total: Duration,
    /// Sorting the result.
    pub result_sort: Duration,
    /// Planning.
    pub query_preparation: Duration,
    /// Reading and evaluating, which are interleaved.
    pub inner_eval: Duration,
    /// Waiting in the queue. The engine has no queue: a caller that has one adds the time here and to `exec_total`.
    pub exec_queue: Duration,
    /// The total.
    pub exec_total: Duration,
}
