//! The summary of a block.

use model::TimeRange;

/// The summary of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockSummary {
    /// The time range from its first sample (inclusive) to just after its last one; empty if it has none.
    pub range: TimeRange,
    /// The number of series.
    pub series_count: u64,
    /// The number of samples, staleness markers included.
    pub sample_count: u64,
    /// The number of chunks.
    pub chunk_count: u64,
    /// The size in bytes.
    pub size_bytes: u64,
    /// The 128-bit xxh3 hash of all bytes.
    pub hash: u128,
}
