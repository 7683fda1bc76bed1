//! Chooses the blocks that are read: no deleted or replaced ones, and downsampled ones only where nothing finer is left.
//!
//! The blocks of all replicas are read, because only their series tell whether they are copies or shards of each other.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet};

use model::{BlockId, Labels, TimeRange, Timestamp};

use super::found::Found;
use crate::Options;

/// The label of the blocks into which Mimir's compactor divides the series of others.
const SHARD_LABEL: &str = "__compactor_shard_id__";
/// The label of the replicas of Thanos Receive. They have equal samples, but each only some of the series.
const RECEIVE_LABEL: &str = "receive_replica";

/// The blocks that are read.
pub(super) struct Choice<'a> {
    pub(super) raw: Vec<Chosen<'a>>,
    pub(super) downsampled: Vec<Downsampled<'a>>,
}

/// A block that is read.
pub(super) struct Chosen<'a> {
    pub(super) block: &'a Found,
    /// The labels that its series get.
    pub(super) external_labels: Labels,
    /// Its replica labels.
    pub(super) replica: Labels,
}

/// The parts of a downsampled block for which no block with the same labels has a finer resolution.
pub(super) struct Downsampled<'a> {
    pub(super) chosen: Chosen<'a>,
    /// Ascending, and not empty.
    pub(super) ranges: Vec<TimeRange>,
    /// Whether another replica has raw blocks for some of these times.
    pub(super) has_raw_replica: bool,
}

pub(super) fn choose<'a>(found: &'a [Found], options: &Options, notes: &mut Vec<String>) -> Choice<'a> {
    let wanted = found.iter().filter(|block| block.meta.range.overlaps(options.range));
    let (deleted, kept): (Vec<&Found>, Vec<&Found>) =
        wanted.partition(|block| block.is_marked_for_deletion || block.meta.is_deletable);
    let replaced = replaced(&kept);
    let (replaced, kept): (Vec<&Found>, Vec<&Found>) =
        kept.into_iter().partition(|block| replaced.contains(block.folder.as_str()));
    let chosen = |block: &'a Found| {
        let (external_labels, replica) = split_labels(block, options);
        Chosen { block, external_labels, replica }
    };
    let raw: Vec<_> = kept.iter().filter(|block| block.meta.resolution_ms == 0).map(|block| chosen(block)).collect();
    let mut raw_times = HashMap::<_, Vec<TimeRange>>::new();
    for Chosen { block, external_labels, .. } in &raw {
        raw_times.entry((&block.tenant, external_labels)).or_default().push(block.meta.range);
    }
    let mut downsampled = Vec::new();
    let mut superseded = Vec::new();
    for (block, ranges) in finest_times(&kept, options.range) {
        let chosen = chosen(block);
        let mut others = raw_times.get(&(&block.tenant, &chosen.external_labels)).into_iter().flatten();
        let has_raw_replica = others.any(|other| ranges.iter().any(|range| range.overlaps(*other)));
        match ranges.is_empty() {
            true => superseded.push(block),
            false => downsampled.push(Downsampled { chosen, ranges, has_raw_replica }),
        }
    }
    for (blocks, reason) in [
        (deleted, "are marked for deletion"),
        (replaced, "are replaced by compacted ones"),
        (superseded, "are downsampled from others that are read"),
    ] {
        if !blocks.is_empty() {
            let samples = blocks.iter().map(|block| block.meta.sample_count).fold(0, u64::saturating_add);
            notes.push(format!("blocks that {reason} are skipped: {}, with {samples} samples", blocks.len()));
        }
    }
    Choice { raw, downsampled }
}

