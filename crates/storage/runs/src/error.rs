//! Errors of reading and changing runs.

use bucket::BucketError;
use cluster_state::wire::WireError;
use series::QueryError;
use stdx::{Classified, ErrorClass};
use transport::RpcError;
use zstd::zstd_safe;

/// Why a document can't be read.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum DocumentError {
    /// The bucket does not have it.
    #[error("it is missing")]
    Missing,
    /// It has no checksum.
    #[error("it is too short")]
    TooShort,
    /// It is damaged.
    #[error("its checksum is wrong")]
    Checksum,
    /// A later version has written it.
    #[error("its format is not supported")]
    UnknownFormat,
    /// The frame has no content size, or one above the limit.
    #[error("its size is invalid")]
    Size,
    /// The frame can't be decompressed.
    #[error("decompress it: {}", zstd_safe::get_error_name(*.0))]
    Compression(zstd_safe::ErrorCode),
    /// The frame has no valid message.
    #[error(transparent)]
    Message(#[from] prost::DecodeError),
    /// A field of the message is invalid.
    #[error(transparent)]
    Field(#[from] WireError),
    /// A manifest has an empty run.
    #[error("it lists a run without files")]
    EmptyRun,
    /// A removal has an invalid tenant.
    #[error("its tenant is invalid")]
    Tenant,
    /// The bucket has returned other bytes than it was sent.
    #[error("it differs from what was just written")]
    Differs,
}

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
        #[source]
        what: DocumentError,
    },
    /// A block or a run that was to be replaced has left the catalog.
    #[error("{0} is not in the catalog any more")]
    Gone(String),
    /// What an edit imports was imported before.
    #[error("these samples were imported before")]
    Imported,
    /// An edit imports samples into a day without raw floats, and they were not compared with its aggregates.
    #[error("the raw samples of that day were removed while these were added: try again")]
    RawGone,
    /// The new files of an edit are being deleted.
    #[error("a deletion of series has discarded the new files before they were added to the catalog: try again")]
    Abandoned,
    /// Retention may not remove anything at present.
    #[error("retention is on hold")]
    Held,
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
    Meta(#[source] RpcError),
}

impl Classified for RunsError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Bucket(error) => error.class(),
            Self::Meta(error) => error.class(),
            Self::Damaged { .. } => ErrorClass::Corrupt,
            Self::Gone(_) | Self::Imported | Self::RawGone => ErrorClass::Input,
            Self::Outdated { .. } => ErrorClass::Setup,
            Self::NotLeader | Self::Held | Self::Abandoned => ErrorClass::Unavailable,
        }
    }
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
