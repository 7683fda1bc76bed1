//! The failures of a process, whose types the API does not know.

use std::error::Error;

use stdx::{Classified, ErrorClass, error_chain};

/// Why a process has not done what a route asks of it.
#[derive(Debug, thiserror::Error)]
#[error("{}", error_chain(.source.as_ref()))]
pub struct BackendError {
    class: ErrorClass,
    source: Box<dyn Error + Send + Sync>,
}

impl BackendError {
    /// Wraps an error of the process.
    pub fn new(class: ErrorClass, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self { class, source: source.into() }
    }

    /// Wraps an error that knows its class.
    pub fn of(source: impl Classified + Send + Sync + 'static) -> Self {
        Self::new(source.class(), source)
    }

    /// The roles or the configuration of the process do not allow it.
    pub fn setup(source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::new(ErrorClass::Setup, source)
    }
}

impl Classified for BackendError {
    fn class(&self) -> ErrorClass {
        self.class
    }
}
