//! The parts of a target, and the assignment of its series to them.

use std::collections::HashSet;

use model::{Labels, Metadata};
use simd::xxhash::Xxh3_128;

use crate::definition::families_hash;
use crate::families::{Families, KnownFamilies};
use crate::numbers::{MAX_AHEAD_MS, Numbers, Stamp};
use crate::part::{Part, PartChange, Placing};
use crate::row::{PartRow, Scratch};
use crate::shipment::{PartOrder, Shipped};

/// A target is split when it has more series than this for each part.
const MAX_PART_SERIES: usize = 8192;

/// The series of a result.
#[derive(Clone, Copy, Debug, Default)]
pub struct ResultSeries<'a> {
    /// The series, without duplicates, each with the number of its first sample in the [`Numbers`].
    pub series: &'a [(Labels, u32)],
    /// The metadata of their metric families.
    pub families: &'a [(Box<str>, Metadata)],
    /// Series about the target, such as `up`, which have values even if a tick has no result. One of `series` with the same labels
    /// takes precedence.
    pub report: &'a [Labels],
}

/// How the series of a result differ from those of the last one.
#[derive(Debug)]
pub struct SeriesChange<'a>(Vec<PartChange<'a>>);

impl SeriesChange<'_> {
    /// The number of series in the result.
    pub fn series_count(&self) -> usize {
        self.0.iter().map(PartChange::series_count).sum()
    }

    /// The samples that are left out because their series have an earlier one.
    pub fn duplicates(&self) -> impl Iterator<Item = u32> {
        self.0.iter().flat_map(|part| &part.duplicates).copied()
    }

    /// The series of one of the [duplicates](Self::duplicates).
    pub fn repeated_series(&self) -> Option<&Labels> {
        self.0.iter().find_map(|part| part.repeated)
    }
}

/// Encodes the results of one target as rows, and keeps what its shards are known to have.
#[derive(Debug)]
pub struct TargetRows {
    /// Hashes of the last result's series and their positions, and of its metric families.
    series_hash: u128,
    families_hash: u128,
    families: Families,
    parts: Vec<Part>,
    /// The minimum number of parts, as reported by shards.
    known_parts: u32,
    /// Whether layouts have missing series that now belong to other parts, which only one row of each layout may have.
    has_missing_series: bool,
    /// The newest tick with timestamps of its own whose parts wait for each other, until it is answered. The parts of later ticks
    /// wait too: they would overtake it, and its samples would be out of order.
    waiting_tick_ms: Option<i64>,
    max_part_series: usize,
}

impl Default for TargetRows {
    fn default() -> Self {
        Self::with_max_part_series(MAX_PART_SERIES)
    }
}

impl TargetRows {
    /// A target without series, which is split when it has more than `max_part_series` for each part.
    ///
    /// # Panics
    /// If that is zero.
    pub fn with_max_part_series(max_part_series: usize) -> Self {
        assert!(max_part_series > 0, "a part has room for series");
        Self {
            series_hash: 0,
            families_hash: 0,
            families: Families::default(),
            parts: Vec::new(),
            known_parts: 0,
            has_missing_series: false,
            waiting_tick_ms: None,
            max_part_series,
        }
    }

    /// The metric families of the last result that had series or families.
    pub fn families(&self) -> &Families {
        &self.families
    }

    /// Uses one copy of its families with the other targets that have the same.
    pub fn share_families(&mut self, known: &mut KnownFamilies) {
        known.share(self.families_hash, &mut self.families);
    }

    /// The known number of parts of the target; 0 before the first [`Self::set_series`].
    pub fn part_count(&self) -> u32 {
        if self.parts.is_empty() { 0 } else { self.known_parts.max(self.parts.len() as u32) }
    }

    /// The series of the layouts: those of the last result, the report series, and possibly some of earlier results.
    /// They are decoded one part at a time.
    pub fn series(&self) -> impl Iterator<Item = Labels> {
        self.parts.iter().flat_map(Part::series)
    }

    /// The memory that the layouts and the reference rows keep between results, in bytes. It leaves out [`Self::families`].
    pub fn size_bytes(&self) -> usize {
        self.parts.iter().map(Part::size_bytes).sum()
    }

    /// The number of parts that the target has once a result has this many series.
    pub fn parts_for(&self, series_count: usize) -> usize {
        let mut parts = self.parts.len().max(self.known_parts as usize).max(1);
        while series_count > parts * self.max_part_series {
            parts *= 2;
        }
        parts
    }

