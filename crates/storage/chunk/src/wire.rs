//! Binary encodings of numbers, used in the headers of columns and their containers.

use crate::DecodeError;

/// Appends a varint: seven bits per byte, lowest first; the high bit is set if more follow.
#[inline]
pub fn put_varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// [`put_varint`] for signed numbers, zigzag encoded.
pub fn put_signed(value: i64, out: &mut Vec<u8>) {
    put_varint(zigzag(value), out);
}

/// 0, −1, 1, −2, … as 0, 1, 2, 3, …
#[inline]
pub fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

/// The inverse of [`zigzag`].
#[inline]
pub fn unzigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}

/// `bit` if `set`, otherwise 0.
pub(crate) fn flag(set: bool, bit: u8) -> u8 {
    if set { bit } else { 0 }
}

/// The number of significant bits of `value`: 0 for 0, at most 64.
pub(crate) fn bit_length(value: u64) -> u32 {
    u64::BITS - value.leading_zeros()
}

/// Reads numbers from untrusted bytes.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    // The name of the item, for errors.
    what: &'static str,
}

impl<'a> Reader<'a> {
    /// Reads `bytes`; `what` is the name of the item in errors.
    pub fn new(what: &'static str, bytes: &'a [u8]) -> Self {
        Self { rest: bytes, what }
    }

    /// The remaining bytes.
    pub fn rest(self) -> &'a [u8] {
        self.rest
    }

    /// Checks that no bytes remain.
    ///
    /// # Errors
    /// If some remain.
    pub fn end(self) -> Result<(), DecodeError> {
        match self.rest.len() {
            0 => Ok(()),
            count => Err(DecodeError::Trailing { what: self.what, count }),
        }
    }

    /// Reads this many bytes.
    ///
    /// # Errors
    /// If fewer remain.
    pub fn take(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        let (taken, rest) = self.rest.split_at_checked(count).ok_or(DecodeError::Truncated(self.what))?;
        self.rest = rest;
        Ok(taken)
    }

    /// Reads one byte.
    ///
    /// # Errors
    /// If none remains.
    pub fn byte(&mut self) -> Result<u8, DecodeError> {
        let (first, rest) = self.rest.split_first().ok_or(DecodeError::Truncated(self.what))?;
        self.rest = rest;
        Ok(*first)
    }

    /// Reads a little-endian 64-bit number.
    ///
    /// # Errors
    /// If fewer than eight bytes remain.
    pub fn word(&mut self) -> Result<u64, DecodeError> {
        let (word, rest) = self.rest.split_first_chunk().ok_or(DecodeError::Truncated(self.what))?;
        self.rest = rest;
        Ok(u64::from_le_bytes(*word))
    }

    /// Reads a number written by [`put_varint`].
    ///
    /// # Errors
    /// If the bytes end early, or the number is too long.
    #[inline]
    pub fn varint(&mut self) -> Result<u64, DecodeError> {
        // Most numbers take a byte or two.
        let (value, rest) = match self.rest {
            [low, rest @ ..] if *low < 0x80 => (u64::from(*low), rest),
            [low, high, rest @ ..] if *high < 0x80 => (u64::from(*low & 0x7f) | u64::from(*high) << 7, rest),
            _ => return self.long_varint(),
        };
        self.rest = rest;
        Ok(value)
    }

    #[inline(never)]
    fn long_varint(&mut self) -> Result<u64, DecodeError> {
        let mut value = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.byte()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(DecodeError::TooLarge { what: "a number's length in bytes", value: 11, limit: 10 })
    }

    /// Reads a number written by [`put_signed`].
    ///
    /// # Errors
    /// As [`Reader::varint`].
    pub fn signed(&mut self) -> Result<i64, DecodeError> {
        Ok(unzigzag(self.varint()?))
    }

    /// Reads a number of at most `limit`, called `what` in the error.
    ///
    /// # Errors
    /// If it is larger, or the bytes end early.
    pub fn count(&mut self, what: &'static str, limit: usize) -> Result<usize, DecodeError> {
        let value = self.varint()?;
        match usize::try_from(value) {
            Ok(count) if count <= limit => Ok(count),
            _ => Err(DecodeError::TooLarge { what, value, limit: limit as u64 }),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn small_numbers_are_short() {
        for (value, length) in [(0, 1), (63, 1), (-64, 1), (64, 2), (i64::MAX, 10), (i64::MIN, 10)] {
            let mut bytes = Vec::new();
            put_signed(value, &mut bytes);
            assert_eq!(bytes.len(), length, "{value}");
            assert_eq!(Reader::new("test", &bytes).signed(), Ok(value));
        }
        assert!(Reader::new("test", &[0xff; 11]).varint().is_err());
    }

    proptest! {
        #[test]
        fn numbers_round_trip(value: u64) {
            let mut bytes = Vec::new();
            put_varint(value, &mut bytes);
            let mut reader = Reader::new("test", &bytes);
            prop_assert_eq!(reader.varint(), Ok(value));
            prop_assert_eq!(reader.end(), Ok(()));
            for length in 0..bytes.len() {
                prop_assert_eq!(Reader::new("test", &bytes[..length]).varint(), Err(DecodeError::Truncated("test")));
            }
            prop_assert_eq!(zigzag(unzigzag(value)), value);
        }
    }
}
