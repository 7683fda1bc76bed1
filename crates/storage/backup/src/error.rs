//! Why a backup can't be made, read or restored.

use std::io;

use bucket::BucketError;
use compactor::{DestinationError, MergeError};
use read_back::ReadBackError;
use runs::RunsError;
use series::QueryError;
use shared_state::StateError;
use stdx::{Classified, ErrorClass};
use transport::RpcError;

use crate::DocumentError;

/// Why a backup can't be made, read or restored.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// A request to a bucket has failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// A file that is to be copied does not exist.
    #[error("{0} is missing")]
    Missing(String),
    /// A document is too large, damaged, or of a later version.
    #[error("{place}: {source}")]
    Document {
        /// The bucket and the key.
        place: String,
        /// What is wrong.
        source: DocumentError,
    },
    /// An object has other bytes than expected.
    #[error("{place}: {what}")]
    Damaged {
        /// The bucket and the key.
        place: String,
        /// What is wrong.
        what: String,
    },
    /// Runs can't be listed or added.
    #[error(transparent)]
    Runs(#[from] RunsError),
    /// Recent samples can't be read.
    #[error("read recent samples: {0}")]
    Read(#[from] QueryError),
    /// The samples of the backup can't be compared with those of the cluster.
    #[error("compare the backup with the cluster: {0}")]
    Compare(#[from] ReadBackError),
    /// Runs or aggregates can't be added.
    #[error(transparent)]
    Destination(#[from] DestinationError),
    /// Samples can't be written.
    #[error("write samples: {0}")]
    Write(#[from] MergeError),
    /// Meta does not answer, or refuses a change.
    #[error("ask meta: {0}")]
    Meta(#[from] RpcError),
    /// A setting can't be read or written.
    #[error("copy the settings: {0}")]
    Settings(#[from] StateError),
    /// The scratch folder can't be written.
    #[error("write to the scratch folder: {0}")]
    Scratch(#[from] io::Error),
    /// It is not known which tenants have recent samples.
    #[error("a shard has no leader that reports to meta: see `ringwood ctl status`")]
    NoLeader,
    /// Each attempt was outdated before it ended.
    #[error(
        "deletions or compaction have outdated {0} attempts in a row: try again when fewer deletions are under way"
    )]
    Outdated(usize),
    /// Another process deletes files of the repository.
    #[error("another process prunes {0}: try again later. The lock of a killed one expires after 10 minutes")]
    Locked(String),
}

impl BackupError {
    /// Whether a file is missing or damaged.
    pub(crate) fn is_of_file(&self) -> bool {
        matches!(self, Self::Missing(_) | Self::Damaged { .. })
    }
}

impl Classified for BackupError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Bucket(error) => error.class(),
            Self::Runs(error) => error.class(),
            Self::Read(error) => error.class(),
            Self::Compare(error) => error.class(),
            Self::Destination(error) => error.class(),
            Self::Write(error) => error.class(),
            Self::Meta(error) => error.class(),
            Self::Settings(error) => error.class(),
            Self::Missing(_) | Self::Document { .. } | Self::Damaged { .. } => ErrorClass::Corrupt,
            Self::Scratch(_) => ErrorClass::Setup,
            Self::NoLeader | Self::Outdated(_) | Self::Locked(_) => ErrorClass::Unavailable,
        }
    }
}
