//! Segments: immutable files of granules.
//!
//! ```text
//! magic     8  "RWSEG\0\0" and the version, 1
//! granules     one piece after another (see `piece`)
//! directory    for each granule:
//!   tenant     varint length, text
//!   owner      varint: 2 · target, or 2 · its first standalone series + 1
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

use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use chunk::DecodeError;
use chunk::wire::{Reader, put_signed, put_varint};
use model::TenantId;
use parking_lot::Mutex;
use simd::xxhash::{xxh3_64, xxh3_128};

use super::error::SegmentError;
use super::frame::Frame;
use super::granule::{Granule, Owner};

const MAGIC: [u8; 8] = *b"RWSEG\0\0\x01";
const FOOTER_BYTES: usize = 24;
const DIRECTORY: &str = "the directory of a segment";
/// The position of every this many entries of a directory is kept in memory. The others are found by reading on.
const MARK_EVERY: usize = 4;
/// Granules up to this size, such as those of single series, are verified whenever they are read. Of a larger one, a query usually reads
/// only a small part, so it is verified once.
const ALWAYS_VERIFIED_BYTES: usize = 4096;

/// A granule before it is in a segment.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) tenant: TenantId,
    pub(crate) owner: Owner,
    pub(crate) piece: Frame,
    pub(crate) series: u32,
}

/// The file of a segment, as snapshots refer to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentFile {
    /// The name of the file, which contains a hash of its content.
    pub name: String,
    /// The size of the file.
    pub size_bytes: u64,
    /// The xxh3 of its bytes.
    pub hash: u128,
}

/// A few megabytes of granules, which are in one file once they are saved. The boundaries of segments depend only on the log, so
/// all replicas have the same segments.
#[derive(Debug)]
pub struct Segment {
    number: u64,
    ids: Range<u64>,
    /// The newest time of any sample, in ms.
    last_ms: i64,
    /// The content of its file: in memory until it is saved, and mapped afterwards.
    bytes: Mutex<Bytes>,
    /// The offset of the directory.
    directory: usize,
    /// The xxh3 of the directory and the footer.
    directory_hash: u128,
    /// The offsets of some entries in the directory.
    marks: Box<[u32]>,
    /// A bit for each granule whose checksum need not be verified again.
    verified: Box<[AtomicU64]>,
    /// The file of the segment, once it is saved.
    file: OnceLock<SegmentFile>,
}

/// An entry of a directory.
struct Listed<'a> {
    tenant: &'a [u8],
    owner: u64,
    place: Range<usize>,
    checksum: u64,
    first: i64,
    last: i64,
    series: u32,
}

impl Segment {
    /// Encodes granules, whose ids begin with `first_id`.
    pub(crate) fn new(number: u64, first_id: u64, entries: &imbl::Vector<Entry>) -> Self {
        let mut directory = Vec::new();
        let mut marks = Vec::new();
        let mut offset = MAGIC.len();
        for (position, Entry { tenant, owner, piece, series }) in entries.iter().enumerate() {
            if position % MARK_EVERY == 0 {
                marks.push(u32::try_from(directory.len()).expect("a segment has less than a million granules"));
            }
            put_varint(tenant.as_str().len() as u64, &mut directory);
            directory.extend_from_slice(tenant.as_str().as_bytes());
            put_varint(owner.number(), &mut directory);
            put_varint(offset as u64, &mut directory);
            put_varint(piece.bytes.len() as u64, &mut directory);
            directory.extend_from_slice(&xxh3_64(&piece.bytes).to_le_bytes());
            put_signed(piece.first, &mut directory);
            put_signed(piece.last, &mut directory);
            put_varint(u64::from(piece.rows), &mut directory);
            put_varint(u64::from(*series), &mut directory);
            offset += piece.bytes.len();
        }
        directory.extend_from_slice(&(offset as u64).to_le_bytes());
        directory.extend_from_slice(&(entries.len() as u64).to_le_bytes());
        let checksum = xxh3_64(&directory);
        directory.extend_from_slice(&checksum.to_le_bytes());

        let mut bytes = Vec::with_capacity(offset + directory.len());
        bytes.extend_from_slice(&MAGIC);
        entries.iter().for_each(|entry| bytes.extend_from_slice(&entry.piece.bytes));
        bytes.extend_from_slice(&directory);
        Self {
            number,
            ids: first_id..first_id + entries.len() as u64,
            last_ms: entries.iter().map(|entry| entry.piece.last).max().unwrap_or(i64::MIN),
            bytes: Mutex::new(bytes.into()),
            directory: offset,
            directory_hash: xxh3_128(&directory),
            marks: marks.into(),
            verified: flags(entries.len(), u64::MAX),
            file: OnceLock::new(),
        }
    }

