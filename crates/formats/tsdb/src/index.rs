//! The file `index` of a block: its symbols, and its series in the order of their labels. Postings are not needed.
//!
//! ```text
//! header   magic number, version
//! symbols  u32 length, u32 count, strings, CRC
//! series   each: uvarint length, labels as references to symbols, times and references of chunks, CRC
//! …
//! TOC      six u64 offsets, of which symbols and series are the first two, CRC
//! ```
//!
//! Version 1 refers to symbols and series by their offsets. Version 2 refers to symbols by their numbers, and aligns series to
//! 16 bytes, whose id is their offset divided by 16.

use bytes::Bytes;
use model::Labels;

use crate::Error;
use crate::cursor::{Cursor, verified};
use crate::error::Invalid;
use crate::file::{Buffered, File};

const MAGIC: u32 = 0xBAAA_D700;
const TOC_BYTES: u64 = 6 * 8 + 4;
const SERIES_ALIGNMENT: u64 = 16;
/// The most symbols whose position is held in memory, at four bytes each. Of larger tables it is every n-th symbol.
const MOST_POSITIONS: usize = if cfg!(test) { 3 } else { 1 << 20 };
/// The most bytes of the labels of a series, which can refer to one long symbol many times.
const MOST_LABEL_BYTES: usize = 16 << 20;

/// A series of the index.
pub(crate) struct Entry {
    /// The id by which tombstones refer to it.
    pub(crate) id: u64,
    pub(crate) labels: Labels,
    pub(crate) chunks: Vec<ChunkPlace>,
}

/// The times of the first and the last sample of a chunk, and where it is.
#[derive(Clone, Copy, Default)]
pub(crate) struct ChunkPlace {
    pub(crate) first_ms: i64,
    pub(crate) last_ms: i64,
    /// The number of the segment, from 0, above 32 bits of offset.
    pub(crate) reference: u64,
}

/// Reads the series of an index.
pub(crate) struct Index {
    pub(crate) buffered: Buffered,
    symbols: Symbols,
    alignment: u64,
    start: u64,
    next: u64,
    end: u64,
}

impl Index {
    pub(crate) fn open(file: File) -> Result<Self, Error> {
        let version = file.version(MAGIC, &[1, 2])?;
        let toc_offset = file.size().saturating_sub(TOC_BYTES);
        let offsets = read_toc(&file.read(toc_offset, TOC_BYTES)?)
            .map_err(|invalid| file.damaged(toc_offset, format!("the table of contents: {invalid}")))?;
        if offsets.iter().any(|offset| *offset > toc_offset) {
            return Err(file.damaged(toc_offset, "the table of contents points beyond the file"));
        }
        let start = offsets[1];
        // The order of the later sections differs between writers, and absent ones have the offset 0.
        let end = offsets[2..].iter().copied().filter(|offset| *offset >= start).min().unwrap_or(toc_offset);
        let symbols = Symbols::open(&file, offsets[0], version)?;
        let alignment = if version == 1 { 1 } else { SERIES_ALIGNMENT };
        Ok(Self { buffered: Buffered::new(file), symbols, alignment, start, next: start, end })
    }

    /// The next series. After an error there are no more.
    pub(crate) fn next(&mut self) -> Result<Option<Entry>, Error> {
        let offset = std::mem::replace(&mut self.next, self.end).next_multiple_of(self.alignment);
        // Only the padding of the next section is left: a series has a length, two counts and a checksum.
        if offset + 7 > self.end {
            return Ok(None);
        }
        let (length, content) = self.buffered.length(offset)?;
        let entry = read_entry(self.buffered.checked(content, length)?, &self.symbols, offset / self.alignment);
        let entry = entry.map_err(|invalid| self.buffered.file.damaged(offset, invalid))?;
        self.next = content + length + 4;
        Ok(Some(entry))
    }

    /// The part of the series that is read, from 0 to 1.
    pub(crate) fn progress(&self) -> f64 {
        ((self.next - self.start) as f64 / (self.end - self.start).max(1) as f64).min(1.0)
    }
}

fn read_toc(bytes: &[u8]) -> Result<Vec<u64>, Invalid> {
    let mut cursor = Cursor(verified(bytes)?);
    (0..6).map(|_| cursor.u64()).collect()
}

fn read_entry(bytes: &[u8], symbols: &Symbols, id: u64) -> Result<Entry, Invalid> {
    let mut cursor = Cursor(bytes);
    let mut size = 0;
    let pairs = cursor.list(|cursor| {
        let name = symbols.get(cursor.uvarint()?)?;
        let value = symbols.get(cursor.uvarint()?)?;
        size += name.len() + value.len();
        if size > MOST_LABEL_BYTES {
            return Err(Invalid::LargeLabels);
        }
        Ok((String::from_utf8_lossy(name), String::from_utf8_lossy(value)))
    })?;
    let mut previous: Option<ChunkPlace> = None;
    let chunks = cursor.list(|cursor| {
        let first_ms = match previous {
            None => cursor.varint()?,
            Some(previous) => previous.last_ms.wrapping_add(cursor.uvarint()? as i64),
        };
        let last_ms = first_ms.wrapping_add(cursor.uvarint()? as i64);
        let reference = match previous {
            None => cursor.uvarint()?,
            Some(previous) => previous.reference.wrapping_add_signed(cursor.varint()?),
        };
        Ok(*previous.insert(ChunkPlace { first_ms, last_ms, reference }))
    })?;
    Ok(Entry { id, labels: pairs.iter().map(|(name, value)| (&**name, &**value)).collect(), chunks })
}

/// The symbol table.
struct Symbols {
    /// The strings, each after its length.
    strings: Bytes,
    references: References,
}

enum References {
    /// A reference is an offset in the file, where the strings begin at `start`.
    Offsets { start: u64 },
    /// A reference is a number. `positions` has the position of every `stride`-th string.
    Numbers { count: u64, stride: u64, positions: Vec<u32> },
}

impl Symbols {
    fn open(file: &File, offset: u64, version: u8) -> Result<Self, Error> {
        let damaged = |invalid| file.damaged(offset, format!("the symbol table: {invalid}"));
        let length = Cursor(&file.read(offset, 4)?).u32().map_err(damaged)?;
        let table = file.map(offset + 4, u64::from(length) + 4)?;
        let mut cursor = Cursor(verified(&table).map_err(damaged)?);
        let count = u64::from(cursor.u32().map_err(damaged)?);
        let strings = table.slice_ref(cursor.0);
        if version == 1 {
            return Ok(Self { strings, references: References::Offsets { start: offset + 8 } });
        }
        let stride = count.div_ceil(MOST_POSITIONS as u64).max(1);
        let mut positions = Vec::new();
        for number in 0..count {
            if number % stride == 0 {
                positions.push((strings.len() - cursor.0.len()) as u32);
            }
            cursor.bytes().map_err(damaged)?;
        }
        Ok(Self { strings, references: References::Numbers { count, stride, positions } })
    }

    fn get(&self, reference: u64) -> Result<&[u8], Invalid> {
        let unknown = || Invalid::Symbol(reference);
        let (position, skipped) = match &self.references {
            References::Offsets { start } => (reference.checked_sub(*start).ok_or_else(unknown)? as usize, 0),
            References::Numbers { count, .. } if reference >= *count => return Err(unknown()),
            References::Numbers { stride, positions, .. } => {
                (positions[(reference / stride) as usize] as usize, reference % stride)
            }
        };
        let mut cursor = Cursor(self.strings.get(position..).ok_or_else(unknown)?);
        for _ in 0..skipped {
            cursor.bytes()?;
        }
        cursor.bytes()
    }
}
