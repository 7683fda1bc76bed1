//! A cache for the pages of blocks.

use std::future::Future;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use moka::future::Cache;
use telemetry::Registry;

use crate::BucketError;
use crate::metrics::CacheMetrics;

/// The memory of a page in addition to its bytes: key, counters, hash table.
const OVERHEAD_BYTES: usize = 256;

/// The key of an object, and the start and end of the range.
type PageKey = (Arc<str>, u64, u64);

/// Caches ranges of objects that are used frequently or recently. Clones share the cache.
///
/// Objects are immutable, so entries never become stale.
#[derive(Clone, Debug)]
pub struct PageCache {
    pages: Cache<PageKey, Bytes>,
    metrics: CacheMetrics,
}

impl PageCache {
    /// A cache with this capacity in bytes.
    pub fn new(limit_bytes: u64, registry: &Registry) -> Self {
        Self { metrics: CacheMetrics::register(registry), ..Self::without_metrics(limit_bytes) }
    }

    /// The same for work other than queries. With a capacity of 0 it keeps nothing.
    pub fn without_metrics(limit_bytes: u64) -> Self {
        let weigher = |(key, _, _): &PageKey, bytes: &Bytes| {
            u32::try_from(key.len() + bytes.len() + OVERHEAD_BYTES).unwrap_or(u32::MAX)
        };
        let pages = Cache::builder().max_capacity(limit_bytes).weigher(weigher).build();
        Self { pages, metrics: CacheMetrics::default() }
    }

    /// Drops all pages.
    pub async fn clear(&self) {
        self.pages.invalidate_all();
        self.pages.run_pending_tasks().await;
    }

    /// Whether its capacity is not 0.
    pub(crate) fn keeps(&self) -> bool {
        self.pages.policy().max_capacity() != Some(0)
    }

    /// The bytes of a range, if they are cached.
    pub(crate) async fn get(&self, key: &Arc<str>, range: &Range<u64>) -> Option<Bytes> {
        let found = self.pages.get(&(key.clone(), range.start, range.end)).await;
        if found.is_some() {
            self.metrics.hits.inc();
        } else {
            self.metrics.misses.inc();
        }
        found
    }

    /// The bytes of a range. If they are not cached, `read` reads them, unless another read of the range is in progress.
    pub(crate) async fn get_or_read(
        &self,
        key: &Arc<str>,
        range: &Range<u64>,
        read: impl Future<Output = Result<Bytes, BucketError>>,
    ) -> Result<Bytes, BucketError> {
        let page = (key.clone(), range.start, range.end);
        let bytes = self.pages.try_get_with(page, read).await.map_err(|error| BucketError::clone(&error))?;
        self.metrics.bytes.set(i64::try_from(self.pages.weighted_size()).unwrap_or(i64::MAX));
        Ok(bytes)
    }

    /// Removes a range.
    pub(crate) fn forget(&self, key: &Arc<str>, range: &Range<u64>) {
        // The entry is removed when the future is first polled; waiting would only return its value.
        let page = (key.clone(), range.start, range.end);
        let _ = futures::FutureExt::now_or_never(self.pages.invalidate(&page));
    }
}
