//! Chooses the blocks that are read: no deleted, replaced or downsampled ones, and one replica of an HA pair at a time.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use model::{BlockId, Labels, TimeRange, Timestamp};

use super::found::Found;
use crate::Options;
use crate::report::range_text;

/// The label of the blocks into which Mimir's compactor divides the series of others.
const SHARD_LABEL: &str = "__compactor_shard_id__";
/// The label of the replicas of Thanos Receive. They have equal samples, but each only some of the series.
const RECEIVE_LABEL: &str = "receive_replica";
/// Another replica is chosen when it has this many times the samples of the present one. Equal replicas differ a little.
const BETTER: f64 = 1.01;

/// A part of a block that is read.
pub(super) struct Chosen<'a> {
    pub(super) block: &'a Found,
    pub(super) range: TimeRange,
    /// The labels that its series get.
    pub(super) external_labels: Labels,
}

/// The blocks of one tenant with the same external labels, apart from the values of replica labels.
#[derive(Default)]
struct Stream<'a> {
    /// The raw blocks by the values of their replica labels.
    replicas: BTreeMap<Labels, Vec<&'a Found>>,
}

pub(super) fn choose<'a>(found: &'a [Found], options: &Options, notes: &mut Vec<String>) -> Vec<Chosen<'a>> {
    let (deleted, kept): (Vec<&Found>, Vec<&Found>) =
        found.iter().partition(|block| block.is_marked_for_deletion || block.meta.is_deletable);
    let (downsampled, raw): (Vec<&Found>, Vec<&Found>) =
        kept.into_iter().partition(|block| block.meta.resolution_ms != 0);
    let replaced = replaced(&raw);
    for (count, reason) in [
        (deleted.len(), "are marked for deletion"),
        (replaced.len(), "are replaced by compacted ones"),
        (downsampled.len(), "are downsampled"),
    ] {
        if count > 0 {
            notes.push(format!("blocks that {reason} are skipped: {count}"));
        }
    }

    let mut streams = BTreeMap::<(&str, Labels, Vec<String>), Stream<'_>>::new();
    for block in raw.into_iter().filter(|block| !replaced.contains(block.folder.as_str())) {
        let (labels, replica) = split_labels(block, options);
        // A ruler and a Prometheus with the same labels are no replicas of each other.
        let names = replica.iter().map(|(name, _)| name.to_owned()).collect();
        streams
            .entry((block.tenant.as_str(), labels, names))
            .or_default()
            .replicas
            .entry(replica)
            .or_default()
            .push(block);
    }
    let mut chosen = Vec::new();
    for ((_, labels, _), stream) in &streams {
        for (replica, period) in stream.periods() {
            if stream.replicas.len() > 1 && period.overlaps(options.range) {
                notes.push(format!("of the replicas of {labels}, {replica} is read from {}", range_text(period)));
            }
            let blocks = stream.replicas[replica].iter().filter(|block| block.meta.range.overlaps(period));
            chosen.extend(blocks.map(|block| Chosen {
                block,
                range: block.meta.range.intersection(period),
                external_labels: labels.clone(),
            }));
        }
    }
    note_downsampled(&downsampled, &chosen, options, notes);
    chosen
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

fn replaces(new: &Found, old: &Found) -> bool {
    fn shard(block: &Found) -> Option<&str> {
        block.meta.external_labels.as_ref()?.get(SHARD_LABEL)
    }
    let is_comparable = new.tenant == old.tenant && shard(new) == shard(old);
    let new = &new.meta;
    let old = &old.meta;
    if !is_comparable || new.id == old.id || new.range.union(old.range) != new.range {
        return false;
    }
    let sources: HashSet<&BlockId> = new.sources.iter().collect();
    let has_sources = !old.sources.is_empty() && old.sources.iter().all(|source| sources.contains(source));
    // Of two blocks with the same sources, the later one is a rewrite of the earlier one.
    let is_later = (new.sources.len(), new.id) > (old.sources.len(), old.id);
    has_sources && is_later || new.parents.contains(&old.id) && !old.parents.contains(&new.id)
}

impl Stream<'_> {
    /// For each period that has blocks, the replica with the most samples per time.
    fn periods(&self) -> Vec<(&Labels, TimeRange)> {
        let ranges = self.replicas.values().flatten().map(|block| block.meta.range);
        if self.replicas.len() == 1 {
            return self.replicas.keys().zip(ranges.reduce(TimeRange::union)).collect();
        }
        let bounds = Vec::from_iter(ranges.flat_map(|range| [range.start(), range.end()]).collect::<BTreeSet<_>>());
        let mut periods = Vec::<(&Labels, TimeRange)>::new();
        for period in bounds.windows(2).map(|pair| TimeRange::new(pair[0], pair[1])) {
            let present = periods.last().map(|(replica, _)| *replica);
            let candidates = self.replicas.iter().filter_map(|(replica, blocks)| {
                let covering = blocks.iter().filter(|block| block.meta.range.overlaps(period));
                let density = covering.map(|block| density(block)).reduce(|a, b| a + b)?;
                Some((replica, if Some(replica) == present { density * BETTER } else { density }))
            });
            let Some((best, _)) = candidates.rev().max_by(|a, b| a.1.total_cmp(&b.1)) else { continue };
            match periods.last_mut() {
                Some((replica, range)) if *replica == best => *range = range.union(period),
                _ => periods.push((best, period)),
            }
        }
        periods
    }
}

fn density(block: &Found) -> f64 {
    block.meta.sample_count as f64 / block.meta.range.end().as_ms().abs_diff(block.meta.range.start().as_ms()) as f64
}

/// Names the times that only downsampled blocks cover.
fn note_downsampled(downsampled: &[&Found], chosen: &[Chosen<'_>], options: &Options, notes: &mut Vec<String>) {
    let mut streams = BTreeMap::<(&str, Labels), Vec<TimeRange>>::new();
    for block in downsampled {
        let range = block.meta.range.intersection(options.range);
        streams.entry((block.tenant.as_str(), split_labels(block, options).0)).or_default().push(range);
    }
    for ((tenant, labels), ranges) in streams {
        let own = chosen.iter().filter(|raw| raw.block.tenant.as_str() == tenant && raw.external_labels == labels);
        let raw = merged(own.map(|raw| raw.range).collect());
        // The gaps between the ranges of raw blocks.
        let starts = [Timestamp::MIN].into_iter().chain(raw.iter().map(|range| range.end()));
        let ends = raw.iter().map(|range| range.start()).chain([Timestamp::MAX]);
        let ranges = merged(ranges);
        for gap in starts.zip(ends).map(|(start, end)| TimeRange::new(start, end)) {
            for lost in ranges.iter().map(|range| range.intersection(gap)).filter(|lost| !lost.is_empty()) {
                notes.push(format!(
                    "{labels} is not imported from {}: only downsampled blocks cover this time, and they have no raw samples",
                    range_text(lost)
                ));
            }
        }
    }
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
