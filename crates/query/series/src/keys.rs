//! Ranges of series in the order of runs: by metric name, and then by labels.

use std::cmp::Ordering;

use model::{Labels, Matcher, TenantId};

use crate::{Consistency, Select};

/// The series from one up to another, in the order of runs. The default has all series.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    /// The first labels; `None`: the range has no start.
    pub from: Option<Labels>,
    /// The first labels after the range; `None`: the range has no end.
    pub before: Option<Labels>,
}

/// A series that stands for itself and its neighbours.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeySample {
    /// Its labels.
    pub labels: Labels,
    /// The estimated number of samples of all these series.
    pub sample_count: u64,
}

/// A request to divide a selection into key ranges.
#[derive(Clone, Debug)]
pub struct DivideRequest {
    /// The series to divide.
    pub select: Select,
    /// The maximum number of ranges.
    pub most_ranges: usize,
    /// The minimum number of samples for each range, by estimate.
    pub least_samples: u64,
}

/// The key ranges of a selection, and what another process needs to read one of them.
#[derive(Clone, Debug)]
pub struct Division {
    /// At least two ranges, ascending. Every possible series is in exactly one of them.
    pub ranges: Vec<KeyRange>,
    /// The id of the cluster.
    pub cluster_id: u128,
    /// The tenant.
    pub tenant: TenantId,
    /// The matchers of a [`Restricted`](crate::Restricted) storage, which the other process must add as well.
    pub restriction: Vec<Matcher>,
    /// The consistency of the query.
    pub consistency: Consistency,
}

impl KeyRange {
    /// Divides all series into at most `count` ascending ranges with about as many samples each.
    pub fn divide(mut sample: Vec<KeySample>, count: usize) -> Vec<Self> {
        sample.sort_unstable_by(|one, other| order(&one.labels, &other.labels));
        let total: u128 = sample.iter().map(|key| u128::from(key.sample_count)).sum();
        let mut ranges = Vec::new();
        let mut from = None;
        let mut passed = 0;
        for same in sample.chunk_by(|one, other| one.labels == other.labels) {
            let own: u128 = same.iter().map(|key| u128::from(key.sample_count)).sum();
            let number = ranges.len() + 1;
            // A series belongs to the range that would have the larger half of its samples.
            if passed > 0 && number < count && (2 * passed + own) * count as u128 >= 2 * total * number as u128 {
                let bound = same[0].labels.clone();
                ranges.push(Self { from: from.replace(bound.clone()), before: Some(bound) });
            }
            passed += own;
        }
        ranges.push(Self { from, before: None });
        ranges
    }

    /// Whether it has no bounds.
    pub fn is_all(&self) -> bool {
        self.from.is_none() && self.before.is_none()
    }

    /// Whether it has a series.
    pub fn contains(&self, labels: &Labels) -> bool {
        !self.starts_after(labels) && self.ends_after(labels)
    }

    /// Whether a series is before its start.
    pub fn starts_after(&self, labels: &Labels) -> bool {
        self.from.as_ref().is_some_and(|from| order(labels, from).is_lt())
    }

    /// Whether a series is before its end.
    pub fn ends_after(&self, labels: &Labels) -> bool {
        self.before.as_ref().is_none_or(|before| order(labels, before).is_lt())
    }

    /// Whether it may have series with metric names from `first` to `last`, both included.
    pub fn overlaps_metrics(&self, first: &str, last: &str) -> bool {
        self.from.as_ref().is_none_or(|from| from.metric() <= last)
            && self.before.as_ref().is_none_or(|before| first <= before.metric())
    }
}

fn order(one: &Labels, other: &Labels) -> Ordering {
    one.metric().cmp(other.metric()).then_with(|| one.cmp(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The label `A` sorts before the metric name, and descends while the name ascends.
    fn labels(number: usize) -> Labels {
        Labels::from_pairs([("__name__", &*format!("m{}", number / 2)), ("A", &format!("{}{number}", 9 - number / 2))])
    }

    /// The range of each series.
    fn divide(sample_counts: &[u64], count: usize) -> Vec<usize> {
        let key = |(number, count): (usize, &u64)| KeySample { labels: labels(number), sample_count: *count };
        // Each series is in two files.
        let sample = sample_counts.iter().enumerate().chain(sample_counts.iter().enumerate()).map(key);
        let ranges = KeyRange::divide(sample.collect(), count);
        let range_of = |number| {
            let found: Vec<usize> = (0..ranges.len()).filter(|at| ranges[*at].contains(&labels(number))).collect();
            assert_eq!(found.len(), 1);
            found[0]
        };
        (0..sample_counts.len()).map(range_of).collect()
    }

    #[test]
    fn ranges_have_about_as_many_samples() {
        assert_eq!(divide(&[1; 8], 4), [0, 0, 1, 1, 2, 2, 3, 3]);
        assert_eq!(divide(&[1, 1, 1, 1, 4, 2, 2], 3), [0, 0, 0, 0, 1, 2, 2]);
        assert_eq!(divide(&[1, 100], 2), [0, 1]);
    }

    #[test]
    fn a_series_is_never_divided() {
        assert_eq!(divide(&[5, 5], 4), [0, 1]);
        assert_eq!(divide(&[5], 4), [0]);
        assert_eq!(KeyRange::divide(Vec::new(), 4), [KeyRange::default()]);
    }
}
