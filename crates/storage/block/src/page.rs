//! Pages: ranges of a block that are read as a whole, each with a checksum.

use std::fmt;
use std::ops::Range;

use bytes::Bytes;
use simd::xxhash::xxh3_64;

use crate::WriteError;
use crate::error::Damage;

/// The maximum size of a decompressed page, which bounds allocations for corrupt input. The labels of any series that a log entry can
/// carry fit into a page, even into the footer, which lists a metric name twice.
pub(crate) const MAX_PAGE: usize = 1 << 30;

/// Higher levels save a tenth of the compressed pages, which are about a fiftieth of a block, at several times the
/// cost.
const COMPRESSION_LEVEL: i32 = 3;

/// The name of a page in error messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PageName {
    Data { stripe: usize, page: usize },
    Times(usize),
    Values { label: String, page: usize },
    Index(usize),
    Filter(usize),
    Directory,
    Footer,
}

impl fmt::Display for PageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Data { stripe, page } => write!(f, "data page {page} of stripe {stripe}"),
            Self::Times(page) => write!(f, "times page {page}"),
            Self::Values { label, page } => write!(f, "values page {page} of label {label:?}"),
            Self::Index(stripe) => write!(f, "index page of stripe {stripe}"),
            Self::Filter(page) => write!(f, "filter page {page}"),
            Self::Directory => f.write_str("times directory"),
            Self::Footer => f.write_str("footer"),
        }
    }
}

/// The position and the checksum of a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Page {
    pub(crate) name: PageName,
    /// Its range in the block.
    pub(crate) range: Range<u64>,
    /// The 64-bit xxh3 hash of these bytes.
    pub(crate) checksum: u64,
}

impl Page {
    /// Verifies the checksum.
    pub(crate) fn check(&self, bytes: &[u8]) -> Result<(), Damage> {
        let found = xxh3_64(bytes);
        if found != self.checksum && !cfg!(fuzzing) {
            return Err(Damage::Checksum { found, expected: self.checksum });
        }
        Ok(())
    }
}

/// Compresses a page, called `what` in the error if it is too large.
pub(crate) fn compress(what: &'static str, raw: &[u8]) -> Result<Vec<u8>, WriteError> {
    if raw.len() > MAX_PAGE {
        return Err(WriteError::TooLarge { what, size: raw.len(), limit: MAX_PAGE });
    }
    Ok(zstd::bulk::compress(raw, COMPRESSION_LEVEL)?)
}

/// Decompresses `bytes` to `raw_length` bytes.
pub(crate) fn decompress(bytes: &[u8], raw_length: usize) -> Result<Bytes, Damage> {
    if raw_length > MAX_PAGE {
        return Err(Damage::Structure("it claims to be larger than any page"));
    }
    match zstd::bulk::decompress(bytes, raw_length) {
        Ok(raw) if raw.len() == raw_length => Ok(raw.into()),
        _ => Err(Damage::Compression(raw_length)),
    }
}

/// What follows the first frame of a compressed page: frames that decompression skips.
pub(crate) fn after_first_frame(bytes: &[u8]) -> Result<&[u8], Damage> {
    let rest = zstd::zstd_safe::find_frame_compressed_size(bytes).ok().and_then(|length| bytes.get(length..));
    rest.ok_or(Damage::Structure("it does not begin with a compressed frame"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_decompress_to_their_declared_length() {
        let raw = b"abcabcabcabcabcabcabcabcabcabcabcabcabcabcabc";
        let bytes = compress("test", raw).unwrap();
        assert_eq!(decompress(&bytes, raw.len()).unwrap(), &raw[..]);
        for (bytes, length) in [(&bytes[..], 44), (&bytes, 46), (&bytes[1..], 45), (&bytes, MAX_PAGE + 1), (&[], 1)] {
            assert!(decompress(bytes, length).is_err());
        }
    }

    #[test]
    fn changed_bytes_are_detected() {
        let page = Page { name: PageName::Times(2), range: 8..11, checksum: xxh3_64(b"abc") };
        assert!(page.check(b"abc").is_ok());
        let message = "the checksum is 6b4467b443c76228, not 78af5f94892f3950";
        assert_eq!(page.check(b"abd").unwrap_err().to_string(), message);
    }
}
