//! The postings of one label pair.

use std::sync::Arc;

use roaring::RoaringBitmap;

/// A set of series. Most label pairs of a busy cluster belong to a single series, which needs no allocation.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Postings {
    /// No series.
    #[default]
    None,
    /// One series.
    One(u32),
    /// Several series.
    Many(Arc<RoaringBitmap>),
}

impl Postings {
    /// Adds a series.
    pub fn insert(&mut self, series: u32) {
        match self {
            Self::None => *self = Self::One(series),
            Self::One(other) if *other == series => {}
            Self::One(other) => *self = Self::Many(Arc::new([*other, series].into_iter().collect())),
            Self::Many(set) => insert_into(Arc::make_mut(set), &[series]),
        }
    }

    /// Adds several series.
    pub(crate) fn insert_all(&mut self, mut series: &[u32]) {
        while let [first, rest @ ..] = series {
            if let Self::Many(set) = self {
                return insert_into(Arc::make_mut(set), series);
            }
            self.insert(*first);
            series = rest;
        }
    }

    /// Removes a series, if it is in the set.
    pub fn remove(&mut self, series: u32) {
        match self {
            Self::None => {}
            Self::One(other) if *other != series => {}
            Self::One(_) => *self = Self::None,
            Self::Many(set) => {
                let set = Arc::make_mut(set);
                set.remove(series);
                match (set.len(), set.min()) {
                    (1, Some(last)) => *self = Self::One(last),
                    (0, _) => *self = Self::None,
                    _ => {}
                }
            }
        }
    }

    /// The number of series.
    pub fn len(&self) -> u64 {
        match self {
            Self::None => 0,
            Self::One(_) => 1,
            Self::Many(set) => set.len(),
        }
    }

    /// Whether there are no series.
    pub fn is_empty(&self) -> bool {
        matches!(self, Self::None)
    }

    /// Whether the intersection with `set` is not empty.
    pub fn meets(&self, set: &RoaringBitmap) -> bool {
        match self {
            Self::None => false,
            Self::One(series) => set.contains(*series),
            Self::Many(own) => !own.is_disjoint(set),
        }
    }

    /// Whether the predicate holds for any of the series. Stops at the first one.
    pub fn any(&self, mut is_such: impl FnMut(u32) -> bool) -> bool {
        match self {
            Self::None => false,
            Self::One(series) => is_such(*series),
            Self::Many(own) => own.iter().any(is_such),
        }
    }

    /// Adds all series to `set`.
    pub fn add_to(&self, set: &mut RoaringBitmap) {
        match self {
            Self::None => {}
            Self::One(series) => {
                set.insert(*series);
            }
            Self::Many(own) => *set |= own.as_ref(),
        }
    }

    /// Converts the postings to a set.
    pub fn to_set(&self) -> RoaringBitmap {
        match self {
            Self::Many(set) => set.as_ref().clone(),
            _ => {
                let mut set = RoaringBitmap::new();
                self.add_to(&mut set);
                set
            }
        }
    }

    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        match self {
            Self::None | Self::One(_) => 0,
            Self::Many(set) => set.serialized_size() + 48,
        }
    }
}

fn insert_into(set: &mut RoaringBitmap, all: &[u32]) {
    /// Up to this size a set consists of sorted arrays. In a bitmap, `try_push` reads up to 8 KiB to find the maximum.
    const ARRAY_LIMIT: u64 = 4096;
    // Ids usually ascend, which saves the search.
    let is_pushed = match all {
        [] => true,
        [one] => set.len() < ARRAY_LIMIT && set.try_push(*one).is_ok(),
        _ => (all.len() >= 16 || set.len() < ARRAY_LIMIT) && set.append(all.iter().copied()).is_ok(),
    };
    if !is_pushed {
        set.extend(all);
    }
}
