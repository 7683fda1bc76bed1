//! Why a file can't be read.

use std::io;

/// Why a file can't be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file system or the bucket has failed.
    #[error("read {file}: {cause}")]
    Io {
        /// The name of the file.
        file: String,
        /// The error.
        cause: io::Error,
    },
    /// The bytes are invalid.
    #[error("{file}, at byte {offset}: {reason}")]
    Damaged {
        /// The name of the file.
        file: String,
        /// The start of the invalid part.
        offset: u64,
        /// What is wrong with it.
        reason: String,
    },
}

/// What is wrong with some bytes, whose file and position the caller knows.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Invalid(pub(crate) String);

impl From<&str> for Invalid {
    fn from(reason: &str) -> Self {
        Self(reason.to_owned())
    }
}
