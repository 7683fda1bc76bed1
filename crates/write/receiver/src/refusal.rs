//! Requests that are not accepted.

use std::time::Duration;

use series::Charge;
use stdx::{Classified, ErrorClass};

use crate::WriteError;
use crate::footprint::{Shape, footprint};

/// The maximum size of a request, before and after decompression.
pub const MAX_REQUEST_BYTES: usize = 32 << 20;
/// The maximum memory that a request may take once it is decoded.
pub(crate) const MAX_MEMORY_BYTES: u64 = 256 << 20;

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

/// Charges the memory of a message and of its decoded form.
///
/// # Errors
/// If it is too much, always or at the moment.
pub(crate) fn charge_message(charge: &mut Charge, message: &[u8], shape: &Shape) -> Result<(), Refusal> {
    charge_memory(charge, message.len() as u64 + footprint(message, shape))
}

/// Charges the memory of a request.
///
/// # Errors
/// If it is too much, always or at the moment.
pub(crate) fn charge_memory(charge: &mut Charge, needed: u64) -> Result<(), Refusal> {
    check_memory(needed)?;
    let busy = |_| Refusal::Busy("too many requests with samples are being received".to_owned());
    charge.grow(needed, String::new).map_err(busy)
}

/// Checks the memory of a request against the limit for one request.
///
/// # Errors
/// If the request needs more.
pub(crate) fn check_memory(needed: u64) -> Result<(), Refusal> {
    if needed > MAX_MEMORY_BYTES {
        let fault = format!("the request needs {needed} bytes of memory, {MAX_MEMORY_BYTES} are allowed");
        return Err(Refusal::TooLarge(format!("{fault}: send fewer series at a time")));
    }
    Ok(())
}
