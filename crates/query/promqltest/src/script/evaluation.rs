//! Queries of a script with their expected results.

use model::{Histogram, Labels};
use re2::Regex;

/// A query with its expected result.
#[derive(Clone, Debug)]
pub(crate) struct Evaluation {
    pub(crate) query: String,
    pub(crate) times: Times,
    pub(crate) expectation: Expectation,
}

/// The evaluation times of a query, in ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Times {
    Instant(i64),
    Range { start: i64, end: i64, step: i64 },
}

/// The expected result of a query.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expectation {
    /// The query must fail, with a matching message if there is a pattern.
    pub(crate) failure: Option<Option<Pattern>>,
    pub(crate) warnings: ExpectedAnnotations,
    pub(crate) infos: ExpectedAnnotations,
    /// The series must be in this order.
    pub(crate) is_ordered: bool,
    /// The result is a range vector whose points have these times: start and step.
    pub(crate) range_vector: Option<(i64, i64)>,
    pub(crate) result: Expected,
}

/// The expected warnings or infos.
#[derive(Clone, Debug, Default)]
pub(crate) struct ExpectedAnnotations {
    /// There must be none.
    pub(crate) is_forbidden: bool,
    /// If not empty: there must be at least one; each of these must occur, and no others. `None` matches any
    /// annotation.
    pub(crate) patterns: Vec<Option<Pattern>>,
}

/// The expected text of a message.
#[derive(Clone, Debug)]
pub(crate) enum Pattern {
    Exactly(String),
    Regex(Regex),
}

/// An expected result.
#[derive(Clone, Debug)]
pub(crate) enum Expected {
    Scalar(f64),
    String(String),
    Series(Vec<ExpectedSeries>),
}

/// A series with one point per step.
#[derive(Clone, Debug)]
pub(crate) struct ExpectedSeries {
    pub(crate) labels: Labels,
    pub(crate) points: Vec<ExpectedPoint>,
}

#[derive(Clone, Debug)]
pub(crate) enum ExpectedPoint {
    Missing,
    Float(f64),
    Histogram { histogram: Box<Histogram>, is_hint_given: bool },
}

impl Default for Expected {
    fn default() -> Self {
        Self::Series(Vec::new())
    }
}

impl Pattern {
    pub(crate) fn matches(&self, text: &str) -> bool {
        match self {
            Self::Exactly(exactly) => exactly == text,
            Self::Regex(regex) => regex.is_match(text),
        }
    }

    pub(crate) fn as_str(&self) -> &str {
        match self {
            Self::Exactly(text) => text,
            Self::Regex(regex) => regex.as_str(),
        }
    }
}
