//! Series as storage returns them.

use std::sync::Arc;

use bytes::Bytes;
use chunk::{DecodeError, Kind, Markers};
use model::{CounterReset, Histogram, Labels, Sample, TimeRange, Timestamp, Value};

use crate::order::put_in_order;
use crate::{Hourly, QueryError, Samples, Times};

/// A label set with encoded or decoded chunks of samples.
#[derive(Clone, Debug)]
pub struct Series {
    /// Its labels.
    pub labels: Labels,
    /// Its samples. Chunks are in any order and may overlap.
    pub chunks: Vec<Chunk>,
}

/// A part of a series' samples.
#[derive(Clone, Debug)]
pub enum Chunk {
    /// A single float, which may be a staleness marker.
    Float {
        /// Its timestamp, in ms.
        time_ms: i64,
        /// Its value.
        value: f64,
        /// Its start timestamp, in ms; 0 if it is unknown.
        start_ms: i64,
    },
    /// One float, without a start timestamp, at several times.
    Constant {
        /// The timestamps in ms, ascending.
        times: Arc<[i64]>,
        /// The value.
        value: f64,
    },
    /// Floats without start timestamps.
    Floats {
        /// The timestamps in ms, ascending.
        times: Arc<[i64]>,
        /// A value for each of them.
        values: Box<[f64]>,
    },
    /// Decoded samples.
    Samples(Arc<Samples>),
    /// Encoded samples, as stored.
    Encoded {
        /// The timestamps of the rows.
        times: Arc<Times>,
        /// A chunk, see `docs/formats/chunk.md`.
        bytes: Bytes,
    },
    /// Aggregates, which [`Series::read`] skips. Storage returns them only for [`Hints::hourly`](crate::Hints::hourly) and
    /// [`Hints::allows_aggregates`](crate::Hints::allows_aggregates).
    Hourly(Box<Hourly>),
}

/// Where the reset hints of decoded histograms come from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ResetHints {
    /// Each histogram is compared with the previous one in its chunk: sources do not set hints, and the engine's annotations depend
    /// on them.
    Observed,
    Stored,
}

impl Series {
    /// Reads the samples in `range` into `samples`, which is cleared first.
    ///
    /// If several samples have the same timestamp, a value is preferred to a staleness marker, then a float to a
    /// histogram, then the earlier chunk. Consecutive chunks, the usual case, are decoded in place; others are sorted
    /// afterwards.
    ///
    /// # Errors
    /// [`QueryError::Corrupt`] if a chunk does not decode.
    pub fn read(&self, range: TimeRange, samples: &mut Samples) -> Result<(), QueryError> {
        self.read_with(range, ResetHints::Observed, samples).map(drop)
    }

    /// Like [`Self::read`], for samples that are stored again: histograms keep their stored reset hints. Returns the number of samples
    /// in the range, including those that lost against another one with their timestamp.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn read_stored(&self, range: TimeRange, samples: &mut Samples) -> Result<usize, QueryError> {
        self.read_with(range, ResetHints::Stored, samples)
    }

    fn read_with(&self, range: TimeRange, hints: ResetHints, samples: &mut Samples) -> Result<usize, QueryError> {
        samples.clear();
        let mut in_order = true;
        // Whether a chunk continues from a histogram before the range, although another chunk has had a later one.
        let mut is_interleaved = false;
        for chunk in &self.chunks {
            let [floats, histograms] = [samples.float_times.len(), samples.histogram_times.len()];
            chunk.append_to(range, hints, samples)?;
            in_order &= follows(&samples.float_times, floats) && follows(&samples.histogram_times, histograms);
            let first = samples.histograms.get(histograms);
            is_interleaved |= histograms > 0 && first.is_some_and(|it| it.counter_reset == CounterReset::NotReset);
        }
        let count = samples.len();
        if !in_order || !samples.floats.is_empty() && !samples.histograms.is_empty() {
            put_in_order(samples);
        }
        if hints == ResetHints::Observed && (!in_order || is_interleaved || samples.len() < count) {
            observe_resets_again(&mut samples.histograms);
        }
        Ok(count)
    }

    /// Removes the samples of some ranges, and the aggregates that have any of them. Only the samples in `range` are needed afterwards.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn delete(&mut self, deleted: &[TimeRange], range: TimeRange) -> Result<(), QueryError> {
        let mut kept = Vec::with_capacity(self.chunks.len());
        for chunk in std::mem::take(&mut self.chunks) {
            let times = chunk.times()?.intersection(range);
            match chunk {
                Chunk::Hourly(mut hourly) => {
                    hourly.deleted.extend_from_slice(deleted);
                    kept.push(Chunk::Hourly(hourly));
                }
                _ if times.is_empty() || deleted.iter().any(|deleted| deleted.intersection(times) == times) => {}
                _ if !deleted.iter().any(|deleted| deleted.overlaps(times)) => kept.push(chunk),
                _ => {
                    let mut samples = Samples::new();
                    chunk.append_to(range, ResetHints::Observed, &mut samples)?;
                    samples.delete(deleted);
                    kept.extend((!samples.is_empty()).then(|| Chunk::Samples(Arc::new(samples))));
                }
            }
        }
        self.chunks = kept;
        Ok(())
    }

    /// The approximate size in memory, without timestamp columns.
    pub fn size_bytes(&self) -> usize {
        self.labels.size_bytes() + self.chunks.iter().map(Chunk::size_bytes).sum::<usize>() + 64
    }
}

