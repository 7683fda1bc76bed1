//! Reads a block.
//!
//! Its chunks are in segments, the files of the folder `chunks`. Each is a uvarint length, an encoding, that many bytes, and
//! a CRC.

use std::collections::BTreeMap;

use model::{Labels, TimeRange};
use series::Samples;

use crate::downsampled::append_windows;
use crate::file::{Buffered, File};
use crate::index::{ChunkPlace, Index};
use crate::tombstones::{self, Deleted};
use crate::{ChunkError, Error, Window, append_chunk, retain};

const SEGMENT_MAGIC: u32 = 0x85BD_40DD;
/// A piece of a series ends with the chunk that brings it to this many floats, or this many histograms.
const PIECE_FLOATS: usize = 1 << 16;
const PIECE_HISTOGRAMS: usize = 1 << 12;

/// The files of a block.
#[derive(Clone)]
pub struct BlockFiles {
    /// `index`.
    pub index: File,
    /// The files in `chunks` by the numbers in their names, which begin at 1.
    pub segments: BTreeMap<u64, File>,
    /// `tombstones`, which blocks in buckets do not have.
    pub tombstones: Option<File>,
}

/// Reads the series of a block in the order of their labels, without deleted samples.
///
/// Its memory does not depend on the size of the block, except for the tombstones.
pub struct BlockReader {
    index: Index,
    segments: BTreeMap<u64, File>,
    /// The segment that was read last, with its number.
    segment: Option<(u64, Buffered)>,
    tombstones: foldhash::HashMap<u64, Deleted>,
    range: TimeRange,
    /// The unread chunks of the current series, and its deleted times.
    chunks: std::vec::IntoIter<ChunkPlace>,
    deleted: Deleted,
}

impl BlockReader {
    /// Opens a block, to read its samples in `range`.
    ///
    /// # Errors
    /// If the tombstones, or the symbols or the table of contents of the index, can't be read.
    pub fn open(files: BlockFiles, range: TimeRange) -> Result<Self, Error> {
        Ok(Self {
            tombstones: files.tombstones.as_ref().map(tombstones::read).transpose()?.unwrap_or_default(),
            index: Index::open(files.index)?,
            segments: files.segments,
            segment: None,
            range,
            chunks: Vec::new().into_iter(),
            deleted: Deleted::new(),
        })
    }

    /// Advances to the next series with a chunk in the range, and returns its labels.
    ///
    /// # Errors
    /// If the index can't be read. There are no more series then.
    pub fn next_series(&mut self) -> Result<Option<Labels>, Error> {
        while let Some(mut entry) = self.index.next()? {
            let start_ms = self.range.start().as_ms();
            let end_ms = self.range.end().as_ms();
            entry.chunks.retain(|chunk| chunk.last_ms >= start_ms && chunk.first_ms < end_ms);
            if !entry.chunks.is_empty() {
                self.chunks = entry.chunks.into_iter();
                self.deleted = self.tombstones.remove(&entry.id).unwrap_or_default();
                return Ok(Some(entry.labels));
            }
        }
        Ok(None)
    }

    /// Whether the current series has unread chunks.
    pub fn has_samples(&self) -> bool {
        self.chunks.len() > 0
    }

    /// Replaces `samples` by the next piece of the current series. They ascend unless the chunks of the series overlap.
    ///
    /// # Errors
    /// If a chunk can't be read. `samples` has those before it, and the next call continues after it.
    pub fn read_samples(&mut self, samples: &mut Samples) -> Result<(), Error> {
        samples.clear();
        let mut outcome = Ok(());
        while outcome.is_ok()
            && samples.floats.len() < PIECE_FLOATS
            && samples.histograms.len() < PIECE_HISTOGRAMS
            && let Some(chunk) = self.chunks.next()
        {
            outcome = self.read_chunk(chunk.reference, |encoding, bytes| append_chunk(encoding.into(), bytes, samples));
        }
        let wanted = self.range.start().as_ms()..self.range.end().as_ms();
        retain(samples, |time| wanted.contains(&time));
        tombstones::apply(&self.deleted, samples);
        outcome
    }

    /// Appends the windows of the next chunk of the current series, in a block that Thanos has downsampled. They may be outside
    /// of the range.
    ///
    /// # Errors
    /// If the chunk can't be read. The next call continues after it.
    pub fn read_windows(&mut self, windows: &mut Vec<Window>) -> Result<(), Error> {
        let Some(chunk) = self.chunks.next() else { return Ok(()) };
        self.read_chunk(chunk.reference, |encoding, bytes| append_windows(encoding, bytes, windows))
    }

    /// The part of the block that is read, from 0 to 1.
    pub fn progress(&self) -> f64 {
        self.index.progress()
    }

    fn read_chunk(
        &mut self,
        reference: u64,
        decode: impl FnOnce(u8, &[u8]) -> Result<(), ChunkError>,
    ) -> Result<(), Error> {
        let number = (reference >> 32) + 1;
        let offset = reference & 0xffff_ffff;
        let segment = match &mut self.segment {
            Some((current, segment)) if *current == number => segment,
            other => {
                let missing = || {
                    self.index.buffered.file.damaged(0, format!("it refers to chunks/{number:06}, which is missing"))
                };
                // A segment with an invalid header is not read again for each of its chunks.
                let file = self.segments.remove(&number).ok_or_else(missing)?;
                file.version(SEGMENT_MAGIC, &[1])?;
                self.segments.insert(number, file.clone());
                &mut other.insert((number, Buffered::new(file))).1
            }
        };
        let (length, content) = segment.length(offset)?;
        let bytes = segment.checked(content, length + 1)?;
        decode(bytes[0], &bytes[1..]).map_err(|reason| segment.file.damaged(offset, reason))
    }
}
