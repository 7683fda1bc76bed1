//! Floats: timestamps as deltas of deltas, values XORed with the previous one.
//!
//! ```text
//! first   varint time, 64 bits of value
//! second  uvarint delta, value
//! others  delta of deltas: 0 | 10 + 14 bits | 110 + 17 | 1110 + 20 | 1111 + 64, value
//! value   0: as before
//!         10, the bits that differ, in the window of the value before
//!         11, 5 bits: leading zeros, 6 bits: how many bits (0: 64), those bits
//! ```

use crate::bits::{BitReader, BitWriter};
use crate::varbit::{fits, signed};
use crate::{Columns, DecodeError};

/// The number of bits of a delta of deltas after each prefix.
const WIDTHS: [u32; 5] = [0, 14, 17, 20, 64];
/// The number of leading zeros is stored in five bits.
const MOST_LEADING: u32 = 31;

/// Writes or reads consecutive values.
#[derive(Clone, Debug)]
pub(crate) struct XorValue {
    bits: u64,
    /// The leading and trailing zeros of the current window.
    window: Option<(u32, u32)>,
}

impl XorValue {
    /// Starts with a value that is stored in full.
    pub(crate) fn new(value: f64) -> Self {
        Self { bits: value.to_bits(), window: None }
    }

    pub(crate) fn write(&mut self, out: &mut BitWriter, value: f64) {
        let difference = self.bits ^ value.to_bits();
        self.bits = value.to_bits();
        if difference == 0 {
            return out.write(0, 1);
        }
        let leading = difference.leading_zeros().min(MOST_LEADING);
        let trailing = difference.trailing_zeros();
        if let Some((old_leading, old_trailing)) = self.window
            && leading >= old_leading
            && trailing >= old_trailing
        {
            out.write(0b10, 2);
            return out.write(difference >> old_trailing, 64 - old_leading - old_trailing);
        }
        self.window = Some((leading, trailing));
        let significant = 64 - leading - trailing;
        out.write(0b11, 2);
        out.write(u64::from(leading), 5);
        // A length of 64 is stored as 0, its lowest six bits.
        out.write(u64::from(significant), 6);
        out.write(difference >> trailing, significant);
    }

    #[inline(always)]
    pub(crate) fn read(&mut self, bits: &mut BitReader<'_>) -> Result<f64, DecodeError> {
        match bits.read_ones(2)? {
            0 => Ok(self.get()),
            ones => self.read_change(bits, ones == 2),
        }
    }

    /// The last value.
    #[inline(always)]
    pub(crate) fn get(&self) -> f64 {
        f64::from_bits(self.bits)
    }

    /// Reads the bits that differ, and before them their window if it is a new one.
    #[inline(always)]
    pub(crate) fn read_change(&mut self, bits: &mut BitReader<'_>, has_window: bool) -> Result<f64, DecodeError> {
        if has_window {
            let window = bits.read(11)? as u32;
            let leading = window >> 6;
            let significant = match window & 63 {
                0 => 64,
                significant => significant,
            };
            let trailing = 64u32.checked_sub(leading + significant);
            let trailing = trailing.ok_or(DecodeError::Corrupt("a value has more than 64 bits"))?;
            self.window = Some((leading, trailing));
        }
        // Prometheus writes the initial window of 64 bits when it continues a chunk whose values were all the same.
        let (leading, trailing) = self.window.unwrap_or((0, 0));
        self.bits ^= bits.read(64 - leading - trailing)? << trailing;
        Ok(self.get())
    }
}

/// Builds a chunk of floats.
#[derive(Clone, Debug)]
pub(crate) struct FloatWriter {
    out: BitWriter,
    /// The timestamp of the last sample, and its delta from the previous one.
    time: i64,
    distance: i64,
    value: XorValue,
    count: u16,
}

impl FloatWriter {
    pub(crate) fn new(time: i64, value: f64) -> Self {
        let mut out = BitWriter::default();
        out.write_varint(time);
        out.write(value.to_bits(), 64);
        Self { out, time, distance: 0, value: XorValue::new(value), count: 1 }
    }

    pub(crate) fn push(&mut self, time: i64, value: f64) {
        let distance = time.wrapping_sub(self.time);
        if self.count == 1 {
            self.out.write_uvarint(distance as u64);
        } else {
            let change = distance.wrapping_sub(self.distance);
            let ones = (0..4).find(|ones| fits(change, WIDTHS[*ones])).unwrap_or(4);
            // The longest prefix has no terminating 0.
            let prefix = if ones == 4 { (0b1111, 4) } else { ((1 << (ones + 1)) - 2, ones as u32 + 1) };
            self.out.write(prefix.0, prefix.1);
            self.out.write(change as u64, WIDTHS[ones]);
        }
        self.value.write(&mut self.out, value);
        self.time = time;
        self.distance = distance;
        self.count += 1;
    }

    pub(crate) fn count(&self) -> u16 {
        self.count
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        let mut bytes = self.count.to_be_bytes().to_vec();
        bytes.extend(self.out.into_bytes());
        bytes
    }
}

pub(crate) fn decode(bytes: &[u8], out: &mut Columns<'_, f64>) -> Result<(), DecodeError> {
    let mut bits = BitReader::new(bytes);
    let count = bits.read(16)?;
    if count == 0 {
        return Ok(());
    }
    let mut time = bits.read_varint()?;
    let mut value = XorValue::new(f64::from_bits(bits.read(64)?));
    let mut distance = 0i64;
    out.push(time, value.get(), 0);
    for number in 1..count {
        distance = if number == 1 {
            bits.read_uvarint()? as i64
        } else {
            let width = WIDTHS[bits.read_ones(4)? as usize];
            let change = if width == 0 { 0 } else { signed(bits.read(width)?, width) };
            distance.wrapping_add(change)
        };
        time = time.wrapping_add(distance);
        out.push(time, value.read(&mut bits)?, 0);
    }
    Ok(())
}