    /// A series of the last result with a sample that is dropped because it is far in the future.
    pub fn series_in_future(&mut self, numbers: &Numbers<'_>, stamp: Stamp) -> Option<Labels> {
        let latest_ms = stamp.wall_ms.saturating_add(MAX_AHEAD_MS);
        let in_rows = self.parts.iter_mut().find_map(|part| {
            let (slot, _) = part.sample_times(numbers, stamp).find(|(_, time_ms)| *time_ms > latest_ms)?;
            Some(part.series_in(slot))
        });
        in_rows.or_else(|| numbers.several_in_future(stamp).cloned())
    }

    /// The series with the oldest sample in a part of the last result.
    pub fn oldest_series(&mut self, part: u32, numbers: &Numbers<'_>, stamp: Stamp) -> Option<Labels> {
        let part = self.parts.get_mut(part as usize)?;
        let (slot, _) = part.sample_times(numbers, stamp).min_by_key(|(_, time_ms)| *time_ms)?;
        Some(part.series_in(slot))
    }

    /// Whether [`Self::set_series`] may be left out for a result with the same series as the last one. False while the target is
    /// being split.
    pub fn has_placed_series(&self) -> bool {
        !self.parts.is_empty() && !self.has_grown() && !self.has_missing_series
    }

    /// Sets the series of the following rows. Returns how many were not in the last result.
    pub fn set_series(&mut self, result: ResultSeries<'_>) -> u32 {
        let hash = series_hash(result);
        let is_as_before = std::mem::replace(&mut self.series_hash, hash) == hash && self.has_placed_series();
        if is_as_before { 0 } else { self.place(result) }
    }

