//! The head of a Prometheus: the samples that are not in blocks yet.
//!
//! The files are read twice. [`Head::scan`] finds the series, and the tombstones, which follow the samples that they delete.
//! [`HeadReader`] then returns the samples, and holds only some of them at a time.

mod chunks;
mod reader;

use foldhash::HashMap;
use model::{Labels, TimeRange, Timestamp};

use self::chunks::HeadChunks;
pub use self::reader::HeadReader;
use crate::tombstones::Deleted;
use crate::wal::Log;
use crate::wal::record::{self, Item};
use crate::{Error, File};

/// The files of a head, each list in ascending order.
#[derive(Clone, Default)]
pub struct HeadFiles {
    /// The segments of the newest checkpoint in `wal`, and then the segments of `wal` that follow it.
    pub wal: Vec<File>,
    /// The segments of `wbl`.
    pub wbl: Vec<File>,
    /// The files of `chunks_head`.
    pub chunks: Vec<File>,
}

/// The series of a head, and the extent of its samples.
pub struct Head {
    files: HeadFiles,
    series: Vec<HeadSeries>,
    /// For each series record of the WAL in turn, its position in `series`. Several may have the same labels.
    defined: Vec<usize>,
    /// The position in `series` for each reference, as of the end of the WAL.
    references: HashMap<u64, usize>,
    /// In-order samples before this time are not part of the head.
    min_valid_ms: i64,
    range: TimeRange,
    sample_count: u64,
}

struct HeadSeries {
    labels: Labels,
    deleted: Deleted,
}

impl Head {
    /// Reads the series and tombstones. `blocks_end` is the latest end of a block that is not
    /// [partial](crate::BlockMeta::is_partial).
    ///
    /// Damaged parts are left out here, and [`HeadReader`] reports them.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn scan(files: HeadFiles, blocks_end: Timestamp) -> Result<Self, Error> {
        let mut series = Vec::<HeadSeries>::new();
        let mut defined = Vec::new();
        let mut references = HashMap::default();
        let mut by_labels = HashMap::<Labels, usize>::default();
        let mut min_valid_ms = blocks_end.as_ms();
        let mut in_order = Extent::default();
        let mut out_of_order = Extent::default();
        scan_log(&files.wal, |item| match item {
            Item::Series { reference, labels } => {
                let position = *by_labels.entry(labels).or_insert_with_key(|labels| {
                    series.push(HeadSeries { labels: labels.clone(), deleted: Deleted::new() });
                    series.len() - 1
                });
                references.insert(reference, position);
                defined.push(position);
            }
            Item::Sample { sample, .. } if sample.timestamp.as_ms() >= min_valid_ms => {
                in_order.add(sample.timestamp.as_ms(), 1)
            }
            Item::Sample { .. } => {}
            Item::Tombstone { reference, deleted } => {
                let Some(position) = references.get(&reference) else { return };
                let own = &mut series[*position];
                // Prometheus has moved the series to a block. A later one with its labels is another series.
                if deleted == (i64::MIN..=i64::MAX) && by_labels.get(&own.labels) == Some(position) {
                    by_labels.remove(&own.labels);
                }
                own.deleted.push(deleted);
            }
            Item::MinValidTime(time_ms) => min_valid_ms = min_valid_ms.max(time_ms),
        })?;
        scan_log(&files.wbl, |item| {
            if let Item::Sample { sample, .. } = item {
                out_of_order.add(sample.timestamp.as_ms(), 1);
            }
        })?;
        let mut chunks = HeadChunks::new(&files.chunks);
        while skip_damage(chunks.next(|chunk| {
            if references.contains_key(&chunk.reference) && (chunk.is_out_of_order || chunk.last_ms >= min_valid_ms) {
                let extent = if chunk.is_out_of_order { &mut out_of_order } else { &mut in_order };
                extent.add(chunk.first_ms, 0);
                extent.add(chunk.last_ms, 0);
            }
            Ok(())
        }))? {}
        let first_ms = in_order.first_ms.max(min_valid_ms).min(out_of_order.first_ms);
        let range = TimeRange::new(
            Timestamp(first_ms),
            Timestamp(in_order.last_ms.max(out_of_order.last_ms).saturating_add(1)),
        );
        let sample_count = in_order.count + out_of_order.count;
        Ok(Self { files, series, defined, references, min_valid_ms, range, sample_count })
    }

    /// A range that has all samples; empty if there are none.
    pub fn range(&self) -> TimeRange {
        self.range
    }

    /// The approximate number of samples.
    pub fn sample_count(&self) -> u64 {
        self.sample_count
    }
}

/// The times and the number of some samples.
struct Extent {
    first_ms: i64,
    last_ms: i64,
    count: u64,
}

impl Default for Extent {
    fn default() -> Self {
        Self { first_ms: i64::MAX, last_ms: i64::MIN, count: 0 }
    }
}

impl Extent {
    fn add(&mut self, time_ms: i64, count: u64) {
        *self = Self {
            first_ms: self.first_ms.min(time_ms),
            last_ms: self.last_ms.max(time_ms),
            count: self.count + count,
        };
    }
}

fn scan_log(segments: &[File], mut visit: impl FnMut(Item)) -> Result<(), Error> {
    let mut log = Log::new(segments);
    while skip_damage(log.next(|bytes| record::decode(bytes, &mut visit)))? {}
    Ok(())
}

/// Whether to read on.
fn skip_damage(read: Result<bool, Error>) -> Result<bool, Error> {
    match read {
        Err(Error::Damaged { .. }) => Ok(true),
        other => other,
    }
}
