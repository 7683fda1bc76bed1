//! The numbers of queries by metric.

use std::collections::BTreeMap;

use model::Timestamp;

/// What a name counts with beside its text.
const ENTRY_BYTES: usize = 24;

/// How often metrics were queried.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counts {
    /// Every metric and pattern that was queried after this time is listed.
    pub since: Timestamp,
    /// By the name of the metric.
    pub metrics: BTreeMap<String, Used>,
    /// By the regular expression, for selectors that match names with one.
    pub patterns: BTreeMap<String, Used>,
}

/// The use of a metric or a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Used {
    /// The number of queries.
    pub queries: u64,
    /// The time of the last one.
    pub last: Timestamp,
}

impl Counts {
    /// No queries since a time.
    pub fn new(since: Timestamp) -> Self {
        Self { since, metrics: BTreeMap::new(), patterns: BTreeMap::new() }
    }

    /// Adds other counts. [`Self::since`] stays as it is.
    pub fn add(&mut self, other: &Self) {
        for (own, others) in [(&mut self.metrics, &other.metrics), (&mut self.patterns, &other.patterns)] {
            for (text, used) in others {
                add(own, text, *used);
            }
        }
    }

    /// The approximate size, which the encoded counts do not exceed.
    pub fn size_bytes(&self) -> usize {
        self.metrics.keys().chain(self.patterns.keys()).map(|text| text.len() + ENTRY_BYTES).sum()
    }

    /// Forgets what was not queried for the longest time, until the rest has at most `limit_bytes`. [`Self::since`] moves past it.
    pub(crate) fn shrink_to(&mut self, limit_bytes: usize) {
        let mut entries: Vec<_> =
            self.metrics.iter().chain(&self.patterns).map(|(text, used)| (used.last, text.len())).collect();
        entries.sort_unstable();
        let mut bytes = 0;
        let first_excess = entries.into_iter().rev().find(|(_, length)| {
            bytes += length + ENTRY_BYTES;
            bytes > limit_bytes
        });
        if let Some((last, _)) = first_excess {
            self.metrics.retain(|_, used| used.last > last);
            self.patterns.retain(|_, used| used.last > last);
            self.since = self.since.max(last);
        }
    }
}

/// Adds to an entry. Returns by how many bytes the counts have grown.
pub(crate) fn add(counts: &mut BTreeMap<String, Used>, text: &str, more: Used) -> usize {
    let Some(used) = counts.get_mut(text) else {
        counts.insert(text.to_owned(), more);
        return text.len() + ENTRY_BYTES;
    };
    *used = Used { queries: used.queries.saturating_add(more.queries), last: used.last.max(more.last) };
    0
}
