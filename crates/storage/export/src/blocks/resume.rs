//! Decides from the blocks in a destination which days remain to be exported.

use std::collections::{BTreeMap, BTreeSet};

use model::{BlockId, TimeRange};
use tsdb::BlockMeta;

use super::id::{DayKey, Origin, are_whole_day};
use crate::ExportError;

/// A block in the destination.
pub(super) struct Found {
    pub(super) id: BlockId,
    /// `None` for an upload that has not finished.
    pub(super) meta: Option<BlockMeta>,
}

/// What an export does about a day.
pub(super) enum Step {
    /// The destination has the whole day.
    Keep,
    /// The day is written, after the removal of these blocks, which have a part of it.
    Write { outdated: Vec<BlockId> },
}

/// The step for each day.
///
/// # Errors
/// If a day remains to be written, but a block that must stay has some of its samples.
pub(super) fn plan(origin: Origin, days: &[TimeRange], found: &[Found]) -> Result<Vec<Step>, ExportError> {
    let wanted: BTreeSet<DayKey> = days.iter().map(|day| origin.day(*day)).collect();
    // The blocks whose samples are readable, perhaps within a block that a compactor has made of them.
    let mut readable: BTreeMap<DayKey, BTreeSet<BlockId>> = BTreeMap::new();
    let mut removable: BTreeMap<DayKey, Vec<BlockId>> = BTreeMap::new();
    // The blocks with samples of this origin that must stay, each with the day of such samples.
    let mut fixed: Vec<(DayKey, &BlockMeta)> = Vec::new();
    for block in found {
        removable.entry(DayKey::of(block.id)).or_default().push(block.id);
        let Some(meta) = &block.meta else { continue };
        for &source in meta.sources.iter().filter(|source| Origin::of(**source) == origin) {
            let key = DayKey::of(source);
            readable.entry(key).or_default().insert(source);
            if source != block.id || !wanted.contains(&key) {
                fixed.push((key, meta));
            }
        }
    }
    let step = |&day: &TimeRange| {
        let key = origin.day(day);
        if readable.get(&key).is_some_and(|ids| are_whole_day(ids, day)) {
            return Ok(Step::Keep);
        }
        let overlaps = |(other, meta): &&(DayKey, &BlockMeta)| {
            *other == key || !wanted.contains(other) && meta.range.overlaps(day)
        };
        match fixed.iter().find(overlaps) {
            Some((_, meta)) => Err(ExportError::Overlap { block: meta.id, range: meta.range }),
            None => Ok(Step::Write { outdated: removable.remove(&key).unwrap_or_default() }),
        }
    };
    days.iter().map(step).collect()
}
