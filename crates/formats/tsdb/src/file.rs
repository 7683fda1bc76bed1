//! Files, and a buffer for reading them in ascending order.

use std::fmt::Display;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::Error;
use crate::cursor::{Cursor, verified};

/// The size of the first read, and of one after a jump.
const SMALLEST_READ: u64 = 64 << 10;
/// Reads double up to this size while they are sequential, which hides the latency of a bucket.
const LARGEST_READ: u64 = 8 << 20;
/// The largest series of an index, and the largest chunk. Real ones have kilobytes.
const LARGEST_ENTRY: u64 = 64 << 20;
/// The most bytes of a varint.
const VARINT_BYTES: u64 = 10;

/// Bytes that can be read at any position.
pub trait ReadAt: Send + Sync {
    /// The number of bytes. It does not change, even if the file grows.
    fn size(&self) -> u64;

    /// All bytes of a range that ends at or before [`Self::size`].
    ///
    /// # Errors
    /// If they can't be read.
    fn read(&self, range: Range<u64>) -> io::Result<Bytes>;

    /// As [`Self::read`], for a range that may be too large for the heap.
    ///
    /// # Errors
    /// If the bytes can't be read or mapped.
    fn map(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.read(range)
    }
}

impl ReadAt for Bytes {
    fn size(&self) -> u64 {
        self.len() as u64
    }

    fn read(&self, range: Range<u64>) -> io::Result<Bytes> {
        Ok(self.slice(range.start as usize..range.end as usize))
    }
}

/// A file, with its name for errors.
#[derive(Clone)]
pub struct File {
    name: Arc<str>,
    bytes: Arc<dyn ReadAt>,
}

impl File {
    /// A file with these bytes.
    pub fn new(name: &str, bytes: impl ReadAt + 'static) -> Self {
        Self { name: name.into(), bytes: Arc::new(bytes) }
    }

    /// The number of bytes.
    pub fn size(&self) -> u64 {
        self.bytes.size()
    }

    pub(crate) fn read(&self, offset: u64, length: u64) -> Result<Bytes, Error> {
        self.bytes.read(self.range(offset, length)?).map_err(|cause| self.failed(cause))
    }

    pub(crate) fn map(&self, offset: u64, length: u64) -> Result<Bytes, Error> {
        self.bytes.map(self.range(offset, length)?).map_err(|cause| self.failed(cause))
    }

    /// Checks the magic number at the start, and returns the version after it.
    pub(crate) fn version(&self, magic: u32, versions: &[u8]) -> Result<u8, Error> {
        let header = self.read(0, 5)?;
        if header[..4] != magic.to_be_bytes() {
            return Err(self.damaged(0, "the magic number is wrong"));
        }
        match header[4] {
            version if versions.contains(&version) => Ok(version),
            version => Err(self.damaged(4, format!("version {version} of the format is not supported"))),
        }
    }

    pub(crate) fn damaged(&self, offset: u64, reason: impl Display) -> Error {
        Error::Damaged { file: self.name.to_string(), offset, reason: reason.to_string() }
    }

    fn failed(&self, cause: io::Error) -> Error {
        Error::Io { file: self.name.to_string(), cause }
    }

    fn range(&self, offset: u64, length: u64) -> Result<Range<u64>, Error> {
        match offset.checked_add(length) {
            Some(end) if end <= self.size() => Ok(offset..end),
            _ => Err(self.damaged(offset, format!("the file ends early, after {} bytes", self.size()))),
        }
    }
}

/// A file, and the part of it that was read last.
pub(crate) struct Buffered {
    pub(crate) file: File,
    start: u64,
    bytes: Bytes,
}

impl Buffered {
    pub(crate) fn new(file: File) -> Self {
        Self { file, start: 0, bytes: Bytes::new() }
    }

    /// Exactly `length` bytes.
    pub(crate) fn get(&mut self, offset: u64, length: u64) -> Result<&[u8], Error> {
        let wanted = self.file.range(offset, length)?;
        let held = self.bytes.len() as u64;
        if offset < self.start || wanted.end > self.start + held {
            let is_sequential = (self.start..=self.start + 2 * held).contains(&offset);
            let ahead = if is_sequential { (2 * held).clamp(SMALLEST_READ, LARGEST_READ) } else { SMALLEST_READ };
            self.bytes = self.file.read(offset, ahead.max(length).min(self.file.size() - offset))?;
            self.start = offset;
        }
        Ok(&self.bytes[(offset - self.start) as usize..][..length as usize])
    }

    /// The length of an entry, which is a varint, and the position after that.
    pub(crate) fn length(&mut self, offset: u64) -> Result<(u64, u64), Error> {
        let available = self.file.size().saturating_sub(offset).clamp(1, VARINT_BYTES);
        let mut cursor = Cursor(self.get(offset, available)?);
        let length = cursor.uvarint();
        let rest = cursor.0.len() as u64;
        match length {
            Ok(length @ ..=LARGEST_ENTRY) => Ok((length, offset + available - rest)),
            _ => Err(self.file.damaged(offset, "the length of an entry is invalid")),
        }
    }

    /// `length` bytes that are followed by their checksum.
    pub(crate) fn checked(&mut self, offset: u64, length: u64) -> Result<&[u8], Error> {
        self.get(offset, length + 4)?;
        let bytes = &self.bytes[(offset - self.start) as usize..][..length as usize + 4];
        verified(bytes).map_err(|invalid| self.file.damaged(offset, invalid))
    }
}
