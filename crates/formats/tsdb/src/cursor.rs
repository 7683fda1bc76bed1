//! Reads numbers and strings. Numbers of a fixed size are big endian.

use std::borrow::Cow;

use go_compat::{VarintError, read_varint, unzigzag};

use crate::error::Invalid;

/// The bytes that are not read yet.
pub(crate) struct Cursor<'a>(pub(crate) &'a [u8]);

#[cold]
fn ends_early() -> Invalid {
    Invalid::TruncatedEntry
}

impl<'a> Cursor<'a> {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Result<[u8; N], Invalid> {
        let (first, rest) = self.0.split_first_chunk().ok_or_else(ends_early)?;
        self.0 = rest;
        Ok(*first)
    }

    #[inline]
    pub(crate) fn byte(&mut self) -> Result<u8, Invalid> {
        self.array().map(|[byte]| byte)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, Invalid> {
        self.array().map(u32::from_be_bytes)
    }

    #[inline]
    pub(crate) fn u64(&mut self) -> Result<u64, Invalid> {
        self.array().map(u64::from_be_bytes)
    }

    #[inline]
    pub(crate) fn f64(&mut self) -> Result<f64, Invalid> {
        self.u64().map(f64::from_bits)
    }

    #[inline]
    pub(crate) fn uvarint(&mut self) -> Result<u64, Invalid> {
        read_varint(|| self.0.split_off_first().copied()).map_err(|error| match error {
            VarintError::Truncated => ends_early(),
            VarintError::Overflow => Invalid::Varint,
        })
    }

    #[inline]
    pub(crate) fn varint(&mut self) -> Result<i64, Invalid> {
        self.uvarint().map(unzigzag)
    }

    /// Bytes after their length.
    #[inline]
    pub(crate) fn bytes(&mut self) -> Result<&'a [u8], Invalid> {
        let length = usize::try_from(self.uvarint()?).map_err(|_| ends_early())?;
        let (bytes, rest) = self.0.split_at_checked(length).ok_or_else(ends_early)?;
        self.0 = rest;
        Ok(bytes)
    }

    /// A string after its length. Bytes that are not UTF-8 become U+FFFD, as in the responses of Prometheus.
    pub(crate) fn text(&mut self) -> Result<Cow<'a, str>, Invalid> {
        self.bytes().map(String::from_utf8_lossy)
    }

    /// Items after their number. Each must consume a byte, so that the number can't cause a large allocation.
    pub(crate) fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T, Invalid>) -> Result<Vec<T>, Invalid> {
        (0..self.uvarint()?).map(|_| item(self)).collect()
    }
}

/// The bytes before the last four, if those are their CRC-32C.
pub(crate) fn verified(bytes: &[u8]) -> Result<&[u8], Invalid> {
    let (content, checksum) = bytes.split_last_chunk().ok_or_else(ends_early)?;
    verify(content, u32::from_be_bytes(*checksum)).map(|()| content)
}

/// Checks a CRC-32C. A fuzzer can't compute checksums, so that any is accepted from it.
pub(crate) fn verify(content: &[u8], checksum: u32) -> Result<(), Invalid> {
    if cfg!(fuzzing) || crc32c::crc32c(content) == checksum { Ok(()) } else { Err(Invalid::Checksum) }
}