    /// Reads a segment's directory, and appends its granules to `all`, in which a granule's position is its id. The granules are
    /// verified when they are read.
    ///
    /// # Errors
    /// If the directory is damaged, or has an unsupported version.
    pub(crate) fn open(
        number: u64,
        file: SegmentFile,
        bytes: Bytes,
        all: &mut Vec<Granule>,
    ) -> Result<Self, SegmentError> {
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
        let start = word(0);
        let count = word(8);
        let checksum = word(16);
        let is_within = |start: &usize| (MAGIC.len()..=footer).contains(start) && u32::try_from(footer - start).is_ok();
        let start = usize::try_from(start).ok().filter(is_within);
        let start = start.ok_or_else(|| damaged("its directory is out of bounds"))?;
        if xxh3_64(&bytes[start..footer + 16]) != checksum && !cfg!(fuzzing) {
            return Err(damaged("its directory has a wrong checksum"));
        }
        let first_id = all.len();
        let mut marks = Vec::new();
        let mut reader = Reader::new(DIRECTORY, &bytes[start..footer]);
        for _ in 0..count {
            if (all.len() - first_id).is_multiple_of(MARK_EVERY) {
                marks.push((footer - start - reader.rest().len()) as u32);
            }
            let listed = Listed::read(&mut reader, start).map_err(|error| damaged(&error.to_string()))?;
            let tenant = std::str::from_utf8(listed.tenant).ok().and_then(TenantId::new);
            tenant.ok_or_else(|| damaged("a tenant without a name"))?;
            Owner::from_number(listed.owner).ok_or_else(|| damaged("a granule without an owner"))?;
            all.push(Granule { id: all.len() as u64, first: listed.first, last: listed.last });
        }
        Ok(Self {
            number,
            ids: first_id as u64..all.len() as u64,
            last_ms: all[first_id..].iter().map(|granule| granule.last).max().unwrap_or(i64::MIN),
            directory: start,
            directory_hash: xxh3_128(&bytes[start..]),
            bytes: Mutex::new(bytes),
            marks: marks.into(),
            verified: flags(all.len() - first_id, 0),
            file: file.into(),
        })
    }

    /// The number of the segment in its shard.
    pub fn number(&self) -> u64 {
        self.number
    }

    /// The file of the segment; `None` while it is only in memory.
    pub fn file(&self) -> Option<&SegmentFile> {
        self.file.get()
    }

    /// The content of its file.
    pub fn to_file(&self) -> Bytes {
        self.bytes.lock().clone()
    }

    /// Sets the file after it was written and mapped, and frees the copy in memory.
    ///
    /// # Panics
    /// If `mapped` has another length than the file.
    pub fn saved(&self, file: SegmentFile, mapped: &Bytes) {
        let former = std::mem::replace(&mut *self.bytes.lock(), mapped.clone());
        assert_eq!(former.len(), mapped.len(), "{} is mapped as it was written", file.name);
        // A second save of the same segment found the same file.
        drop(self.file.set(file));
    }

    /// Verifies the directory and every granule. Reads the whole file.
    ///
    /// # Errors
    /// If one is damaged.
    pub fn verify(&self) -> Result<(), SegmentError> {
        let bytes = self.to_file();
        if xxh3_128(&bytes[self.directory..]) != self.directory_hash {
            return Err(self.damaged("its directory has a wrong checksum"));
        }
        let mut reader = Reader::new(DIRECTORY, &bytes[self.directory..]);
        self.ids().try_for_each(|_| {
            let listed = Listed::read(&mut reader, self.directory).map_err(|error| self.damaged(error))?;
            self.check(&listed, &bytes)
        })
    }

