//! The index of a block, in version 2 of Prometheus' format.
//!
//! It begins with the sorted symbols, to which series refer by position. So nothing can be written before the last series is known.

use std::collections::HashMap;

use go_compat::{put_varint, zigzag};
use model::Labels;

use super::file::File;
use crate::ExportError;

/// The magic number and the version.
const HEADER: [u8; 5] = [0xba, 0xaa, 0xd7, 0x00, 2];
/// The id of a series is its offset divided by this.
const SERIES_ALIGNMENT: u64 = 16;
/// The memory for a symbol beside its text, for a label of a series with its posting, and for a series.
const SYMBOL_BYTES: usize = 96;
const LABEL_BYTES: usize = 20;
const SERIES_BYTES: usize = 32;

/// Where a chunk is, and the times of its first and last sample.
pub(super) struct ChunkMeta {
    pub(super) first_ms: i64,
    pub(super) last_ms: i64,
    pub(super) reference: u64,
}

/// The series of a block.
#[derive(Default)]
pub(super) struct Index {
    /// The number of each name and value, in the order in which they came.
    symbols: HashMap<Box<str>, u32>,
    symbol_bytes: usize,
    /// The labels of all series, as numbers of symbols.
    labels: Vec<[u32; 2]>,
    /// The encoded lists of chunks of all series.
    chunks: Vec<u8>,
    /// Where each series ends in these two.
    ends: Vec<(usize, usize)>,
    last: Option<Labels>,
}

/// The positions of a label's name and value among the sorted symbols, and the id of a series that has it.
type Posting = [u32; 3];

impl Index {
    /// Adds a series, which must sort after the previous one. Its chunks ascend in time and in their references.
    pub(super) fn add(&mut self, labels: &Labels, chunks: &[ChunkMeta]) -> Result<(), ExportError> {
        if self.last.replace(labels.clone()).is_some_and(|last| last.iter().ge(labels.iter())) {
            return Err(ExportError::Order(labels.clone()));
        }
        for (name, value) in labels.iter() {
            let label = [self.symbol(name), self.symbol(value)];
            self.labels.push(label);
        }
        let bytes = &mut self.chunks;
        put_varint(chunks.len() as u64, bytes);
        let mut previous: Option<&ChunkMeta> = None;
        for chunk in chunks {
            put_varint(previous.map_or(zigzag(chunk.first_ms), |it| chunk.first_ms.abs_diff(it.last_ms)), bytes);
            put_varint(chunk.last_ms.abs_diff(chunk.first_ms), bytes);
            put_varint(previous.map_or(chunk.reference, |it| zigzag((chunk.reference - it.reference) as i64)), bytes);
            previous = Some(chunk);
        }
        self.ends.push((self.labels.len(), self.chunks.len()));
        Ok(())
    }

    fn symbol(&mut self, text: &str) -> u32 {
        if let Some(number) = self.symbols.get(text) {
            return *number;
        }
        let number = self.symbols.len() as u32;
        self.symbols.insert(text.into(), number);
        // The table of postings has the text again.
        self.symbol_bytes += 2 * text.len() + SYMBOL_BYTES;
        number
    }

    pub(super) fn series_count(&self) -> usize {
        self.ends.len()
    }

    /// The approximate memory that it takes, also while it is written.
    pub(super) fn memory_bytes(&self) -> usize {
        self.symbol_bytes + self.labels.len() * LABEL_BYTES + self.chunks.len() + self.ends.len() * SERIES_BYTES
    }

    pub(super) fn write(mut self, mut file: File) -> Result<(), ExportError> {
        // The empty name with the empty value has the postings of all series. It sorts first.
        self.symbol("");
        let mut symbols: Vec<(&str, u32)> = self.symbols.iter().map(|(text, number)| (&**text, *number)).collect();
        symbols.sort_unstable();
        let mut positions = vec![0; symbols.len()];
        let mut table = Vec::new();
        for (position, (text, number)) in symbols.iter().enumerate() {
            positions[*number as usize] = position as u32;
            put_text(&mut table, text);
        }
        file.write(&HEADER)?;
        let symbols_at = write_table(&mut file, symbols.len(), &table)?;

        let series_at = file.position();
        let mut postings = self.write_series(&mut file, &positions)?;
        postings.sort_unstable();

        file.align(4)?;
        let postings_at = file.position();
        let mut lists = 0;
        let mut ids = Vec::new();
        table.clear();
        for list in postings.chunk_by(|a, b| a[..2] == b[..2]) {
            ids.clear();
            ids.extend(list.iter().flat_map(|[_, _, series]| series.to_be_bytes()));
            table.push(2);
            list[0][..2].iter().for_each(|position| put_text(&mut table, symbols[*position as usize].0));
            put_varint(write_table(&mut file, list.len(), &ids)?, &mut table);
            lists += 1;
        }
        // No reader uses label indices, so there are none, and their table is empty.
        let label_table_at = write_table(&mut file, 0, &[])?;
        let postings_table_at = write_table(&mut file, lists, &table)?;
        let contents = [symbols_at, series_at, postings_at, label_table_at, postings_at, postings_table_at];
        file.write_checked(contents.map(u64::to_be_bytes).as_flattened())?;
        file.finish()
    }

    /// `positions` has the position of each symbol by its number.
    fn write_series(&self, file: &mut File, positions: &[u32]) -> Result<Vec<Posting>, ExportError> {
        let mut postings = Vec::with_capacity(self.labels.len() + self.ends.len());
        let mut entry = Vec::new();
        let mut length = Vec::new();
        let mut starts = (0, 0);
        for &ends in &self.ends {
            file.align(SERIES_ALIGNMENT)?;
            let id = (file.position() / SERIES_ALIGNMENT) as u32;
            postings.push([0, 0, id]);
            entry.clear();
            put_varint((ends.0 - starts.0) as u64, &mut entry);
            for label in &self.labels[starts.0..ends.0] {
                let [name, value] = label.map(|number| positions[number as usize]);
                put_varint(name.into(), &mut entry);
                put_varint(value.into(), &mut entry);
                postings.push([name, value, id]);
            }
            entry.extend_from_slice(&self.chunks[starts.1..ends.1]);
            length.clear();
            put_varint(entry.len() as u64, &mut length);
            file.write(&length)?;
            file.write_checked(&entry)?;
            starts = ends;
        }
        Ok(postings)
    }
}

/// Writes a length, a count, the entries and a checksum. Returns their offset.
fn write_table(file: &mut File, count: usize, entries: &[u8]) -> Result<u64, ExportError> {
    let offset = file.position();
    let count = (count as u32).to_be_bytes();
    file.write(&((count.len() + entries.len()) as u32).to_be_bytes())?;
    file.write(&count)?;
    file.write(entries)?;
    file.write(&crc32c::crc32c_append(crc32c::crc32c(&count), entries).to_be_bytes())?;
    Ok(offset)
}

fn put_text(bytes: &mut Vec<u8>, text: &str) {
    put_varint(text.len() as u64, bytes);
    bytes.extend_from_slice(text.as_bytes());
}
