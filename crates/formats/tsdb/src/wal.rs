//! Reads the records of a write-ahead log: the WAL, a checkpoint of it, or the log of out-of-order samples (WBL).
//!
//! A segment consists of pages of 32 KiB. A record consists of fragments, none of which crosses a page:
//!
//! ```text
//! type   3 bits: 0 the rest of the page is empty, 1 whole record, 2 first, 3 middle, 4 last; bit 3: snappy; bit 4: zstd
//! u16 length, u32 CRC, bytes
//! ```

pub(crate) mod record;

use std::collections::VecDeque;
use std::io::Read;

use crate::Error;
use crate::cursor::verify;
use crate::error::Invalid;
use crate::file::{Buffered, File};

const PAGE_BYTES: u64 = 32 << 10;
const HEADER_BYTES: u64 = 7;
const SNAPPY: u8 = 1 << 3;
const ZSTD: u8 = 1 << 4;
/// The largest record, which is twice the size of a segment.
const MOST_RECORD_BYTES: usize = 256 << 20;
/// Snappy's best ratio is 64 bytes from 3.
const SNAPPY_RATIO: usize = 22;

/// Reads the records of some segments.
pub(crate) struct Log {
    segments: VecDeque<File>,
    current: Option<Segment>,
    stored: Vec<u8>,
    decompressed: Vec<u8>,
    /// The size of the finished segments.
    finished_bytes: u64,
}

struct Segment {
    buffered: Buffered,
    offset: u64,
    /// Where the last record began.
    record_offset: u64,
    /// Whether it may end within a record, because Prometheus is writing it or was stopped then.
    is_last: bool,
}

impl Log {
    pub(crate) fn new(segments: &[File]) -> Self {
        let segments = segments.iter().filter(|file| file.size() > 0).cloned().collect();
        Self { segments, current: None, stored: Vec::new(), decompressed: Vec::new(), finished_bytes: 0 }
    }

    /// Passes the next record to `visit`. Returns false at the end. After an error it continues with the next segment.
    pub(crate) fn next(&mut self, visit: impl FnOnce(&[u8]) -> Result<(), Invalid>) -> Result<bool, Error> {
        loop {
            let segment = match &mut self.current {
                Some(segment) => segment,
                None => {
                    let Some(file) = self.segments.pop_front() else { return Ok(false) };
                    let is_last = self.segments.is_empty();
                    self.current.insert(Segment { buffered: Buffered::new(file), offset: 0, record_offset: 0, is_last })
                }
            };
            match segment.read_record(&mut self.stored) {
                Ok(Some(flags)) => {
                    // The fragments are intact, so an invalid record does not affect the next one.
                    let visited = decompress(flags, &self.stored, &mut self.decompressed).and_then(visit);
                    return visited.map(|()| true).map_err(|invalid| segment.damaged(invalid));
                }
                end => {
                    self.finished_bytes += segment.buffered.file.size();
                    self.current = None;
                    end?;
                }
            }
        }
    }

    /// The number of bytes that are read.
    pub(crate) fn read_bytes(&self) -> u64 {
        self.finished_bytes + self.current.as_ref().map_or(0, |segment| segment.offset)
    }
}

impl Segment {
    /// Joins the fragments of the next record, and returns the type of its last one; `None` at the end.
    fn read_record(&mut self, record: &mut Vec<u8>) -> Result<Option<u8>, Error> {
        record.clear();
        let size = self.buffered.file.size();
        let mut is_begun = false;
        while self.offset < size {
            if !is_begun {
                self.record_offset = self.offset;
            }
            let in_page = PAGE_BYTES - self.offset % PAGE_BYTES;
            let page = self.buffered.get(self.offset, in_page.min(size - self.offset))?;
            if page[0] == 0 {
                if page.iter().any(|byte| *byte != 0) {
                    return Err(self.damaged(Invalid::Padding));
                }
                self.offset += page.len() as u64;
                continue;
            }
            let header = page.split_first_chunk::<{ HEADER_BYTES as usize }>();
            let length = header.map_or(0, |(header, _)| u16::from_be_bytes([header[1], header[2]]));
            if HEADER_BYTES + u64::from(length) > in_page {
                return Err(self.damaged(Invalid::CrossesPage));
            }
            let fragment = header.and_then(|(header, rest)| Some((*header, rest.get(..length.into())?)));
            let Some(([flags, _, _, checksum @ ..], fragment)) = fragment else {
                is_begun = true;
                break;
            };
            if let Err(invalid) = verify(fragment, u32::from_be_bytes(checksum)) {
                return Err(self.damaged(invalid));
            }
            record.extend_from_slice(fragment);
            self.offset += HEADER_BYTES + u64::from(length);
            match (flags & 7, is_begun) {
                _ if record.len() > MOST_RECORD_BYTES => return Err(self.damaged(Invalid::LargeRecord)),
                (1, false) | (4, true) => return Ok(Some(flags)),
                (2, false) | (3, true) => is_begun = true,
                _ => return Err(self.damaged(Invalid::FragmentOrder)),
            }
        }
        if is_begun && !self.is_last { Err(self.damaged(Invalid::TruncatedRecord)) } else { Ok(None) }
    }

    fn damaged(&self, invalid: Invalid) -> Error {
        self.buffered.file.damaged(self.record_offset, invalid)
    }
}

fn decompress<'a>(flags: u8, stored: &'a [u8], out: &'a mut Vec<u8>) -> Result<&'a [u8], Invalid> {
    let failed = |error: snap::Error| Invalid::Compression(error.into());
    if stored.is_empty() || flags & (SNAPPY | ZSTD) == 0 {
        return Ok(stored);
    }
    if flags & SNAPPY != 0 {
        let size = snap::raw::decompress_len(stored).map_err(failed)?;
        if size > MOST_RECORD_BYTES.min(stored.len() * SNAPPY_RATIO) {
            return Err(Invalid::DecompressedSize);
        }
        out.resize(size, 0);
        snap::raw::Decoder::new().decompress(stored, out).map_err(failed)?;
    } else {
        out.clear();
        let decoder = zstd::Decoder::with_buffer(stored).map_err(Invalid::Compression)?;
        decoder.take(MOST_RECORD_BYTES as u64 + 1).read_to_end(out).map_err(Invalid::Compression)?;
    }
    if out.len() > MOST_RECORD_BYTES { Err(Invalid::LargeRecord) } else { Ok(out) }
}
