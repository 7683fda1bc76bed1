//! Reads the files in `chunks_head`, to which Prometheus writes the full chunks of its head.
//!
//! ```text
//! header  magic number, version, three bytes of padding
//! chunk   u64 reference of the series, first time, last time, encoding (high bit: out of order), uvarint length, bytes, CRC
//! ```
//!
//! The unused end of a file is zeros.

use std::collections::VecDeque;

use crate::Error;
use crate::cursor::Cursor;
use crate::error::Invalid;
use crate::file::{Buffered, File};

const MAGIC: u32 = 0x0130_BC91;
const FILE_HEADER_BYTES: u64 = 8;
const CHUNK_HEADER_BYTES: u64 = 25;
const OUT_OF_ORDER: u8 = 0x80;

/// A chunk of the head.
pub(super) struct HeadChunk<'a> {
    pub(super) reference: u64,
    pub(super) first_ms: i64,
    pub(super) last_ms: i64,
    pub(super) is_out_of_order: bool,
    pub(super) encoding: u8,
    pub(super) bytes: &'a [u8],
}

/// Reads the chunks of some files.
pub(super) struct HeadChunks {
    files: VecDeque<File>,
    current: Option<(Buffered, u64)>,
}

impl HeadChunks {
    pub(super) fn new(files: &[File]) -> Self {
        Self { files: files.iter().filter(|file| file.size() > 0).cloned().collect(), current: None }
    }

    /// Passes the next chunk to `visit`. Returns false at the end. After an error there are no more chunks.
    pub(super) fn next(&mut self, visit: impl FnOnce(HeadChunk<'_>) -> Result<(), Invalid>) -> Result<bool, Error> {
        let read = self.read(visit);
        if read.is_err() {
            (self.files, self.current) = Default::default();
        }
        read
    }

    fn read(&mut self, visit: impl FnOnce(HeadChunk<'_>) -> Result<(), Invalid>) -> Result<bool, Error> {
        loop {
            let (buffered, offset) = match &mut self.current {
                Some(current) => current,
                None => {
                    let Some(file) = self.files.pop_front() else { return Ok(false) };
                    file.version(MAGIC, &[1])?;
                    self.current.insert((Buffered::new(file), FILE_HEADER_BYTES))
                }
            };
            let start = *offset;
            let available = buffered.file.size().saturating_sub(start).min(CHUNK_HEADER_BYTES);
            if available == 0 || buffered.get(start, available)?.iter().all(|byte| *byte == 0) {
                self.current = None;
                continue;
            }
            let (length, content) = buffered.length(start + CHUNK_HEADER_BYTES)?;
            *offset = content + length + 4;
            let visited = parse(buffered.checked(start, content + length - start)?).and_then(visit);
            return visited.map(|()| true).map_err(|invalid| buffered.file.damaged(start, invalid));
        }
    }
}

fn parse(bytes: &[u8]) -> Result<HeadChunk<'_>, Invalid> {
    let mut cursor = Cursor(bytes);
    let reference = cursor.u64()?;
    let first_ms = cursor.u64()? as i64;
    let last_ms = cursor.u64()? as i64;
    let encoding = cursor.byte()?;
    let bytes = cursor.bytes()?;
    let is_out_of_order = encoding & OUT_OF_ORDER != 0;
    Ok(HeadChunk { reference, first_ms, last_ms, is_out_of_order, encoding: encoding & !OUT_OF_ORDER, bytes })
}
