//! The samples of a standalone series that are not in a frame yet.

use std::borrow::Cow;

use model::Value;

use super::Timed;
use super::packed::Packed;

/// Samples in ascending order, and the newest sample of the series, which may be in a frame or in another shard.
#[derive(Clone, Debug, Default)]
pub(crate) enum Open {
    /// The series has never had a sample.
    #[default]
    Empty,
    /// Floats without start timestamps.
    Packed(Packed),
    Plain(Box<Plain>),
}

#[derive(Clone, Debug)]
pub(crate) struct Plain {
    samples: Vec<Timed>,
    last: Timed,
}

impl Open {
    /// No samples, after this one.
    fn after(last: Timed) -> Self {
        match last {
            Timed { time, value: Value::Float(value), start: 0 } => Self::Packed(Packed::after(time, value)),
            last => Self::Plain(Box::new(Plain { samples: Vec::new(), last })),
        }
    }

    #[inline]
    pub(crate) fn push(&mut self, sample: Timed) {
        if self.len() == 0 {
            *self = Self::after(sample.clone());
        }
        match (&mut *self, &sample.value, sample.start) {
            (Self::Packed(packed), Value::Float(value), 0) => packed.push(sample.time, *value),
            (Self::Plain(plain), ..) => {
                plain.samples.push(sample.clone());
                plain.last = sample;
            }
            _ => {
                let mut samples = self.take();
                samples.push(sample.clone());
                *self = Self::Plain(Box::new(Plain { samples, last: sample }));
            }
        }
    }

    /// Sets the newest sample of the series without storing it, unless there is one as new.
    pub(crate) fn advance_to(&mut self, last: Timed) {
        if self.last().is_none_or(|own| own.time < last.time) {
            let samples = self.take();
            *self = if samples.is_empty() { Self::after(last) } else { Self::Plain(Box::new(Plain { samples, last })) };
        }
    }

    /// The newest sample of the series.
    #[inline]
    pub(crate) fn last(&self) -> Option<Timed> {
        match self {
            Self::Empty => None,
            Self::Packed(packed) => Some(timed(packed.last())),
            Self::Plain(plain) => Some(plain.last.clone()),
        }
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Empty => 0,
            Self::Packed(packed) => packed.len(),
            Self::Plain(plain) => plain.samples.len(),
        }
    }

    /// The times of the first and the last sample, in ms.
    #[inline]
    pub(crate) fn bounds(&self) -> Option<(i64, i64)> {
        match self {
            Self::Empty => None,
            Self::Packed(packed) => packed.bounds(),
            Self::Plain(plain) => Some((plain.samples.first()?.time, plain.samples.last()?.time)),
        }
    }

    pub(crate) fn samples(&self) -> Cow<'_, [Timed]> {
        match self {
            Self::Empty => Cow::default(),
            Self::Packed(packed) => packed.iter().map(timed).collect(),
            Self::Plain(plain) => Cow::Borrowed(&plain.samples),
        }
    }

    /// Removes the samples.
    pub(crate) fn take(&mut self) -> Vec<Timed> {
        let samples = self.samples().into_owned();
        *self = self.last().map_or(Self::Empty, Self::after);
        samples
    }

    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            Self::Empty => 0,
            Self::Packed(packed) => packed.size_bytes(),
            Self::Plain(plain) => size_of::<Plain>() + plain.samples.iter().map(Timed::size_bytes).sum::<usize>(),
        }
    }
}

fn timed((time, value): (i64, f64)) -> Timed {
    Timed { time, value: Value::Float(value), start: 0 }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn sample() -> impl Strategy<Value = Timed> {
        let decimal = (any::<i32>(), 0..10).prop_map(|(digits, places)| f64::from(digits) / 10f64.powi(places));
        let value = prop_oneof![any::<u64>().prop_map(f64::from_bits), Just(-0.0), Just(model::STALE_NAN), decimal];
        let time = prop_oneof![any::<i64>(), 0i64..3];
        (time, value, 0i64..41).prop_map(|(time, value, start)| Timed { start: start / 40, ..timed((time, value)) })
    }

    proptest! {
        #[test]
        fn samples_round_trip(frames in prop::collection::vec(prop::collection::vec(sample(), 1..32), 2)) {
            let is_same = |a: &Timed, b: &Timed| (a.time, a.start) == (b.time, b.start) && a.same_value(b);
            let mut open = Open::default();
            for sent in frames {
                sent.iter().for_each(|sample| open.push(sample.clone()));
                let read = open.take();
                prop_assert_eq!((read.len(), open.len()), (sent.len(), 0));
                prop_assert!(read.iter().zip(&sent).all(|(read, sent)| is_same(read, sent)));
                prop_assert!(is_same(&open.last().unwrap(), sent.last().unwrap()));
            }
        }
    }
}
