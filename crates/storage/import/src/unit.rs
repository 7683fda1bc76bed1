//! The parts of a source, each of which is read in one pass.

use std::ops::RangeInclusive;

use model::{BlockId, Labels, TenantId, TimeRange, Timestamp};
use series::Samples;

use crate::error::SourceError;

/// The length of a day, in ms.
pub(crate) const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// A block, a head, a file, or a period of an endpoint.
pub(crate) struct Unit {
    /// Its name in messages.
    pub(crate) name: String,
    pub(crate) tenant: TenantId,
    /// Only its samples in this range are imported.
    pub(crate) range: TimeRange,
    /// Whether `range` tells which days have samples. Otherwise only reading does.
    pub(crate) is_dated: bool,
    /// Its ULID, if it is a block and so never changes.
    pub(crate) id: Option<BlockId>,
    pub(crate) external_labels: Labels,
    /// The labels that tell its replica from others with the same series. They are not stored.
    pub(crate) replica: Labels,
    /// The approximate number of its samples in `range`, and their size in the source.
    pub(crate) size: Option<Size>,
    pub(crate) open: Open,
}

/// Opens a unit to read a part of its range. The reader may return other samples, too.
pub(crate) type Open = Box<dyn FnOnce(TimeRange) -> Result<Box<dyn Reader>, ReadError> + Send + Sync>;

/// The size of a unit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Size {
    pub(crate) samples: u64,
    pub(crate) bytes: u64,
}

/// Reads a unit.
pub(crate) trait Reader: Send {
    /// Replaces `samples` by the next piece of a series, and returns the labels that `select` gives to it; `None` at the end.
    /// Series for which `select` returns `None` are left out.
    ///
    /// Pieces may be empty, unsorted, and overlap. After [`ReadError::Damaged`] the next call continues with what is intact.
    fn next(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, ReadError>;

    /// The part that is read, from 0 to 1.
    fn progress(&self) -> f64;
}

/// Turns the labels of a series into those that it is stored with, unless it is not imported.
pub(crate) type Select<'a> = dyn Fn(Labels) -> Option<Labels> + 'a;

/// Why a unit can't be read.
#[derive(Debug)]
pub(crate) enum ReadError {
    /// Some samples are lost. The import goes on.
    Damaged(tsdb::Error),
    /// The import ends, and stores none of the unit's days.
    Failed(SourceError),
}

impl From<ReadError> for SourceError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Damaged(error) => Self::Tsdb(error),
            ReadError::Failed(error) => error,
        }
    }
}

/// The UTC days that a range touches, which must not be empty.
pub(crate) fn days_of(range: TimeRange) -> RangeInclusive<i64> {
    range.start().as_ms().div_euclid(DAY_MS)..=(range.end().as_ms() - 1).div_euclid(DAY_MS)
}

/// The range of some UTC days.
pub(crate) fn range_of(days: RangeInclusive<i64>) -> TimeRange {
    TimeRange::new(Timestamp(days.start() * DAY_MS), Timestamp((days.end() + 1) * DAY_MS))
}

/// The share of `whole` that is in `part`, from 0 to 1.
pub(crate) fn share(part: TimeRange, whole: TimeRange) -> f64 {
    let length = |range: TimeRange| range.end().as_ms().abs_diff(range.start().as_ms()) as f64;
    length(part.intersection(whole)) / length(whole).max(1.0)
}

impl Size {
    /// The size of a share from 0 to 1.
    pub(crate) fn times(self, share: f64) -> Self {
        Self {
            samples: (self.samples as f64 * share).round() as u64,
            bytes: (self.bytes as f64 * share).round() as u64,
        }
    }
}
