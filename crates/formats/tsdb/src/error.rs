//! Why a file can't be read.

use std::io;

use stdx::{Classified, ErrorClass};

/// Why a file can't be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file system or the bucket has failed.
    #[error("read {file}: {cause}")]
    Io {
        /// The name of the file.
        file: String,
        /// The error.
        #[source]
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

impl Classified for Error {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Io { cause, .. } => match cause.kind() {
                io::ErrorKind::NetworkDown | io::ErrorKind::StorageFull => ErrorClass::Unavailable,
                io::ErrorKind::PermissionDenied => ErrorClass::Setup,
                _ => ErrorClass::Corrupt,
            },
            Self::Damaged { .. } => ErrorClass::Corrupt,
        }
    }
}

/// Why a `meta.json` is invalid.
#[derive(Debug, thiserror::Error)]
pub enum MetaError {
    /// It is not the expected JSON.
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// It has this unknown version.
    #[error("version {0} of the format is not supported")]
    Version(u32),
    /// The block ends before it begins.
    #[error("maxTime is less than minTime")]
    ReversedRange,
    /// It has this invalid id of a block.
    #[error("{0:?} is not a ULID")]
    Id(String),
}

/// Why a chunk is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ChunkError {
    /// It has this unknown encoding.
    #[error("the chunk encoding {0} is unknown")]
    Encoding(i32),
    /// Its bytes can't be decoded.
    #[error(transparent)]
    Decode(#[from] promchunk::DecodeError),
    /// One of its histograms is inconsistent.
    #[error("a histogram is invalid: {0}")]
    Histogram(#[from] model::HistogramError),
    /// It is downsampled, and its parts are cut off or do not fit together.
    #[error("the aggregates of a downsampled chunk are incomplete")]
    Aggregates,
    /// It is downsampled, and has native histograms.
    #[error("downsampled native histograms are not supported")]
    DownsampledHistograms,
}

/// What is wrong with some bytes, whose file and position the caller knows.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Invalid {
    #[error("the padding of a page is not empty")]
    Padding,
    #[error("a record crosses the end of its page")]
    CrossesPage,
    #[error("the fragments of a record are out of order")]
    FragmentOrder,
    #[error("the segment ends within a record")]
    TruncatedRecord,
    #[error("a record has more than 256 MiB")]
    LargeRecord,
    #[error("the labels of a series have more than 16 MiB")]
    LargeLabels,
    #[error("an entry ends early")]
    TruncatedEntry,
    #[error("a varint has more than 64 bits")]
    Varint,
    #[error("the checksum is wrong")]
    Checksum,
    #[error("a record can't be decompressed: {0}")]
    Compression(#[source] io::Error),
    #[error("a record can't be decompressed: its size is invalid")]
    DecompressedSize,
    #[error("the record type {0} is unknown")]
    RecordType(u8),
    #[error("a series refers to the unknown symbol {0}")]
    Symbol(u64),
    #[error("the schema or a span of a histogram is out of range")]
    HistogramLayout,
    #[error(transparent)]
    Chunk(#[from] ChunkError),
}
