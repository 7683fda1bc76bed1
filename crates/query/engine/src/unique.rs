//! Detection of duplicate series: two series with the same labels at the same step.

use std::collections::HashMap;

use foldhash::fast::FixedState;
use series::QueryError;

use crate::identity::Identity;
use crate::table::{Row, Table};

/// Stores a few bytes per series, to detect duplicates at the end.
#[derive(Debug, Default)]
pub(crate) struct Unique {
    seen: Vec<Seen>,
    /// The name of the first series: while all series have the same name, distinct series stay distinct without it.
    metadata: Option<[Box<str>; 3]>,
    has_several_names: bool,
}

#[derive(Debug)]
struct Seen {
    hash: u64,
    /// The first and the last step with a value.
    first: u32,
    last: u32,
    /// The steps with a value, unless all steps in between have one.
    present: Option<Box<[u64]>>,
}

/// The series have several names, so that they may be duplicates without them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SeveralNames;

impl Unique {
    /// Adds the series of a table, whose labels lack the name.
    pub(crate) fn see(&mut self, table: &Table) {
        self.seen.reserve(table.len());
        // Neighbors in a projection often share their labels.
        let mut last = None;
        for row in table.rows() {
            let shared_id = row.id.shared_id();
            let known = last.filter(|(id, _)| shared_id == Some(*id)).map(|(_, hash)| hash);
            let hash = known.unwrap_or_else(|| {
                self.see_name(row.id);
                row.id.hash()
            });
            last = shared_id.map(|id| (id, hash));
            self.seen.push(Seen::new(row, hash));
        }
    }

    /// Adds the series of a table, whose labels were changed in some other way.
    pub(crate) fn see_changed(&mut self, table: &Table) {
        self.has_several_names = true;
        self.seen.extend(table.rows().map(|row| Seen::new(row, row.id.hash())));
    }

    pub(crate) fn absorb(&mut self, other: Self) {
        self.seen.extend(other.seen);
        self.has_several_names |= other.has_several_names;
        match &self.metadata {
            None => self.metadata = other.metadata,
            own => self.has_several_names |= other.metadata.is_some() && *own != other.metadata,
        }
    }

    /// The name, type and unit common to all series, if there are any; `Err` if they differ, or labels were changed.
    pub(crate) fn one_name(&self) -> Result<Option<[String; 3]>, SeveralNames> {
        if self.has_several_names {
            return Err(SeveralNames);
        }
        Ok(self.metadata.as_ref().map(|metadata| metadata.each_ref().map(|text| text.to_string())))
    }

    /// # Errors
    /// If two series have the same labels at the same step.
    pub(crate) fn check(mut self) -> Result<(), QueryError> {
        if !self.has_several_names {
            return Ok(());
        }
        self.seen.sort_unstable_by_key(|seen| seen.hash);
        for same in self.seen.chunk_by(|a, b| a.hash == b.hash) {
            for (at, seen) in same.iter().enumerate() {
                if same[..at].iter().any(|other| seen.overlaps(other)) {
                    return Err(same_labels());
                }
            }
        }
        Ok(())
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.seen.capacity() * size_of::<Seen>()
    }

    fn see_name(&mut self, id: &Identity) {
        let metadata = id.metadata();
        match &self.metadata {
            None => self.metadata = Some(metadata.map(Box::from)),
            Some(first) => {
                // With AVX-512, `memcmp` takes about a hundred nanoseconds for empty strings, whose addresses are not mapped.
                let differ = |a: &str, b: &str| a.len() != b.len() || !a.is_empty() && a != b;
                self.has_several_names |= first.iter().zip(metadata).any(|(first, other)| differ(first, other));
            }
        }
    }
}

impl Seen {
    fn new(row: Row<'_>, hash: u64) -> Self {
        let first = row.first_step();
        let last = row.last_step();
        let has_holes = row.present_steps().count() < last + 1 - first;
        let present = has_holes.then(|| {
            let mut words = vec![0u64; last / 64 + 1];
            row.present_steps().for_each(|step| words[step / 64] |= 1 << (step % 64));
            words.into_boxed_slice()
        });
        Self { hash, first: first as u32, last: last as u32, present }
    }

    fn overlaps(&self, other: &Self) -> bool {
        let from = self.first.max(other.first);
        let to = self.last.min(other.last);
        (from..=to).any(|step| self.has(step) && other.has(step))
    }

    fn has(&self, step: u32) -> bool {
        self.present.as_ref().is_none_or(|words| words[step as usize / 64] & (1 << (step % 64)) != 0)
    }
}

/// Keeps the first of several series with the same labels at a step, where [`Unique`] would fail.
///
/// An hourly aggregate does not show a gap, so a series that another one replaces for some minutes seems to exist beside it.
#[derive(Debug)]
pub(crate) struct FirstOfDuplicates {
    /// For the hash of each set of labels, a bit for each step that has a value.
    taken: HashMap<u64, Box<[u64]>, FixedState>,
    words: usize,
}

impl FirstOfDuplicates {
    pub(crate) fn new(steps: usize) -> Self {
        Self { taken: HashMap::default(), words: steps.div_ceil(64) }
    }

    /// Removes the values whose labels and step an earlier series has had. Returns whether there were any.
    pub(crate) fn keep(&mut self, table: &mut Table) -> bool {
        let mut has_removed = false;
        table.change(|row| {
            let taken = self.taken.entry(row.id.hash()).or_insert_with(|| vec![0; self.words].into());
            row.retain_steps(|step| {
                let bit = 1 << (step % 64);
                let is_taken = taken[step / 64] & bit != 0;
                taken[step / 64] |= bit;
                has_removed |= is_taken;
                !is_taken
            });
        });
        has_removed
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.taken.capacity() * size_of::<(u64, Box<[u64]>)>() + self.taken.len() * self.words * size_of::<u64>()
    }
}

/// The error for two series with the same labels at the same step.
pub(crate) fn same_labels() -> QueryError {
    QueryError::Execution("vector cannot contain metrics with the same labelset".to_owned())
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;
    use crate::identity::Naming;
    use crate::table::ABSENT;

    fn check(names: [&str; 2], floats: [[f64; 3]; 2]) -> bool {
        let mut unique = Unique::default();
        for (name, floats) in names.iter().zip(floats) {
            let mut table = Table::new();
            let mut row = table.start_row(3);
            row.floats().copy_from_slice(&floats);
            let mut id = Identity::new(Labels::from_pairs([("__name__", *name), ("job", "x")]));
            id.drop_name(Naming::Eager);
            row.finish(id);
            let mut next = Unique::default();
            next.see(&table);
            unique.absorb(next);
        }
        unique.check().is_ok()
    }

    #[test]
    fn series_are_the_same_without_their_names() {
        let [always, ends, middle] = [[1.0; 3], [1.0, ABSENT, 1.0], [ABSENT, 1.0, ABSENT]];
        assert!(!check(["a", "b"], [always, middle]));
        assert!(check(["a", "b"], [ends, middle]));
        // Series of one metric differ in another label, so they are not checked.
        assert!(check(["a", "a"], [always, always]));
    }
}
