//! Why a request is refused.

use stdx::{Classified, ErrorClass};

/// Why a request is refused. The messages are for its sender, and have no credentials.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// The credentials are missing, wrong or expired.
    #[error("{0}")]
    Unauthenticated(String),
    /// The user may not do this.
    #[error("{0}")]
    Forbidden(String),
    /// The request has to name a tenant.
    #[error("{0}")]
    NoTenant(String),
    /// The server that verifies the credentials does not answer. The request may succeed later.
    #[error("{0}")]
    Unavailable(String),
}

impl Denial {
    pub(crate) fn unauthenticated(why: impl Into<String>) -> Self {
        Self::Unauthenticated(why.into())
    }
}

impl Classified for Denial {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Unauthenticated(_) | Self::Forbidden(_) | Self::NoTenant(_) => ErrorClass::Input,
            Self::Unavailable(_) => ErrorClass::Unavailable,
        }
    }
}
