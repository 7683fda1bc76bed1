//! The errors of bucket operations.

use std::sync::Arc;
use std::time::Duration;

use block::MetaError;
use series::QueryError;

use crate::response;

/// An operation on a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    /// Opening the bucket.
    Open,
    /// Creating a small object, if it does not exist.
    Create,
    /// Uploading a large object whose key contains a hash of its content.
    Upload,
    /// Reading an object or a part of one.
    Read,
    /// Reading the size of an object.
    Head,
    /// Listing objects.
    List,
    /// Deleting an object.
    Delete,
}

impl Operation {
    /// The name in messages and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Create => "create",
            Self::Upload => "upload",
            Self::Read => "read",
            Self::Head => "head",
            Self::List => "list",
            Self::Delete => "delete",
        }
    }
}

/// The kind of an error, by what a caller should do about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorKind {
    /// There is no such object.
    NotFound,
    /// There is an object with this key but other contents.
    AlreadyExists,
    /// The operation failed after several retries. A write may have been applied or not; repeating it later is safe.
    Unavailable,
    /// The store rejects the operation, because of credentials, permissions, an invalid key or an invalid setting.
    Rejected,
    /// The contents of the object are wrong.
    Corrupt,
}

impl ErrorKind {
    /// The name in messages and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotFound => "not found",
            Self::AlreadyExists => "already exists",
            Self::Unavailable => "unavailable",
            Self::Rejected => "rejected",
            Self::Corrupt => "corrupt",
        }
    }
}

/// Why an operation on a bucket failed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{} {key:?} in {url}: {}: {cause}", .operation.as_str(), .kind.as_str())]
pub struct BucketError {
    kind: ErrorKind,
    operation: Operation,
    url: Arc<str>,
    key: String,
    cause: Arc<Failure>,
}

impl BucketError {
    pub(crate) fn new(url: &Arc<str>, operation: Operation, key: &str, failure: Failure) -> Self {
        let url = url.clone();
        let key = key.to_owned();
        Self { kind: failure.kind(), operation, url, key, cause: Arc::new(failure) }
    }

    /// The kind of the error.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// An operation on a bucket.
    pub fn operation(&self) -> Operation {
        self.operation
    }

    /// The cause, with the message of the store if it responded.
    pub(crate) fn cause(&self) -> String {
        self.cause.to_string()
    }

    /// The key of the object or directory.
    pub fn key(&self) -> &str {
        &self.key
    }
}

/// A query needs the object, so a missing one is as bad as an unavailable store.
impl From<BucketError> for QueryError {
    fn from(error: BucketError) -> Self {
        match error.kind {
            ErrorKind::Corrupt => Self::Corrupt(error.to_string()),
            _ => Self::Unavailable(error.to_string()),
        }
    }
}

/// Why one attempt failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error("{}", response::error_message(.0))]
    Store(#[from] object_store::Error),
    #[error("the store did not complete the multipart upload: {0}")]
    Incomplete(String),
    #[error("the object exists")]
    Exists,
    #[error("timed out after {0:?}")]
    TimedOut(Duration),
    #[error("the response has {found} bytes instead of {expected}")]
    Short { found: u64, expected: u64 },
    #[error("injected fault: {0}")]
    Injected(&'static str),
    #[error("the key is empty or has an empty part")]
    Key,
    #[error("the store is inconsistent: the object exists when it is created, but not when it is read")]
    Vanished,
    #[error("the object has {found} bytes, which exceeds the limit of {limit}")]
    TooLarge { found: u64, limit: u64 },
    #[error("{0}")]
    Setting(String),
    #[error("the object has other contents")]
    OtherBytes,
    #[error("the object has {found} bytes, not {expected}")]
    Size { found: u64, expected: u64 },
    #[error("the object hashes to {found:032x}, not {expected:032x}")]
    Hash { found: u128, expected: u128 },
    #[error(transparent)]
    Meta(#[from] MetaError),
    #[error("{0}")]
    Contents(String),
}

impl Failure {
    fn kind(&self) -> ErrorKind {
        use object_store::Error;
        match self {
            Self::Store(error @ Error::NotFound { .. }) if !response::is_about_bucket(error) => ErrorKind::NotFound,
            Self::Store(Error::AlreadyExists { .. } | Error::Precondition { .. }) | Self::OtherBytes | Self::Exists => {
                ErrorKind::AlreadyExists
            }
            Self::Store(
                Error::NotFound { .. }
                | Error::InvalidPath { .. }
                | Error::NotSupported { .. }
                | Error::NotImplemented { .. }
                | Error::PermissionDenied { .. }
                | Error::Unauthenticated { .. }
                | Error::UnknownConfigurationKey { .. },
            )
            | Self::Setting(_)
            | Self::Key
            | Self::TooLarge { .. } => ErrorKind::Rejected,
            Self::Store(error) if response::is_refusal(error) => ErrorKind::Rejected,
            Self::Store(_)
            | Self::Incomplete(_)
            | Self::TimedOut(_)
            | Self::Short { .. }
            | Self::Injected(_)
            | Self::Vanished => ErrorKind::Unavailable,
            Self::Size { .. } | Self::Hash { .. } | Self::Meta(_) | Self::Contents(_) => ErrorKind::Corrupt,
        }
    }
}
