//! What is wrong with single settings. The messages are those of Prometheus.

use go_compat::quote;

/// Why a text is not a value of its setting.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidText {
    /// An unknown version of Alertmanager's API.
    #[error("expected Alertmanager api version to be one of [v2] but got {0}")]
    ApiVersion(String),
    /// An unknown kind of Kubernetes objects.
    #[error("unknown Kubernetes SD role {}", quote(.0))]
    Role(String),
    /// An unknown version of TLS.
    #[error("unknown TLS version: {0}")]
    TlsVersion(String),
    /// An unknown policy for client certificates.
    #[error("Invalid ClientAuth: {0}")]
    ClientAuth(String),
    /// An unknown cipher suite.
    #[error("unknown cipher: {0}")]
    Cipher(String),
    /// An unknown elliptic curve.
    #[error("unknown curve: {0}")]
    Curve(String),
    /// An unknown level of logs.
    #[error("unrecognized log level {0}")]
    LogLevel(String),
    /// An unknown protocol for traces.
    #[error("expected tracing client type to be to be http or grpc, but got {0}")]
    TracingClient(String),
    /// An unknown scheme of names.
    #[error("unrecognized ValidationScheme: {}", quote(.0))]
    NameScheme(String),
    /// A size without a valid number.
    #[error("units: invalid {0}")]
    Size(String),
    /// An unknown unit, and the size that has it.
    #[error("units: unknown unit {0} in {1}")]
    SizeUnit(String, String),
    /// A size of 2⁶³ bytes or more.
    #[error("units: overflow parsing unit")]
    SizeOverflow,
}

/// A key of a section whose value is missing, out of range, or in conflict with another one.
pub(crate) struct InvalidKey {
    pub(crate) key: &'static str,
    pub(crate) message: &'static str,
}

/// Fails with an [`InvalidKey`].
pub(crate) fn refuse(key: &'static str, message: &'static str) -> Result<(), InvalidKey> {
    Err(InvalidKey { key, message })
}
