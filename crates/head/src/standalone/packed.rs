//! Floats that are compressed as they arrive. This encoding is used only in memory.
//!
//! A sample is a header byte and up to two varints, relative to the sample before it:
//!
//! | header | varint |
//! | --- | --- |
//! | bit 7 | the change of the interval |
//! | 0 to 63 | the XOR of the values, without that many trailing zeros |
//! | 64 | none: the value is the same |
//! | 65 and above | the difference of the values, multiplied by one of [`SCALES`] |

use chunk::wire::{Reader, put_varint, zigzag};

const NEW_INTERVAL: u8 = 0x80;
const SAME: u8 = 64;
const DECIMAL: u8 = 65;
/// Integers, and the usual resolutions of seconds.
const SCALES: [f64; 5] = [1.0, 1e2, 1e3, 1e6, 1e9];
/// Varints below this have at most two bytes.
const SHORT: u64 = 1 << 14;
/// The step by which the buffer grows: doubling would waste more memory.
const STEP: usize = 32;

#[derive(Clone, Debug)]
pub(crate) struct Packed {
    first_ms: i64,
    last_ms: i64,
    last: f64,
    /// The low bits of the last interval, in ms.
    interval: i32,
    count: u32,
    bytes: Vec<u8>,
}

impl Packed {
    /// No samples, after this one.
    pub(super) fn after(time_ms: i64, value: f64) -> Self {
        Self { first_ms: time_ms, last_ms: time_ms, last: value, interval: 0, count: 0, bytes: Vec::new() }
    }

    #[inline]
    pub(super) fn push(&mut self, time_ms: i64, value: f64) {
        if self.count == 0 {
            (self.first_ms, self.last_ms, self.last) = (time_ms, time_ms, 0.0);
        }
        let interval = time_ms.wrapping_sub(self.last_ms);
        let change = Some(zigzag(interval.wrapping_sub(self.interval.into()))).filter(|change| *change != 0);
        let (kind, difference) = difference(self.last, value);
        let size = |number: Option<u64>| number.map_or(0, |number| (number | 1).ilog2() as usize / 7 + 1);
        let needed = self.bytes.len() + 1 + size(change) + size(difference);
        if needed > self.bytes.capacity() {
            self.bytes.reserve_exact(needed.next_multiple_of(STEP) - self.bytes.len());
        }
        self.bytes.push(if change.is_some() { kind | NEW_INTERVAL } else { kind });
        change.into_iter().chain(difference).for_each(|number| put_varint(number, &mut self.bytes));
        (self.last_ms, self.last, self.interval, self.count) = (time_ms, value, interval as i32, self.count + 1);
    }

    /// The times and values.
    pub(super) fn iter(&self) -> impl Iterator<Item = (i64, f64)> {
        const OWN: &str = "this process has packed the samples";
        let mut reader = Reader::new("open samples", &self.bytes);
        let (mut time, mut interval, mut value) = (self.first_ms, 0i64, 0f64);
        (0..self.count).map(move |_| {
            let header = reader.byte().expect(OWN);
            let change = if header & NEW_INTERVAL == 0 { 0 } else { reader.signed().expect(OWN) };
            interval = i64::from(interval as i32).wrapping_add(change);
            time = time.wrapping_add(interval);
            value = match header & !NEW_INTERVAL {
                zeros @ ..SAME => f64::from_bits(value.to_bits() ^ reader.varint().expect(OWN) << zeros),
                SAME => value,
                kind => {
                    let scale = SCALES[usize::from(kind - DECIMAL)];
                    scaled(value, scale).wrapping_add(reader.signed().expect(OWN)) as f64 / scale
                }
            };
            (time, value)
        })
    }

    pub(super) fn last(&self) -> (i64, f64) {
        (self.last_ms, self.last)
    }

    pub(super) fn len(&self) -> usize {
        self.count as usize
    }

    pub(super) fn bounds(&self) -> Option<(i64, i64)> {
        (self.count > 0).then_some((self.first_ms, self.last_ms))
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.bytes.capacity()
    }
}

/// The header and the varint for a value.
#[inline]
fn difference(before: f64, value: f64) -> (u8, Option<u64>) {
    let changed = before.to_bits() ^ value.to_bits();
    let Some(rest) = changed.checked_shr(changed.trailing_zeros()) else { return (SAME, None) };
    let is_exact = |scale: &f64| (scaled(value, *scale) as f64 / scale).to_bits() == value.to_bits();
    if rest >= SHORT
        && let Some(at) = SCALES.iter().position(is_exact)
    {
        let difference = zigzag(scaled(value, SCALES[at]).wrapping_sub(scaled(before, SCALES[at])));
        if difference < rest {
            return (DECIMAL + at as u8, Some(difference));
        }
    }
    (changed.trailing_zeros() as u8, Some(rest))
}

fn scaled(value: f64, scale: f64) -> i64 {
    (value * scale + 0.5f64.copysign(value)) as i64
}
