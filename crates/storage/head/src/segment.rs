//! Segments: immutable files of granules.
//!
//! ```text
//! magic     8  "RWSEG\0\0" and the version, 1
//! granules     one piece after another (see `piece`)
//! directory    for each granule:
//!   tenant     varint length, text
//!   owner      varint: 2 · target, or 2 · standalone series + 1
//!   offset     varint, from the start of the file
//!   length     varint
//!   checksum   8  xxh3 of the piece, little endian
//!   first      signed  the time of its first sample, in ms
//!   last       signed  the time of its last sample, in ms
//!   rows       varint
//!   series     varint
//! footer       offset of the directory (8), number of granules (8), xxh3 of the directory and these two (8), little endian
//! ```
//!
//! Series are identified by ids, whose labels are in the snapshots that refer to the segment.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use chunk::wire::{Reader, put_signed, put_varint};
use model::TenantId;
use xxhash_rust::xxh3::xxh3_64;

use crate::granule::{Granule, range_of};
use crate::tenant::{Owned, Owner};

const MAGIC: [u8; 8] = *b"RWSEG\0\0\x01";
const FOOTER_BYTES: usize = 24;

/// Why a segment can't be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SegmentError {
    /// The bytes are damaged.
    #[error("a segment is damaged: {0}")]
    Damaged(String),
    /// A newer version wrote it.
    #[error("a segment has the unsupported version {0}")]
    Version(u8),
}

/// A granule in a segment.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) tenant: TenantId,
    pub(crate) owned: Owned,
}

/// The file of a segment, as snapshots refer to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentFile {
    /// Its name, which contains a hash of its content.
    pub name: String,
    /// Its size.
    pub size_bytes: u64,
    /// The xxh3 of its bytes.
    pub hash: u128,
}

/// A few megabytes of granules, which are in one file once they are saved. The boundaries of segments depend only on the log, so
/// all replicas have the same segments.
#[derive(Debug)]
pub struct Segment {
    number: u64,
    pub(crate) entries: Vec<Entry>,
    /// Its file, once it is saved.
    file: OnceLock<SegmentFile>,
}

impl Segment {
    pub(crate) fn new(number: u64, entries: Vec<Entry>) -> Self {
        Self { number, entries, file: OnceLock::new() }
    }

    /// The number of the segment in its shard.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// Its file; `None` while it is only in memory.
    pub fn file(&self) -> Option<&SegmentFile> {
        self.file.get()
    }

    /// The parts of its file, one after another.
    pub fn to_file(&self) -> Vec<Bytes> {
        let magic = std::iter::once(Bytes::from_static(&MAGIC));
        let granules = self.entries.iter().map(|entry| entry.owned.granule.raw_bytes());
        magic.chain(granules).chain(std::iter::once(self.directory().into())).collect()
    }

    /// The directory and the footer, with the checksums of all granules.
    pub(crate) fn directory(&self) -> Vec<u8> {
        let mut directory = Vec::new();
        let mut offset = MAGIC.len() as u64;
        for Entry { tenant, owned: Owned { owner, granule } } in &self.entries {
            let length = granule.len_bytes() as u64;
            put_varint(tenant.as_str().len() as u64, &mut directory);
            directory.extend_from_slice(tenant.as_str().as_bytes());
            put_varint(owner.number(), &mut directory);
            put_varint(offset, &mut directory);
            put_varint(length, &mut directory);
            directory.extend_from_slice(&granule.checksum().to_le_bytes());
            let (first, last) = granule.bounds();
            put_signed(first, &mut directory);
            put_signed(last, &mut directory);
            put_varint(u64::from(granule.rows), &mut directory);
            put_varint(u64::from(granule.series), &mut directory);
            offset += length;
        }
        directory.extend_from_slice(&offset.to_le_bytes());
        directory.extend_from_slice(&(self.entries.len() as u64).to_le_bytes());
        let checksum = xxh3_64(&directory);
        directory.extend_from_slice(&checksum.to_le_bytes());
        directory
    }

