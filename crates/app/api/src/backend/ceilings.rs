//! Cost limits of queries.

use std::time::Duration;

/// The cost limits of queries: the feature `query-cost`. By default there are no limits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueryCeilings {
    /// The maximum number of series read; 0 means no limit.
    pub series: u64,
    /// The maximum number of samples read; 0 means no limit.
    pub samples: u64,
    /// The maximum duration, if it differs from the engine's timeout.
    pub duration: Option<Duration>,
    /// The usual gap between samples of a series, for estimates.
    pub scrape_interval: Duration,
}
