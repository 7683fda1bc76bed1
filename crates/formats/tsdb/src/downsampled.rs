//! Decodes the chunks of a block that Thanos has downsampled: its `pkg/compact/downsample/aggr.go`.
//!
//! Such a chunk has the encoding 255, and five chunks of floats: count, sum, minimum, maximum and counter. Each is a uvarint length
//! and, unless that is 0, an encoding and that many bytes. They have a sample for each window, at its last ms or else at the last
//! raw sample of the chunk. The counter begins with the first raw sample, and ends with the last raw value at a repeated timestamp.

use model::is_stale;
use series::Samples;

use crate::cursor::Cursor;
use crate::{ChunkError, append_chunk};

const ENCODING: u8 = 0xff;

/// What Thanos keeps of the floats of a series in five minutes or an hour.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Window {
    /// No value is later than this time in ms.
    pub end_ms: i64,
    /// The number of values.
    pub count: u32,
    /// Their sum.
    pub sum: f64,
    /// The smallest one.
    pub min: f64,
    /// The largest one.
    pub max: f64,
    /// How much they have increased as a counter: since the previous window, or since `first`.
    pub increase: f64,
    /// The time in ms and the value of its first raw sample, which the first window of a chunk has.
    pub first: Option<(i64, f64)>,
    /// The value of its last raw sample, which the last window of a chunk has. It is at `end_ms`.
    pub last: Option<f64>,
}

/// Appends the windows of a chunk. Each float of a raw chunk, which Thanos can leave in such a block, is a window by itself.
pub(crate) fn append_windows(encoding: u8, bytes: &[u8], windows: &mut Vec<Window>) -> Result<(), ChunkError> {
    if encoding != ENCODING {
        let raw = floats(encoding, bytes)?;
        let values = raw.float_times.into_iter().zip(raw.floats).filter(|(_, value)| !is_stale(*value));
        windows.extend(values.map(|(end_ms, value)| {
            let first = Some((end_ms, value));
            Window { end_ms, count: 1, sum: value, min: value, max: value, increase: 0.0, first, last: Some(value) }
        }));
        return Ok(());
    }
    let mut cursor = Cursor(bytes);
    let mut next = || {
        let length =
            cursor.uvarint().ok().and_then(|length| usize::try_from(length).ok()).ok_or(ChunkError::Aggregates)?;
        if length == 0 {
            return Ok(Samples::new());
        }
        let encoding = cursor.byte().map_err(|_| ChunkError::Aggregates)?;
        let (own, rest) = cursor.0.split_at_checked(length).ok_or(ChunkError::Aggregates)?;
        cursor.0 = rest;
        floats(encoding, own)
    };
    let [count, sum, min, max, counter] = [next()?, next()?, next()?, next()?, next()?];
    let times = &count.float_times;
    let is_aligned = [&sum, &min, &max].iter().all(|other| other.float_times == *times);
    // Early versions of Thanos keep no first raw sample.
    let extra = counter.floats.len().checked_sub(times.len() + 1).filter(|extra| *extra <= 1);
    let Some(extra) = extra.filter(|extra| is_aligned && counter.float_times[*extra..].starts_with(times)) else {
        return if times.is_empty() { Ok(()) } else { Err(ChunkError::Aggregates) };
    };
    let mut previous = counter.floats[0];
    for (at, end_ms) in times.iter().enumerate() {
        let total = counter.floats[at + extra];
        windows.push(Window {
            end_ms: *end_ms,
            count: count.floats[at] as u32,
            sum: sum.floats[at],
            min: min.floats[at],
            max: max.floats[at],
            increase: total - std::mem::replace(&mut previous, total),
            first: (at == 0 && extra == 1).then(|| (counter.float_times[0], counter.floats[0])),
            last: counter.floats.last().copied().filter(|_| at + 1 == times.len()),
        });
    }
    Ok(())
}

fn floats(encoding: u8, bytes: &[u8]) -> Result<Samples, ChunkError> {
    let mut samples = Samples::new();
    append_chunk(encoding.into(), bytes, &mut samples)?;
    if samples.histograms.is_empty() { Ok(samples) } else { Err(ChunkError::DownsampledHistograms) }
}

#[cfg(test)]
mod tests {
    use model::{Sample, Timestamp, Value};

    use super::*;

    fn part(samples: &[(i64, f64)]) -> Vec<u8> {
        let samples =
            samples.iter().map(|(time, value)| Sample { timestamp: Timestamp(*time), value: Value::Float(*value) });
        let bytes = promchunk::encode(samples).remove(0).bytes;
        [vec![bytes.len() as u8, 1], bytes].concat()
    }

    #[test]
    fn a_chunk_has_its_windows_and_no_part_of_it_has_any() {
        // The raw values 1, 2, 3 from the time 10 on, and 4, 1 until the time 150.
        let windows = |first, second| part(&[(99, first), (150, second)]);
        let counter = part(&[(10, 1.0), (99, 3.0), (150, 5.0), (150, 1.0)]);
        let chunk = [windows(3.0, 2.0), windows(6.0, 5.0), windows(1.0, 1.0), windows(3.0, 4.0), counter].concat();
        let mut found = Vec::new();
        for length in 0..chunk.len() {
            assert!(append_windows(ENCODING, &chunk[..length], &mut found).is_err(), "{length}");
        }
        append_windows(ENCODING, &chunk, &mut found).unwrap();
        let first = Window {
            end_ms: 99,
            count: 3,
            sum: 6.0,
            min: 1.0,
            max: 3.0,
            increase: 2.0,
            first: Some((10, 1.0)),
            last: None,
        };
        let second = Window { end_ms: 150, count: 2, sum: 5.0, max: 4.0, first: None, last: Some(1.0), ..first };
        assert_eq!(found, [first, second]);
    }
}
