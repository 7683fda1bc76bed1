//! Selectors and subqueries.

use model::Matcher;

use super::{DurationArg, Expr};
use crate::{NameSyntax, Span};

/// The series that satisfy all matchers, at one time.
#[derive(Clone, Debug, PartialEq)]
pub struct VectorSelector {
    /// The metric name before the braces, if there is one.
    pub name: Option<Box<str>>,
    /// All matchers in the order written, followed by that of the metric name before the braces, if there is one.
    pub matchers: Vec<Matcher>,
    /// The time that is read.
    pub shift: TimeShift,
    /// The treatment of the edges.
    pub extension: Option<Extension>,
    /// The names that are printed without quotes.
    pub names: NameSyntax,
    /// Its position, including `@` and `offset`.
    pub span: Span,
}

/// The series that satisfy all matchers, over a time range.
#[derive(Clone, Debug, PartialEq)]
pub struct MatrixSelector {
    /// The series, and the end of the range. The position of this selector excludes the brackets.
    pub selector: VectorSelector,
    /// The length of the range, at least a millisecond.
    pub range: DurationArg,
    /// Its position, including `@` and `offset`.
    pub span: Span,
}

/// An instant vector evaluated at regular steps over a time range.
#[derive(Clone, Debug, PartialEq)]
pub struct Subquery {
    /// The inner expression.
    pub expr: Box<Expr>,
    /// The length of the range, at least a millisecond.
    pub range: DurationArg,
    /// The step, at least a millisecond; `None` stands for the server's evaluation interval.
    pub step: Option<DurationArg>,
    /// The end of the range.
    pub shift: TimeShift,
    /// Its position, including `@` and `offset`.
    pub span: Span,
}

/// The modifiers `@` and `offset`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimeShift {
    /// The time to read, instead of the evaluation time.
    pub at: Option<At>,
    /// The offset into the past; negative offsets are in the future.
    pub offset: DurationArg,
}

/// The argument of `@`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum At {
    /// `@ 1609746000`, in milliseconds since the Unix epoch.
    Time(i64),
    /// `@ start()`: the first step of the query.
    Start,
    /// `@ end()`: the last step of the query.
    End,
}

/// The treatment of the edges of a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Extension {
    /// `anchored`: the last sample at or before an edge provides its value.
    Anchored,
    /// `smoothed`: values at the edges are interpolated.
    Smoothed,
}

impl Extension {
    /// The modifier in PromQL notation.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Anchored => "anchored",
            Self::Smoothed => "smoothed",
        }
    }
}

impl VectorSelector {
    /// The metric name before the braces; empty if there is none.
    pub fn name(&self) -> &str {
        self.name.as_deref().unwrap_or_default()
    }
}
