//! Why a kubeconfig file cannot be used.

use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;

use crate::connection::ConnectError;

/// Why a kubeconfig file cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum KubeconfigError {
    #[error(transparent)]
    Yaml(#[from] yaml::Mistakes),
    #[error("{0} is not set")]
    Missing(&'static str),
    #[error("the file has no {kind} {name:?}")]
    Unknown { kind: &'static str, name: String },
    #[error("{key}-data is not valid base64: {source}")]
    Base64 { key: &'static str, source: base64::DecodeError },
    #[error("read {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("a client certificate and its key must be given together")]
    IncompleteIdentity,
    #[error("the auth-provider {0:?} is not supported; use a credential plugin (exec)")]
    Provider(String),
    #[error("run the credential plugin {command:?}: {source}")]
    Run { command: PathBuf, source: io::Error },
    #[error("the credential plugin {command:?} failed with {status}{}{stderr}", if stderr.is_empty() { "" } else { ": " })]
    Failed { command: PathBuf, status: ExitStatus, stderr: String },
    #[error("the output of the credential plugin is invalid: {0}")]
    Output(#[source] yaml::Mistakes),
    #[error("the output of the credential plugin has no {0}")]
    MissingOutput(String),
    #[error("the expiry {0:?} of the credentials is not an RFC 3339 time")]
    Expiry(String),
    #[error(transparent)]
    Connect(#[from] ConnectError),
}
