//! Encodes the samples of a series as chunks of six hours.

use std::io::Write;
use std::ops::Range;

use block::{BlockWriter, ChunkRef, TimesRef};
use chunk::{EncodeError, MAX_ROWS, Presence, Starts, State};
use model::{Histogram, Labels, is_stale};
use series::Samples;

use super::MergeError;

/// Longer chunks are hardly smaller, and a query of an hour would decode all of them.
const CHUNK_MS: i64 = 6 * 3_600_000;
/// The most histograms in a chunk: all of them are decoded together, and each may have hundreds of buckets.
const HISTOGRAM_ROWS: usize = 240;

/// Keeps its buffers from series to series.
#[derive(Default)]
pub(super) struct Encoder {
    bytes: Vec<u8>,
    /// The timestamps of each chunk, and its place in `bytes`.
    chunks: Vec<(TimesRef, Range<usize>)>,
    times: Vec<u8>,
    floats: chunk::Samples<f64>,
}

impl Encoder {
    pub(super) fn write<W: Write>(
        &mut self,
        writer: &mut BlockWriter<W>,
        labels: &Labels,
        samples: &Samples,
    ) -> Result<(), MergeError> {
        self.bytes.clear();
        self.chunks.clear();
        for rows in chunk_rows(&samples.float_times, MAX_ROWS) {
            self.floats(samples, rows.clone());
            self.end_chunk(writer, &samples.float_times[rows])?;
        }
        let mut pending = chunk_rows(&samples.histogram_times, HISTOGRAM_ROWS);
        pending.reverse();
        while let Some(rows) = pending.pop() {
            match self.histograms(samples, rows.clone()) {
                Ok(()) => self.end_chunk(writer, &samples.histogram_times[rows])?,
                // They have too many buckets for one chunk.
                Err(_) if rows.len() > 1 => {
                    let middle = rows.start.midpoint(rows.end);
                    pending.extend([middle..rows.end, rows.start..middle]);
                }
                Err(source) => return Err(MergeError::Encode { labels: labels.clone(), source }),
            }
        }
        let chunks =
            self.chunks.iter().map(|(times, place)| ChunkRef { times: *times, bytes: &self.bytes[place.clone()] });
        Ok(writer.add_series(labels, &chunks.collect::<Vec<_>>())?)
    }

    fn floats(&mut self, samples: &Samples, rows: Range<usize>) {
        let values = &samples.floats[rows.clone()];
        if samples.float_starts.is_empty() && !values.iter().copied().any(is_stale) {
            let mut presence = Presence::default();
            let mut starts = Starts::default();
            presence.push(State::Present, values.len());
            starts.push(0, values.len());
            return chunk::encode_started_floats(&presence, &starts, values, &mut self.bytes);
        }
        self.floats.clear();
        for row in rows {
            self.floats.push_started(Some(samples.floats[row]), start_of(&samples.float_starts, row));
        }
        self.floats.encode(&mut self.bytes);
    }

    fn histograms(&mut self, samples: &Samples, rows: Range<usize>) -> Result<(), EncodeError> {
        let mut column = chunk::Samples::<Histogram>::default();
        for row in rows {
            column.push_started(
                Some(Histogram::clone(&samples.histograms[row])),
                start_of(&samples.histogram_starts, row),
            );
        }
        column.encode(&mut self.bytes)
    }

    /// Makes the bytes after the last chunk a chunk with these timestamps.
    fn end_chunk<W: Write>(&mut self, writer: &mut BlockWriter<W>, times: &[i64]) -> Result<(), MergeError> {
        self.times.clear();
        chunk::times::encode(times, &mut self.times);
        let start = self.chunks.last().map_or(0, |(_, place)| place.end);
        self.chunks.push((writer.add_times(&self.times)?, start..self.bytes.len()));
        Ok(())
    }
}

fn start_of(starts: &[i64], row: usize) -> i64 {
    starts.get(row).copied().unwrap_or_default()
}

/// The rows of each chunk. Chunks end at the same times in all series, so that series of one target share their timestamps.
fn chunk_rows(times: &[i64], most: usize) -> Vec<Range<usize>> {
    let mut chunks = Vec::new();
    let mut start = 0;
    while let Some(first) = times.get(start) {
        let length = times[start..].partition_point(|time| time.div_euclid(CHUNK_MS) == first.div_euclid(CHUNK_MS));
        chunks.push(start..start + length.min(most));
        start += length.min(most);
    }
    chunks
}
