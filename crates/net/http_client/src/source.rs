//! Setting values that are inline or in files.

use std::fmt;
use std::path::PathBuf;

use crate::error::HttpError;

/// A value that is inline, or in a file that is read again for each use.
///
/// White space around a file's text is removed.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Source {
    /// The text.
    Text(String),
    /// The file with the text.
    File(PathBuf),
}

impl fmt::Debug for Source {
    /// Hides the text, which may be a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(_) => f.write_str("<secret>"),
            Self::File(path) => write!(f, "file {}", path.display()),
        }
    }
}

impl Source {
    /// The text. `what` names its purpose in errors.
    pub(crate) async fn text(&self, what: &'static str) -> Result<String, HttpError> {
        match self {
            Self::Text(text) => Ok(text.clone()),
            Self::File(path) => match tokio::fs::read_to_string(path).await {
                Ok(text) => Ok(text.trim().to_owned()),
                Err(error) => Err(HttpError::file(what, path.clone(), error)),
            },
        }
    }
}
