//! Why the web configuration can't be used.

use std::error::Error;
use std::io;
use std::path::PathBuf;

use rustls::server::VerifierBuilderError;
use stdx::{Classified, ErrorClass};

/// Why the web configuration can't be used.
#[derive(Debug, thiserror::Error)]
pub enum InvalidWebConfig {
    /// The file at this path can't be read.
    #[error("read {0}: {1}")]
    Read(PathBuf, #[source] io::Error),
    /// The file has mistakes.
    #[error(transparent)]
    File(#[from] config::Errors),
    /// A setting names a file with certificates or a key, which can't be read.
    #[error("failed to read {0} ({1}): {2}")]
    ReadPem(&'static str, PathBuf, #[source] io::Error),
    /// The certificate or the key of the server is invalid.
    #[error("failed to load X509KeyPair: {0}")]
    KeyPair(#[source] Box<dyn Error + Send + Sync>),
    /// The authorities of clients are invalid.
    #[error("client_ca_file: {0}")]
    ClientAuthorities(#[from] VerifierBuilderError),
    /// The names of clients are restricted, but clients need no certificate.
    #[error(
        "client_allowed_sans requires client_auth_type to be one of RequireAnyClientCert or RequireAndVerifyClientCert"
    )]
    OptionalCertificates,
    /// No supported version of TLS is allowed.
    #[error("only TLS 1.2 and 1.3 are supported, and min_version and max_version allow neither")]
    NoVersion,
    /// No supported curve is allowed.
    #[error("curve_preferences: none of the curves is supported; use CurveP256, CurveP384 or X25519")]
    NoCurve,
    /// The cipher suites do not fit the versions or the curves.
    #[error(transparent)]
    CipherSuites(rustls::Error),
}

impl Classified for InvalidWebConfig {
    fn class(&self) -> ErrorClass {
        ErrorClass::Setup
    }
}
