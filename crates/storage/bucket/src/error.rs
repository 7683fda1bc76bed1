//! The errors of bucket operations.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use block::MetaError;
use series::QueryError;
use stdx::{Classified, ErrorClass};

use crate::{Denial, response};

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
    /// The store rejects the operation, because of credentials, a certificate, permissions, an invalid key or an invalid setting.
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
    #[source]
    cause: Arc<Failure>,
}

impl BucketError {
    pub(crate) fn new(url: &Arc<str>, operation: Operation, key: &str, failure: Failure) -> Self {
        Self {
            kind: failure.kind(operation),
            operation,
            url: url.clone(),
            key: key.to_owned(),
            cause: Arc::new(failure),
        }
    }

    /// The same failure of the store, as the error of another key.
    pub(crate) fn with_key(self, key: &str) -> Self {
        Self { key: key.to_owned(), ..self }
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

    /// Whether the store has seen the request and rejected it, unlike after a refused certificate or login.
    pub(crate) fn is_rejected_by_store(&self) -> bool {
        self.kind == ErrorKind::Rejected
            && !matches!(&*self.cause, Failure::Denied(_))
            && !matches!(&*self.cause, Failure::Store(error) if response::is_misconfigured(error))
    }

    /// Whether one side of the connection has refused the certificate of the other.
    pub(crate) fn is_refused_certificate(&self) -> bool {
        matches!(&*self.cause, Failure::Store(error) if http_client::is_tls_refusal(error))
    }

    /// Whether the store has no room, which seconds of retries do not change.
    pub fn is_full(&self) -> bool {
        matches!(&*self.cause, Failure::Store(error) if response::is_full(error))
    }

    /// The key of the object or directory.
    pub fn key(&self) -> &str {
        &self.key
    }
}

impl Classified for BucketError {
    fn class(&self) -> ErrorClass {
        match self.kind {
            ErrorKind::Unavailable => ErrorClass::Unavailable,
            ErrorKind::NotFound | ErrorKind::Corrupt => ErrorClass::Corrupt,
            ErrorKind::AlreadyExists => ErrorClass::Input,
            ErrorKind::Rejected => match *self.cause {
                Failure::Key | Failure::TooLarge { .. } | Failure::Store(object_store::Error::InvalidPath { .. }) => {
                    ErrorClass::Input
                }
                _ => ErrorClass::Setup,
            },
        }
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
    /// The chain of sources ends here, because the errors of `object_store` would repeat the response as raw XML.
    #[error("{}", response::error_message(.0))]
    Store(object_store::Error),
    #[error("the store did not complete the multipart upload: {0}")]
    Incomplete(String),
    #[error(transparent)]
    Denied(Denial),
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
    #[error("{0:?} is not a URL")]
    Url(String),
    #[error("unsupported scheme {0:?}")]
    Scheme(String),
    #[error("the URL has credentials: give them as settings of the bucket or in environment variables instead")]
    CredentialsInUrl,
    /// The error leaves out the value, which may have a password or a signature.
    #[error(
        "the endpoint in the setting {setting}, or in its environment variable, is not a URL with a scheme: write it as \
         https://HOST:PORT, or as http://HOST:PORT for a store without TLS"
    )]
    Endpoint { setting: String },
    #[error("unknown setting {0:?}")]
    UnknownSetting(String),
    #[error("folder {0:?}: {1}")]
    Folder(PathBuf, #[source] io::Error),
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

impl From<object_store::Error> for Failure {
    fn from(error: object_store::Error) -> Self {
        Self::Store(error)
    }
}

impl Failure {
    fn kind(&self, operation: Operation) -> ErrorKind {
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
            | Self::Url(_)
            | Self::Scheme(_)
            | Self::CredentialsInUrl
            | Self::Endpoint { .. }
            | Self::UnknownSetting(_)
            | Self::Folder(..)
            | Self::Key
            | Self::TooLarge { .. } => ErrorKind::Rejected,
            Self::Denied(Denial::Refused(_)) => ErrorKind::Rejected,
            Self::Denied(Denial::Unknown(_)) => ErrorKind::Unavailable,
            Self::Store(error) if response::is_refusal(error) || response::is_misconfigured(error) => {
                ErrorKind::Rejected
            }
            Self::Store(error) if response::is_unsupported_by_file_system(error) => ErrorKind::Rejected,
            Self::Store(error) if operation == Operation::Delete && response::is_denied_deletion(error) => {
                ErrorKind::Rejected
            }
            // Opening sends no request.
            Self::Store(_) if operation == Operation::Open => ErrorKind::Rejected,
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

#[cfg(test)]
mod tests {
    use object_store::client::{HttpError, HttpErrorKind};
    use stdx::{Clock, Rng};
    use telemetry::Registry;

    use super::*;
    use crate::{Bucket, BucketConfig};

    fn failed(operation: Operation, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> BucketError {
        let error = object_store::Error::Generic { store: "S3", source: source.into() };
        BucketError::new(&"s3://a".into(), operation, "k", error.into())
    }

    #[test]
    fn a_denied_deletion_is_no_outage() {
        for (text, class) in [
            ("DeleteObjects request failed for key k: Access Denied (code: AccessDenied)", ErrorClass::Setup),
            ("DeleteObjects request failed for key k: Try again (code: InternalError)", ErrorClass::Unavailable),
            ("Bulk delete request failed for key k: Forbidden (code: 403)", ErrorClass::Setup),
            ("Bulk delete request failed for key k: Busy (code: 503)", ErrorClass::Unavailable),
        ] {
            assert_eq!(failed(Operation::Delete, text).class(), class, "{text}");
        }
        assert_eq!(
            failed(Operation::Delete, io::Error::from(io::ErrorKind::PermissionDenied)).class(),
            ErrorClass::Setup
        );
    }

    #[test]
    fn a_file_system_without_hard_links_rejects_a_conditional_write() {
        use rustix::io::Errno;
        for (code, is_rejected) in [(Errno::OPNOTSUPP, true), (Errno::PERM, true), (Errno::IO, false)] {
            assert_eq!(failed(Operation::Upload, io::Error::from(code)).is_rejected_by_store(), is_rejected, "{code}");
        }
    }

    #[test]
    fn a_refused_certificate_is_no_outage() {
        let connect = |cause: io::Error| failed(Operation::Create, HttpError::new(HttpErrorKind::Connect, cause));
        let expired =
            connect(io::Error::other(io::Error::other(rustls::Error::from(rustls::CertificateError::Expired))));
        assert_eq!(expired.class(), ErrorClass::Setup);
        assert!(!expired.is_rejected_by_store());
        assert!(connect(io::ErrorKind::ConnectionRefused.into()).is_retryable());
    }

    #[tokio::test(start_paused = true)]
    async fn a_refused_certificate_is_retried_for_a_short_time() {
        let clock = Clock::system();
        let config = BucketConfig::new("memory://");
        let bucket = Bucket::open(config, clock.clone(), &Rng::from_seed(1), &Registry::new()).unwrap();
        let refused_for = async |seconds| {
            let end = clock.now() + Duration::from_secs(seconds);
            let attempt = async |_, _| {
                let cause = io::Error::other(rustls::Error::from(rustls::CertificateError::Expired));
                let source = HttpError::new(HttpErrorKind::Connect, cause).into();
                if clock.now() < end {
                    Err(object_store::Error::Generic { store: "S3", source }.into())
                } else {
                    Ok(())
                }
            };
            bucket.run(Operation::Read, "k", bucket.timeouts(), attempt).await.map_err(|error| error.class())
        };
        assert_eq!(refused_for(15).await, Ok(()));
        assert_eq!(refused_for(31).await, Err(ErrorClass::Setup));
    }
}
