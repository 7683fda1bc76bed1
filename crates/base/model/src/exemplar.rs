//! Exemplars.

use std::cmp::Ordering;

use crate::{Labels, Timestamp};

/// One observation with its own labels, usually the ID of the measured trace.
#[derive(Clone, Debug, PartialEq)]
pub struct Exemplar {
    /// The labels of the observation, such as a trace ID.
    pub labels: Labels,
    /// The observed value.
    pub value: f64,
    /// When it was observed.
    pub timestamp: Timestamp,
}

impl Exemplar {
    /// The maximum total number of characters in the names and values of an exemplar's labels.
    pub const MAX_LABEL_CHARACTERS: usize = 128;

    /// Whether labels have more characters than [`MAX_LABEL_CHARACTERS`](Self::MAX_LABEL_CHARACTERS).
    pub fn labels_are_too_long(labels: &Labels) -> bool {
        let characters = |text: &str| text.chars().count();
        let all = labels.iter().map(|(name, value)| characters(name) + characters(value));
        all.sum::<usize>() > Self::MAX_LABEL_CHARACTERS
    }

    /// The order in which exemplars of a series are appended: by time, then value, then labels.
    pub fn order(&self, other: &Self) -> Ordering {
        let by_time = self.timestamp.cmp(&other.timestamp);
        by_time.then_with(|| self.value.total_cmp(&other.value)).then_with(|| self.labels.cmp(&other.labels))
    }
}
