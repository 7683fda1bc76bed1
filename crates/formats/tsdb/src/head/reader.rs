//! Replays the samples of a head, by the rules of Prometheus.

use foldhash::HashMap;
use model::{Labels, Sample, Timestamp, Value};
use series::Samples;

use super::Head;
use super::chunks::HeadChunks;
use crate::wal::Log;
use crate::wal::record::{self, Item};
use crate::{Error, File, append_chunk, retain, tombstones};

/// The logs have the samples in the order of time. This many bytes of them are collected by series, and then returned.
const COLLECTED_BYTES: usize = if cfg!(test) { 4 << 10 } else { 128 << 20 };

/// Returns the samples of a head in pieces, without deleted ones. Its memory depends on the number of series only.
///
/// Full chunks come first. The WAL adds what is newer than the last sample of each series, and the WBL the out-of-order samples.
pub struct HeadReader {
    head: Head,
    chunks: HeadChunks,
    wal: Log,
    wbl: Log,
    /// The position in `head.series` for each reference, as of the current record of the WAL.
    references: HashMap<u64, usize>,
    /// The number of series that the WAL has defined so far.
    defined: usize,
    /// The time of the last in-order sample of each series.
    last: Vec<Option<Timestamp>>,
    collected: Collected,
    /// Whether the collected samples are being returned.
    is_returning: bool,
}

/// Samples by the position of their series.
struct Collected {
    samples: Vec<Samples>,
    /// The positions that have samples.
    positions: Vec<usize>,
    bytes: usize,
}

impl Collected {
    #[inline]
    fn push(&mut self, position: usize, sample: &Sample, start_ms: i64) {
        let samples = &mut self.samples[position];
        if samples.is_empty() {
            self.positions.push(position);
        }
        samples.push(sample, start_ms);
        self.bytes += match &sample.value {
            Value::Float(_) => 16,
            Value::Histogram(histogram) => histogram.size_bytes(),
        };
    }
}

impl HeadReader {
    /// Starts at the first sample.
    pub fn new(head: Head) -> Self {
        Self {
            chunks: HeadChunks::new(&head.files.chunks),
            wal: Log::new(&head.files.wal),
            wbl: Log::new(&head.files.wbl),
            references: HashMap::default(),
            defined: 0,
            last: vec![None; head.series.len()],
            collected: Collected { samples: vec![Samples::new(); head.series.len()], positions: Vec::new(), bytes: 0 },
            is_returning: false,
            head,
        }
    }

    /// Replaces `samples` by some samples of a series, and returns its labels; `None` at the end. There may be no samples, they
    /// need not ascend, and other pieces may repeat them.
    ///
    /// # Errors
    /// If a part of a log can't be read. The next call continues after it. A log that ends within its last record is not
    /// damaged. Neither is a damaged chunk an error, because the logs have its samples.
    pub fn next_piece(&mut self, samples: &mut Samples) -> Result<Option<Labels>, Error> {
        let position = match self.next_chunk(samples)? {
            Some(position) => position,
            None => {
                let Some(position) = self.next_collected()? else { return Ok(None) };
                *samples = std::mem::take(&mut self.collected.samples[position]);
                position
            }
        };
        let series = &self.head.series[position];
        // A running Prometheus may have added chunks since the scan.
        retain(samples, |time| self.head.range.contains(Timestamp(time)));
        tombstones::apply(&series.deleted, samples);
        Ok(Some(series.labels.clone()))
    }

    /// The part of the logs that is read, from 0 to 1.
    pub fn progress(&self) -> f64 {
        let all: u64 = self.head.files.wal.iter().chain(&self.head.files.wbl).map(File::size).sum();
        (self.wal.read_bytes() + self.wbl.read_bytes()) as f64 / all.max(1) as f64
    }

    fn next_chunk(&mut self, samples: &mut Samples) -> Result<Option<usize>, Error> {
        let Self { head, chunks, last, .. } = self;
        let mut found = None;
        while found.is_none()
            && super::skip_damage(chunks.next(|chunk| {
                let Some(position) = head.references.get(&chunk.reference) else { return Ok(()) };
                if !chunk.is_out_of_order && chunk.last_ms < head.min_valid_ms {
                    return Ok(());
                }
                samples.clear();
                append_chunk(chunk.encoding.into(), chunk.bytes, samples)?;
                if !chunk.is_out_of_order {
                    retain(samples, |time| time >= head.min_valid_ms);
                    last[*position] = last[*position].max(Some(Timestamp(chunk.last_ms)));
                }
                found = Some(*position);
                Ok(())
            }))?
        {}
        Ok(found)
    }

    fn next_collected(&mut self) -> Result<Option<usize>, Error> {
        if !self.is_returning {
            while self.collected.bytes < COLLECTED_BYTES && (self.replay_wal()? || self.replay_wbl()?) {}
        }
        let position = self.collected.positions.pop();
        self.is_returning = !self.collected.positions.is_empty();
        self.collected.bytes = 0;
        Ok(position)
    }

    fn replay_wal(&mut self) -> Result<bool, Error> {
        let Self { head, wal, references, defined, last, collected, .. } = self;
        wal.next(|bytes| {
            record::decode(bytes, |item| match item {
                Item::Series { reference, .. } => {
                    references.extend(head.defined.get(*defined).map(|position| (reference, *position)));
                    *defined += 1;
                }
                Item::Sample { reference, sample, start_ms } => {
                    // The WAL also has the samples that Prometheus then refused, or took as out-of-order ones.
                    if sample.timestamp.as_ms() >= head.min_valid_ms
                        && let Some(position) = references.get(&reference)
                        && Some(sample.timestamp) > last[*position]
                    {
                        last[*position] = Some(sample.timestamp);
                        collected.push(*position, &sample, start_ms);
                    }
                }
                Item::Tombstone { .. } | Item::MinValidTime(_) => {}
            })
        })
    }

    fn replay_wbl(&mut self) -> Result<bool, Error> {
        let Self { head, wbl, collected, .. } = self;
        wbl.next(|bytes| {
            record::decode(bytes, |item| {
                if let Item::Sample { reference, sample, start_ms } = item
                    && let Some(position) = head.references.get(&reference)
                {
                    collected.push(*position, &sample, start_ms);
                }
            })
        })
    }
}
