//! Why endpoints and their requests fail.

use cloud_auth::AuthError;
use http::uri::InvalidUri;
use http_client::HttpError;

/// An entry of `remote_write` whose settings can't be used.
#[derive(Debug, thiserror::Error)]
#[error("remote_write[{index}]: {source}")]
pub struct EndpointError {
    pub(crate) index: usize,
    pub(crate) source: SettingsError,
}

/// Which settings of an endpoint are invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingsError {
    #[error("url: {0}")]
    Url(#[from] InvalidUri),
    #[error(transparent)]
    Client(#[from] HttpError),
    #[error(transparent)]
    Relabel(#[from] relabel::Error),
}

/// Why a request has no response. It is repeated whatever the reason is, because its samples would be lost otherwise.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SendError {
    #[error("the cluster is not known yet")]
    UnknownCluster,
    #[error("sigv4: {0}")]
    SigV4(#[source] AuthError),
    #[error("azuread: {0}")]
    AzureAd(#[source] AuthError),
    #[error("google_iam: {0}")]
    GoogleIam(#[source] AuthError),
    #[error(transparent)]
    Http(#[from] HttpError),
}
