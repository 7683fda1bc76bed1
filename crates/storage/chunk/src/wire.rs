//! Binary encodings of numbers, used in the headers of columns and their containers.

use go_compat::{VarintError, read_wrapping_varint, split_short_varint};
pub use go_compat::{put_varint, unzigzag, zigzag};

use crate::DecodeError;

/// [`put_varint`] for signed numbers, zigzag encoded.
pub fn put_signed(value: i64, out: &mut Vec<u8>) {
    put_varint(zigzag(value), out);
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
        let Some((value, rest)) = split_short_varint(self.rest) else { return self.long_varint() };
        self.rest = rest;
        Ok(value)
    }

    #[inline(never)]
    fn long_varint(&mut self) -> Result<u64, DecodeError> {
        read_wrapping_varint(|| self.rest.split_off_first().copied()).map_err(|error| match error {
            VarintError::Truncated => DecodeError::Truncated(self.what),
            VarintError::Overflow => DecodeError::TooLarge { what: "a number's length in bytes", value: 11, limit: 10 },
        })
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
