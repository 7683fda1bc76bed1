//! Builds the blocks of one tenant from the series of a cut.

use std::collections::HashMap;
use std::io::Write;

use block::{BlockSummary, BlockWriter, ChunkRef, Parts, TimesRef, WriteError};
use bucket::{BucketConfig, Scratch};
use bytes::Bytes;
use head::{CutContents, Selected};

use super::env::ShipError;

/// Blocks are built in parts of the size in which they are uploaded.
const PART_BYTES: usize = BucketConfig::PART_BYTES;

/// Builds a block in memory from the [series](CutContents::series) of one tenant of a cut.
///
/// # Errors
/// If they exceed a limit of the format.
pub fn build_block(series: impl Iterator<Item = Selected>) -> Result<(Vec<Bytes>, BlockSummary), WriteError> {
    write_block(series, Parts::new(PART_BYTES), |_| false).map(|(parts, summary)| (parts.finish(), summary))
}

/// Builds the blocks of one tenant of a cut: one, unless the series [fill](BlockWriter::is_full) it. A large block is kept in a
/// scratch file.
pub(super) fn build_in_scratch(
    contents: &CutContents,
    new_scratch: impl Fn() -> Scratch,
) -> Result<Vec<(Vec<Bytes>, BlockSummary)>, ShipError> {
    let mut series = contents.series()?.peekable();
    let mut blocks = Vec::new();
    while blocks.is_empty() || series.peek().is_some() {
        let (scratch, summary) = write_block(&mut series, new_scratch(), BlockWriter::is_full)?;
        // The series that remain after a full block may all lack samples.
        if blocks.is_empty() || summary.series_count > 0 {
            blocks.push((scratch.finish().map_err(WriteError::from)?, summary));
        }
    }
    Ok(blocks)
}

/// Writes series until there are no more, or the block `is_complete`.
fn write_block<W: Write>(
    series: impl Iterator<Item = Selected>,
    out: W,
    is_complete: impl Fn(&BlockWriter<W>) -> bool,
) -> Result<(W, BlockSummary), WriteError> {
    let mut writer = BlockWriter::new(out)?;
    let mut columns: HashMap<u64, TimesRef> = HashMap::new();
    for series in series {
        let mut chunks = Vec::with_capacity(series.chunks.len());
        for chunk in &series.chunks {
            let times = match columns.get(&chunk.times_id) {
                Some(times) => *times,
                None => *columns.entry(chunk.times_id).or_insert(writer.add_times(&chunk.times)?),
            };
            chunks.push(ChunkRef { times, bytes: &chunk.chunk });
        }
        writer.add_series(&series.labels, &chunks)?;
        if is_complete(&writer) {
            break;
        }
    }
    writer.finish()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use head::{Head, HeadLimits};
    use model::{Labels, TenantId, Value};
    use record::{PushOptions, PushedSeries};

    use super::*;

    #[test]
    fn a_cut_with_more_names_than_a_block_can_list_becomes_several_blocks() {
        let mut head = Head::new(HeadLimits::default());
        for letter in ["a", "b", "c", "d", "e"] {
            let labels = Labels::from_pairs([("__name__", "event"), (&letter.repeat(14 << 20), "1")]);
            let samples = vec![(1000, Value::Float(1.0))];
            let series = PushedSeries { labels, samples, starts: Vec::new(), exemplars: Vec::new() };
            assert_eq!(head.append_pushed(&TenantId::default(), &[series], &PushOptions::default()).stored, 1);
        }
        assert!(head.cut(1, HeadLimits::default().window_ms));
        let contents = head.view().cut_contents(1).unwrap().into_iter().next().unwrap();
        let folder = tempfile::tempdir().unwrap();
        let new_scratch = || Scratch::new(Arc::new(stdx::RealDisk), folder.path().join("block.tmp"));
        let blocks = build_in_scratch(&contents, new_scratch).unwrap();
        assert_eq!(blocks.iter().map(|(_, summary)| summary.series_count).collect::<Vec<_>>(), [2, 2, 1]);
    }
}
