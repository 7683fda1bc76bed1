//! A hash of decoded series, which does not depend on their chunks.

use model::{Histogram, Labels};
use series::{Hour, Samples};
use simd::xxhash::Xxh3_128;

#[derive(Default)]
pub(super) struct Digest {
    hash: Xxh3_128,
    buffer: Vec<u8>,
}

impl Digest {
    pub(super) fn add(&mut self, labels: &Labels, samples: &Samples) {
        self.begin(labels);
        let Samples { float_times, floats, histogram_times, histograms, float_starts, histogram_starts } = samples;
        for times in [float_times, histogram_times, float_starts, histogram_starts] {
            // Start timestamps that are all unknown may be listed or not.
            let known = if times.iter().all(|time| *time == 0) { &[][..] } else { times };
            self.words(known.iter().map(|time| time.cast_unsigned()));
        }
        self.floats(floats);
        histograms.iter().for_each(|histogram| self.histogram(histogram));
        self.hash.update(&self.buffer);
    }

    pub(super) fn add_hours(&mut self, labels: &Labels, hours: &[Hour]) {
        self.begin(labels);
        hours.iter().for_each(|hour| self.words(hour.to_bits().into_iter()));
        self.hash.update(&self.buffer);
    }

    fn begin(&mut self, labels: &Labels) {
        self.buffer.clear();
        for text in labels.into_iter().flat_map(|(name, value)| [name, value]) {
            self.buffer.extend(text.len().to_le_bytes());
            self.buffer.extend(text.as_bytes());
        }
    }

    pub(super) fn finish(&self) -> u128 {
        self.hash.digest128()
    }

    fn histogram(&mut self, histogram: &Histogram) {
        let Histogram {
            schema,
            counter_reset,
            zero_threshold,
            zero_count,
            count,
            sum,
            positive_spans,
            positive_buckets,
            negative_spans,
            negative_buckets,
            custom_values,
        } = histogram;
        self.buffer.extend([schema.cast_unsigned(), *counter_reset as u8]);
        for floats in
            [&[*zero_threshold, *zero_count, *count, *sum][..], positive_buckets, negative_buckets, custom_values]
        {
            self.floats(floats);
        }
        for spans in [positive_spans, negative_spans] {
            self.words(spans.iter().map(|span| u64::from(span.offset.cast_unsigned()) << 32 | u64::from(span.length)));
        }
    }

    fn floats(&mut self, floats: &[f64]) {
        self.words(floats.iter().map(|float| float.to_bits()));
    }

    fn words(&mut self, words: impl ExactSizeIterator<Item = u64>) {
        self.buffer.extend(words.len().to_le_bytes());
        self.buffer.extend(words.flat_map(u64::to_le_bytes));
    }
}
