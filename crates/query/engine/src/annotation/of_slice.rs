//! Annotations in a form in which those of several slices of a query can be merged.

use go_compat::{format_float_digits, format_float_g};

use super::{Annotation, Severity};
use crate::date::rfc3339;

/// The parts of an annotation's text.
#[derive(Clone, Debug, PartialEq)]
pub struct SliceAnnotation {
    /// Its severity.
    pub severity: Severity,
    /// What it says. A query has at most one annotation with this message.
    pub message: String,
    /// The line and the column in the query.
    pub position: String,
    /// What it says about its occurrences.
    pub repeats: Repeats,
}

/// What an annotation says about its occurrences.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Repeats {
    /// Nothing.
    Uncounted,
    /// Their number.
    Occurrences(u64),
    /// The number of steps at which counts of buckets decreased, and the details.
    Decreases(u64, Decreases),
}

/// Where the counts of a classic histogram's buckets decreased.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Decreases {
    /// The first and the last step, in ms.
    pub times: (i64, i64),
    /// The lowest and the highest bound.
    pub buckets: (f64, f64),
    /// The largest decrease.
    pub max_diff: f64,
}

impl SliceAnnotation {
    /// Adds the occurrences at other steps.
    pub(crate) fn absorb(&mut self, other: Repeats) {
        match (&mut self.repeats, other) {
            (Repeats::Occurrences(count), Repeats::Occurrences(more)) => *count = count.saturating_add(more),
            (Repeats::Decreases(count, decreases), Repeats::Decreases(more, others)) => {
                *count = count.saturating_add(more);
                decreases.absorb(&others);
            }
            _ => {}
        }
    }

    pub(crate) fn render(&self) -> Annotation {
        let Self { severity, message, position, repeats } = self;
        let prefix = match severity {
            Severity::Warning => "PromQL warning",
            Severity::Info => "PromQL info",
        };
        let text = match repeats {
            Repeats::Decreases(count, decreases) => {
                format!("{prefix}: {message}, {} ({position})", decreases.render(*count))
            }
            Repeats::Occurrences(count @ 2..) => format!("{prefix}: {message} ({count} occurrences) ({position})"),
            _ => format!("{prefix}: {message} ({position})"),
        };
        Annotation { severity: *severity, text }
    }
}

impl Decreases {
    pub(super) fn absorb(&mut self, other: &Self) {
        self.times = (self.times.0.min(other.times.0), self.times.1.max(other.times.1));
        self.buckets = (self.buckets.0.min(other.buckets.0), self.buckets.1.max(other.buckets.1));
        self.max_diff = self.max_diff.max(other.max_diff);
    }

    fn render(&self, count: u64) -> String {
        format!(
            "from buckets {} to {}, with a max diff of {}, over {count} samples from {} to {}",
            format_float_g(self.buckets.0),
            format_float_g(self.buckets.1),
            format_float_digits(self.max_diff, 2),
            rfc3339(self.times.0),
            rfc3339(self.times.1),
        )
    }
}
