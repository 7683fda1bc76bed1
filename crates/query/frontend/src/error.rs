//! Why a querier does not evaluate a part of another one's query.

use proto::slice::Settings;
use series::QueryError;

/// The error of [`Queriers::send`](crate::Queriers::send), whose type depends on the network.
pub type SendError = Box<dyn std::error::Error + Send + Sync>;

/// Why there is no reply of another querier.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SharingError {
    #[error("{0}")]
    Send(#[source] SendError),
    #[error("it has lost its lease")]
    LeaseLost,
    /// The text of its [`Declined`].
    #[error("it declined: {0}")]
    Declined(String),
    #[error(transparent)]
    Decode(#[from] prost::DecodeError),
    #[error("the reply is malformed")]
    Malformed,
}

/// Why this querier declines a request.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Declined {
    #[error("it has {own:?}, not {asked:?}")]
    Settings { own: Settings, asked: Settings },
    #[error("the request is from an engine without a revision")]
    NoRevision,
    #[error("the request is for another cluster or tenant")]
    OtherOwner,
    #[error("the request has an invalid matcher")]
    InvalidMatcher,
    #[error("the request has no valid query")]
    InvalidQuery,
    #[error("the request has no valid slice")]
    InvalidSlice,
    #[error(transparent)]
    Storage(#[from] QueryError),
}
