//! Why a request failed.

use std::error::Error;
use std::io;
use std::path::PathBuf;

use http::StatusCode;
use stdx::{Classified, ErrorClass};

use crate::cause::{Cause, is_tls_refusal};
use crate::oauth2::OAuth2Error;

/// Why a request failed.
///
/// The messages are those of Prometheus where it has one.
#[derive(Clone, Debug, thiserror::Error)]
pub enum HttpError {
    /// The request timed out.
    #[error("context deadline exceeded")]
    Timeout,
    /// No connection could be made.
    #[error("dial {address}: {cause}")]
    Dial {
        /// Host and port, or the path of a socket.
        address: String,
        /// Why.
        #[source]
        cause: Cause,
    },
    /// The TLS handshake failed, often because a certificate is not trusted.
    #[error("tls handshake with {server}: {cause}")]
    Tls {
        /// The name that was expected in the certificate.
        server: String,
        /// Why.
        #[source]
        cause: Cause,
    },
    /// The settings for TLS cannot be used.
    #[error("tls settings: {0}")]
    TlsSettings(String),
    /// A file that the settings name cannot be read.
    #[error("unable to read {what} {path}: {cause}")]
    File {
        /// What the file is for.
        what: &'static str,
        /// The path.
        path: PathBuf,
        /// Why.
        #[source]
        cause: Cause,
    },
    /// A setting contains characters that are invalid in a header.
    #[error("invalid value for header {0}")]
    Header(String),
    /// The URL, or the one that a redirect leads to, cannot be requested.
    #[error("unsupported URL {url}: {problem}")]
    Url {
        /// The URL, without a password.
        url: String,
        /// Why.
        problem: String,
    },
    /// The proxy's settings cannot be used.
    #[error("proxy: {0}")]
    Proxy(String),
    /// The proxy is unreachable, or did not connect to the server.
    #[error("proxy: {proxy}: {cause}")]
    Tunnel {
        /// The proxy's address.
        proxy: String,
        /// Why.
        #[source]
        cause: Cause,
    },
    /// No OAuth 2 token could be fetched.
    #[error("oauth2: {0}")]
    OAuth2(#[from] OAuth2Error),
    /// There were too many redirects.
    #[error("stopped after {0} redirects")]
    Redirects(usize),
    /// The connection broke, or the response is not HTTP.
    #[error("exchange with {server}: {cause}")]
    Exchange {
        /// The server's address.
        server: String,
        /// Why.
        #[source]
        cause: Cause,
    },
    /// The body is larger than this limit in bytes.
    #[error("body size limit exceeded")]
    TooLarge(u64),
    /// The body cannot be decompressed.
    #[error("decompress body: {0}")]
    Decompress(#[source] Cause),
}

impl HttpError {
    pub(crate) fn dial(address: impl Into<String>, cause: impl Error + Send + Sync + 'static) -> Self {
        Self::Dial { address: address.into(), cause: Cause::new(cause) }
    }

    pub(crate) fn tls(server: &str, cause: io::Error) -> Self {
        Self::Tls { server: server.to_owned(), cause: Cause::new(cause) }
    }

    pub(crate) fn file(what: &'static str, path: PathBuf, cause: io::Error) -> Self {
        Self::File { what, path, cause: Cause::new(cause) }
    }

    pub(crate) fn exchange(server: &str, cause: impl Error + Send + Sync + 'static) -> Self {
        Self::Exchange { server: server.to_owned(), cause: Cause::new(cause) }
    }
}

impl Classified for HttpError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::OAuth2(error) => error.class(),
            // With TLS 1.3, a server refuses the certificate of a client after the handshake.
            Self::Tls { .. } | Self::Tunnel { .. } | Self::Exchange { .. } if is_tls_refusal(self) => ErrorClass::Setup,
            Self::Timeout | Self::Dial { .. } | Self::Tls { .. } | Self::Tunnel { .. } | Self::Exchange { .. } => {
                ErrorClass::Unavailable
            }
            Self::TlsSettings(_) | Self::File { .. } | Self::Header(_) | Self::Url { .. } | Self::Proxy(_) => {
                ErrorClass::Setup
            }
            Self::Redirects(_) | Self::TooLarge(_) | Self::Decompress(_) => ErrorClass::Protocol,
        }
    }
}

/// The class of an unexpected status, for a request that was built from the operator's settings.
pub fn class_of_status(status: StatusCode) -> ErrorClass {
    match status.as_u16() {
        408 | 429 | 500 | 502..=599 => ErrorClass::Unavailable,
        400..=499 | 501 => ErrorClass::Setup,
        _ => ErrorClass::Protocol,
    }
}
