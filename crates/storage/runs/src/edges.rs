//! What a manifest knows about the series at the ends of a file.
//!
//! The series of a large metric continue over several files. The bounds of its first labels tell which of these a query needs.

use std::ops::RangeInclusive;

use block::{listed_values, values_may_match};
use model::{Labels, METRIC_NAME, Matcher};
use proto::runs as wire;

/// How many labels of a metric get bounds. Series are sorted by their labels, so later ones have all values in each file.
const BOUNDED_LABELS: usize = 4;
/// A label with a longer name or bound gets none, which keeps manifests small.
const MAX_TEXT_BYTES: usize = 128;
/// A longer metric name is shortened, because a manifest lists two for each file, and its size is limited.
const MAX_METRIC_BYTES: usize = 1 << 10;

/// The bounds of some labels among a file's series of its first and of its last metric. The default has none, and excludes nothing.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Edges {
    pub(crate) first: Vec<wire::LabelBounds>,
    pub(crate) last: Vec<wire::LabelBounds>,
}

impl Edges {
    /// Whether a file with series from the metric `first` to the metric `last` may have one that passes all matchers.
    pub(crate) fn may_match(&self, first: &str, last: &str, matchers: &[Matcher]) -> bool {
        let admit = |bounds: &[wire::LabelBounds]| {
            bounds.iter().all(|wire::LabelBounds { name, least, greatest }| {
                matchers.iter().filter(|it| it.name() == name).all(|it| values_may_match(least, greatest, it))
            })
        };
        let may_match = |metric: &str| {
            (first..=last).contains(&metric)
                && (metric != first || admit(&self.first))
                && (metric != last || admit(&self.last))
        };
        if first == last {
            return may_match(first);
        }
        let metrics = matchers.iter().filter(|matcher| matcher.name() == METRIC_NAME).find_map(listed_values);
        metrics.is_none_or(|metrics| metrics.into_iter().any(may_match))
    }

    /// The approximate size in memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.first.iter().chain(&self.last).map(|it| size_of_val(it) + text_lengths(it).sum::<usize>()).sum()
    }
}

/// Finds the metric names and the edges of a file while its series are written.
#[derive(Debug, Default)]
pub struct EdgesBuilder {
    /// The first metric, once another one has begun.
    first: Option<MetricBounds>,
    current: Option<MetricBounds>,
}

#[derive(Clone, Debug)]
struct MetricBounds {
    metric: String,
    labels: Vec<wire::LabelBounds>,
}

impl EdgesBuilder {
    /// Adds the next series of the file.
    pub fn add(&mut self, labels: &Labels) {
        let Some(current) = self.current.as_mut().filter(|current| current.metric == labels.metric()) else {
            let bounded = labels.iter().filter(|(name, _)| *name != METRIC_NAME).take(BOUNDED_LABELS);
            let bounds = |(name, value): (&str, &str)| wire::LabelBounds {
                name: name.to_owned(),
                least: value.to_owned(),
                greatest: value.to_owned(),
            };
            let new = MetricBounds { metric: labels.metric().to_owned(), labels: bounded.map(bounds).collect() };
            let ended = self.current.replace(new);
            self.first = self.first.take().or(ended);
            return;
        };
        for bounds in &mut current.labels {
            let value = labels.value(&bounds.name);
            if value < &*bounds.least {
                value.clone_into(&mut bounds.least);
            } else if value > &*bounds.greatest {
                value.clone_into(&mut bounds.greatest);
            }
        }
    }

    /// The bounds of the metric names, and the edges; `None` if there is no series.
    pub fn finish(self) -> Option<(RangeInclusive<String>, Edges)> {
        let last = self.current?;
        let first = self.first.unwrap_or_else(|| last.clone());
        let short = |mut labels: Vec<wire::LabelBounds>| {
            labels.retain(|bounds| text_lengths(bounds).all(|length| length <= MAX_TEXT_BYTES));
            labels
        };
        Some((
            metric_bounds(&first.metric, &last.metric),
            Edges { first: short(first.labels), last: short(last.labels) },
        ))
    }
}

