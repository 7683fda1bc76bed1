//! Why mechanisms fail. The messages are meant for users.

use std::io;

use cloud_auth::AuthError;
use hickory_resolver::net::NetError;
use http::uri::InvalidUri;
use http_client::rest::RestError;
use http_client::{HttpError, StatusCode};
use kubernetes::ConnectError;

use crate::group::GroupError;

/// Why a mechanism cannot be created. It does not run before its settings or the environment are corrected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BuildError {
    #[error(transparent)]
    Client(#[from] HttpError),
    #[error(transparent)]
    Request(#[from] RestError),
    #[error(transparent)]
    Credentials(#[from] AuthError),
    #[error(transparent)]
    OpenStack(#[from] LoginError),
    #[error(transparent)]
    Kubernetes(#[from] ConnectError),
    #[error("the own namespace is only known in a cluster")]
    NoOwnNamespace,
    #[error("cannot read the own namespace: {0}")]
    OwnNamespace(#[source] io::Error),
    #[error("environment {0:?} is none of AzurePublicCloud, AzureChinaCloud and AzureUSGovernment")]
    AzureEnvironment(String),
    #[error("authentication_method {0}: {1}")]
    AzureIdentity(String, #[source] AuthError),
    #[error("no scheme in host {0:?}")]
    NoScheme(String),
    #[error("unsupported scheme in host {0:?}")]
    UnsupportedScheme(String),
    #[error("parse host {0:?}: {1}")]
    Host(String, #[source] InvalidUri),
}

/// Why the credentials for OpenStack cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoginError {
    #[error("OS_PASSCODE is not supported, because a one-time password cannot serve each refresh")]
    Passcode,
    #[error("neither identity_endpoint nor OS_AUTH_URL is set")]
    NoEndpoint,
    #[error("neither username nor userid is set")]
    NoUser,
    #[error("neither a password nor an application credential is set")]
    NoMethod,
    #[error("application_credential_secret is not set")]
    NoSecret,
    #[error("{0} needs domain_name or domain_id, or in the environment OS_DOMAIN_NAME or OS_DOMAIN_ID")]
    NoDomain(&'static str),
}

/// Why a refresh failed. The last targets stay, and the next refresh tries again.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RefreshError {
    #[error(transparent)]
    Credentials(#[from] AuthError),
    #[error(transparent)]
    Call(#[from] RestError),
    #[error("the server repeats a page")]
    RepeatedPage,
    #[error("the list has more than {0} pages")]
    TooManyPages(usize),

    // HTTP discovery.
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error("server returned HTTP status {0}")]
    Status(StatusCode),
    #[error("unsupported content type {0:?}")]
    ContentType(String),
    #[error(transparent)]
    Groups(#[from] GroupError),
    #[error("the runtime is shutting down")]
    Stopping,

    // DNS.
    #[error("read the system's DNS settings: {0}")]
    DnsSettings(#[source] Box<NetError>),
    #[error("look up {0}: {1}")]
    Lookup(String, #[source] Box<NetError>),

    // Azure.
    #[error("the machine {0} has no private IP address")]
    NoPrivateAddress(String),
    #[error("the ID {0:?} has no resource group")]
    NoResourceGroup(String),

    // ECS.
    #[error("it does not exist")]
    NoCluster,
    #[error("cluster {0}: {1}")]
    Cluster(String, #[source] Box<Self>),
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Several(Vec<Self>),

    // Hetzner.
    #[error("the response is no list of servers")]
    NoServers,

    // OpenStack.
    #[error("authenticate: {0}")]
    Keystone(#[source] Box<Self>),
    #[error("version 2.0 of the identity API is not supported: use an endpoint that ends with /v3")]
    KeystoneVersion2,
    #[error("the endpoint lacks version 3 of the identity API, and others are not supported")]
    NoKeystoneVersion3,
    #[error("the catalog has no {availability} endpoint of type {service} in the region {region}")]
    NoEndpoint { availability: String, service: String, region: String },
}