/// Checks the hints "no reset" of merged histograms. Such a hint is about the previous histogram of the same chunk, and the merge may
/// have put a late one in between, or removed that one.
fn observe_resets_again(histograms: &mut [Arc<Histogram>]) {
    for at in 1..histograms.len() {
        let (earlier, rest) = histograms.split_at_mut(at);
        if rest[0].counter_reset == CounterReset::NotReset {
            Arc::make_mut(&mut rest[0]).observe_reset(Some(&earlier[at - 1]));
        }
    }
}

/// Whether the times from `at` on are later than those before it.
fn follows(times: &[i64], at: usize) -> bool {
    at == 0 || at == times.len() || times[at - 1] < times[at]
}

impl Chunk {
    /// A range that has all its samples.
    fn times(&self) -> Result<TimeRange, QueryError> {
        let of = |times: &[i64]| match times {
            [first, .., last] | [first @ last] => TimeRange::inclusive(Timestamp(*first), Timestamp(*last)),
            [] => TimeRange::new(Timestamp(0), Timestamp(0)),
        };
        Ok(match self {
            Self::Float { time_ms, .. } => of(&[*time_ms]),
            Self::Constant { times, .. } | Self::Floats { times, .. } => of(times),
            Self::Samples(samples) => of(&samples.float_times).union(of(&samples.histogram_times)),
            Self::Encoded { times, .. } => of(times.get()?),
            Self::Hourly(_) => TimeRange::ALL,
        })
    }

    /// Appends its samples in a range as they are stored.
    pub(crate) fn append_stored(&self, range: TimeRange, samples: &mut Samples) -> Result<(), QueryError> {
        self.append_to(range, ResetHints::Stored, samples)
    }

    fn append_to(&self, range: TimeRange, hints: ResetHints, samples: &mut Samples) -> Result<(), QueryError> {
        match self {
            &Self::Float { time_ms, value, start_ms } => {
                if range.contains(Timestamp(time_ms)) {
                    samples.push(&Sample { timestamp: Timestamp(time_ms), value: Value::Float(value) }, start_ms);
                }
                Ok(())
            }
            Self::Constant { times, value } => {
                append_times(times, range, samples);
                samples.floats.resize(samples.float_times.len(), *value);
                Ok(())
            }
            Self::Floats { times, values } => {
                let wanted = append_times(times, range, samples);
                samples.floats.extend_from_slice(&values[wanted]);
                Ok(())
            }
            Self::Samples(from) => {
                append_samples(from, range, samples);
                Ok(())
            }
            Self::Encoded { times, bytes } => {
                let times = times.get()?;
                append_encoded(bytes, times, range, hints, samples)
                    .map_err(|error| QueryError::Corrupt(error.to_string()))
            }
            Self::Hourly(_) => Ok(()),
        }
    }

    /// Whether it has only raw floats, and at most as many as a granule of a head.
    pub fn is_few_floats(&self) -> bool {
        const FEW: usize = 128;
        match self {
            Self::Float { .. } => true,
            Self::Constant { times, .. } | Self::Floats { times, .. } => times.len() <= FEW,
            Self::Samples(samples) => samples.histograms.is_empty() && samples.len() <= FEW,
            Self::Encoded { bytes, .. } => chunk::Chunk::float_rows(bytes).is_some_and(|rows| rows <= FEW),
            Self::Hourly(_) => false,
        }
    }

