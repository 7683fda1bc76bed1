//! Converts errors to gRPC statuses and back, in one place.

use std::error::Error;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use model::NodeId;
use stdx::{Classified, Clock, ErrorClass};
use tonic::metadata::MetadataValue;
use tonic::{Code, Response, Status};

use crate::tls::failure;

/// How a caller should react to an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// Never retry: the request can't succeed.
    Rejected,
    /// Retry on another node, or later.
    Unavailable,
    /// Retry at the leader, if it is known.
    NotLeader(Option<NodeId>),
    /// The request may have been carried out. Retry only if it is idempotent.
    Unknown,
    /// The data of this replica is damaged. Ask another one.
    Corrupt,
    /// A bug in Ringwood.
    Bug,
}

/// An error that is sent or was received over gRPC. Errors are equal if their kinds and messages are.
#[derive(Clone, Debug)]
pub struct RpcError {
    /// How to react to it.
    pub kind: ErrorKind,
    /// The description.
    pub message: String,
    /// The status that it was made from, which has the cause of a failed connection.
    status: Option<Arc<Status>>,
}

/// Metadata that names the leader, on a status of [`ErrorKind::NotLeader`].
const LEADER: &str = "ringwood-leader";
/// Metadata that distinguishes kinds with the same code.
const KIND: &str = "ringwood-kind";

impl RpcError {
    /// An error of this kind.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), status: None }
    }

    /// Whether the two sides reach each other, but their certificates or clusters do not match.
    pub fn is_mismatch(&self) -> bool {
        self.class() == ErrorClass::Setup || self.is_misaddressed()
    }

    /// Whether the server is another node than the request names, or belongs to another cluster.
    pub fn is_misaddressed(&self) -> bool {
        self.status.as_deref().is_some_and(|it| it.code() == Code::FailedPrecondition)
    }

    /// Whether TLS has failed: one side has refused the certificate of the other, or has none.
    fn is_of_tls(&self) -> bool {
        failure::cause(self).is_some()
    }
}

impl fmt::Display for RpcError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl Error for RpcError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.status.as_deref()?.source()
    }
}

impl PartialEq for RpcError {
    fn eq(&self, other: &Self) -> bool {
        self.kind == other.kind && self.message == other.message
    }
}

impl Eq for RpcError {}

impl Classified for RpcError {
    /// A call of [`ErrorKind::Unknown`] that is retryable must also be idempotent to be repeated.
    fn class(&self) -> ErrorClass {
        let code = self.status.as_deref().map(Status::code);
        if matches!(code, Some(Code::PermissionDenied | Code::Unauthenticated)) || self.is_of_tls() {
            return ErrorClass::Setup;
        }
        match self.kind {
            ErrorKind::Rejected => ErrorClass::Input,
            ErrorKind::Unavailable | ErrorKind::NotLeader(_) | ErrorKind::Unknown => ErrorClass::Unavailable,
            ErrorKind::Corrupt => ErrorClass::Corrupt,
            ErrorKind::Bug => ErrorClass::Bug,
        }
    }
}

impl From<RpcError> for Status {
    fn from(error: RpcError) -> Self {
        let (code, kind) = match error.kind {
            ErrorKind::Rejected => (Code::InvalidArgument, "rejected"),
            ErrorKind::Unavailable => (Code::Unavailable, "unavailable"),
            ErrorKind::NotLeader(_) => (Code::Unavailable, "not-leader"),
            ErrorKind::Unknown => (Code::Unknown, "unknown"),
            ErrorKind::Corrupt => (Code::DataLoss, "corrupt"),
            ErrorKind::Bug => (Code::Internal, "bug"),
        };
        let mut status = Self::new(code, error.message);
        status.metadata_mut().insert(KIND, MetadataValue::from_static(kind));
        if let ErrorKind::NotLeader(Some(leader)) = error.kind {
            status.metadata_mut().insert(LEADER, MetadataValue::from(leader.0));
        }
        status
    }
}

impl From<Status> for RpcError {
    /// A status that no Ringwood server produced (a broken connection, a deadline) leaves the outcome open.
    fn from(status: Status) -> Self {
        let said = status.metadata().get(KIND).and_then(|kind| kind.to_str().ok());
        let leader = || {
            let leader = status.metadata().get(LEADER)?.to_str().ok()?.parse().ok()?;
            Some(NodeId(leader))
        };
        let kind = match (said, status.code()) {
            (Some("rejected"), _) => ErrorKind::Rejected,
            (Some("unavailable"), _) => ErrorKind::Unavailable,
            (Some("not-leader"), _) => ErrorKind::NotLeader(leader()),
            (Some("corrupt"), _) => ErrorKind::Corrupt,
            (Some("bug"), _) => ErrorKind::Bug,
            (Some(_), _) => ErrorKind::Unknown,
            (None, Code::ResourceExhausted | Code::Unimplemented | Code::FailedPrecondition) => ErrorKind::Unavailable,
            (None, _) => ErrorKind::Unknown,
        };
        // tonic gives this code to the HTTP/2 error INADEQUATE_SECURITY. A status that a server has sent has no source.
        let needs_tls = status.code() == Code::PermissionDenied && status.source().is_some();
        let message = match failure::distrust(&status) {
            Some(cause) => format!("{}: {cause}", status.message()),
            None if needs_tls => "the server requires TLS".to_owned(),
            None => status.message().to_owned(),
        };
        Self { kind, message, status: Some(Arc::new(status)) }
    }
}

/// Waits for the reply to a call, for at most `limit`.
///
/// # Errors
/// The error of the server; [`ErrorKind::Unknown`] after `limit`, since the call may have been carried out.
pub fn deadline<T>(
    clock: &Clock,
    limit: Duration,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> impl Future<Output = Result<T, RpcError>> {
    // A call takes kilobytes, which each future around it would hold and copy again.
    let call = Box::pin(call);
    async move {
        match clock.timeout(limit, call).await {
            Some(reply) => Ok(reply?.into_inner()),
            None => Err(RpcError::new(ErrorKind::Unknown, format!("no reply within {limit:?}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_round_trip_through_statuses() {
        for kind in [
            ErrorKind::Rejected,
            ErrorKind::Unavailable,
            ErrorKind::NotLeader(None),
            ErrorKind::NotLeader(Some(NodeId(7))),
            ErrorKind::Unknown,
            ErrorKind::Corrupt,
            ErrorKind::Bug,
        ] {
            let error = RpcError::new(kind, "it broke");
            assert_eq!(RpcError::from(Status::from(error.clone())), error);
        }
    }

    #[test]
    fn a_broken_connection_means_an_unknown_outcome() {
        let broken = RpcError::from(Status::new(Code::Unavailable, "connection reset"));
        assert_eq!(broken.kind, ErrorKind::Unknown);
        assert!(broken.is_retryable());
    }

    #[test]
    fn a_refused_permission_is_no_outage() {
        assert_eq!(RpcError::from(Status::permission_denied("not this role")).class(), ErrorClass::Setup);
    }
}
