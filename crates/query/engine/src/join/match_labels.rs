//! The labels by which the series of two vectors are matched.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use model::Labels;
use promql::ast::VectorMatching;

use crate::identity::{Identity, METADATA_LABELS};

/// The labels that matching series have in common.
#[derive(Debug)]
pub(super) struct MatchLabels {
    names: Vec<String>,
    /// Whether the labels are listed (`on`) or excluded (`ignoring`).
    on: bool,
}

/// Indexes of match groups: matching series have the same one.
#[derive(Debug, Default)]
pub(super) struct GroupNumbers {
    numbers: HashMap<Box<[u8]>, usize, RandomState>,
    key: Vec<u8>,
}

impl MatchLabels {
    pub(super) fn new(matching: &VectorMatching) -> Self {
        let mut names = matching.labels.clone();
        if !matching.on {
            names.extend(METADATA_LABELS.map(str::to_owned));
        }
        names.sort_unstable();
        names.dedup();
        Self { names, on: matching.on }
    }

    fn has(&self, name: &str) -> bool {
        let is_named = self.names.binary_search_by(|other| other.as_str().cmp(name)).is_ok();
        is_named == self.on
    }

    /// The labels of the match group of a series.
    pub(super) fn of(&self, id: &Identity) -> Labels {
        Labels::from_sorted(id.iter().filter(|(name, _)| self.has(name)))
    }

    /// Writes the key of a series' match group. The separators are bytes that never occur in UTF-8 text.
    fn write_key(&self, id: &Identity, key: &mut Vec<u8>) {
        key.clear();
        for (name, value) in id.iter().filter(|(name, _)| self.has(name)) {
            key.extend_from_slice(name.as_bytes());
            key.push(0xfe);
            key.extend_from_slice(value.as_bytes());
            key.push(0xff);
        }
    }
}

impl GroupNumbers {
    /// The index of a series' group, which is created if necessary.
    pub(super) fn number(&mut self, id: &Identity, labels: &MatchLabels) -> usize {
        labels.write_key(id, &mut self.key);
        if let Some(number) = self.numbers.get(&*self.key) {
            return *number;
        }
        let number = self.numbers.len();
        self.numbers.insert(self.key.as_slice().into(), number);
        number
    }

    /// The index of a series' group, if the group exists.
    pub(super) fn find(&mut self, id: &Identity, labels: &MatchLabels) -> Option<usize> {
        labels.write_key(id, &mut self.key);
        self.numbers.get(&*self.key).copied()
    }

    pub(super) fn len(&self) -> usize {
        self.numbers.len()
    }
}
