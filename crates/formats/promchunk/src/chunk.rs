//! Encodes samples as chunks, and decodes them.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use model::{Histogram, Sample, Timestamp, Value};

use crate::histogram::HistogramWriter;
use crate::xor::FloatWriter;
use crate::{Columns, histogram, xor, xor2};

/// The maximum number of samples per chunk, as in Prometheus.
const MOST_SAMPLES: u16 = 120;

/// The encoding of a chunk. The numbers are those of Prometheus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// Floats.
    Xor = 1,
    /// Native histograms whose counts are integers.
    Histogram = 2,
    /// Native histograms with float counts.
    FloatHistogram = 3,
    /// Floats, with optional start timestamps. Only decoded.
    Xor2 = 4,
    /// As [`Self::Histogram`], with optional start timestamps. Only decoded.
    HistogramWithStarts = 5,
    /// As [`Self::FloatHistogram`], with optional start timestamps. Only decoded.
    FloatHistogramWithStarts = 6,
}

impl Encoding {
    /// All encodings.
    pub const ALL: [Self; 6] = [
        Self::Xor,
        Self::Histogram,
        Self::FloatHistogram,
        Self::Xor2,
        Self::HistogramWithStarts,
        Self::FloatHistogramWithStarts,
    ];

    /// The encoding with this number.
    pub fn from_number(number: i32) -> Option<Self> {
        Self::ALL.into_iter().find(|encoding| *encoding as i32 == number)
    }
}

/// Encoded samples of one series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The encoding.
    pub encoding: Encoding,
    /// The timestamp of the first sample, in ms.
    pub min_time_ms: i64,
    /// The timestamp of the last sample, in ms, inclusive.
    pub max_time_ms: i64,
    /// The encoded samples.
    pub bytes: Vec<u8>,
}

/// Why a chunk can't be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end early.
    #[error("the chunk ends in the middle of a sample")]
    Truncated,
    /// The bytes are invalid.
    #[error("{0}")]
    Corrupt(&'static str),
}

/// A chunk that samples are appended to, with the timestamps of its first and last sample.
struct Growing {
    open: Open,
    first: i64,
    last: i64,
}

enum Open {
    Floats(FloatWriter),
    Histograms(HistogramWriter),
}

/// Encodes the samples of one series, ascending in time, as chunks with at most 120 samples of one type. A chunk of
/// histograms also ends where their layout changes or their counter is reset. The source does not distinguish integer
/// and float histograms: those whose counts are integers are encoded as integer histograms, which are smaller.
///
/// Reset hints are preserved as far as the format allows: readers treat all but the first histogram of a chunk as not
/// reset.
pub fn encode(samples: impl IntoIterator<Item = Sample>) -> Vec<Chunk> {
    let mut chunks = Vec::new();
    let mut growing: Option<Growing> = None;
    for Sample { timestamp, value } in samples {
        let time = timestamp.as_ms();
        let follows_reset = match growing.take() {
            None => false,
            Some(mut chunk) => {
                let follows_reset = chunk.open.is_reset(&value);
                if !follows_reset && chunk.open.push(time, &value) {
                    chunk.last = time;
                    growing = Some(chunk);
                    continue;
                }
                chunks.push(chunk.close());
                follows_reset
            }
        };
        growing = Some(Growing { open: Open::new(time, &value, follows_reset), first: time, last: time });
    }
    chunks.extend(growing.map(Growing::close));
    chunks
}

impl Open {
    fn new(time: i64, value: &Value, follows_reset: bool) -> Self {
        match value {
            Value::Float(value) => Self::Floats(FloatWriter::new(time, *value)),
            Value::Histogram(histogram) => Self::Histograms(HistogramWriter::new(time, histogram, follows_reset)),
        }
    }

    fn is_reset(&self, value: &Value) -> bool {
        match (self, value) {
            (Self::Histograms(chunk), Value::Histogram(histogram)) => chunk.is_reset(histogram),
            _ => false,
        }
    }

    /// Appends a sample if the chunk accepts it and has room. Returns whether it did.
    fn push(&mut self, time: i64, value: &Value) -> bool {
        match (self, value) {
            (Self::Floats(chunk), Value::Float(value)) if chunk.count() < MOST_SAMPLES => chunk.push(time, *value),
            (Self::Histograms(chunk), Value::Histogram(histogram))
                if chunk.count() < MOST_SAMPLES && chunk.takes(histogram) =>
            {
                chunk.push(time, histogram);
            }
            _ => return false,
        }
        true
    }
}

impl Growing {
    fn close(self) -> Chunk {
        let (encoding, bytes) = match self.open {
            Open::Floats(chunk) => (Encoding::Xor, chunk.into_bytes()),
            Open::Histograms(chunk) => (chunk.encoding(), chunk.into_bytes()),
        };
        Chunk { encoding, min_time_ms: self.first, max_time_ms: self.last, bytes }
    }
}

/// Decodes the samples of a chunk.
///
/// # Errors
/// If the bytes are invalid for this encoding. Bytes after the last sample are ignored.
pub fn decode(encoding: Encoding, bytes: &[u8]) -> Result<Vec<Sample>, DecodeError> {
    let mut times = Vec::new();
    let mut starts = Vec::new();
    let mut floats = Vec::new();
    let mut histograms = Vec::new();
    let mut histogram_times = Vec::new();
    let mut histogram_starts = Vec::new();
    decode_into(
        encoding,
        bytes,
        Columns { times: &mut times, values: &mut floats, starts: &mut starts },
        Columns { times: &mut histogram_times, values: &mut histograms, starts: &mut histogram_starts },
    )?;
    let values = floats.into_iter().map(Value::Float).chain(histograms.into_iter().map(Value::Histogram));
    let samples = times.into_iter().chain(histogram_times).zip(values);
    Ok(samples.map(|(time, value)| Sample { timestamp: Timestamp(time), value }).collect())
}

/// Appends the samples of a chunk, with their start timestamps, to the columns of their type.
///
/// # Errors
/// As for [`decode`]. The columns are then unchanged.
pub fn decode_into(
    encoding: Encoding,
    bytes: &[u8],
    floats: Columns<'_, f64>,
    histograms: Columns<'_, Arc<Histogram>>,
) -> Result<(), DecodeError> {
    match encoding {
        Encoding::Xor => floats.extend(|out| xor::decode(bytes, out)),
        Encoding::Xor2 => floats.extend(|out| xor2::decode(bytes, out)),
        _ => histograms.extend(|out| histogram::decode(encoding, bytes, out)),
    }
}
