//! Floats that are compressed as they arrive. This encoding is used only in memory.
//!
//! The newest sample is kept as it is. Each earlier one is a record, from the newest to the oldest: a header byte and up to two
//! varints, relative to the sample after it.
//!
//! | header | varint |
//! | --- | --- |
//! | bit 7 | the change of the interval that ends at this sample |
//! | 0 to 63 | the XOR of the values, without that many trailing zeros |
//! | 64 | none: the value is the same |
//! | 65 and above | the difference of the values, multiplied by one of [`SCALES`] |

use chunk::wire::{unzigzag, zigzag};

use super::blocks::take_varint;

const NEW_INTERVAL: u8 = 0x80;
const SAME: u8 = 64;
const DECIMAL: u8 = 65;
/// Integers, and the usual resolutions of seconds.
const SCALES: [f64; 5] = [1.0, 1e2, 1e3, 1e6, 1e9];
/// Varints below this have at most two bytes.
const SHORT: u64 = 1 << 14;

/// The state of a series' samples. Their records are stored elsewhere.
#[derive(Clone, Copy, Debug)]
#[repr(C, packed)]
pub(super) struct Packed {
    last_ms: i64,
    last: f64,
    /// The time from the first sample to the last one, in ms.
    span: i32,
    /// The interval that ends at the last sample, in ms.
    interval: i32,
    record_bytes: u16,
    count: u8,
}

/// A sample that is no longer the newest.
#[derive(Clone, Copy)]
pub(super) struct Record {
    /// Room for a header, a varint of 33 bits and one of 64.
    bytes: [u8; 16],
    len: usize,
}

impl Packed {
    /// No samples, after this one.
    pub(super) fn after(time_ms: i64, value: f64) -> Self {
        Self { last_ms: time_ms, last: value, span: 0, interval: 0, record_bytes: 0, count: 0 }
    }

    /// Just this sample.
    pub(super) fn single(time_ms: i64, value: f64) -> Self {
        Self { count: 1, ..Self::after(time_ms, value) }
    }

    /// Adds a sample after at least one other. Returns the record that must be stored before the others; `None`, without any change,
    /// if the samples would be too many or too far apart.
    #[inline]
    pub(super) fn push(&mut self, time_ms: i64, value: f64) -> Option<Record> {
        let interval = i32::try_from(time_ms.checked_sub(self.last_ms)?).ok()?;
        let span = { self.span }.checked_add(interval)?;
        let count = self.count.checked_add(1)?;
        // No interval ends at the first sample.
        let change = (self.count > 1 && self.interval != interval)
            .then(|| zigzag(i64::from(self.interval) - i64::from(interval)));
        let (kind, difference) = difference(value, self.last);
        let mut record = Record::new(if change.is_some() { kind | NEW_INTERVAL } else { kind });
        change.into_iter().chain(difference).for_each(|number| record.put_varint(number));
        let record_bytes = self.record_bytes + record.len as u16;
        *self = Self { last_ms: time_ms, last: value, span, interval, record_bytes, count };
        Some(record)
    }

    /// The times and values, from the newest to the oldest.
    pub(super) fn newest_first(self, mut records: impl Iterator<Item = u8>) -> impl Iterator<Item = (i64, f64)> {
        const OWN: &str = "this process has packed the samples";
        let (mut time, mut value) = self.last();
        let mut interval = i64::from(self.interval);
        // The last decimal record's kind and scaled value. With these, the next record need not wait for the division.
        let mut decimal: Option<(u8, i64)> = None;
        (0..self.count).map(move |position| {
            if position > 0 {
                time -= interval;
                let header = records.next().expect(OWN);
                let mut varint = || take_varint(&mut records).expect(OWN);
                interval += if header & NEW_INTERVAL == 0 { 0 } else { unzigzag(varint()) };
                value = match header & !NEW_INTERVAL {
                    zeros @ ..SAME => {
                        decimal = None;
                        f64::from_bits(value.to_bits() ^ varint() << zeros)
                    }
                    SAME => value,
                    kind => {
                        let scale = SCALES[usize::from(kind - DECIMAL)];
                        let known = decimal.filter(|(last_kind, _)| *last_kind == kind);
                        let known = known.map_or_else(|| scaled(value, scale), |(_, known)| known);
                        let own = known.wrapping_add(unzigzag(varint()));
                        decimal = Some((kind, own));
                        own as f64 / scale
                    }
                };
            }
            (time, value)
        })
    }

    pub(super) fn last(self) -> (i64, f64) {
        (self.last_ms, self.last)
    }

    pub(super) fn len(self) -> usize {
        self.count.into()
    }

    /// The times of the first and the last sample, in ms.
    pub(super) fn bounds(self) -> Option<(i64, i64)> {
        (self.count > 0).then_some((self.last_ms - i64::from(self.span), self.last_ms))
    }

    /// The size of the records.
    pub(super) fn size_bytes(self) -> usize {
        self.record_bytes.into()
    }
}

impl Record {
    #[inline]
    fn new(header: u8) -> Self {
        Self { bytes: [header; 16], len: 1 }
    }

    #[inline]
    fn put_varint(&mut self, number: u64) {
        go_compat::write_varint(number, |byte| {
            self.bytes[self.len] = byte;
            self.len += 1;
        });
    }

    #[inline]
    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

/// The header and the varint for a value, relative to a known one.
#[inline]
fn difference(known: f64, value: f64) -> (u8, Option<u64>) {
    let changed = known.to_bits() ^ value.to_bits();
    let Some(rest) = changed.checked_shr(changed.trailing_zeros()) else { return (SAME, None) };
    let is_exact = |scale: &f64| (scaled(value, *scale) as f64 / scale).to_bits() == value.to_bits();
    if rest >= SHORT
        && let Some(at) = SCALES.iter().position(is_exact)
    {
        let difference = zigzag(scaled(value, SCALES[at]).wrapping_sub(scaled(known, SCALES[at])));
        if difference < rest {
            return (DECIMAL + at as u8, Some(difference));
        }
    }
    (changed.trailing_zeros() as u8, Some(rest))
}

fn scaled(value: f64, scale: f64) -> i64 {
    (value * scale + 0.5f64.copysign(value)) as i64
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn value() -> impl Strategy<Value = f64> {
        let decimal = (-1i64 << 54..1 << 54, 0..54u32, prop::sample::select(&SCALES[..]));
        prop_oneof![
            6 => decimal.prop_map(|(number, shift, scale)| (number >> shift) as f64 / scale),
            1 => any::<u64>().prop_map(f64::from_bits),
        ]
    }

    proptest! {
        #[test]
        fn samples_are_read_bit_for_bit(runs in prop::collection::vec((1..60_000i64, value(), 1..3usize), 1..40)) {
            let mut samples = vec![(0, 0.0)];
            for (interval, value, count) in runs {
                let last_ms = samples[samples.len() - 1].0;
                samples.extend((1..=count as i64).map(|at| (last_ms + at * interval, value)));
            }
            let mut packed = Packed::single(0, 0.0);
            let mut records = Vec::new();
            for (time_ms, value) in &samples[1..] {
                records.splice(..0, packed.push(*time_ms, *value).unwrap().bytes().iter().copied());
            }
            let bits = |(time_ms, value): (i64, f64)| (time_ms, value.to_bits());
            let read: Vec<_> = packed.newest_first(records.into_iter()).map(bits).collect();
            prop_assert_eq!(read, samples.into_iter().rev().map(bits).collect::<Vec<_>>());
        }
    }
}
