//! Errors of reading and changing runs.

use bucket::BucketError;
use series::QueryError;
use transport::RpcError;

/// Why runs can't be listed or changed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RunsError {
    /// A request to the bucket failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// A document is missing, damaged, or of a later version.
    #[error("{key}: {what}")]
    Damaged {
        /// Its key.
        key: String,
        /// What is wrong.
        what: String,
    },
    /// A block or a run that was to be replaced has left the catalog.
    #[error("{0} is not in the catalog any more")]
    Gone(String),
    /// What an edit imports was imported before.
    #[error("these samples were imported before")]
    Imported,
    /// An edit imports samples into a day that has only aggregates, which can't tell new samples from known ones.
    #[error("retention has removed the raw samples of that day")]
    RawGone,
    /// Meta has lost changes that the bucket has, for example because it was recovered from a replica that lagged.
    #[error(
        "the bucket has version {saved} of the catalog of runs, and meta only version {known}: run `ringwood ctl catalog rebuild`"
    )]
    Outdated {
        /// The sequence number in the bucket.
        saved: u64,
        /// The sequence number in meta.
        known: u64,
    },
    /// This node does not lead meta, or a client does not reach the leader.
    #[error("the leader of meta is not available")]
    NotLeader,
    /// Meta has not made the change, or its answer was lost.
    #[error("change the catalog: {0}")]
    Meta(RpcError),
}

impl From<RunsError> for QueryError {
    fn from(error: RunsError) -> Self {
        match error {
            RunsError::Bucket(error) => error.into(),
            RunsError::Damaged { .. } => Self::Corrupt(error.to_string()),
            _ => Self::Unavailable(error.to_string()),
        }
    }
}
