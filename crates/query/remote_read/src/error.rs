//! Why an endpoint can't be used or read.

use std::error::Error;

use http::StatusCode;
use http::uri::InvalidUri;
use http_client::HttpError;
use series::QueryError;
use stdx::{Classified, ErrorClass};

/// An entry of `remote_read` can't be used.
#[derive(Debug, thiserror::Error)]
#[error("remote_read[{index}]: {source}")]
pub struct InvalidEndpoint {
    pub(crate) index: usize,
    pub(crate) source: SettingError,
}

impl Classified for InvalidEndpoint {
    fn class(&self) -> ErrorClass {
        ErrorClass::Setup
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingError {
    #[error("url is empty")]
    NoUrl,
    #[error("url: {0}")]
    Url(#[from] InvalidUri),
    #[error("{0}")]
    Http(#[from] HttpError),
}

/// Why an endpoint has returned no series.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    /// The query fails. After any other error it goes on without the endpoint.
    #[error(transparent)]
    Query(QueryError),
    #[error("{0}")]
    Http(#[from] HttpError),
    #[error("server returned HTTP status {status}: {body}")]
    Status { status: StatusCode, body: String },
    #[error("unsupported content type {0:?}")]
    ContentType(String),
    #[error("invalid response: a frame of {0} bytes exceeds chunked_read_limit")]
    LargeFrame(u64),
    #[error("invalid response: {0}")]
    Invalid(#[source] Box<dyn Error + Send + Sync>),
}