    /// The ids of its granules.
    pub(crate) fn ids(&self) -> Range<u64> {
        self.ids.clone()
    }

    /// The newest time of any sample, in ms.
    pub(crate) fn last_ms(&self) -> i64 {
        self.last_ms
    }

    /// A hash of the directory and the footer, which have the checksums of all granules.
    pub(crate) fn directory_hash(&self) -> u128 {
        self.directory_hash
    }

    /// The encoded piece of one of its granules, which is verified.
    pub(crate) fn bytes_of(&self, granule: Granule) -> Result<Bytes, SegmentError> {
        let bytes = self.to_file();
        let position = (granule.id - self.ids.start) as usize;
        let listed = self.listed(granule, &bytes)?;
        let verified = &self.verified[position / 64];
        let bit = 1 << (position % 64);
        if listed.place.len() <= ALWAYS_VERIFIED_BYTES {
            self.check(&listed, &bytes)?;
        } else if verified.load(Ordering::Relaxed) & bit == 0 {
            self.check(&listed, &bytes)?;
            verified.fetch_or(bit, Ordering::Relaxed);
        }
        Ok(bytes.slice(listed.place))
    }

    /// The size of one of its granules, and its number of series.
    pub(crate) fn extent_of(&self, granule: Granule) -> Result<(usize, u32), SegmentError> {
        self.listed(granule, &self.to_file()).map(|listed| (listed.place.len(), listed.series))
    }

    /// The size of its file while that is only in memory, and 0 afterwards.
    pub(crate) fn unsaved_bytes(&self) -> usize {
        if self.file().is_some() { 0 } else { self.bytes.lock().len() }
    }

    /// The size of the segment in memory, without its file.
    pub(crate) fn table_bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(&*self.marks) + size_of_val(&*self.verified)
    }

    fn listed<'a>(&self, granule: Granule, bytes: &'a [u8]) -> Result<Listed<'a>, SegmentError> {
        let position = (granule.id - self.ids.start) as usize;
        let mut reader = Reader::new(DIRECTORY, &bytes[self.directory + self.marks[position / MARK_EVERY] as usize..]);
        let mut next = || Listed::read(&mut reader, self.directory).map_err(|error| self.damaged(error));
        (0..position % MARK_EVERY).try_for_each(|_| next().map(drop))?;
        let listed = next()?;
        let Granule { first, last, .. } = granule;
        if (listed.first, listed.last) != (first, last) {
            return Err(self.damaged(format_args!("its directory lacks the granule from {first} to {last}")));
        }
        Ok(listed)
    }

    fn check(
        &self,
        Listed { place, checksum, first, last, .. }: &Listed<'_>,
        bytes: &[u8],
    ) -> Result<(), SegmentError> {
        if xxh3_64(&bytes[place.clone()]) == *checksum || cfg!(fuzzing) {
            return Ok(());
        }
        Err(self.damaged(format_args!("the granule from {first} to {last} has a wrong checksum")))
    }

    fn damaged(&self, what: impl std::fmt::Display) -> SegmentError {
        SegmentError::Damaged(format!("{}: {what}", self.file().map_or("a segment in memory", |file| &file.name)))
    }
}

/// Words with at least `count` bits.
fn flags(count: usize, word: u64) -> Box<[AtomicU64]> {
    (0..count.div_ceil(64)).map(|_| AtomicU64::new(word)).collect()
}

impl<'a> Listed<'a> {
    /// Reads an entry of a file whose granules end at the offset `end`.
    fn read(reader: &mut Reader<'a>, end: usize) -> Result<Self, DecodeError> {
        let length = reader.count("the length of a tenant's name", TenantId::MAX_LENGTH)?;
        let tenant = reader.take(length)?;
        let owner = reader.varint()?;
        let offset = reader.count("the offset of a granule", end)?;
        let length = reader.count("the length of a granule", end - offset)?;
        let checksum = reader.word()?;
        let first = reader.signed()?;
        let last = reader.signed()?;
        reader.count("the rows of a granule", chunk::MAX_ROWS)?;
        let series = reader.count("the series of a granule", u32::MAX as usize)? as u32;
        Ok(Self { tenant, owner, place: offset..offset + length, checksum, first, last, series })
    }
}
