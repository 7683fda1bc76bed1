//! Single samples with their own timestamps, and their encoding as a frame.

use capacity::SampleShape;
use chunk::{Presence, State};
use model::{Histogram, Value, is_stale};

use super::frame::Frame;
use super::histogram::{histogram_bytes, histogram_shape, same_histogram};
use super::piece;
use super::piece::SectionWriter;

/// A sample with a timestamp of its own, in ms.
#[derive(Clone, Debug)]
pub(crate) struct Timed {
    pub(crate) time: i64,
    pub(crate) value: Value,
    /// The start timestamp, in ms; 0: unknown.
    pub(crate) start: i64,
}

impl Timed {
    pub(crate) fn float(time: i64, value: f64) -> Self {
        Self { time, value: Value::Float(value), start: 0 }
    }

    /// The value of the sample, if that is a float without a start timestamp.
    #[inline]
    pub(crate) fn plain_float(&self) -> Option<f64> {
        if let Self { value: Value::Float(value), start: 0, .. } = self { Some(*value) } else { None }
    }

    /// Whether two samples have the same value, bit for bit.
    pub(crate) fn same_value(&self, other: &Self) -> bool {
        match (&self.value, &other.value) {
            (Value::Float(a), Value::Float(b)) => a.to_bits() == b.to_bits(),
            (Value::Histogram(a), Value::Histogram(b)) => same_histogram(a, b),
            _ => false,
        }
    }

    /// What decides the charge of a series with this sample.
    #[inline]
    pub(crate) fn shape(&self) -> SampleShape {
        sample_shape(&self.value, self.start != 0)
    }

    pub(crate) fn size_bytes(&self) -> usize {
        size_of::<Self>()
            + match &self.value {
                Value::Float(_) => 0,
                Value::Histogram(histogram) => histogram_bytes(histogram),
            }
    }
}

/// What decides the charge of a standalone series with this value, which may have a start timestamp.
#[inline]
pub(crate) fn sample_shape(value: &Value, has_start: bool) -> SampleShape {
    match value {
        Value::Histogram(histogram) => histogram_shape(histogram),
        Value::Float(_) if has_start => SampleShape::FloatWithStart,
        Value::Float(_) => SampleShape::Float,
    }
}

/// Encodes samples of one series, which must ascend in time; `None` if there are none.
pub(crate) fn encode(series: u32, samples: &[Timed]) -> Option<Frame> {
    let first = samples.first()?;
    let last = samples.last()?;
    let mut floats = SectionWriter::default();
    let mut histograms = SectionWriter::default();
    let is_float = |sample: &Timed| matches!(sample.value, Value::Float(_));
    if samples.iter().any(is_float) {
        floats.add(series, |out| encode_floats(samples, out));
    }
    if !samples.iter().all(is_float) {
        histograms.add(series, |out| encode_histograms(samples, out));
    }
    let times: Vec<i64> = samples.iter().map(|sample| sample.time).collect();
    let bytes = piece::write(&times, &floats, &histograms);
    Some(Frame { bytes, rows: samples.len() as u32, first: first.time, last: last.time })
}

pub(crate) fn encode_floats(samples: &[Timed], out: &mut Vec<u8>) {
    let mut presence = Presence::default();
    let mut starts = chunk::Starts::default();
    let mut values = Vec::with_capacity(samples.len());
    for sample in samples {
        match sample.value {
            Value::Histogram(_) => presence.push(State::Absent, 1),
            Value::Float(value) if is_stale(value) => presence.push(State::Stale, 1),
            Value::Float(value) => {
                presence.push(State::Present, 1);
                starts.push(sample.start, 1);
                values.push(value);
            }
        }
    }
    chunk::encode_started_floats(&presence, &starts, &values, out);
}

fn encode_histograms(samples: &[Timed], out: &mut Vec<u8>) {
    let mut column = chunk::Samples::<Histogram>::default();
    for sample in samples {
        let histogram = match &sample.value {
            Value::Histogram(histogram) => Some(Histogram::clone(histogram)),
            Value::Float(_) => None,
        };
        column.push_started(histogram, sample.start);
    }
    column.encode(out).expect("a histogram that was accepted is valid");
}
