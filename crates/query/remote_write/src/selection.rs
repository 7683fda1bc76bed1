//! Matchers for partitions, and for given series.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use model::{Labels, METRIC_NAME, MatchOp, Matcher};

/// The number of partitions of an endpoint. It is part of the format of checkpoints.
pub(crate) const PARTITIONS: u32 = 8;
/// A label whose values have more bytes gets no matcher.
const MAX_PATTERN_BYTES: usize = 4096;

/// The matchers of a partition, which has the metrics whose name has a certain length, modulo [`PARTITIONS`].
///
/// The index of a shard can answer that, unlike a hash. Shards themselves are no partitions: a series may move to another one, and its
/// samples must still be sent in order.
pub(crate) fn of_partition(number: u32) -> Vec<Matcher> {
    let pattern = format!("(?:.{{{PARTITIONS}}})*.{{{}}}", number + 1);
    vec![Matcher::new(MatchOp::Regex, METRIC_NAME, &pattern).expect("the pattern is valid")]
}

/// A set of series, without the memory for their labels.
#[derive(Default)]
pub(crate) struct SeriesSet {
    pub(crate) hashes: HashSet<u64>,
    /// The values of the labels of the first series in all series, with their size.
    values: BTreeMap<String, (BTreeSet<String>, usize)>,
}

impl SeriesSet {
    pub(crate) fn insert(&mut self, labels: &Labels) {
        if self.hashes.is_empty() {
            self.values = labels.iter().map(|(name, _)| (name.to_owned(), Default::default())).collect();
        }
        self.hashes.insert(labels.series_hash().0);
        self.values.retain(|name, (values, bytes)| {
            let value = labels.value(name);
            if !values.contains(value) {
                values.insert(value.to_owned());
                *bytes += value.len() + 1;
            }
            *bytes <= MAX_PATTERN_BYTES
        });
    }

    /// Matchers that all its series pass, and few others.
    pub(crate) fn matchers(&self) -> impl Iterator<Item = Matcher> {
        self.values.iter().filter_map(|(name, (values, _))| {
            let literals: Vec<String> = values.iter().map(|value| escape(value)).collect();
            // Without a matcher, more series are read.
            Matcher::new(MatchOp::Regex, name, &literals.join("|")).ok()
        })
    }
}

fn escape(text: &str) -> String {
    let escaped = |letter: char| r"\.+*?()|[]{}^$".contains(letter).then_some('\\').into_iter().chain([letter]);
    text.chars().flat_map(escaped).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_metric_is_in_one_partition() {
        let partitions: Vec<Matcher> = (0..PARTITIONS).flat_map(of_partition).collect();
        for name in (1..20).flat_map(|length| ["a", "ü", "\n"].map(|letter| letter.repeat(length))) {
            assert_eq!(partitions.iter().filter(|matcher| matcher.matches(&name)).count(), 1, "{name:?}");
        }
    }

    #[test]
    fn matchers_select_all_series_of_a_set() {
        let long = "x".repeat(MAX_PATTERN_BYTES);
        let series = [["a.b", "1"], [r"(\E|[$", &long], ["", "2"], ["ü\n", ""], ["axb", "1"]];
        let series = series.map(|[a, b]| Labels::from_pairs([("a", a), ("b", b)]));
        let mut set = SeriesSet::default();
        series[..4].iter().for_each(|labels| set.insert(labels));
        let passed = series.map(|labels| set.matchers().all(|matcher| matcher.matches_labels(&labels)));
        assert_eq!(passed, [true, true, true, true, false]);
    }
}
