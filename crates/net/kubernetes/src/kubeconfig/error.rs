//! Why a kubeconfig file cannot be used.

use std::io;
use std::process::Output;

use crate::connection::ConnectError;

/// Why a kubeconfig file cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum KubeconfigError {
    #[error(transparent)]
    Yaml(#[from] yaml::Mistakes),
    #[error("the {kind} {name:?} is invalid: {source}")]
    Invalid { kind: &'static str, name: String, source: serde_json::Error },
    #[error("read the certificate-authority {path}: {source}")]
    Authority { path: String, source: io::Error },
    #[error("{0} is not set")]
    Missing(&'static str),
    #[error("the file has no {kind} {name:?}")]
    Unknown { kind: &'static str, name: String },
    #[error("{key}-data is not valid base64: {source}")]
    Base64 { key: &'static str, source: base64::DecodeError },
    #[error("a client certificate and its key must be given together")]
    IncompleteIdentity,
    #[error("run the credential plugin {command:?}: {source}")]
    Run { command: String, source: io::Error },
    #[error("the credential plugin {command:?} failed with {status}{}{stderr}", if stderr.is_empty() { "" } else { ": " })]
    Failed { command: String, status: std::process::ExitStatus, stderr: String },
    #[error("the output of the credential plugin is invalid: {0}")]
    Output(#[source] yaml::Mistakes),
    #[error("the output of the credential plugin has no status")]
    MissingStatus,
    #[error("the expiry {0:?} of the credentials is not an RFC 3339 time")]
    Expiry(String),
    #[error("the auth-provider {0:?} is not supported: use a credential plugin, such as kubelogin for Azure")]
    Provider(String),
    #[error("the output of the command of the auth-provider is not JSON: {0}")]
    ProviderOutput(#[source] serde_json::Error),
    #[error("the output of the command of the auth-provider has no text at {0}")]
    MissingOutput(String),
    #[error("the header {name} is invalid: {source}")]
    Header { name: String, source: http::Error },
    #[error(transparent)]
    Connect(#[from] ConnectError),
}

impl KubeconfigError {
    /// The error for a program that has failed. The program's standard output is left out, because it may hold a token.
    pub(super) fn failed(command: &str, output: &Output) -> Self {
        let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        Self::Failed { command: command.to_owned(), status: output.status, stderr }
    }
}
