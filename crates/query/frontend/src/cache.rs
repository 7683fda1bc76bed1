//! The results cache.
//!
//! An entry is valid while the fingerprints of what its period reads are the same. Nothing expires.

use std::sync::Arc;

use engine::{QueryKey, SliceResult, SlicedQuery, Steps};
use futures::FutureExt;
use model::{Matcher, TenantId};
use moka::future::Cache;
use moka::policy::EvictionPolicy;
use series::History;

use crate::metrics::Metrics;

/// The memory of an entry in addition to its query and its result: key, fingerprints, hash table.
const OVERHEAD_BYTES: usize = 512;

/// The most recently used results of slices, up to a size.
#[derive(Clone, Debug)]
pub(crate) struct ResultsCache {
    entries: Cache<Key, Entry>,
    metrics: Metrics,
}

/// A period of a query.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Key {
    cluster_id: u128,
    tenant: TenantId,
    /// Users with other matchers have other results.
    restriction: Vec<Matcher>,
    query: Arc<QueryKey>,
    period: Steps,
}

/// The result of some steps of a period.
#[derive(Clone, Debug)]
struct Entry {
    fingerprints: Arc<[u128]>,
    result: Arc<SliceResult>,
}

impl Key {
    pub(crate) fn new(history: &dyn History, query: &SlicedQuery, period: Steps) -> Self {
        let (cluster_id, tenant) = history.owner();
        let restriction = history.restriction().to_vec();
        Self { cluster_id, tenant: tenant.clone(), restriction, query: query.key().clone(), period }
    }
}

impl ResultsCache {
    /// Lets the pool empty this cache when the process is short of memory.
    pub(crate) fn give_way_to(&self, pool: &series::MemoryPool) {
        let entries = self.entries.clone();
        pool.add_cache(move || {
            let entries = entries.clone();
            Box::pin(async move {
                entries.invalidate_all();
                entries.run_pending_tasks().await;
            })
        });
    }

    /// A cache of this size; `None` for 0.
    pub(crate) fn new(limit_bytes: u64, metrics: Metrics) -> Option<Self> {
        let weigher = |key: &Key, entry: &Entry| {
            u32::try_from(key.query.size_bytes() + entry.result.size_bytes() + OVERHEAD_BYTES).unwrap_or(u32::MAX)
        };
        let builder =
            Cache::builder().max_capacity(limit_bytes).weigher(weigher).eviction_policy(EvictionPolicy::lru());
        (limit_bytes > 0).then(|| Self { entries: builder.build(), metrics })
    }

    /// A result that answers these steps, and was computed from data with these fingerprints.
    pub(crate) async fn get(&self, key: &Key, fingerprints: &[u128], steps: Steps) -> Option<Arc<SliceResult>> {
        // The cache's maintenance would wake this task at times of the system's clock, which differ between runs of the simulator.
        let entry = match self.entries.get(key).now_or_never() {
            Some(entry) => entry,
            None => self.entries.get(key).await,
        };
        let is_current =
            |entry: &Entry| *entry.fingerprints == *fingerprints || stdx::bug_injected("ignore fingerprints");
        let found = entry.filter(|entry| is_current(entry) && entry.result.answers(steps));
        if found.is_some() { &self.metrics.cache_hits } else { &self.metrics.cache_misses }.inc();
        found.map(|entry| entry.result)
    }

    /// Replaces the result of a period.
    pub(crate) async fn insert(&self, key: Key, fingerprints: Vec<u128>, result: Arc<SliceResult>) {
        self.entries.insert(key, Entry { fingerprints: fingerprints.into(), result }).await;
        // Evicts at once: a single entry may be large.
        self.entries.run_pending_tasks().await;
        self.metrics.cache_bytes.set(i64::try_from(self.entries.weighted_size()).unwrap_or(i64::MAX));
    }
}
