//! Bit streams, most significant bit first.

use go_compat::{VarintError, unzigzag, zigzag};

use crate::DecodeError;

/// The bits that a load of eight bytes has at every position within the first byte.
const WORD_BITS: u32 = 57;

/// Writes bits.
#[derive(Clone, Debug, Default)]
pub(crate) struct BitWriter {
    bytes: Vec<u8>,
    /// The number of free bits in the last byte.
    free: u32,
}

impl BitWriter {
    /// Continues after whole bytes.
    pub(crate) fn after(bytes: Vec<u8>) -> Self {
        Self { bytes, free: 0 }
    }

    /// Writes the lowest `count` bits of `value`, most significant first.
    pub(crate) fn write(&mut self, value: u64, count: u32) {
        debug_assert!(count <= 64, "a value has 64 bits");
        let mut left = count;
        while left > 0 {
            if self.free == 0 {
                self.bytes.push(0);
                self.free = 8;
            }
            let taken = left.min(self.free);
            let bits = (value >> (left - taken)) & ((1 << taken) - 1);
            *self.bytes.last_mut().expect("a byte was pushed") |= (bits as u8) << (self.free - taken);
            self.free -= taken;
            left -= taken;
        }
    }

    /// Writes a varint.
    pub(crate) fn write_uvarint(&mut self, value: u64) {
        go_compat::write_varint(value, |byte| self.write(byte.into(), 8));
    }

    /// As [`Self::write_uvarint`], with zigzag encoding.
    pub(crate) fn write_varint(&mut self, value: i64) {
        self.write_uvarint(zigzag(value));
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}

/// Reads bits.
#[derive(Clone, Debug)]
pub(crate) struct BitReader<'a> {
    bytes: &'a [u8],
    /// The number of bits read.
    at: usize,
}

impl<'a> BitReader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0 }
    }

    /// The next bits in the highest bits of a word: at least [`WORD_BITS`] of them, and zeros after the end.
    #[inline(always)]
    fn peek(&self) -> u64 {
        let rest = self.bytes.get(self.at / 8..).unwrap_or_default();
        let word = match rest.first_chunk() {
            Some(word) => u64::from_be_bytes(*word),
            None => last_word(rest),
        };
        word << (self.at % 8)
    }

    #[inline(always)]
    fn skip(&mut self, count: u32) -> Result<(), DecodeError> {
        if count as usize > self.left() {
            return Err(DecodeError::Truncated);
        }
        self.at += count as usize;
        Ok(())
    }

    /// Reads `count` bits, at most 64.
    #[inline(always)]
    pub(crate) fn read(&mut self, count: u32) -> Result<u64, DecodeError> {
        if count <= WORD_BITS {
            return self.read_in_word(count);
        }
        Ok(self.read_in_word(count - 32)? << 32 | self.read_in_word(32)?)
    }

    #[inline(always)]
    fn read_in_word(&mut self, count: u32) -> Result<u64, DecodeError> {
        // Two shifts, because `count` may be 0.
        let value = self.peek() >> 1 >> (63 - count);
        self.skip(count)?;
        Ok(value)
    }

    #[inline(always)]
    pub(crate) fn read_bit(&mut self) -> Result<bool, DecodeError> {
        Ok(self.read_in_word(1)? == 1)
    }

    /// The number of 1 bits before the first 0, at most `most`, which is less than [`WORD_BITS`].
    #[inline(always)]
    pub(crate) fn read_ones(&mut self, most: u32) -> Result<u32, DecodeError> {
        let ones = self.peek().leading_ones().min(most);
        self.skip(ones + u32::from(ones < most))?;
        Ok(ones)
    }

    pub(crate) fn read_uvarint(&mut self) -> Result<u64, DecodeError> {
        go_compat::read_varint(|| self.read(8).ok().map(|byte| byte as u8)).map_err(|error| match error {
            VarintError::Truncated => DecodeError::Truncated,
            VarintError::Overflow => DecodeError::Corrupt("a varint has more than 64 bits"),
        })
    }

    pub(crate) fn read_varint(&mut self) -> Result<i64, DecodeError> {
        self.read_uvarint().map(unzigzag)
    }

    /// The number of remaining bits.
    #[inline(always)]
    pub(crate) fn left(&self) -> usize {
        self.bytes.len() * 8 - self.at
    }
}

/// Fewer than eight bytes, followed by zeros.
#[cold]
fn last_word(rest: &[u8]) -> u64 {
    let mut word = [0; 8];
    word[..rest.len()].copy_from_slice(rest);
    u64::from_be_bytes(word)
}
