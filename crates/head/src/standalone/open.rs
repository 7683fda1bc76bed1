//! The samples of a standalone series that are not in a frame yet.

use std::borrow::Cow;

use chunk::wire::{Reader, put_varint};
use record::TimedValue;

use super::Timed;

/// Samples in ascending order. They are most of the memory of a pushed series, so the usual ones are packed.
#[derive(Clone, Debug)]
pub(crate) enum Open {
    /// At least one float, and all without start timestamps.
    Packed(Packed),
    /// None, or any samples.
    Plain(Vec<Timed>),
}

#[derive(Clone, Debug)]
pub(crate) struct Packed {
    first_ms: i64,
    last_ms: i64,
    last_bits: u64,
    count: u32,
    /// For each sample but the last, its difference from the next one: the distance in ms as a varint, the trailing zeros of the
    /// XOR of the values, and the rest of that as a varint unless it is 0.
    differences: Vec<u8>,
}

impl Default for Open {
    fn default() -> Self {
        Self::Plain(Vec::new())
    }
}

impl Open {
    pub(crate) fn push(&mut self, sample: &Timed) {
        match (&mut *self, &sample.value, sample.start) {
            (Self::Packed(packed), TimedValue::Float(value), 0) => packed.push(sample.time, value.to_bits()),
            (Self::Plain(samples), TimedValue::Float(value), 0) if samples.is_empty() => {
                let (time, last_bits) = (sample.time, value.to_bits());
                *self = Self::Packed(Packed {
                    first_ms: time,
                    last_ms: time,
                    last_bits,
                    count: 1,
                    differences: Vec::new(),
                });
            }
            (Self::Plain(samples), ..) => samples.push(sample.clone()),
            (Self::Packed(packed), ..) => *self = Self::Plain([packed.unpack(), vec![sample.clone()]].concat()),
        }
    }

    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Packed(packed) => packed.count as usize,
            Self::Plain(samples) => samples.len(),
        }
    }

    /// The times of the first and the last sample, in ms.
    pub(crate) fn bounds(&self) -> Option<(i64, i64)> {
        match self {
            Self::Packed(packed) => Some((packed.first_ms, packed.last_ms)),
            Self::Plain(samples) => Some((samples.first()?.time, samples.last()?.time)),
        }
    }

    pub(crate) fn samples(&self) -> Cow<'_, [Timed]> {
        match self {
            Self::Packed(packed) => packed.unpack().into(),
            Self::Plain(samples) => samples.into(),
        }
    }

    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            Self::Packed(packed) => packed.differences.capacity(),
            Self::Plain(samples) => samples.iter().map(Timed::size_bytes).sum(),
        }
    }
}

impl Packed {
    fn push(&mut self, time: i64, bits: u64) {
        /// The longest difference, and the step by which the buffer grows: doubling would waste more memory.
        const LONGEST: usize = 21;
        const STEP: usize = 64;
        let out = &mut self.differences;
        if out.capacity() - out.len() < LONGEST {
            out.reserve_exact(out.capacity() - out.len() + STEP);
        }
        let changed = bits ^ self.last_bits;
        put_varint(time.wrapping_sub(self.last_ms) as u64, out);
        out.push(changed.trailing_zeros() as u8);
        if changed != 0 {
            put_varint(changed >> changed.trailing_zeros(), out);
        }
        (self.last_ms, self.last_bits, self.count) = (time, bits, self.count + 1);
    }

    fn unpack(&self) -> Vec<Timed> {
        let mut reader = Reader::new("open samples", &self.differences);
        let mut number = || reader.varint().expect("they were packed by this process");
        // Times, and the XOR of each value with the first one.
        let (mut time, mut changed) = (self.first_ms, 0);
        let mut samples = Vec::with_capacity(self.count as usize);
        samples.push((time, changed));
        for _ in 1..self.count {
            time = time.wrapping_add(number() as i64);
            let zeros = number();
            changed ^= if zeros < 64 { number() << zeros } else { 0 };
            samples.push((time, changed));
        }
        let first_bits = self.last_bits ^ changed;
        let timed = |(time, changed): (i64, u64)| Timed {
            time,
            value: TimedValue::Float(f64::from_bits(first_bits ^ changed)),
            start: 0,
        };
        samples.into_iter().map(timed).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn samples_round_trip(
            sent in prop::collection::vec((any::<i64>(), prop_oneof![any::<u64>(), Just(1 << 63)], 0i64..41), 0..32),
        ) {
            let mut open = Open::default();
            let timed = |(time, bits, start): (i64, u64, i64)| Timed { time, value: TimedValue::Float(f64::from_bits(bits)), start: start / 40 };
            let sent: Vec<Timed> = sent.into_iter().map(timed).collect();
            sent.iter().for_each(|sample| open.push(sample));
            prop_assert_eq!((open.len(), open.samples().len()), (sent.len(), sent.len()));
            for (read, sent) in open.samples().iter().zip(&sent) {
                prop_assert!((read.time, read.start) == (sent.time, sent.start) && read.same_value(sent));
            }
        }
    }
}
