//! Granules: closed pieces of encoded rows.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use model::{TimeRange, Timestamp};
use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_64;

use crate::segment::SegmentError;

/// A closed piece of a target or of a standalone series: up to 128 rows, all of one block window.
///
/// Its bytes are immutable. They are in memory until its segment is saved, and in the mapped file afterwards.
#[derive(Debug)]
pub struct Granule {
    pub(crate) range: TimeRange,
    pub(crate) rows: u32,
    pub(crate) series: u32,
    checksum: u64,
    place: Mutex<Place>,
    /// Whether the checksum of the bytes at their current place was verified.
    verified: AtomicBool,
}

#[derive(Debug)]
struct Place {
    bytes: Bytes,
    is_mapped: bool,
}

impl Granule {
    /// Creates a granule from newly encoded bytes.
    pub(crate) fn new(bytes: Bytes, range: TimeRange, rows: u32, series: u32) -> Arc<Self> {
        let checksum = xxh3_64(&bytes);
        let place = Mutex::new(Place { bytes, is_mapped: false });
        Arc::new(Self { range, rows, series, checksum, place, verified: AtomicBool::new(true) })
    }

    /// Creates a granule from a mapped file. Its checksum is not verified yet.
    pub(crate) fn mapped(bytes: Bytes, checksum: u64, range: TimeRange, rows: u32, series: u32) -> Arc<Self> {
        let place = Mutex::new(Place { bytes, is_mapped: true });
        Arc::new(Self { range, rows, series, checksum, place, verified: AtomicBool::new(false) })
    }

    /// The range from its first sample to just after its last one.
    pub fn range(&self) -> TimeRange {
        self.range
    }

    /// The first and the last time, in ms.
    pub(crate) fn bounds(&self) -> (i64, i64) {
        (self.range.start().as_ms(), self.range.end().as_ms() - 1)
    }

    pub(crate) fn checksum(&self) -> u64 {
        self.checksum
    }

    /// The encoded piece, verified the first time it is read from a file.
    ///
    /// # Errors
    /// If the bytes are damaged.
    pub(crate) fn bytes(&self) -> Result<Bytes, SegmentError> {
        let bytes = self.raw_bytes();
        if !self.verified.load(Ordering::Relaxed) {
            self.check(&bytes)?;
            self.verified.store(true, Ordering::Relaxed);
        }
        Ok(bytes)
    }

    /// Verifies the checksum, also if it was verified before.
    ///
    /// # Errors
    /// If it is damaged.
    pub(crate) fn verify(&self) -> Result<(), SegmentError> {
        self.check(&self.raw_bytes())
    }

    fn check(&self, bytes: &[u8]) -> Result<(), SegmentError> {
        if xxh3_64(bytes) == self.checksum {
            return Ok(());
        }
        let (first, last) = self.bounds();
        Err(SegmentError::Damaged(format!("the granule from {first} to {last} has a wrong checksum")))
    }

    /// The encoded piece, not verified.
    pub(crate) fn raw_bytes(&self) -> Bytes {
        self.place.lock().bytes.clone()
    }

    /// Replaces the bytes by the same ones in a mapped file.
    pub(crate) fn moved_to(&self, bytes: Bytes) {
        debug_assert_eq!(bytes.len(), self.place.lock().bytes.len());
        *self.place.lock() = Place { bytes, is_mapped: true };
    }

    /// Its size in memory; the bytes of a mapped file are not counted.
    pub(crate) fn memory_bytes(&self) -> usize {
        let place = self.place.lock();
        size_of::<Self>() + if place.is_mapped { 0 } else { place.bytes.len() }
    }

    pub(crate) fn len_bytes(&self) -> usize {
        self.place.lock().bytes.len()
    }
}

/// The range from a first to a last time, in ms.
pub(crate) fn range_of(first: i64, last: i64) -> TimeRange {
    TimeRange::inclusive(Timestamp(first), Timestamp(last))
}
