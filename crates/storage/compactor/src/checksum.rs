//! A checksum of samples that does not depend on their order.

use std::ops::{Add, AddAssign, Sub};

use model::{Histogram, Labels};
use series::Samples;
use simd::xxhash::Xxh3_64;

/// The number of some samples, and the sum of their hashes. It covers labels, timestamps, start timestamps and the bits of values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checksum {
    /// The number of samples.
    pub samples: u64,
    /// The wrapping sum of their hashes.
    pub sum: u64,
}

impl Checksum {
    /// That of the samples of a series.
    pub fn of(labels: &Labels, samples: &Samples) -> Self {
        let mut series = Xxh3_64::new();
        for text in labels.into_iter().flat_map(|(name, value)| [name, value]) {
            series.update(&(text.len() as u64).to_le_bytes());
            series.update(text.as_bytes());
        }
        let series = series.digest();
        let sample = |time: i64, value: u64, start: Option<&i64>| {
            mix(mix(mix(series, time.cast_unsigned()), value), start.map_or(0, |start| start.cast_unsigned()))
        };
        let floats = samples.float_times.iter().zip(&samples.floats).enumerate();
        let floats = floats.map(|(at, (time, value))| sample(*time, value.to_bits(), samples.float_starts.get(at)));
        let histograms = samples.histogram_times.iter().zip(&samples.histograms).enumerate();
        let histograms = histograms.map(|(at, (time, it))| sample(*time, hash(it), samples.histogram_starts.get(at)));
        Self { samples: samples.len() as u64, sum: floats.chain(histograms).fold(0, u64::wrapping_add) }
    }
}

/// The hint about a counter reset is left out: it changes when another sample is put before the histogram.
fn hash(it: &Histogram) -> u64 {
    let totals = [it.zero_threshold, it.zero_count, it.count, it.sum];
    let floats = [&totals[..], &it.positive_buckets, &it.negative_buckets, &it.custom_values].into_iter().flatten();
    let spans = it.positive_spans.iter().chain(&it.negative_spans);
    let spans = spans.map(|span| u64::from(span.offset.cast_unsigned()) << 32 | u64::from(span.length));
    let shape = [it.schema.cast_unsigned().into(), it.positive_spans.len() as u64];
    floats.map(|float| float.to_bits()).chain(spans).chain(shape).fold(0, mix)
}

/// For each `hash`, different words give different results.
fn mix(hash: u64, word: u64) -> u64 {
    let mixed = (hash ^ word).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    mixed ^ (mixed >> 29)
}

impl Add for Checksum {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { samples: self.samples.wrapping_add(other.samples), sum: self.sum.wrapping_add(other.sum) }
    }
}

impl Sub for Checksum {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self { samples: self.samples.wrapping_sub(other.samples), sum: self.sum.wrapping_sub(other.sum) }
    }
}

impl AddAssign for Checksum {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}
