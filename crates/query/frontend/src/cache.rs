//! The results cache.
//!
//! A result over the history is valid while the fingerprints of what its period reads are the same. `refresh.rs` has the rule for
//! recent samples. Nothing expires.

use std::sync::Arc;
use std::time::Duration;

use engine::{QueryKey, SliceResult, SlicedQuery, Steps};
use futures::FutureExt;
use model::{Matcher, TenantId};
use moka::future::Cache;
use moka::policy::EvictionPolicy;
use series::History;
use simd::xxhash::xxh3_64;

use crate::metrics::Metrics;
use crate::refresh::Recent;
use crate::split::Slice;

/// The memory of an entry in addition to its query and its result: key, fingerprints, hash table.
const OVERHEAD_BYTES: usize = 512;
/// The expensive panels of some hundred open dashboards.
const OUTLOOKS: u64 = 10_000;
const OUTLOOK_TIME: Duration = Duration::from_secs(3600);

/// The most recently used results of slices, up to a size.
#[derive(Clone, Debug)]
pub(crate) struct ResultsCache {
    entries: Cache<Key, Entry>,
    /// By the hashes of the texts of expensive short queries. Others need not be planned for a key.
    outlooks: Cache<u64, Outlook>,
    metrics: Metrics,
}

/// What a short query is likely to do the next time. It affects only the cost, so tenants share it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outlook {
    Refreshes,
    /// An attempt to use an earlier result would evaluate it twice.
    NeedsWhole,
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
    is_history: bool,
}

/// The result of some steps of a period.
#[derive(Clone, Debug)]
enum Entry {
    History { fingerprints: Arc<[u128]>, result: Arc<SliceResult> },
    Recent(Arc<Recent>),
}

impl Key {
    pub(crate) fn new(history: &dyn History, query: &SlicedQuery, slice: &Slice) -> Self {
        let Slice { period, is_history, .. } = *slice;
        let (cluster_id, tenant) = history.owner();
        let restriction = history.restriction().to_vec();
        Self { cluster_id, tenant: tenant.clone(), restriction, query: query.key().clone(), period, is_history }
    }
}

/// Lets the pool empty a cache when the process is short of memory.
pub(crate) fn give_way<K, V>(entries: &Cache<K, V>, pool: &series::MemoryPool)
where
    K: std::hash::Hash + Eq + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    let entries = entries.clone();
    pool.add_cache(move || {
        let entries = entries.clone();
        Box::pin(async move {
            entries.invalidate_all();
            entries.run_pending_tasks().await;
        })
    });
}

impl ResultsCache {
    /// Lets the pool empty this cache when the process is short of memory.
    pub(crate) fn give_way_to(&self, pool: &series::MemoryPool) {
        give_way(&self.entries, pool);
    }

    /// A cache of this size; `None` for 0.
    pub(crate) fn new(limit_bytes: u64, metrics: Metrics) -> Option<Self> {
        let weigher = |key: &Key, entry: &Entry| {
            let bytes = match entry {
                Entry::History { result, .. } => result.size_bytes(),
                Entry::Recent(recent) => recent.size_bytes(),
            };
            u32::try_from(key.query.size_bytes() + bytes + OVERHEAD_BYTES).unwrap_or(u32::MAX)
        };
        let builder =
            Cache::builder().max_capacity(limit_bytes).weigher(weigher).eviction_policy(EvictionPolicy::lru());
        let outlooks = Cache::builder()
            .max_capacity(OUTLOOKS)
            .time_to_live(OUTLOOK_TIME)
            .eviction_policy(EvictionPolicy::lru())
            .build();
        (limit_bytes > 0).then(|| Self { entries: builder.build(), outlooks, metrics })
    }

    /// A result that answers these steps, and was computed from data with these fingerprints.
    pub(crate) async fn get(&self, key: &Key, fingerprints: &[u128], steps: Steps) -> Option<Arc<SliceResult>> {
        let is_current = |known: &[u128]| known == fingerprints || stdx::bug_injected("ignore fingerprints");
        let found = match self.entry(key).await {
            Some(Entry::History { fingerprints, result }) if is_current(&fingerprints) && result.answers(steps) => {
                Some(result)
            }
            _ => None,
        };
        if found.is_some() { &self.metrics.cache_hits } else { &self.metrics.cache_misses }.inc();
        found
    }

    pub(crate) async fn outlook(&self, text: &str) -> Option<Outlook> {
        let hash = xxh3_64(text.as_bytes());
        if self.outlooks.contains_key(&hash) { self.outlooks.get(&hash).await } else { None }
    }

    pub(crate) async fn set_outlook(&self, text: &str, outlook: Outlook) {
        self.outlooks.insert(xxh3_64(text.as_bytes()), outlook).await;
    }

    pub(crate) async fn recent(&self, key: &Key) -> Option<Arc<Recent>> {
        if let Entry::Recent(recent) = self.entry(key).await? { Some(recent) } else { None }
    }

    async fn entry(&self, key: &Key) -> Option<Entry> {
        // The cache's maintenance would wake this task at times of the system's clock, which differ between runs of the simulator.
        match self.entries.get(key).now_or_never() {
            Some(entry) => entry,
            None => self.entries.get(key).await,
        }
    }

    /// Replaces the result of a period of the history.
    pub(crate) async fn insert(&self, key: Key, fingerprints: Vec<u128>, result: Arc<SliceResult>) {
        self.put(key, Entry::History { fingerprints: fingerprints.into(), result }).await;
    }

    pub(crate) async fn insert_recent(&self, key: Key, recent: Recent) {
        self.put(key, Entry::Recent(Arc::new(recent))).await;
    }

    async fn put(&self, key: Key, entry: Entry) {
        self.entries.insert(key, entry).await;
        // Evicts at once: a single entry may be large.
        self.entries.run_pending_tasks().await;
        self.metrics.cache_bytes.set(i64::try_from(self.entries.weighted_size()).unwrap_or(i64::MAX));
    }
}
