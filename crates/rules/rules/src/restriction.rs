//! The matchers of the user who has stored a group. Its rules read and write only series that match them.

use std::fmt;
use std::sync::Arc;

use model::{Labels, LabelsBuilder, METRIC_NAME, MatchOp, Matcher, Selector};

use crate::alerts::ALERTS;
use crate::evaluate::RuleError;

/// The matchers that bind a rule. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restriction(Arc<[Matcher]>);

impl Restriction {
    /// The order of the matchers does not count.
    pub fn new(matchers: &[Matcher]) -> Self {
        let mut matchers = matchers.to_vec();
        matchers.sort_by_cached_key(ToString::to_string);
        matchers.dedup();
        Self(matchers.into())
    }

    /// Whether it allows everything.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The matchers.
    pub fn matchers(&self) -> &Arc<[Matcher]> {
        &self.0
    }

    /// Adds the labels that a result lacks and that can have only one value, so that `sum(a)` is allowed for `{team="x"}`.
    pub(crate) fn complete(&self, labels: &mut LabelsBuilder) {
        for matcher in self.0.iter().filter(|matcher| matcher.op() == MatchOp::Equal && matcher.name() != METRIC_NAME) {
            if labels.get(matcher.name()).is_none() {
                labels.set(matcher.name(), matcher.value());
            }
        }
    }

    /// The value that [`Self::complete`] gives a label.
    pub(crate) fn only_value_of(&self, label: &str) -> Option<&str> {
        self.0.iter().find(|matcher| matcher.op() == MatchOp::Equal && matcher.name() == label).map(Matcher::value)
    }

    /// Checks a recorded series, or an alert, which counts as a series of `ALERTS`.
    pub(crate) fn check(&self, labels: &Labels) -> Result<(), RuleError> {
        let value = |name: &str| labels.get(name).unwrap_or(if name == METRIC_NAME { ALERTS } else { "" });
        match self.0.iter().find(|matcher| !matcher.matches(value(matcher.name()))) {
            Some(matcher) => Err(RuleError::NotAllowed { result: labels.to_string(), matcher: matcher.to_string() }),
            None => Ok(()),
        }
    }
}

/// A selector; nothing if there are no matchers.
impl fmt::Display for Restriction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() { Ok(()) } else { write!(f, "{}", Selector(self.0.clone())) }
    }
}
