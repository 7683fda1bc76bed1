//! Counts series by some of their labels.
//!
//! Cardinality alerts count all series. That needs neither their order nor their other labels, which are most of the cost of a
//! selection.

use std::collections::BTreeMap;

use model::Labels;

use crate::Charge;

/// The series of one source that have samples in the range, in any order. A series may occur several times.
#[derive(Clone, Debug, Default)]
pub struct CountPart {
    /// The labels of the groups.
    pub groups: Vec<Labels>,
    /// The series.
    pub series: Vec<CountedSeries>,
}

/// A series and its newest sample in the range.
#[derive(Clone, Copy, Debug)]
pub struct CountedSeries {
    /// A hash of all its labels, which is equal in all parts.
    pub identity: u128,
    /// The time of the sample, in ms.
    pub time_ms: i64,
    /// The index of its group.
    pub group: u32,
    /// Whether the sample is a staleness marker.
    pub is_stale: bool,
}

/// The series of all sources, with their budget charge.
#[derive(Debug)]
pub struct CountParts {
    /// The series of each source.
    pub parts: Vec<CountPart>,
    /// Their memory.
    pub charge: Charge,
}

impl CountPart {
    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        size_of_val(self.series.as_slice()) + self.groups.iter().map(|labels| labels.size_bytes() + 32).sum::<usize>()
    }
}

/// The number of series in each group that has any, sorted by labels. As in [`crate::Series::read`], the newest sample of a series in
/// any part decides, and a value is preferred to a staleness marker with the same time.
pub fn count_series(parts: Vec<CountPart>) -> Vec<(Labels, u64)> {
    let mut all = Vec::with_capacity(parts.iter().map(|part| part.series.len()).sum());
    let mut groups = Vec::new();
    for part in parts {
        let first = groups.len() as u32;
        all.extend(part.series.into_iter().map(|series| CountedSeries { group: first + series.group, ..series }));
        groups.extend(part.groups.into_iter().map(|labels| (labels, 0)));
    }
    all.sort_unstable_by_key(|series| series.identity);
    for same in all.chunk_by(|one, other| one.identity == other.identity) {
        let newest = same.iter().max_by_key(|series| (series.time_ms, !series.is_stale));
        if let Some(series) = newest.filter(|series| !series.is_stale) {
            groups[series.group as usize].1 += 1;
        }
    }
    let mut counts = BTreeMap::new();
    for (labels, count) in groups.into_iter().filter(|(_, count)| *count > 0) {
        *counts.entry(labels).or_default() += count;
    }
    counts.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_in_several_parts_counts_once_unless_its_newest_sample_is_a_marker() {
        let job = |name| Labels::from_pairs([("job", name)]);
        let part = |groups: [&'static str; 2], series: &[(u128, i64, u32, bool)]| CountPart {
            groups: groups.map(job).into(),
            series: series
                .iter()
                .map(|&(identity, time_ms, group, is_stale)| CountedSeries { identity, time_ms, group, is_stale })
                .collect(),
        };
        let one = part(
            ["a", "b"],
            &[(1, 10, 0, false), (2, 10, 0, false), (3, 10, 0, true), (4, 10, 0, true), (5, 10, 1, true)],
        );
        let other = part(
            ["c", "a"],
            &[(1, 11, 1, false), (2, 11, 1, true), (3, 10, 1, false), (4, 11, 1, false), (6, 9, 0, false)],
        );
        assert_eq!(count_series(vec![one, other]), [(job("a"), 3), (job("c"), 1)]);
    }
}
