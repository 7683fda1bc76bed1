//! Floats in the encoding XOR2, where one prefix tells whether the interval and the value have changed.
//!
//! ```text
//! header  u16 count, the header of the start timestamps
//! first   varint time, 64 bits of value
//! second  uvarint delta, value
//! others  0: same delta, same value
//!         10: same delta, then 0 + the bits that differ | 1 + window + those bits
//!         110 + 13 bits | 1110 + 20 | 11110 + 64: delta of deltas in two's complement, then a value
//!         11111: same delta, staleness marker
//! value   0: same | 10 + the bits that differ | 110 + window + those bits | 111: staleness marker
//! ```
//!
//! Values are relative to the last one that is no staleness marker.

use model::{STALE_NAN, is_stale};

use crate::bits::BitReader;
use crate::starts::Starts;
use crate::xor::XorValue;
use crate::{Columns, DecodeError};

/// The number of bits of a delta of deltas after two, three and four ones.
const WIDTHS: [u32; 3] = [13, 20, 64];

pub(crate) fn decode(bytes: &[u8], out: &mut Columns<'_, f64>) -> Result<(), DecodeError> {
    let mut bits = BitReader::new(bytes);
    let count = bits.read(16)?;
    let mut starts = Starts::new(bits.read(8)? as u8);
    if count == 0 {
        return Ok(());
    }
    let mut time = bits.read_varint()?;
    let first = f64::from_bits(bits.read(64)?);
    out.push(time, first, starts.read(&mut bits, 0, time)?);
    let mut base = XorValue::new(if is_stale(first) { 0.0 } else { first });
    let mut distance = 0i64;
    for number in 1..count {
        let value = if number == 1 {
            distance = bits.read_uvarint()? as i64;
            read_value(&mut bits, &mut base)?
        } else {
            match bits.read_ones(5)? {
                0 => base.get(),
                1 => {
                    let has_window = bits.read_bit()?;
                    base.read_change(&mut bits, has_window)?
                }
                5 => STALE_NAN,
                ones => {
                    let width = WIDTHS[ones as usize - 2];
                    let change = (bits.read(width)? << (64 - width)) as i64 >> (64 - width);
                    distance = distance.wrapping_add(change);
                    read_value(&mut bits, &mut base)?
                }
            }
        };
        let start = starts.read(&mut bits, number, time)?;
        time = time.wrapping_add(distance);
        out.push(time, value, start);
    }
    Ok(())
}

#[inline(always)]
fn read_value(bits: &mut BitReader<'_>, base: &mut XorValue) -> Result<f64, DecodeError> {
    match bits.read_ones(3)? {
        0 => Ok(base.get()),
        3 => Ok(STALE_NAN),
        ones => base.read_change(bits, ones == 2),
    }
}