/// Each downsampled block, with its times in `wanted` for which no block with the same labels has a finer resolution.
fn finest_times<'a>(blocks: &[&'a Found], wanted: TimeRange) -> Vec<(&'a Found, Vec<TimeRange>)> {
    let mut streams = BTreeMap::<_, BTreeMap<i64, Vec<&Found>>>::new();
    for block in blocks {
        let resolutions = streams.entry((block.tenant.as_str(), &block.meta.external_labels)).or_default();
        resolutions.entry(block.meta.resolution_ms).or_default().push(block);
    }
    let mut finest = Vec::new();
    for resolutions in streams.into_values() {
        let mut finer = Vec::<TimeRange>::new();
        for (resolution_ms, blocks) in resolutions {
            let starts = [Timestamp::MIN].into_iter().chain(finer.iter().map(|range| range.end()));
            let ends = finer.iter().map(|range| range.start()).chain([Timestamp::MAX]);
            let gaps: Vec<_> = starts.zip(ends).map(|(start, end)| TimeRange::new(start, end)).collect();
            for block in blocks.iter().filter(|_| resolution_ms != 0) {
                let own = gaps.iter().map(|gap| gap.intersection(block.meta.range).intersection(wanted));
                finest.push((*block, own.filter(|range| !range.is_empty()).collect()));
            }
            finer.extend(blocks.iter().map(|block| block.meta.range));
            finer = merged(finer);
        }
    }
    finest
}

/// The external labels that are kept, and the replica labels.
fn split_labels(block: &Found, options: &Options) -> (Labels, Labels) {
    let all = || block.meta.external_labels.iter().flatten();
    let is_replica = |name: &str| options.replica_labels.iter().any(|replica| replica == name);
    let is_internal = |name: &str| name == RECEIVE_LABEL || name.starts_with("__") && name.ends_with("__");
    let kept = all().filter(|(name, _)| !is_replica(name) && !is_internal(name)).collect();
    (kept, all().filter(|(name, _)| is_replica(name)).collect())
}

/// The folders of the blocks whose samples are all in another one.
fn replaced<'a>(blocks: &[&'a Found]) -> HashSet<&'a str> {
    // For each ULID, the blocks that name it as a source or a parent.
    let mut successors = HashMap::<BlockId, Vec<&Found>>::new();
    for block in blocks {
        block
            .meta
            .sources
            .iter()
            .chain(&block.meta.parents)
            .for_each(|id| successors.entry(*id).or_default().push(block));
    }
    let is_replaced = |old: &Found| {
        let ids = old.meta.sources.first().into_iter().chain([&old.meta.id]);
        ids.filter_map(|id| successors.get(id)).flatten().any(|new| replaces(new, old))
    };
    blocks.iter().filter(|block| is_replaced(block)).map(|block| block.folder.as_str()).collect()
}

/// Whether `new` was compacted from `old`, and has all of its series.
///
/// Blocks with the same sources do not replace each other: Mimir and Cortex divide the series of their sources among several.
fn replaces(new: &Found, old: &Found) -> bool {
    fn shard(block: &Found) -> Option<&str> {
        block.meta.external_labels.as_ref()?.get(SHARD_LABEL)
    }
    let is_same_part = shard(new) == shard(old) && new.meta.partition == old.meta.partition;
    let is_comparable = new.tenant == old.tenant && new.meta.resolution_ms == old.meta.resolution_ms;
    let new = &new.meta;
    let old = &old.meta;
    if !is_same_part || !is_comparable || new.id == old.id || new.range.union(old.range) != new.range {
        return false;
    }
    let sources: HashSet<&BlockId> = new.sources.iter().collect();
    let has_sources = !old.sources.is_empty() && old.sources.iter().all(|source| sources.contains(source));
    has_sources && new.sources.len() > old.sources.len() && new.external_labels == old.external_labels
        || new.parents.contains(&old.id) && !old.parents.contains(&new.id)
}

/// The same times, as ascending ranges that do not touch.
fn merged(mut ranges: Vec<TimeRange>) -> Vec<TimeRange> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_by_key(|range| range.start());
    ranges.dedup_by(|next, previous| {
        let touches = next.start() <= previous.end();
        if touches {
            *previous = previous.union(*next);
        }
        touches
    });
    ranges
}
