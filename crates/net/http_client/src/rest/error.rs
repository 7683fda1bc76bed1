//! Why a call of an API failed.

use std::error::Error;

use http::StatusCode;
use http::uri::InvalidUri;
use stdx::{Classified, ErrorClass};

use crate::{HttpError, class_of_status};

/// Why a call of an API failed.
#[derive(Debug, thiserror::Error)]
pub enum RestError {
    /// This URL is invalid.
    #[error("parse URL {0:?}: {1}")]
    Url(String, #[source] InvalidUri),
    /// The value for this header is invalid.
    #[error("the value for the header {0} is invalid")]
    Header(&'static str),
    /// There is no response.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The response has an unexpected status, and a body that begins with this text.
    #[error("server returned HTTP status {0}: {1}")]
    Status(StatusCode, String),
    /// The body of the response is malformed.
    #[error("decode response: {0}")]
    Decode(#[source] Box<dyn Error + Send + Sync>),
    /// The response lacks this field or header.
    #[error("the response has no {0}")]
    Missing(&'static str),
    /// The response has no list at this path.
    #[error("the response has no list {0:?}")]
    NoList(String),
    /// The call with this name failed.
    #[error("{0}: {1}")]
    Call(String, #[source] Box<Self>),
}

impl RestError {
    /// Adds the name of the call that failed.
    pub fn in_call(self, name: impl Into<String>) -> Self {
        Self::Call(name.into(), Box::new(self))
    }
}

impl Classified for RestError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Url(..) | Self::Header(_) => ErrorClass::Setup,
            Self::Http(error) => error.class(),
            Self::Status(status, _) => class_of_status(*status),
            Self::Decode(_) | Self::Missing(_) | Self::NoList(_) => ErrorClass::Protocol,
            Self::Call(_, error) => error.class(),
        }
    }
}
