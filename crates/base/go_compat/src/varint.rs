//! The varints of Go's `encoding/binary` and of protobuf: seven bits per byte, lowest first; the high bit is set if more follow.
//!
//! The functions take single bytes, because varints also occur in bit streams and in buffers of several blocks. The decoder of `prost`
//! reads neither, and has one error for a varint that ends early and one that is too long, which Prometheus tells apart.

/// Why bytes are not a varint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VarintError {
    /// The bytes end within the varint.
    #[error("a varint ends early")]
    Truncated,
    /// The varint has more than 64 bits.
    #[error("a varint has more than 64 bits")]
    Overflow,
}

/// Passes the bytes of a varint to `put`.
#[inline(always)]
pub fn write_varint(mut value: u64, mut put: impl FnMut(u8)) {
    while value >= 0x80 {
        put(value as u8 | 0x80);
        value >>= 7;
    }
    put(value as u8);
}

/// Appends a varint.
#[inline]
pub fn put_varint(value: u64, out: &mut Vec<u8>) {
    write_varint(value, |byte| out.push(byte));
}

/// Reads a varint from the bytes that `next` returns, like Go's `binary.Uvarint`.
///
/// # Errors
/// If the bytes end early, or the number has more than 64 bits.
#[inline(always)]
pub fn read_varint(next: impl FnMut() -> Option<u8>) -> Result<u64, VarintError> {
    read(1, next)
}

/// Like [`read_varint`], but drops the bits of the tenth byte that do not fit, as the protobuf decoders of Prometheus do.
///
/// # Errors
/// If the bytes end early, or the varint has more than ten bytes.
#[inline(always)]
pub fn read_wrapping_varint(next: impl FnMut() -> Option<u8>) -> Result<u64, VarintError> {
    read(0x7f, next)
}

/// The varint at the start of `bytes` and the bytes after it, if the varint has at most two bytes, as most have.
#[inline(always)]
pub fn split_short_varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    match bytes {
        [low @ ..0x80, rest @ ..] => Some((u64::from(*low), rest)),
        [low, high @ ..0x80, rest @ ..] => Some((u64::from(*low & 0x7f) | u64::from(*high) << 7, rest)),
        _ => None,
    }
}

/// Maps 0, −1, 1, −2, … to 0, 1, 2, 3, …, so that small signed numbers have short varints.
#[inline]
pub fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

/// The inverse of [`zigzag`].
#[inline]
pub fn unzigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}

#[inline(always)]
fn read(largest_tenth_byte: u8, mut next: impl FnMut() -> Option<u8>) -> Result<u64, VarintError> {
    let mut value = 0;
    let mut shift = 0;
    loop {
        let Some(byte) = next() else { return Err(VarintError::Truncated) };
        if shift == 63 && byte > largest_tenth_byte {
            return Err(VarintError::Overflow);
        }
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(value);
        }
        shift += 7;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The results of the strict and of the wrapping decoder.
    fn decode(bytes: &[u8]) -> [Result<u64, VarintError>; 2] {
        let (mut strict, mut wrapping) = (bytes.iter().copied(), bytes.iter().copied());
        [read_varint(|| strict.next()), read_wrapping_varint(|| wrapping.next())]
    }

    fn with_tenth_byte(byte: u8) -> Vec<u8> {
        [&[0xff; 9][..], &[byte]].concat()
    }

    #[test]
    fn numbers_have_the_bytes_that_are_stored() {
        for (value, bytes) in [
            (0, &[0][..]),
            (127, &[0x7f]),
            (128, &[0x80, 1]),
            (300, &[0xac, 2]),
            (16_383, &[0xff, 0x7f]),
            (16_384, &[0x80, 0x80, 1]),
            (u64::MAX, &with_tenth_byte(1)),
        ] {
            let mut written = Vec::new();
            put_varint(value, &mut written);
            assert_eq!(written, bytes);
            assert_eq!(decode(bytes), [Ok(value); 2]);
            written.push(7);
            assert_eq!(split_short_varint(&written), (bytes.len() <= 2).then_some((value, &[7][..])));
            for length in 0..bytes.len() {
                assert_eq!(decode(&bytes[..length]), [Err(VarintError::Truncated); 2]);
                assert_eq!(split_short_varint(&bytes[..length]), None);
            }
        }
    }

    #[test]
    fn only_the_wrapping_decoder_takes_more_than_64_bits_in_ten_bytes() {
        assert_eq!(decode(&with_tenth_byte(2)), [Err(VarintError::Overflow), Ok(u64::MAX >> 1)]);
        assert_eq!(decode(&with_tenth_byte(0x80)), [Err(VarintError::Overflow); 2]);
    }

    #[test]
    fn signed_numbers_alternate() {
        for (signed, unsigned) in [(0, 0), (-1, 1), (1, 2), (i64::MAX, u64::MAX - 1), (i64::MIN, u64::MAX)] {
            assert_eq!((zigzag(signed), unzigzag(unsigned)), (unsigned, signed));
        }
    }
}
