//! Why the access file can't be used. No message has a secret.

use std::error::Error;
use std::io;
use std::path::PathBuf;

use http_client::HttpError;
use stdx::{Classified, ErrorClass};

const EXPECTED_SELECTOR: &str = r#"expected a selector like '{namespace="shop"}'"#;

/// Why the access file at a path is not applied, or only in part.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// It can't be read.
    #[error("read {0}: {1}")]
    Read(PathBuf, #[source] io::Error),
    /// It has mistakes, or a file that it names can't be used.
    #[error("{0}: {1}")]
    Invalid(PathBuf, #[source] Box<dyn Error + Send + Sync>),
    /// A reload has applied it without the tokens whose files can't be used.
    #[error("{0}: {1}. The file is applied without these tokens")]
    RevokedTokens(PathBuf, #[source] Box<dyn Error + Send + Sync>),
}

impl Classified for LoadError {
    fn class(&self) -> ErrorClass {
        ErrorClass::Setup
    }
}

/// What is wrong with the content of the access file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidFile {
    #[error(transparent)]
    Encoding(#[from] yaml::SyntaxError),
    #[error("{}", listed(.0))]
    Mistakes(Vec<yaml::Mistake>),
    #[error("there are no users")]
    NoUsers,
    #[error("user {user:?}: {source}")]
    Matchers { user: String, source: InvalidMatchers },
    #[error("{}", listed(.0))]
    Tokens(Vec<UnusableToken>),
    #[error("oidc: {0}")]
    OidcFile(#[source] SecretError),
    #[error("oidc: {0}")]
    OidcClient(#[source] HttpError),
    #[error("service_accounts need a pod or kubernetes.kubeconfig_file: {0}")]
    Kubernetes(#[from] kubernetes::ConnectError),
}

/// Why a text can't be the matchers of a user.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidMatchers {
    #[error("{EXPECTED_SELECTOR}: {0}")]
    Syntax(#[from] promql::ParseError),
    #[error("{EXPECTED_SELECTOR}; without a restriction, leave the key out")]
    Empty,
    #[error("__tenant_id__ is no stored label: use the key tenants")]
    TenantLabel,
}

/// Why a text can't be a URL of the OIDC provider.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidUrl {
    #[error("expected a URL like https://login.example.org")]
    Syntax(#[from] url::ParseError),
    #[error("the URL must not have a password")]
    Password,
    #[error("the URL needs https, unless its host is localhost")]
    Insecure,
}

/// Why a file with a secret can't be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SecretError {
    #[error("read the file in {setting}: {source}")]
    Read { setting: String, source: io::Error },
    #[error("{0}: {1}")]
    Encoding(PathBuf, stdx::NotText),
    #[error("{0} is empty")]
    Empty(PathBuf),
    #[error("{path} must have one token of {min_bytes} or more ASCII characters, without spaces")]
    NoToken { path: String, min_bytes: usize },
}

/// A token file of a user can't be used.
#[derive(Debug, thiserror::Error)]
#[error("user {user:?}: {source}")]
pub(crate) struct UnusableToken {
    pub(crate) user: String,
    pub(crate) source: SecretError,
}

fn listed(faults: &[impl ToString]) -> String {
    faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}
