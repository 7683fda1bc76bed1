//! Series selectors.

use std::fmt;
use std::sync::Arc;

use crate::{Labels, MatchOp, Matcher};

/// The series that pass all of some matchers. `promql::parse_selector` reads them from text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Selector(pub Arc<[Matcher]>);

impl Selector {
    /// Whether it selects a series.
    pub fn matches(&self, labels: &Labels) -> bool {
        self.0.iter().all(|matcher| matcher.matches_labels(labels))
    }

    /// Whether a series may pass both it and these matchers. Only equalities are compared.
    pub fn may_overlap(&self, others: &[Matcher]) -> bool {
        let excludes = |equal: &Matcher, other: &Matcher| {
            equal.op() == MatchOp::Equal && equal.name() == other.name() && !other.matches(equal.value())
        };
        !self.0.iter().any(|own| others.iter().any(|other| excludes(own, other) || excludes(other, own)))
    }
}

impl From<Vec<Matcher>> for Selector {
    fn from(matchers: Vec<Matcher>) -> Self {
        Self(matchers.into())
    }
}

impl fmt::Display for Selector {
    /// Writes it as PromQL.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{}}}", self.0.iter().map(Matcher::to_string).collect::<Vec<_>>().join(","))
    }
}
