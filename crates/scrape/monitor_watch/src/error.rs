//! Why objects cannot be read.

use std::io;
use std::path::PathBuf;

use kubernetes::Failure;
use monitors::Invalid;

/// Why the Prometheus resource or the objects in a folder cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("{0}: {1}")]
    File(PathBuf, #[source] io::Error),
    #[error("{0}: {1}")]
    Syntax(PathBuf, #[source] yaml::SyntaxError),
    #[error("{0} is empty")]
    Empty(PathBuf),
    #[error("{object} in {folder}: {source}")]
    Invalid { object: String, folder: PathBuf, source: Invalid },
    #[error(transparent)]
    Field(Invalid),
    #[error("{folder}: {kind:?} is not a kind of monitor")]
    UnknownKind { folder: PathBuf, kind: String },
    #[error("{0}: {1}")]
    Watch(String, #[source] Failure),
    #[error("{0} does not exist")]
    Missing(String),
}
