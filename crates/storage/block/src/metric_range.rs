//! Ranges of metric names, by which the series of blocks are sorted.

use model::{METRIC_NAME, MatchOp, Matcher};

/// The metric names from one name up to another. The default has all names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetricRange {
    /// The first name. Series without a name have the empty one.
    pub from: String,
    /// The first name after the range; `None`: the range has no end.
    pub before: Option<String>,
}

impl MetricRange {
    /// Whether the range has a name.
    pub fn contains(&self, metric: &str) -> bool {
        self.overlaps(metric, metric)
    }

    /// Whether it may have some of the names from `first` to `last`, both included.
    pub fn overlaps(&self, first: &str, last: &str) -> bool {
        last >= &*self.from && self.before.as_deref().is_none_or(|before| first < before)
    }
}

/// Whether series with metric names from `first` to `last` may pass all matchers.
pub fn metrics_may_match(first: &str, last: &str, matchers: &[Matcher]) -> bool {
    matchers.iter().filter(|matcher| matcher.name() == METRIC_NAME).all(|matcher| match first == last {
        true => matcher.matches(first),
        false => matcher.op() != MatchOp::Equal || (first..=last).contains(&matcher.value()),
    })
}
