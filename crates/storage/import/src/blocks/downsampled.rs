//! Reads the downsampled blocks of Thanos as hourly aggregates.

mod hours;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use compactor::HourSorter;
use model::{Labels, TenantId, TimeRange, Timestamp};
use tsdb::BlockReader;

use self::hours::hours_of;
use super::choice::{Chosen, Downsampled};
use super::found::Found;
use super::readers::read_error;
use super::{Store, open_block};
use crate::report::range_text;
use crate::stage::{Damage, fault_of};
use crate::unit::{ReadError, share};
use crate::{ImportError, Options, Plan};

/// A step ends after this many windows, so that the import can be cancelled.
const STEP_WINDOWS: usize = 1 << 20;

/// The parts of a downsampled block that are imported.
pub(crate) struct DownsampledUnit {
    /// Its name in messages.
    pub(crate) name: String,
    pub(crate) tenant: TenantId,
    pub(crate) replica: Labels,
    pub(crate) ranges: Vec<TimeRange>,
    /// Whether another replica has raw blocks for some of these times.
    pub(crate) has_raw_replica: bool,
    /// The approximate number of its windows in these ranges.
    pub(crate) windows: u64,
    external_labels: Labels,
    resolution_ms: i64,
    store: Store,
    folder: String,
    files: BTreeMap<String, u64>,
}

/// The reading of some times of such a block.
pub(crate) struct HourStage {
    unit: Arc<DownsampledUnit>,
    options: Arc<Options>,
    ranges: Vec<TimeRange>,
    reader: Option<BlockReader>,
    pub(crate) is_done: bool,
    /// The raw samples that the aggregates stand for.
    pub(crate) read_samples: u64,
    pub(crate) damage: Option<Damage>,
}

/// Adds a block to a plan.
pub(super) fn plan(plan: &mut Plan, store: &Store, part: Downsampled<'_>) {
    let Downsampled { chosen: Chosen { block, external_labels, replica }, ranges, has_raw_replica } = part;
    let name = Found::name(&block.folder);
    if ranges.iter().any(|range| range.intersection(plan.plausible) != *range) {
        let own = range_text(block.meta.range);
        plan.failures.push(format!("{name} covers {own}: its samples in the future or before 1900 are left out"));
    }
    let ranges = ranges.into_iter().map(|range| range.intersection(plan.plausible));
    let ranges: Vec<_> = ranges.filter(|range| !range.is_empty()).collect();
    let part: f64 = ranges.iter().map(|range| share(*range, block.meta.range)).sum();
    plan.downsampled.push(Arc::new(DownsampledUnit {
        name,
        tenant: block.tenant.clone(),
        replica,
        ranges,
        has_raw_replica,
        windows: (block.meta.sample_count as f64 * part) as u64,
        external_labels,
        resolution_ms: block.meta.resolution_ms,
        store: store.clone(),
        folder: block.folder.clone(),
        files: block.files.clone(),
    }));
}

impl HourStage {
    /// Reads what a unit has of some days.
    pub(crate) fn new(unit: Arc<DownsampledUnit>, options: Arc<Options>, days: &[TimeRange]) -> Self {
        let ranges = unit.ranges.iter().flat_map(|range| days.iter().map(|day| range.intersection(*day)));
        let ranges: Vec<_> = ranges.filter(|range| !range.is_empty()).collect();
        Self { is_done: ranges.is_empty(), unit, options, ranges, reader: None, read_samples: 0, damage: None }
    }

    /// Reads some series, at most until the sorter is full. Blocks the thread.
    pub(crate) fn step(&mut self, sorter: &mut HourSorter) -> Result<(), ImportError> {
        let mut reader = match self.reader.take().map_or_else(|| self.open(), Ok) {
            Ok(reader) => reader,
            Err(error) => return self.end_with(error),
        };
        let mut work = 0;
        while work < STEP_WINDOWS && !sorter.is_full() && !self.is_done {
            match reader.next_series() {
                Ok(Some(labels)) => work += 1 + self.read_series(&mut reader, labels, sorter)?,
                Ok(None) => self.is_done = true,
                Err(error) => self.end_with(error)?,
            }
        }
        self.reader = Some(reader);
        Ok(())
    }

    fn open(&self) -> Result<BlockReader, tsdb::Error> {
        let DownsampledUnit { store, folder, files, .. } = &*self.unit;
        let range = self.ranges.iter().copied().reduce(TimeRange::union).unwrap_or(TimeRange::ALL);
        BlockReader::open(open_block(store, folder, files)?, range)
    }

    /// Returns the number of its windows.
    fn read_series(
        &mut self,
        reader: &mut BlockReader,
        own: Labels,
        sorter: &mut HourSorter,
    ) -> Result<usize, ImportError> {
        let Some(labels) = self.options.labels_of(own, &self.unit.external_labels) else { return Ok(0) };
        if let Some(fault) = fault_of(&labels) {
            Damage::note(&mut self.damage, fault);
            return Ok(0);
        }
        let mut windows = Vec::new();
        while reader.has_samples() && !self.is_done {
            match reader.read_windows(&mut windows) {
                Ok(()) => {}
                // Each further chunk would find again that the file can't be read.
                Err(error @ tsdb::Error::Io { .. }) => self.end_with(error)?,
                Err(error) => Damage::note(&mut self.damage, error.to_string()),
            }
        }
        let is_wanted = |time_ms| self.ranges.iter().any(|range| range.contains(Timestamp(time_ms)));
        let hours = hours_of(&windows, self.unit.resolution_ms, is_wanted);
        self.read_samples += hours.iter().map(|hour| u64::from(hour.count)).sum::<u64>();
        sorter.add(&labels, &hours);
        Ok(windows.len())
    }

    fn end_with(&mut self, error: tsdb::Error) -> Result<(), ImportError> {
        self.is_done = true;
        match read_error(error) {
            ReadError::Damaged(error) => Damage::note(&mut self.damage, error.to_string()),
            ReadError::Failed(error) => return Err(error.into()),
        }
        Ok(())
    }
}
