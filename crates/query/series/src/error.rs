//! Query errors.

use std::time::Duration;

use stdx::{Classified, ErrorClass};

/// Why a query failed. `api` maps each variant to a status code.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The query timed out.
    #[error("query timed out in {during}")]
    Timeout {
        /// The phase that was interrupted.
        during: &'static str,
        /// The timeout.
        limit: Duration,
    },
    /// The client canceled the query.
    #[error("query was canceled in {during}")]
    Canceled {
        /// The phase that was interrupted.
        during: &'static str,
    },
    /// The query would hold more samples at once than allowed.
    #[error("query processing would load too many samples into memory in query execution")]
    TooManySamples,
    /// The query reads more series than allowed.
    #[error("query would load too many series into memory in query execution")]
    TooManySeries,
    /// The query reads more samples than allowed.
    #[error("query would read too many samples in query execution")]
    TooManySamplesRead,
    /// The query needs more memory than allowed.
    #[error("query needs more than its {limit_bytes} bytes of memory: {what}")]
    OverBudget {
        /// The memory limit.
        limit_bytes: u64,
        /// What exceeded the limit, such as a selector.
        what: String,
    },
    /// The queries of the process together need more memory than it has, and this is one of the largest.
    #[error("the process has too little free memory for this query: {what}; try again later, or select fewer series")]
    OutOfMemory {
        /// What needed more, such as a selector.
        what: String,
    },
    /// The query reads more from the bucket than its tenant may.
    #[error(
        "query reads more than {limit_bytes} bytes from the bucket (the tenant's limit max_bucket_bytes_per_query)"
    )]
    OverBucketLimit {
        /// The limit.
        limit_bytes: u64,
    },
    /// Data could not be read, because a shard or a block is unavailable. Retrying may help.
    #[error("{0}")]
    Unavailable(String),
    /// The data is damaged.
    #[error("{0}")]
    Corrupt(String),
    /// The evaluation failed, for example because of two series with the same labels on one side of a match. Worded as
    /// in Prometheus.
    #[error("{0}")]
    Execution(String),
}

impl QueryError {
    /// Whether a way of evaluation that needs less memory may succeed.
    pub fn is_of_memory(&self) -> bool {
        matches!(self, Self::OverBudget { .. } | Self::OutOfMemory { .. })
    }
}

impl Classified for QueryError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Timeout { .. } | Self::OutOfMemory { .. } | Self::Unavailable(_) => ErrorClass::Unavailable,
            Self::Corrupt(_) => ErrorClass::Corrupt,
            Self::Canceled { .. }
            | Self::TooManySamples
            | Self::TooManySeries
            | Self::TooManySamplesRead
            | Self::OverBudget { .. }
            | Self::OverBucketLimit { .. }
            | Self::Execution(_) => ErrorClass::Input,
        }
    }
}
