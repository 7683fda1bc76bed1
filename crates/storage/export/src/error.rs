//! Why an export fails.

use std::io;
use std::path::{Path, PathBuf};

use model::Labels;
use series::QueryError;
use stdx::{Classified, ErrorClass};

/// Why an export has failed.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The storage can't be read.
    #[error(transparent)]
    Read(#[from] QueryError),
    /// A file or a folder can't be written.
    #[error("write {}: {source}", path.display())]
    File {
        /// Its path.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// The stream of the caller can't be written.
    #[error("write the output: {0}")]
    Output(#[from] io::Error),
    /// The Parquet file can't be encoded or written.
    #[error("write Parquet: {0}")]
    Parquet(#[from] parquet::errors::ParquetError),
    /// The storage has not sorted its series, so Prometheus would misread the block.
    #[error("the storage has returned the series {0} out of order")]
    Order(Labels),
}

impl Classified for ExportError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Read(error) => error.class(),
            Self::File { .. } | Self::Output(_) | Self::Parquet(_) => ErrorClass::Setup,
            Self::Order(_) => ErrorClass::Bug,
        }
    }
}

/// Adds the path to an error.
pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> ExportError {
    move |source| ExportError::File { path: path.to_owned(), source }
}