    /// Plans the change to a result that has the samples of the last one at the numbers in `moved`, and those of these distinct
    /// series. `None` if the target is split, which only [`Self::set_series`] can do.
    pub fn plan<'a>(&self, moved: &[Option<u32>], series: &'a [(Labels, u32)]) -> Option<SeriesChange<'a>> {
        if !self.has_placed_series() {
            return None;
        }
        let parts = self.parts.len();
        let mut by_part = vec![Vec::new(); parts];
        series.iter().for_each(|one| by_part[ring::part_of(&one.0, parts as u32) as usize].push(one));
        let change =
            SeriesChange(self.parts.iter().zip(by_part).map(|(part, series)| part.plan(moved, &series)).collect());
        let reports: usize = self.parts.iter().map(Part::report_count).sum();
        (change.series_count() + reports <= parts * self.max_part_series).then_some(change)
    }

    /// Like [`Self::set_series`], by the last plan. It reads only the labels of the series that were given to that.
    pub fn change_series(&mut self, change: SeriesChange<'_>, families: &[(Box<str>, Metadata)]) -> u32 {
        self.series_hash = 0;
        let has_new_families = change.series_count() > 0 && self.set_families(families);
        let added = change.0.iter().map(|part| part.added).sum();
        for (part, change) in self.parts.iter_mut().zip(change.0) {
            part.change(change, has_new_families.then_some(families));
        }
        added
    }

    /// A row for each part, and how many samples were dropped because they are far in the future.
    pub fn rows(&mut self, numbers: &Numbers<'_>, stamp: Stamp, scratch: &mut Scratch) -> (Vec<PartRow>, u32) {
        let mut rows = Vec::with_capacity(self.parts.len());
        let mut out_of_bounds = 0;
        for part in &mut self.parts {
            let (row, dropped) = part.full_row(numbers, stamp, scratch);
            out_of_bounds += dropped;
            rows.push(row);
        }
        let has_timestamps = rows.iter().any(|row| !row.extras.timed_slots.is_empty());
        if has_timestamps && self.part_order(stamp.tick_ms) == PartOrder::AfterParents {
            self.waiting_tick_ms = Some(stamp.tick_ms);
        }
        (self.mark_awaited_parts(rows), out_of_bounds)
    }

    /// The rows of a tick without a result, which have only these values of the report series. All other series end.
    pub fn report_rows(&mut self, report: &[f64], scratch: &mut Scratch) -> Vec<PartRow> {
        let rows = self.parts.iter_mut().map(|part| part.empty_row(report, scratch)).collect();
        self.mark_awaited_parts(rows)
    }

    /// Tells the shards whether a part has yet to begin. For example, the shard of a new part is down for a minute. The shard of the
    /// former part must remember the series that have moved for that long, or a limit would refuse those series as new ones.
    fn mark_awaited_parts(&self, mut rows: Vec<PartRow>) -> Vec<PartRow> {
        let awaits_other_parts = self.parts.len() > 1 && !self.parts.iter().all(Part::has_begun);
        rows.iter_mut().for_each(|row| row.extras.awaits_other_parts = awaits_other_parts);
        rows
    }

    /// The order in which the rows of a tick are sent: all at once if the tick can't have been stored in fewer parts.
    pub fn part_order(&self, tick_ms: i64) -> PartOrder {
        let parts = self.parts.len();
        let is_confirmed = |part: &Part| part.reported_parts().is_some_and(|it| it.keeps(parts as u32, tick_ms));
        // The parts from which others were split off.
        let is_split = self.parts[..parts / 2].iter().all(is_confirmed);
        if is_split && self.waiting_tick_ms.is_none() { PartOrder::Together } else { PartOrder::AfterParents }
    }

    /// Updates the state with the outcome of one row.
    pub fn on_shipped(&mut self, shipped: &Shipped) {
        if let Some(part) = self.parts.get_mut(shipped.part as usize) {
            part.on_shipped(shipped);
        }
        self.waiting_tick_ms.take_if(|tick_ms| *tick_ms <= shipped.stamp.tick_ms);
        self.known_parts = self.known_parts.max(shipped.reported_parts().unwrap_or(0));
    }

    fn has_grown(&self) -> bool {
        self.parts.len() < self.known_parts as usize
    }

    /// Returns whether they are new.
    fn set_families(&mut self, families: &[(Box<str>, Metadata)]) -> bool {
        let hash = families_hash(families);
        let are_new = std::mem::replace(&mut self.families_hash, hash) != hash;
        if are_new {
            self.families = families.into();
        }
        are_new
    }

    /// Assigns each series to a part and a slot. Returns how many were not in the last result.
    fn place(&mut self, result: ResultSeries<'_>) -> u32 {
        let ResultSeries { series, families, report } = result;
        let old_parts = self.parts.len();
        let parts = self.parts_for(series.len() + report.len());
        let was_split = old_parts > 0 && parts > old_parts;
        let had_missing_series = std::mem::take(&mut self.has_missing_series);
        let (gone, continued_count) = if was_split { self.compare(series) } else { Default::default() };
        // If shards reported the split, another writer has already written the staleness markers for it.
        let is_first = !self.has_grown();
        self.parts.resize_with(parts, Part::default);
        // A page whose series are all summed with those of other targets still has their metadata.
        let has_new_families = !(series.is_empty() && families.is_empty()) && self.set_families(families);
        let mut placed: Vec<Placing<'_>> =
            vec![Placing { is_exact: was_split || had_missing_series, ..Placing::default() }; parts];
        for (labels, sample) in series {
            placed[ring::part_of(labels, parts as u32) as usize].result.push((labels, *sample));
        }
        for (index, labels) in report.iter().enumerate() {
            placed[ring::part_of(labels, parts as u32) as usize].report.push((labels, index));
        }
        if is_first {
            for (placing, gone) in placed.iter_mut().zip(&gone) {
                placing.gone = gone.iter().collect();
                self.has_missing_series |= !gone.is_empty();
            }
        }
        let placing = self.parts.iter_mut().zip(placed);
        let added = placing.map(|(part, placing)| part.place(&placing, families, has_new_families)).sum();
        // Series that moved to another part are not new.
        if was_split { (series.len() - continued_count) as u32 } else { added }
    }

    /// The series of each part that are in the last result but not in `series`, and the number of those that are in both. Only one
    /// part is decoded at a time, because the labels of all would double the memory that a result takes.
    fn compare(&self, series: &[(Labels, u32)]) -> (Vec<Vec<Labels>>, usize) {
        let now: HashSet<&Labels> = series.iter().map(|(labels, _)| labels).collect();
        let mut continued_count = 0;
        let mut gone = Vec::new();
        for part in &self.parts {
            let (continued, missing): (Vec<_>, Vec<_>) =
                part.in_result().into_iter().partition(|labels| now.contains(labels));
            continued_count += continued.len();
            gone.push(missing);
        }
        (gone, continued_count)
    }
}

/// A hash of everything that the slots of a target depend on.
fn series_hash(result: ResultSeries<'_>) -> u128 {
    let mut hash = Xxh3_128::new();
    hash.update(&(result.report.len() as u64).to_le_bytes());
    hash.update(&families_hash(result.families).to_le_bytes());
    let series = result.series.iter().map(|(labels, sample)| (labels, *sample));
    for (labels, number) in result.report.iter().zip(0u32..).chain(series) {
        hash.update(&number.to_le_bytes());
        hash.update(&(labels.size_bytes() as u64).to_le_bytes());
        hash.update(labels.canonical_bytes());
    }
    hash.digest128()
}
