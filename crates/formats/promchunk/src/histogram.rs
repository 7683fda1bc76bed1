//! Native histograms: a shared layout, followed by timestamps as deltas of deltas, and numbers as [`floats`] or
//! [`whole`] ones.
//!
//! ```text
//! u16 count, flags (the two highest bits: 10 reset before the first, 00 unknown, 11 gauge), layout
//! first   varbit time, count, zero count, sum, positive buckets, negative buckets
//! others  varbit delta of deltas, then those of the numbers in the same order
//! ```
//!
//! A staleness marker has no buckets. The encodings with [start timestamps](crate::starts) have the two bits of the flags
//! above a count of 14 bits, and the header of the start timestamps in place of the flags.

mod floats;
mod whole;

use std::sync::Arc;

use floats::Floats;
use model::{CounterReset, Histogram};
use whole::Whole;
pub use whole::is_whole;

use crate::bits::{BitReader, BitWriter};
use crate::starts::Starts;
use crate::varbit::{read_int, write_int};
use crate::{Columns, DecodeError, Encoding, layout};

const RESET: u8 = 0b1000_0000;
const GAUGE: u8 = 0b1100_0000;
/// The maximum number of buckets, far above that of real histograms, which bounds allocations for corrupt input.
const MOST_BUCKETS: usize = 1 << 16;
/// The most memory for the histograms of one chunk, each of which has a copy of the layout.
const MOST_DECODED_BYTES: usize = 256 << 20;

/// Builds a chunk of histograms.
#[derive(Clone, Debug)]
pub(crate) struct HistogramWriter {
    out: BitWriter,
    last: Arc<Histogram>,
    time: i64,
    distance: i64,
    numbers: Numbers,
    count: u16,
}

/// The numbers of the last histogram.
#[derive(Clone, Debug)]
enum Numbers {
    Floats(Floats),
    Whole(Whole),
}

impl HistogramWriter {
    /// Starts a chunk with a histogram. `follows_reset` tells whether the histogram is known to follow a counter reset.
    pub(crate) fn new(time: i64, histogram: &Arc<Histogram>, follows_reset: bool) -> Self {
        let flags = match histogram.counter_reset {
            CounterReset::Gauge => GAUGE,
            _ if follows_reset => RESET,
            _ => 0,
        };
        let last = stored(histogram);
        let mut out = BitWriter::after(vec![flags]);
        layout::write(&mut out, &last);
        write_int(&mut out, time);
        let numbers = if is_whole(&last) {
            Numbers::Whole(Whole::begin(&mut out, &last))
        } else {
            Numbers::Floats(Floats::begin(&mut out, &last))
        };
        Self { out, last, time, distance: 0, numbers, count: 1 }
    }

    /// Whether a histogram is a counter reset relative to this chunk.
    pub(crate) fn is_reset(&self, histogram: &Histogram) -> bool {
        histogram.counter_reset == CounterReset::Reset
            || (!self.last.is_stale() && !histogram.is_stale() && histogram.is_reset_after(&self.last))
    }

    /// Whether a histogram that is not a reset can be appended: readers treat all but the first as not reset.
    pub(crate) fn takes(&self, histogram: &Histogram) -> bool {
        let is_gauge = |histogram: &Histogram| histogram.counter_reset == CounterReset::Gauge;
        let last = &*self.last;
        let fits = last.schema == histogram.schema
            && last.zero_threshold == histogram.zero_threshold
            && last.positive_spans == histogram.positive_spans
            && last.negative_spans == histogram.negative_spans
            && last.custom_values == histogram.custom_values
            && is_gauge(last) == is_gauge(histogram)
            && (is_whole(histogram) || matches!(self.numbers, Numbers::Floats(_)));
        !last.is_stale() && (fits || histogram.is_stale())
    }

    pub(crate) fn push(&mut self, time: i64, histogram: &Arc<Histogram>) {
        let histogram = stored(histogram);
        let distance = time.wrapping_sub(self.time);
        write_int(&mut self.out, distance.wrapping_sub(self.distance));
        match &mut self.numbers {
            Numbers::Floats(floats) => floats.push(&mut self.out, &histogram),
            Numbers::Whole(whole) => whole.push(&mut self.out, &histogram),
        }
        self.last = histogram;
        self.time = time;
        self.distance = distance;
        self.count += 1;
    }

    pub(crate) fn count(&self) -> u16 {
        self.count
    }

