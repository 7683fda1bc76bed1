//! Values as meta keeps them: compressed.

use bytes::Bytes;
use zstd::zstd_safe::get_frame_content_size;

/// A value counts with at least this fraction of its plain size, so that limits also bound the memory of its readers.
const PLAIN_FRACTION: u64 = 16;
/// The most that a value may count with. Leases wait for the entries of meta, so these must be short.
pub(crate) const MAX_WEIGHT: u64 = 4 << 20;
/// The plain size above which a value is refused however well it compresses.
pub const MAX_PLAIN_BYTES: u64 = MAX_WEIGHT * PLAIN_FRACTION;
/// The plain size of the largest value that is read. Earlier releases wrote larger ones than the limit allows.
pub(crate) const MAX_READ_BYTES: u64 = 1 << 30;

/// A value as the table has it.
pub fn compress(plain: &[u8]) -> Bytes {
    zstd::bulk::compress(plain, 3).expect("zstd compresses any bytes").into()
}

/// `None` if the value is damaged.
pub fn decompress(value: &[u8]) -> Option<Bytes> {
    zstd::bulk::decompress(value, plain_bytes(value)? as usize).ok().map(Bytes::from)
}

/// Changes the content of a compressed value. A damaged one becomes empty, which is damaged too.
pub fn rewrite_value(value: &[u8], change: impl FnOnce(&[u8]) -> Vec<u8>) -> Bytes {
    decompress(value).map_or_else(Bytes::new, |plain| compress(&change(&plain)))
}

/// The size that a value counts with for limits; `None` if it is invalid.
pub(crate) fn weight(value: &[u8]) -> Option<u64> {
    Some(plain_bytes(value)?.div_ceil(PLAIN_FRACTION).max(value.len() as u64))
}

pub(crate) fn plain_bytes(value: &[u8]) -> Option<u64> {
    get_frame_content_size(value).ok().flatten().filter(|bytes| *bytes <= MAX_READ_BYTES)
}
