//! Errors of reading and writing blocks.

use std::io;

use chunk::DecodeError;
use model::Labels;

use crate::TimesRef;

/// Why data can't be written to a block.
///
/// After any of these errors the block cannot be finished.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// Series must be distinct and sorted by metric name, then labels.
    #[error("series {labels} comes after {previous}")]
    OutOfOrder {
        /// The series.
        labels: Labels,
        /// The one before it.
        previous: Labels,
    },
    /// A chunk refers to timestamps that were not added to this writer.
    #[error("series {labels} has a chunk with the timestamps {times:?}, which were not added")]
    UnknownTimes {
        /// The series.
        labels: Labels,
        /// The timestamps that its chunk refers to.
        times: TimesRef,
    },
    /// The header of a chunk is invalid.
    #[error("series {labels} has an invalid chunk")]
    Chunk {
        /// The series.
        labels: Labels,
        /// The decoding error.
        source: DecodeError,
    },
    /// The numbers of rows and timestamps of a chunk differ.
    #[error("series {labels} has a chunk of {rows} rows with {times} timestamps")]
    Rows {
        /// The series.
        labels: Labels,
        /// The number of rows of its chunk.
        rows: usize,
        /// The number of timestamps that the chunk refers to.
        times: usize,
    },
    /// A timestamp column does not decode.
    #[error("read a column of timestamps")]
    Times(#[from] DecodeError),
    /// A column of timestamps that is empty or does not ascend.
    #[error("a column of timestamps is empty or does not ascend")]
    TimesOrder,
    /// A size exceeds the limit that readers enforce.
    #[error("{what} is {size}, which is above {limit}")]
    TooLarge {
        /// What is too large.
        what: &'static str,
        /// Its size.
        size: usize,
        /// The limit.
        limit: usize,
    },
    /// The block needs a later version of the format than the cluster's processes are known to read.
    #[error(
        "a series is too large for version 1 of the block format, and version 2 waits for the next feature level: upgrade all \
         processes, then run `ringwood ctl finalize`"
    )]
    NeedsLargePages,
    /// The destination failed.
    #[error("write a block")]
    Write(#[from] io::Error),
}

/// Why the bytes of a page are damaged. The caller adds the name of the page.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Damage {
    #[error("the checksum is {found:016x}, not {expected:016x}")]
    Checksum { found: u64, expected: u64 },
    #[error("it does not decompress to {0} bytes")]
    Compression(usize),
    #[error("version {0} of the format is not supported")]
    Version(u32),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("{0}")]
    Structure(&'static str),
}

/// Returns an error unless `holds` is true.
pub(crate) fn ensure(holds: bool, otherwise: &'static str) -> Result<(), Damage> {
    if holds { Ok(()) } else { Err(Damage::Structure(otherwise)) }
}
