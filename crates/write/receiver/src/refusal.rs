//! Requests that are not accepted.

use std::time::Duration;

use stdx::{Classified, ErrorClass};

use crate::WriteError;

/// The maximum size of a request, before and after decompression.
pub const MAX_REQUEST_BYTES: usize = 32 << 20;

/// Why a request was not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The request is too large.
    #[error("{0}")]
    TooLarge(String),
    /// The same request may succeed later.
    #[error("{0}")]
    Busy(String),
    /// The tenant is above its rate for this long.
    #[error("{0}")]
    Throttled(String, Duration),
}

impl Refusal {
    /// The request is invalid, and its sender gets the message of this error.
    pub fn invalid(error: impl std::error::Error) -> Self {
        Self::Invalid(error.to_string())
    }
}

impl Classified for Refusal {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Invalid(_) | Self::TooLarge(_) => ErrorClass::Input,
            Self::Busy(_) | Self::Throttled(..) => ErrorClass::Unavailable,
        }
    }
}

impl From<WriteError> for Refusal {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Unavailable(fault) => Self::Busy(fault),
            WriteError::Throttled(fault, wait) => Self::Throttled(fault, wait),
            WriteError::Invalid(fault) => Self::Invalid(fault),
        }
    }
}
