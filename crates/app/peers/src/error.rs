//! The errors of this crate.

use http::StatusCode;
use http::uri::InvalidUri;
use http_client::HttpError;
use stdx::{Classified, ErrorClass};
use transport::RpcError;

/// Why a request to another process failed.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The address of the process is invalid.
    #[error("{url}: {source}")]
    Address {
        /// The URL with that address.
        url: String,
        /// The cause.
        source: InvalidUri,
    },
    /// The gRPC call failed.
    #[error(transparent)]
    Rpc(#[from] RpcError),
    /// The call has no counterpart in the HTTP API.
    #[error("it is down, or has users but no --cluster.tls-cert")]
    NoGrpc,
    /// The process shows this only to operators.
    #[error("this command needs a user with the right admin for all tenants: see --http.config.file")]
    NotAdmin,
    /// The reply lacks a field, or has an invalid one.
    #[error("the reply is malformed")]
    Malformed,
    /// There was no HTTP response.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The body of the HTTP response is incomplete or too large.
    #[error("{0}")]
    Body(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The process answered with this HTTP status and body.
    #[error("{0}: {1}")]
    Status(StatusCode, String),
    /// The HTTP response is not the expected JSON.
    #[error("invalid response: {0}")]
    Json(#[from] serde_json::Error),
    /// The process did not take the gRPC call, and the HTTP request failed too.
    #[error("{http} (over gRPC: {grpc})")]
    Both {
        /// The error of the HTTP request.
        http: Box<Self>,
        /// The error of the call.
        #[source]
        grpc: RpcError,
    },
}

impl Classified for PeerError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Address { .. } | Self::NoGrpc | Self::NotAdmin => ErrorClass::Setup,
            Self::Rpc(error) => error.class(),
            Self::Malformed | Self::Json(_) => ErrorClass::Protocol,
            Self::Http(error) => error.class(),
            Self::Body(_) | Self::Status(StatusCode::TOO_MANY_REQUESTS, _) => ErrorClass::Unavailable,
            Self::Status(status, _) if status.is_server_error() => ErrorClass::Unavailable,
            Self::Status(..) => ErrorClass::Setup,
            Self::Both { grpc, .. } if grpc.class() == ErrorClass::Setup => ErrorClass::Setup,
            Self::Both { http, .. } => http.class(),
        }
    }
}

/// Why `--http.config.file` can't be used.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// The file can't be read, or has mistakes.
    #[error("--http.config.file: {0}")]
    File(#[from] config::Errors),
    /// No client can be made with its settings.
    #[error(transparent)]
    Client(#[from] HttpError),
}

impl Classified for SettingsError {
    fn class(&self) -> ErrorClass {
        ErrorClass::Setup
    }
}
