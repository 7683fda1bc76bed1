//! Whose mistake an error is, and whether a retry can help.

use std::error::Error;

/// Whose mistake an error is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorClass {
    /// The caller's: the request or its data is invalid, or exceeds a limit.
    Input,
    /// The operator's: a setting, file, credential, certificate or permission is wrong.
    Setup,
    /// No one's: a node or another system is unreachable, overloaded or not ready.
    Unavailable,
    /// Another system's: its response is invalid.
    Protocol,
    /// The storage's: data is damaged or missing.
    Corrupt,
    /// Ringwood's.
    Bug,
}

/// An error of an operation that can fail for more than one [`ErrorClass`].
pub trait Classified: Error {
    /// Whose mistake the error is.
    fn class(&self) -> ErrorClass;

    /// Whether the same operation can succeed later, without a change by the caller or the operator.
    fn is_retryable(&self) -> bool {
        self.class() == ErrorClass::Unavailable
    }
}