    /// The approximate size in memory, without the timestamp column.
    pub fn size_bytes(&self) -> usize {
        let held = match self {
            Self::Float { .. } => 0,
            Self::Constant { times, .. } => times.len() * 8,
            Self::Floats { times, .. } => times.len() * 16,
            Self::Samples(samples) => samples.floats.len() * 16 + samples.histograms.len() * 256,
            Self::Encoded { bytes, .. } => bytes.len(),
            Self::Hourly(hourly) => hourly.chunks.iter().map(Self::size_bytes).sum(),
        };
        held + size_of::<Self>()
    }
}

/// Adds the timestamps in a range, for floats without start timestamps. Returns their positions.
fn append_times(times: &[i64], range: TimeRange, samples: &mut Samples) -> std::ops::Range<usize> {
    let wanted = within(times, range);
    samples.float_times.extend_from_slice(&times[wanted.clone()]);
    if !samples.float_starts.is_empty() {
        samples.float_starts.resize(samples.float_times.len(), 0);
    }
    wanted
}

fn append_samples(from: &Samples, range: TimeRange, samples: &mut Samples) {
    let floats = within(&from.float_times, range);
    samples.float_times.extend_from_slice(&from.float_times[floats.clone()]);
    samples.floats.extend_from_slice(&from.floats[floats.clone()]);
    extend_starts(&mut samples.float_starts, &from.float_starts, floats, samples.floats.len());
    let histograms = within(&from.histogram_times, range);
    samples.histogram_times.extend_from_slice(&from.histogram_times[histograms.clone()]);
    samples.histograms.extend_from_slice(&from.histograms[histograms.clone()]);
    let count = samples.histograms.len();
    extend_starts(&mut samples.histogram_starts, &from.histogram_starts, histograms, count);
}

fn append_encoded(
    bytes: &[u8],
    times: &[i64],
    range: TimeRange,
    hints: ResetHints,
    samples: &mut Samples,
) -> Result<(), DecodeError> {
    let chunk = chunk::Chunk::parse(bytes)?;
    let mut starts = Vec::new();
    chunk.read_starts_into(times, range, Markers::Keep, &mut starts)?;
    match chunk.kind() {
        Kind::Floats => {
            let before = samples.floats.len();
            chunk.read_into(times, range, Markers::Keep, &mut samples.float_times, &mut samples.floats)?;
            let count = samples.floats.len();
            extend_starts(&mut samples.float_starts, &starts, 0..count - before, count);
        }
        Kind::Histograms => {
            let before = samples.histograms.len();
            append_histograms(&chunk, times, range, hints, samples)?;
            let count = samples.histograms.len();
            extend_starts(&mut samples.histogram_starts, &starts, 0..count - before, count);
        }
    }
    Ok(())
}

/// Adds the histograms in a range.
fn append_histograms(
    chunk: &chunk::Chunk<'_>,
    times: &[i64],
    range: TimeRange,
    hints: ResetHints,
    samples: &mut Samples,
) -> Result<(), DecodeError> {
    let mut all_times = Vec::new();
    let mut all = Vec::<Histogram>::new();
    chunk.read_into(times, TimeRange::ALL, Markers::Keep, &mut all_times, &mut all)?;
    let wanted = within(&all_times, range);
    for at in wanted.clone().filter(|_| hints == ResetHints::Observed) {
        let (earlier, rest) = all.split_at_mut(at);
        rest[0].observe_reset(earlier.last());
    }
    samples.histogram_times.extend_from_slice(&all_times[wanted.clone()]);
    samples.histograms.extend(all.drain(wanted).map(Arc::new));
    Ok(())
}

/// The positions of the timestamps in a range.
pub(crate) fn within(times: &[i64], range: TimeRange) -> std::ops::Range<usize> {
    if [times.first(), times.last()].into_iter().flatten().all(|time| range.contains(Timestamp(*time))) {
        return 0..times.len();
    }
    let before = |end: Timestamp| times.partition_point(|time| *time < end.as_ms());
    before(range.start())..before(range.end())
}

/// Adds start timestamps to a column that stays empty while all are unknown. `from` may be shorter than `range`: the
/// rest is unknown.
fn extend_starts(to: &mut Vec<i64>, from: &[i64], range: std::ops::Range<usize>, count: usize) {
    let known = from.get(range.clone()).filter(|starts| starts.iter().any(|start| *start != 0));
    if known.is_some() || !to.is_empty() {
        to.resize(count - range.len(), 0);
        match known {
            Some(starts) => to.extend_from_slice(starts),
            None => to.resize(count, 0),
        }
    }
}

#[cfg(test)]
mod tests;
