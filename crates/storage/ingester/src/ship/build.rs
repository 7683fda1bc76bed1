//! Builds the blocks of one tenant from the series of a cut.

use std::collections::HashMap;
use std::io::{self, Write};
use std::iter::Peekable;

use block::{BlockSummary, BlockWriter, ChunkRef, Parts, TimesRef, Version, WriteError};
use bucket::BucketConfig;
use bytes::Bytes;
use head::Selected;

/// From this feature level on, all processes read blocks of [`Version::LargePages`].
const LARGE_PAGES: u32 = 10;

/// A block that is not in the bucket yet.
pub struct BuiltBlock {
    /// Its bytes, in the parts in which they are uploaded.
    pub parts: Vec<Bytes>,
    /// What it contains.
    pub summary: BlockSummary,
}

/// Builds blocks in memory from the [series](head::CutContents::series) of one tenant of a cut, for a cluster at a feature level.
/// There is one block, unless it has no [room](BlockWriter::has_room_for) for all series.
///
/// # Errors
/// If a series needs a version of the format that the feature level does not have.
pub fn build_blocks(series: impl Iterator<Item = Selected>, feature_level: u32) -> Result<Vec<BuiltBlock>, WriteError> {
    build_blocks_in(series, feature_level, || Parts::new(BucketConfig::PART_BYTES), |parts| Ok(parts.finish()))
}

/// Like [`build_blocks`], but writes each block to a `new_output`, such as a scratch file.
pub(super) fn build_blocks_in<W: Write>(
    series: impl Iterator<Item = Selected>,
    feature_level: u32,
    new_output: impl Fn() -> W,
    into_parts: impl Fn(W) -> io::Result<Vec<Bytes>>,
) -> Result<Vec<BuiltBlock>, WriteError> {
    let latest = if feature_level >= LARGE_PAGES { Version::LargePages } else { Version::First };
    let mut series = series.peekable();
    let mut blocks = Vec::new();
    while blocks.is_empty() || series.peek().is_some() {
        let (output, summary) = fill_block(&mut series, new_output())?.finish_up_to(latest)?;
        // The series that remain after a full block may all lack samples.
        if blocks.is_empty() || summary.series_count > 0 {
            blocks.push(BuiltBlock { parts: into_parts(output)?, summary });
        }
    }
    Ok(blocks)
}

/// Writes series until there are no more, or the block is full.
fn fill_block<W: Write>(
    series: &mut Peekable<impl Iterator<Item = Selected>>,
    output: W,
) -> Result<BlockWriter<W>, WriteError> {
    let mut writer = BlockWriter::new(output)?;
    let mut columns: HashMap<u64, TimesRef> = HashMap::new();
    while let Some(series) = series.next_if(|series| writer.has_room_for(&series.labels)) {
        let mut chunks = Vec::with_capacity(series.chunks.len());
        for chunk in &series.chunks {
            let times = match columns.get(&chunk.times_id) {
                Some(times) => *times,
                None => *columns.entry(chunk.times_id).or_insert(writer.add_times(&chunk.times)?),
            };
            chunks.push(ChunkRef { times, bytes: &chunk.chunk });
        }
        writer.add_series(&series.labels, &chunks)?;
    }
    Ok(writer)
}
