//! Keeps the sorted or grouped series of selectors, because rules and dashboards ask for the same series again and again.
//!
//! A query always finds the ids of its series in the index. The cache saves what follows: looking up, ranking and sorting their
//! labels. An entry is used only for exactly the ids that it was built from, so a new pod makes the query build the entry again.
//!
//! An id keeps its labels until its series is removed. So a head shares one cache with its views, and takes a new cache when it
//! removes a series. The cache is not saved, and holds no view.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::BuildHasher;
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use foldhash::fast::FixedState;
use index::{Index, RoaringBitmap};
use model::Matcher;
use parking_lot::Mutex;
use series::NeededLabels;

/// The budget of a cache for each series of its tenant in the shard. A sorted series takes about 100 bytes, and a grouped one 20.
const BYTES_PER_SERIES: usize = 64;
/// The budget of a cache in addition to that.
const BASE_BYTES: usize = 16 << 10;
/// What an entry takes beside its series.
const ENTRY_BYTES: usize = 400;

/// What is built from the labels of some series.
pub(crate) trait Resolved: Any + Send + Sync {
    /// The most memory that this takes.
    fn size_bytes(&self) -> usize;
}

/// The resolved selectors of one tenant in a shard. Clones share their entries.
#[derive(Clone, Default)]
pub(crate) struct SelectorCache(Arc<Mutex<Entries>>);

#[derive(Default)]
struct Entries {
    /// By the hash of the matchers and the needed labels.
    by_hash: BTreeMap<u64, Arc<Entry>>,
    size_bytes: usize,
}

struct Entry {
    series: RoaringBitmap,
    needed: Option<NeededLabels>,
    resolved: Arc<dyn Any + Send + Sync>,
    size_bytes: usize,
}

/// What a query has found in an index.
pub(crate) struct Matched<'a> {
    pub(crate) index: &'a Index,
    pub(crate) matchers: &'a [Matcher],
    /// The labels that the query needs; `None` if it needs all.
    pub(crate) needed: Option<&'a NeededLabels>,
    /// The series that pass the matchers.
    pub(crate) series: RoaringBitmap,
}

impl SelectorCache {
    /// The entry for some series, which is built if the cache lacks it. `None` if `build` is cancelled.
    pub(crate) fn resolve<T: Resolved>(
        &self,
        matched: Matched<'_>,
        build: impl FnOnce(&RoaringBitmap) -> Option<T>,
    ) -> Option<Arc<T>> {
        let Matched { index, matchers, needed, series } = matched;
        if series.is_empty() {
            return build(&series).map(Arc::new);
        }
        let hash = FixedState::default().hash_one((matchers, needed.map(key_of)));
        let known = self.0.lock().by_hash.get(&hash).cloned();
        let valid = known.filter(|entry| entry.needed.as_ref() == needed && entry.series == series);
        if let Some(resolved) = valid.and_then(|entry| entry.resolved.clone().downcast().ok()) {
            return Some(resolved);
        }
        let resolved = Arc::new(build(&series)?);
        let size_bytes = ENTRY_BYTES + series.serialized_size() + resolved.size_bytes();
        let entry = Entry { series, needed: needed.cloned(), resolved: resolved.clone(), size_bytes };
        self.0.lock().insert(hash, entry, BASE_BYTES + index.len() as usize * BYTES_PER_SERIES);
        Some(resolved)
    }

    /// The memory of all entries.
    pub(crate) fn size_bytes(&self) -> usize {
        self.0.lock().size_bytes
    }
}

fn key_of(needed: &NeededLabels) -> (Discriminant<NeededLabels>, &[String]) {
    let (NeededLabels::WithIdentity(names) | NeededLabels::Only(names) | NeededLabels::Without(names)) = needed;
    (discriminant(needed), names)
}

impl Entries {
    /// Keeps an entry, unless it would take more than half of the budget.
    ///
    /// Rules repeat their selectors in a cycle, so the entry that was used least recently is the one that is needed next. The
    /// entries that follow the new one in the order of hashes make room instead, which amounts to a random choice.
    fn insert(&mut self, hash: u64, entry: Entry, budget_bytes: usize) {
        self.remove(hash);
        if entry.size_bytes > budget_bytes / 2 {
            return;
        }
        while self.size_bytes + entry.size_bytes > budget_bytes
            && let Some((following, _)) = self.by_hash.range(hash..).chain(&self.by_hash).next()
        {
            self.remove(*following);
        }
        self.size_bytes += entry.size_bytes;
        self.by_hash.insert(hash, Arc::new(entry));
    }

    fn remove(&mut self, hash: u64) {
        self.size_bytes -= self.by_hash.remove(&hash).map_or(0, |entry| entry.size_bytes);
    }
}

impl fmt::Debug for SelectorCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SelectorCache").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct OfSize(usize);

    impl Resolved for OfSize {
        fn size_bytes(&self) -> usize {
            self.0
        }
    }

    /// Returns whether the cache had the entry.
    fn has(cache: &SelectorCache, metric: u32, series: &[u32], size_bytes: usize) -> bool {
        let matchers = [Matcher::equal("__name__", &metric.to_string())];
        let series = series.iter().collect();
        let matched = Matched { index: &Index::new(), matchers: &matchers, needed: None, series };
        let mut is_built = false;
        cache.resolve(matched, |_| {
            is_built = true;
            Some(OfSize(size_bytes))
        });
        !is_built
    }

    #[test]
    fn an_entry_is_used_only_for_the_same_series() {
        let cache = SelectorCache::default();
        let found = [&[1, 2][..], &[1, 2], &[1, 2, 3], &[1, 2, 3], &[1, 2]].map(|series| has(&cache, 1, series, 1000));
        assert_eq!(found, [false, true, false, true, false]);
        assert!(cache.size_bytes() < 2000, "a selector has one entry");
    }

    #[test]
    fn a_cycle_that_exceeds_the_budget_finds_some_of_its_entries() {
        let cache = SelectorCache::default();
        let cycle = || (0..20).filter(|metric| has(&cache, *metric, &[1], 600)).count();
        let found: usize = (0..10).map(|_| cycle()).sum();
        assert!(found > 50 && cache.size_bytes() <= BASE_BYTES, "{found} entries of {} bytes", cache.size_bytes());
    }

    #[test]
    fn a_large_selection_displaces_nothing() {
        let cache = SelectorCache::default();
        let found = [(1, 100), (2, BASE_BYTES / 2), (2, BASE_BYTES / 2), (1, 100)];
        assert_eq!(found.map(|(metric, bytes)| has(&cache, metric, &[1], bytes)), [false, false, false, true]);
    }
}
