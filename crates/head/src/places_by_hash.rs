//! Finds pushed series by the hash of their labels. Every pushed sample does that, so it should cost one cache miss.

use std::hash::BuildHasher;

use foldhash::fast::RandomState;
use stdx::PagedVec;

use crate::members::NONE;

/// A hash table with linear probing whose clones share their pages. Its order is not part of the replicated state.
#[derive(Clone, Debug, Default)]
pub(crate) struct PlacesByHash {
    /// None, or a power of two, of which at least a quarter is empty.
    cells: PagedVec<Cell>,
    len: usize,
    /// Keeps clients from choosing labels that fill one run of cells.
    mixer: RandomState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cell {
    tag: u32,
    place: u32,
}

const EMPTY: Cell = Cell { tag: 0, place: NONE };

impl PlacesByHash {
    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The places that were inserted with this hash, and rarely others.
    pub(crate) fn candidates(&self, hash: u64) -> impl Iterator<Item = u32> {
        let tag = self.tag(hash);
        let run = self.positions(tag as usize).map(|at| self.cells[at]).take_while(|cell| *cell != EMPTY);
        run.filter(move |cell| cell.tag == tag).map(|cell| cell.place)
    }

    pub(crate) fn insert(&mut self, hash: u64, place: u32) {
        self.len += 1;
        if self.len * 4 > self.cells.len() * 3 {
            let old = std::mem::take(&mut self.cells);
            (0..(2 * old.len()).max(16)).for_each(|_| self.cells.push(EMPTY));
            old.iter().filter(|cell| **cell != EMPTY).for_each(|cell| self.put(*cell));
        }
        self.put(Cell { tag: self.tag(hash), place });
    }

    pub(crate) fn remove(&mut self, hash: u64, place: u32) {
        let removed = Cell { tag: self.tag(hash), place };
        let Some(found) = self.positions(removed.tag as usize).find(|at| self.cells[*at] == removed) else { return };
        self.len -= 1;
        self.replace(found, EMPTY);
        // The rest of the run could not be reached across the gap.
        for at in self.positions(found + 1) {
            match self.replace(at, EMPTY) {
                EMPTY => break,
                cell => self.put(cell),
            }
        }
    }

    fn put(&mut self, cell: Cell) {
        let free = self.positions(cell.tag as usize).find(|at| self.cells[*at] == EMPTY);
        self.replace(free.expect("the table is never full"), cell);
    }

    fn replace(&mut self, at: usize, cell: Cell) -> Cell {
        std::mem::replace(self.cells.get_mut(at).expect("positions are within the table"), cell)
    }

    /// All positions, from `first` on.
    fn positions(&self, first: usize) -> impl Iterator<Item = usize> + use<> {
        let count = self.cells.len();
        (0..count).map(move |step| first.wrapping_add(step) & (count - 1))
    }

    fn tag(&self, hash: u64) -> u32 {
        self.mixer.hash_one(hash) as u32
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn places_are_found_until_they_are_removed(toggled in prop::collection::vec(0u32..90, 0..200)) {
            let (mut table, mut model) = (PlacesByHash::default(), BTreeSet::new());
            let hash = |place: u32| u64::from(place / 3);
            for place in toggled {
                if model.remove(&place) {
                    table.remove(hash(place), place);
                } else {
                    model.insert(place);
                    table.insert(hash(place), place);
                }
            }
            let found = (0..90).filter(|place| table.candidates(hash(*place)).any(|other| other == *place));
            prop_assert_eq!((table.is_empty(), found.collect()), (model.is_empty(), model));
        }
    }
}
