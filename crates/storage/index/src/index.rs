//! An inverted index of label pairs.

use std::hash::BuildHasher;

use arcstr::ArcStr;
use foldhash::fast::RandomState;
use imbl::OrdMap;
use stdx::PagedVec;

use crate::{IdsByHash, Postings};

/// The id of a label pair within one index. Ids are unique, but may be reused after the last series with the pair was
/// removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PairId(pub u32);

/// A label pair. Its strings are shared, and their pointers have half the size of those of `Arc<str>`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pair {
    /// The label.
    pub name: ArcStr,
    /// Its value.
    pub value: ArcStr,
}

/// Maps label pairs to series.
///
/// Series are identified by numbers that the caller assigns. Ids are deterministic: the same calls produce the same
/// ids.
#[derive(Clone, Debug, Default)]
pub struct Index {
    pub(crate) labels: OrdMap<ArcStr, Values>,
    pub(crate) all: Postings,
    pairs: PagedVec<Option<Pair>>,
    /// The series of each pair, by id.
    postings: PagedVec<Postings>,
    /// Finds a pair several times faster than `labels`.
    by_hash: IdsByHash,
    hasher: RandomState,
    free: imbl::Vector<PairId>,
    text_bytes: usize,
    postings_bytes: usize,
}

/// The values of one label.
pub(crate) type Values = OrdMap<ArcStr, PairId>;

impl Index {
    /// Creates an empty index.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the id of a label pair, and adds the pair if it is new.
    ///
    /// The caller must add a series to a new pair soon: a pair without series is not found by queries, and is never
    /// removed.
    pub fn intern(&mut self, name: &str, value: &str) -> PairId {
        self.find(name, value).unwrap_or_else(|| self.add_pair(name, value))
    }

    fn add_pair(&mut self, name: &str, value: &str) -> PairId {
        let hash = self.hasher.hash_one((name, value));
        let name: ArcStr = match self.labels.get_key_value(name) {
            Some((name, _)) => name.clone(),
            None => {
                self.text_bytes += Self::name_bytes(name);
                name.into()
            }
        };
        let value: ArcStr = value.into();
        let id = self.new_id(Pair { name: name.clone(), value: value.clone() });
        self.text_bytes += Self::pair_bytes(&value);
        self.by_hash.insert(hash, id.0);
        self.labels.entry(name).or_default().insert(value, id);
        id
    }

    /// The id of a label pair, if it is in the index.
    pub fn find(&self, name: &str, value: &str) -> Option<PairId> {
        let is_it = |pair: &Pair| *pair.value == *value && *pair.name == *name;
        self.by_hash.candidates(self.hasher.hash_one((name, value))).map(PairId).find(|id| is_it(self.pair(*id)))
    }

    /// The label pair with this id.
    ///
    /// # Panics
    /// If the id is not in use.
    #[inline]
    pub fn pair(&self, id: PairId) -> &Pair {
        self.pairs[id.0 as usize].as_ref().expect("the id is in use")
    }

    /// Whether the index has a pair with this name.
    pub fn has_name(&self, name: &str) -> bool {
        self.labels.contains_key(name)
    }

    /// Whether an id is in use.
    pub fn has(&self, id: PairId) -> bool {
        matches!(self.pairs.get(id.0 as usize), Some(Some(_)))
    }

    /// Adds a series with these pairs. Later calls may add more pairs to it.
    pub fn add(&mut self, series: u32, pairs: impl IntoIterator<Item = PairId>) {
        self.all.insert(series);
        for id in pairs {
            self.change_postings(id, |postings| postings.insert(series));
        }
    }

    /// Removes a series, which must have exactly these pairs. Pairs without any other series are removed too.
    pub fn remove(&mut self, series: u32, pairs: impl IntoIterator<Item = PairId>) {
        self.all.remove(series);
        for id in pairs {
            self.change_postings(id, |postings| postings.remove(series));
            if self.postings(id).is_empty() {
                self.forget(id);
            }
        }
    }

    /// The number of series.
    pub fn len(&self) -> u64 {
        self.all.len()
    }

    /// Whether there are no series.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The number of label pairs.
    pub fn pair_count(&self) -> usize {
        self.pairs.len() - self.free.len()
    }

    /// The approximate size in memory of all names and label pairs, without postings.
    pub fn text_bytes(&self) -> usize {
        self.text_bytes
    }

    /// What a new pair with this value adds to [`Self::text_bytes`]: a reference-counted string, its place in a tree, and its entry in
    /// the list of pairs.
    pub fn pair_bytes(value: &str) -> usize {
        110 + value.len()
    }

    /// What the first pair with this name adds in addition: a reference-counted string, and the root of the tree of its values.
    pub fn name_bytes(name: &str) -> usize {
        360 + name.len()
    }

    /// The approximate size in memory of the postings of all label pairs.
    pub fn postings_bytes(&self) -> usize {
        self.postings_bytes
    }

    /// The label names with their values and postings, all ascending.
    pub fn labels(&self) -> impl Iterator<Item = (&str, impl Iterator<Item = (&str, &Postings)>)> {
        self.labels
            .iter()
            .map(|(name, values)| (&**name, values.iter().map(|(text, id)| (&**text, self.postings(*id)))))
    }

    #[inline]
    pub(crate) fn postings(&self, id: PairId) -> &Postings {
        &self.postings[id.0 as usize]
    }

    pub(crate) fn change_postings(&mut self, id: PairId, change: impl FnOnce(&mut Postings)) {
        let postings = self.postings.get_mut(id.0 as usize).expect("the id is in use");
        self.postings_bytes -= postings.size_bytes();
        change(postings);
        self.postings_bytes += postings.size_bytes();
    }

    fn new_id(&mut self, pair: Pair) -> PairId {
        match self.free.pop_front() {
            Some(id) => {
                let place = self.pairs.get_mut(id.0 as usize).expect("free ids are in range");
                *place = Some(pair);
                id
            }
            None => {
                let id = u32::try_from(self.pairs.len()).expect("fewer than 2^32 label pairs");
                self.pairs.push(Some(pair));
                self.postings.push(Postings::None);
                PairId(id)
            }
        }
    }

    fn forget(&mut self, id: PairId) {
        let place = self.pairs.get_mut(id.0 as usize).expect("the id is in use");
        let pair = place.take().expect("the id is in use");
        self.text_bytes -= Self::pair_bytes(&pair.value);
        self.free.push_back(id);
        self.by_hash.remove(self.hasher.hash_one((&*pair.name, &*pair.value)), id.0);
        if let Some(values) = self.labels.get_mut(&pair.name) {
            values.remove(&pair.value);
            if values.is_empty() {
                self.labels.remove(&pair.name);
                self.text_bytes -= Self::name_bytes(&pair.name);
            }
        }
    }
}