    /// Sets the file after it was written and mapped, and moves the granules there.
    ///
    /// # Panics
    /// If `mapped` is shorter than the file.
    pub fn saved(&self, file: SegmentFile, mapped: &Bytes) {
        let mut offset = MAGIC.len();
        for Entry { owned, .. } in &self.entries {
            let length = owned.granule.len_bytes();
            owned.granule.moved_to(mapped.slice(offset..offset + length));
            offset += length;
        }
        // A second save of the same segment found the same file.
        drop(self.file.set(file));
    }

    /// Verifies every granule. Reads the whole file.
    ///
    /// # Errors
    /// If one is damaged.
    pub fn verify(&self) -> Result<(), SegmentError> {
        let name = self.file().map_or("a segment in memory", |file| &file.name);
        let with_name = |error| match error {
            SegmentError::Damaged(what) => SegmentError::Damaged(format!("{name}: {what}")),
            other => other,
        };
        self.entries.iter().try_for_each(|entry| entry.owned.granule.verify()).map_err(with_name)
    }

    /// Reads a segment's directory. The granules are verified when they are read.
    ///
    /// # Errors
    /// If the directory is damaged, or has an unsupported version.
    pub fn open(number: u64, file: SegmentFile, bytes: &Bytes) -> Result<Self, SegmentError> {
        let damaged = |what: &str| SegmentError::Damaged(format!("{}: {what}", file.name));
        let magic = bytes.get(..MAGIC.len()).ok_or_else(|| damaged("it is too short"))?;
        if magic[..7] != MAGIC[..7] {
            return Err(damaged("it has no valid magic number"));
        }
        if magic[7] != MAGIC[7] {
            return Err(SegmentError::Version(magic[7]));
        }
        let footer = bytes.len().checked_sub(FOOTER_BYTES).ok_or_else(|| damaged("it is too short"))?;
        let word = |at: usize| bytes[footer + at..].first_chunk().map_or(0, |word| u64::from_le_bytes(*word));
        let (start, count, checksum) = (word(0), word(8), word(16));
        let start = usize::try_from(start).ok().filter(|start| (MAGIC.len()..=footer).contains(start));
        let start = start.ok_or_else(|| damaged("its directory is out of bounds"))?;
        if xxh3_64(&bytes[start..footer + 16]) != checksum {
            return Err(damaged("its directory has a wrong checksum"));
        }
        let mut reader = Reader::new("the directory of a segment", &bytes[start..footer]);
        let entries = (0..count).map(|_| read_entry(&mut reader, bytes, start)).collect::<Result<Vec<_>, _>>();
        let entries = entries.map_err(|what| damaged(&what))?;
        let segment = Self::new(number, entries);
        drop(segment.file.set(file));
        Ok(segment)
    }
}

fn read_entry(reader: &mut Reader<'_>, file: &Bytes, end: usize) -> Result<Entry, String> {
    let mut read = || -> Result<_, chunk::DecodeError> {
        let length = reader.count("the length of a tenant's name", TenantId::MAX_LENGTH)?;
        let tenant = reader.take(length)?;
        let owner = reader.varint()?;
        let offset = reader.count("the offset of a granule", end)?;
        let length = reader.count("the length of a granule", end - offset)?;
        let checksum = reader.word()?;
        let (first, last) = (reader.signed()?, reader.signed()?);
        let rows = reader.count("the rows of a granule", chunk::MAX_ROWS)?;
        let series = reader.count("the series of a granule", u32::MAX as usize)?;
        Ok((tenant, owner, file.slice(offset..offset + length), checksum, first, last, rows, series))
    };
    let (tenant, owner, bytes, checksum, first, last, rows, series) = read().map_err(|error| error.to_string())?;
    let tenant = std::str::from_utf8(tenant).ok().and_then(TenantId::new).ok_or("a tenant without a name")?;
    let owner = Owner::from_number(owner).ok_or("a granule without an owner")?;
    let granule = Granule::mapped(bytes, checksum, range_of(first, last), rows as u32, series as u32);
    Ok(Entry { tenant, owned: Owned { owner, granule: Arc::clone(&granule) } })
}
