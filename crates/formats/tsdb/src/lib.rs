//! Reads what Prometheus stores: blocks, and the head from its write-ahead logs and chunk files.
//!
//! The formats are those of Prometheus 2.0 to 3.16, which Thanos, Mimir and Cortex share. [`BlockReader`] and [`HeadReader`]
//! return the samples that Prometheus would return to a query, series by series. They read their files from start to end
//! through [`ReadAt`], so that these may be local files or objects of a bucket.
//!
//! Every byte that is used is checked against its checksum. Any bytes give samples or an [`Error`], in bounded memory.

mod block;
mod cursor;
mod downsampled;
mod error;
mod file;
mod head;
mod index;
mod meta;
mod samples;
#[cfg(test)]
mod tests;
mod tombstones;
mod wal;

pub use block::{BlockFiles, BlockReader};
pub use downsampled::Window;
pub use error::{ChunkError, Error, MetaError};
pub use file::{File, ReadAt};
pub use head::{Head, HeadFiles, HeadReader};
pub use meta::{BlockMeta, Partition};
pub use samples::{append_chunk, retain, sort};