    pub(crate) fn encoding(&self) -> Encoding {
        match self.numbers {
            Numbers::Floats(_) => Encoding::FloatHistogram,
            Numbers::Whole(_) => Encoding::Histogram,
        }
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        let mut bytes = self.count.to_be_bytes().to_vec();
        bytes.extend(self.out.into_bytes());
        bytes
    }
}

/// A histogram as stored in chunks: a staleness marker consists of its sum only.
fn stored(histogram: &Arc<Histogram>) -> Arc<Histogram> {
    if histogram.is_stale() {
        return Arc::new(Histogram { sum: histogram.sum, ..Histogram::default() });
    }
    histogram.clone()
}

/// Count, zero count, sum, buckets.
fn numbers(histogram: &Histogram) -> impl Iterator<Item = f64> {
    let first = [histogram.count, histogram.zero_count, histogram.sum];
    let buckets = histogram.positive_buckets.iter().chain(&histogram.negative_buckets);
    first.into_iter().chain(buckets.copied())
}

/// Decodes a chunk in one of the four encodings of histograms.
pub(crate) fn decode(
    encoding: Encoding,
    bytes: &[u8],
    out: &mut Columns<'_, Arc<Histogram>>,
) -> Result<(), DecodeError> {
    let are_whole = matches!(encoding, Encoding::Histogram | Encoding::HistogramWithStarts);
    let mut bits = BitReader::new(bytes);
    let (count, flags, mut starts) = match encoding {
        Encoding::HistogramWithStarts | Encoding::FloatHistogramWithStarts => {
            let flags = (bits.read(2)? as u8) << 6;
            (bits.read(14)?, flags, Starts::new(bits.read(8)? as u8))
        }
        _ => (bits.read(16)?, bits.read(8)? as u8, Starts::new(0)),
    };
    if count == 0 {
        return Ok(());
    }
    let layout = layout::read(&mut bits)?;
    let buckets = |spans: &[model::Span]| {
        let buckets = spans.iter().fold(0usize, |sum, span| sum.saturating_add(span.length as usize));
        let too_many = DecodeError::Corrupt("spans have more buckets than there are");
        if buckets > MOST_BUCKETS { Err(too_many) } else { Ok(buckets) }
    };
    let positive = buckets(&layout.positive_spans)?;
    let negative = buckets(&layout.negative_spans)?;
    if (layout.size_bytes() + 8 * (positive + negative)).saturating_mul(count as usize) > MOST_DECODED_BYTES {
        return Err(DecodeError::Corrupt("the histograms of the chunk need more than 256 MiB"));
    }
    let mut time = read_int(&mut bits)?;
    let mut distance = 0i64;
    let mut numbers = if are_whole {
        Numbers::Whole(Whole::read_first(&mut bits, positive, negative)?)
    } else {
        Numbers::Floats(Floats::read_first(&mut bits, positive + negative)?)
    };
    for number in 0..count {
        let previous = time;
        if number > 0 {
            distance = read_int(&mut bits)?.wrapping_add(distance);
            time = distance.wrapping_add(time);
            numbers.read_next(&mut bits)?;
        }
        let histogram = histogram(&layout, &numbers.values(), positive, hint(flags, number));
        out.push(time, histogram.into(), starts.read(&mut bits, number, previous)?);
    }
    Ok(())
}

impl Numbers {
    fn read_next(&mut self, bits: &mut BitReader<'_>) -> Result<(), DecodeError> {
        match self {
            Self::Floats(floats) => floats.read_next(bits),
            Self::Whole(whole) => whole.read_next(bits),
        }
    }

    /// Count, zero count, sum, buckets.
    fn values(&self) -> Vec<f64> {
        match self {
            Self::Floats(floats) => floats.values(),
            Self::Whole(whole) => whole.values(),
        }
    }
}

fn hint(flags: u8, number: u64) -> CounterReset {
    match flags & GAUGE {
        GAUGE => CounterReset::Gauge,
        _ if number > 0 => CounterReset::NotReset,
        RESET => CounterReset::Reset,
        0b0100_0000 => CounterReset::NotReset,
        _ => CounterReset::Unknown,
    }
}

fn histogram(layout: &Histogram, values: &[f64], positive: usize, counter_reset: CounterReset) -> Histogram {
    let sum = values[2];
    if model::is_stale(sum) {
        return Histogram { sum, ..Histogram::default() };
    }
    Histogram {
        counter_reset,
        count: values[0],
        zero_count: values[1],
        sum,
        positive_buckets: values[3..3 + positive].to_vec(),
        negative_buckets: values[3 + positive..].to_vec(),
        ..layout.clone()
    }
}
