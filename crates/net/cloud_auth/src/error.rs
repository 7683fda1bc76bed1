//! Why there are no credentials.

use std::io;

use http_client::rest::RestError;
use http_client::{HttpError, causes, is_tls_refusal};
use stdx::{Classified, ErrorClass};

/// Why there are no credentials, or why a request cannot be signed with them.
#[derive(Debug, thiserror::Error)]
pub enum AuthError {
    /// This variable or setting is missing.
    #[error("{0} is not set")]
    Unset(&'static str),
    /// The region of AWS is unknown.
    #[error("neither region nor the environment variable AWS_REGION is set")]
    NoRegion,
    /// This variable selects this unsupported kind of authentication.
    #[error("{0} is set, but authentication with {1} is not supported")]
    UnsupportedMethod(&'static str, &'static str),
    /// `AZURE_TOKEN_CREDENTIALS` has this unsupported value.
    #[error("AZURE_TOKEN_CREDENTIALS={0} is not supported")]
    UnsupportedSelection(String),
    /// A credentials file of Google has this unsupported type.
    #[error("credentials of type {0:?} are not supported")]
    UnsupportedAccount(String),
    /// An external account of Google has this unsupported field.
    #[error("an external account with {0} is not supported")]
    UnsupportedField(&'static str),
    /// An external account does not say where its subject token is.
    #[error("credential_source has neither a file nor a url")]
    NoSubjectSource,
    /// The source of an external account lacks this field.
    #[error("credential_source has no field {0:?}")]
    NoSubjectField(String),
    /// This file cannot be read.
    #[error("read {0}: {1}")]
    Read(String, #[source] io::Error),
    /// This file or field is malformed.
    #[error("{0}: {1}")]
    Malformed(String, #[source] Box<dyn std::error::Error + Send + Sync>),
    /// This file lacks the keys of this profile.
    #[error("{0} has no keys for the profile {1}")]
    NoProfile(String, String),
    /// This file lacks this kind of object.
    #[error("{0} has no {1} in PEM format: `openssl pkcs12 -nodes` converts a PFX file")]
    NoPem(String, &'static str),
    /// This file or field has no key that can sign an assertion.
    #[error("{0} is no RSA key of at least 2048 bits in PEM format")]
    NoRsaKey(String, #[source] jsonwebtoken::errors::Error),
    /// The system has no random numbers for the ID of an assertion.
    #[error("make the ID of an assertion: {0}")]
    Random(#[from] rustls::Error),
    /// A part of a signature is invalid in a header.
    #[error("the access key, the token, the service or the region has a control character")]
    ControlCharacter,
    /// The settings of a request are invalid.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The call of a token service failed.
    #[error(transparent)]
    Service(#[from] RestError),
    /// A login of `object_store` failed.
    #[error(transparent)]
    Library(#[from] object_store::Error),
    /// This step of a login failed.
    #[error("{0}: {1}")]
    Step(String, #[source] Box<Self>),
}

impl AuthError {
    pub(crate) fn in_step(self, step: &str) -> Self {
        Self::Step(step.to_owned(), Box::new(self))
    }
}

impl Classified for AuthError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Http(error) => error.class(),
            Self::Service(error) => error.class(),
            Self::Step(_, error) => error.class(),
            Self::Library(error) if is_unanswered(error) => ErrorClass::Unavailable,
            _ => ErrorClass::Setup,
        }
    }
}

/// Whether a token service is unreachable. `object_store` does not expose the status of a response.
fn is_unanswered(error: &object_store::Error) -> bool {
    causes(error).any(|cause| cause.is::<object_store::client::HttpError>()) && !is_tls_refusal(error)
}
