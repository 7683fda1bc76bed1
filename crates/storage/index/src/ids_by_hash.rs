//! Finds ids by hash with about one cache miss.

use std::hash::BuildHasher;

use foldhash::fast::RandomState;
use stdx::PagedVec;

/// A hash table with linear probing whose clones share their pages. Its order is not part of the replicated state.
#[derive(Clone, Debug, Default)]
pub struct IdsByHash {
    /// None, or a power of two, of which at least a quarter is empty.
    cells: PagedVec<Cell, 512>,
    len: usize,
    /// Keeps clients from choosing labels that fill one run of cells.
    mixer: RandomState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cell {
    tag: u32,
    id: u32,
}

const EMPTY: Cell = Cell { tag: 0, id: u32::MAX };

impl IdsByHash {
    /// Whether there are no ids.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Its size in memory.
    pub fn size_bytes(&self) -> usize {
        self.cells.len() * size_of::<Cell>()
    }

    /// The ids that were inserted with this hash, and rarely others.
    #[inline]
    pub fn candidates(&self, hash: u64) -> impl Iterator<Item = u32> {
        let tag = self.tag(hash);
        let run = self.positions(tag as usize).map(|at| self.cells[at]).take_while(|cell| *cell != EMPTY);
        run.filter(move |cell| cell.tag == tag).map(|cell| cell.id)
    }

    /// Loads the cells for these hashes into the processor's cache. No branch depends on them, so their cache misses overlap.
    pub fn prefetch(&self, hashes: impl Iterator<Item = u64>) {
        let Some(mask) = self.cells.len().checked_sub(1) else { return };
        std::hint::black_box(hashes.fold(0, |all, hash| all ^ self.cells[self.tag(hash) as usize & mask].id));
    }

    /// Adds an id, which must be less than `u32::MAX`.
    pub fn insert(&mut self, hash: u64, id: u32) {
        self.len += 1;
        if self.len * 4 > self.cells.len() * 3 {
            self.grow();
        }
        self.put(Cell { tag: self.tag(hash), id });
    }

    /// Removes an id that was inserted with this hash.
    pub fn remove(&mut self, hash: u64, id: u32) {
        let removed = Cell { tag: self.tag(hash), id };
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

    fn grow(&mut self) {
        let mut cells = vec![EMPTY; (2 * self.cells.len()).max(16)];
        let mask = cells.len() - 1;
        for cell in self.cells.iter().filter(|cell| **cell != EMPTY) {
            let mut at = cell.tag as usize & mask;
            while cells[at] != EMPTY {
                at = (at + 1) & mask;
            }
            cells[at] = *cell;
        }
        self.cells = cells.into_iter().collect();
    }

    fn put(&mut self, cell: Cell) {
        let free = self.positions(cell.tag as usize).find(|at| self.cells[*at] == EMPTY);
        self.replace(free.expect("the table is never full"), cell);
    }

    fn replace(&mut self, at: usize, cell: Cell) -> Cell {
        std::mem::replace(self.cells.get_mut(at).expect("positions are within the table"), cell)
    }

    /// All positions, from `first` on.
    #[inline]
    fn positions(&self, first: usize) -> impl Iterator<Item = usize> + use<> {
        let count = self.cells.len();
        (0..count).map(move |step| first.wrapping_add(step) & (count - 1))
    }

    #[inline]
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
        fn ids_are_found_until_they_are_removed(toggled in prop::collection::vec(0u32..90, 0..200)) {
            let mut table = IdsByHash::default();
            let mut model = BTreeSet::new();
            let hash = |id: u32| u64::from(id / 3);
            for id in toggled {
                if model.remove(&id) {
                    table.remove(hash(id), id);
                } else {
                    model.insert(id);
                    table.insert(hash(id), id);
                }
            }
            let found = (0..90).filter(|id| table.candidates(hash(*id)).any(|other| other == *id));
            prop_assert_eq!((table.is_empty(), found.collect()), (model.is_empty(), model));
        }
    }
}
