//! Why an export fails.

use std::io;
use std::path::{Path, PathBuf};

use bucket::BucketError;
use go_compat::{Decimals, format_rfc3339};
use model::{BlockId, Labels, TimeRange};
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
    /// A request to the bucket of the destination has failed.
    #[error(transparent)]
    Bucket(#[from] BucketError),
    /// The folder for blocks has something that this export has not written.
    #[error(
        "{} is not empty: it has {entry}, which is no block of an export of these series. Name a new folder, and move its blocks later",
        folder.display()
    )]
    NotEmpty {
        /// The folder.
        folder: PathBuf,
        /// The name of a file or folder in it.
        entry: String,
    },
    /// A block of the destination can't be read, so it is unknown which samples it has.
    #[error("the block {block} of the destination has an invalid meta.json: {reason}")]
    Meta {
        /// The block.
        block: BlockId,
        /// What is wrong.
        reason: tsdb::MetaError,
    },
    /// The export would repeat samples of a block that it can't replace.
    #[error(
        "the block {block} of the destination has samples of these series from {} until before {}, and the export would repeat some: \
         leave that time out with --start and --end, or name another destination",
        format_rfc3339(range.start().as_ms(), Decimals::Shortest),
        format_rfc3339(range.end().as_ms(), Decimals::Shortest)
    )]
    Overlap {
        /// The block, which an export of another time range has written, or a compactor has merged.
        block: BlockId,
        /// The time range of its samples.
        range: TimeRange,
    },
    /// A day needs more blocks than their ids can count.
    #[error("a day needs more than {} blocks: export fewer series at a time", u16::MAX)]
    TooManyBlocks,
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
            Self::Bucket(error) => error.class(),
            Self::File { .. }
            | Self::NotEmpty { .. }
            | Self::Meta { .. }
            | Self::Overlap { .. }
            | Self::TooManyBlocks
            | Self::Output(_)
            | Self::Parquet(_) => ErrorClass::Setup,
            Self::Order(_) => ErrorClass::Bug,
        }
    }
}

/// Adds the path to an error.
pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> ExportError {
    move |source| ExportError::File { path: path.to_owned(), source }
}