/// A short range that includes the metric names of a file's first and last series. It has these names, unless they are very long.
pub(crate) fn metric_bounds(first: &str, last: &str) -> RangeInclusive<String> {
    let [least, prefix] = [first, last].map(|metric| &metric[..metric.floor_char_boundary(MAX_METRIC_BYTES)]);
    // Raising a character of the prefix gives a text that is greater than all texts with that prefix.
    let greatest = match prefix.rfind(|character| character != char::MAX) {
        Some(raised_at) if prefix.len() < last.len() => format!("{}{}", &prefix[..raised_at], char::MAX),
        _ => last.to_owned(),
    };
    least.to_owned()..=greatest
}

fn text_lengths(bounds: &wire::LabelBounds) -> impl Iterator<Item = usize> {
    [bounds.name.len(), bounds.least.len(), bounds.greatest.len()].into_iter()
}

#[cfg(test)]
mod tests {
    use model::MatchOp;
    use stdx::Rng;

    use super::*;

    fn may_match(series: &[Labels], matchers: &[Matcher]) -> bool {
        let mut builder = EdgesBuilder::default();
        series.iter().for_each(|labels| builder.add(labels));
        let (metrics, edges) = builder.finish().unwrap();
        block::metrics_may_match(metrics.start(), metrics.end(), matchers)
            && edges.may_match(metrics.start(), metrics.end(), matchers)
    }

    #[test]
    fn long_metric_names_are_shortened_and_still_found() {
        let rng = Rng::from_seed(1);
        let pick = || ["a", "z", "é", "\u{10ffff}"][rng.u64() as usize % 4];
        for _ in 0..500 {
            let name = |_| "m".repeat(MAX_METRIC_BYTES - 8) + &String::from_iter((0..rng.u64() % 20).map(|_| pick()));
            let mut metrics = [0, 1, 2].map(name);
            metrics.sort();
            let bounds = metric_bounds(&metrics[0], &metrics[2]);
            assert!(bounds.start().len().max(bounds.end().len()) < MAX_METRIC_BYTES + 4);
            let series = metrics.each_ref().map(|metric| Labels::from_pairs([("__name__", &**metric), ("a", "1")]));
            assert!(metrics.iter().all(|metric| may_match(&series, &[Matcher::equal("__name__", metric)])));
        }
    }

    #[test]
    fn a_file_is_skipped_for_the_sites_of_its_neighbours() {
        let series = [("a", "c7"), ("a", "c9"), ("b", "c5"), ("c", "c1"), ("c", "c3")];
        let series = series.map(|(metric, site)| Labels::from_pairs([("__name__", metric), ("site", site)]));
        for (metrics, sites, expected) in [
            ("a", "c8", true),
            ("a", "c1|c6", false),
            ("a", "c6.*", false),
            ("b", "c0", true),
            ("c", "c2", true),
            ("c", "c4", false),
            ("a|c", "c5", false),
            ("a|c", "c3", true),
            (".+", "c5", true),
        ] {
            let matchers = [("__name__", metrics), ("site", sites)];
            let matchers = matchers.map(|(name, value)| Matcher::new(MatchOp::Regex, name, value).unwrap());
            assert_eq!(may_match(&series, &matchers), expected, "{matchers:?}");
        }
    }

    #[test]
    fn edges_hide_no_series() {
        const NAMES: [&str; 4] = ["A", "__name__", "alertname", "cluster"];
        const VALUES: [&str; 11] = ["", "a", "ab", "b", "c", "a|c", "b|", "a.*", "ab.+", "(?i)B", ".*"];
        let rng = Rng::from_seed(73);
        let pick = |count: usize| rng.u64() as usize % count;
        let mut skipped = 0;
        for _ in 0..5000 {
            let labels = |_| Labels::from_pairs(NAMES.map(|name| (name, VALUES[pick(5)])));
            let mut series: Vec<Labels> = (0..=pick(4)).map(labels).collect();
            series.sort_by_key(|labels| (labels.metric().to_owned(), labels.clone()));
            let op = || [MatchOp::Equal, MatchOp::NotEqual, MatchOp::Regex, MatchOp::NotRegex][pick(4)];
            let matcher = |name: &str| Matcher::new(op(), name, VALUES[pick(VALUES.len())]).unwrap();
            let matchers = [matcher("__name__"), matcher(NAMES[pick(4)])];
            if !may_match(&series, &matchers) {
                let matches = |labels: &Labels| matchers.iter().all(|matcher| matcher.matches_labels(labels));
                assert!(!series.iter().any(matches), "{matchers:?} of {series:?}");
                skipped += 1;
            }
        }
        assert!(skipped > 1000, "{skipped}");
    }
}
