//! The groups in which the series of two vectors are matched.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use promql::ast::VectorMatching;

use crate::identity::{GroupLabels, Identity};

/// The labels that matching series have in common.
pub(super) fn match_labels(matching: &VectorMatching) -> GroupLabels {
    GroupLabels::new(&matching.labels, matching.on)
}

/// Indexes of match groups: matching series have the same one.
#[derive(Debug, Default)]
pub(super) struct GroupNumbers {
    numbers: HashMap<Box<[u8]>, usize, RandomState>,
    scratch: String,
}

impl GroupNumbers {
    pub(super) fn with_capacity(groups: usize) -> Self {
        Self { numbers: HashMap::with_capacity_and_hasher(groups, RandomState::default()), scratch: String::new() }
    }

    /// The index of a series' group, which is created if necessary.
    pub(super) fn number(&mut self, id: &Identity, labels: &GroupLabels) -> usize {
        let key = labels.in_scratch(id, &mut self.scratch).canonical_bytes();
        let next = self.numbers.len();
        *self.numbers.entry(key.into()).or_insert(next)
    }

    /// The index of a series' group, if the group exists.
    pub(super) fn find(&mut self, id: &Identity, labels: &GroupLabels) -> Option<usize> {
        self.numbers.get(labels.in_scratch(id, &mut self.scratch).canonical_bytes()).copied()
    }

    pub(super) fn len(&self) -> usize {
        self.numbers.len()
    }
}
