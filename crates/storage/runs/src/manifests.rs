//! Loads manifests through a cache.

use std::sync::Arc;

use bucket::Bucket;
use cluster_state::{ClusterState, ManifestRef};
use futures::FutureExt;
use futures::future::{BoxFuture, try_join_all};
use model::{TenantId, TimeRange};
use moka::future::Cache;

use crate::{Manifest, Run, RunsError, document};

/// Enough for about 200,000 files of runs.
const CACHE_BYTES: u64 = 64 << 20;

/// Loads manifests, and keeps those that are used often. They never change. Clones share the cache.
#[derive(Clone, Debug)]
pub struct Manifests {
    bucket: Bucket,
    cache: Cache<String, Arc<Manifest>>,
}

impl Manifests {
    /// The manifests of a bucket.
    pub fn new(bucket: Bucket) -> Self {
        let weigher = |key: &String, manifest: &Arc<Manifest>| {
            u32::try_from(key.len() + manifest.memory_bytes()).unwrap_or(u32::MAX)
        };
        Self { bucket, cache: Cache::builder().max_capacity(CACHE_BYTES).weigher(weigher).build() }
    }

    /// Their bucket.
    pub fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    /// Loads a manifest. Concurrent calls share one request.
    ///
    /// # Errors
    /// If the request fails, or both copies are damaged.
    pub fn load<'a>(&'a self, reference: &'a ManifestRef) -> BoxFuture<'a, Result<Arc<Manifest>, RunsError>> {
        Box::pin(async move {
            // At times of the system's clock, the cache does maintenance, which wakes the calling task. The simulator needs the same
            // wake-ups in each run, so a hit causes none, and a miss always does.
            if let Some(Some(manifest)) = self.cache.get(&reference.key).now_or_never() {
                return Ok(manifest);
            }
            self.cache.run_pending_tasks().await;
            let read = async { document::read_any(&self.bucket, &reference.key, Manifest::decode).await.map(Arc::new) };
            let loaded = self.cache.try_get_with_by_ref(&reference.key, Box::pin(read)).await;
            self.cache.run_pending_tasks().await;
            loaded.map_err(|error| RunsError::clone(&error))
        })
    }

    /// The runs of a tenant that have samples in a range. Of two that overlap, the one whose samples are used comes first.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub async fn runs(
        &self,
        state: &ClusterState,
        tenant: &TenantId,
        range: TimeRange,
    ) -> Result<Vec<Arc<Run>>, RunsError> {
        let manifests = self.overlapping(state, tenant, range).await?;
        let runs = manifests.iter().flat_map(|manifest| &manifest.runs);
        Ok(runs.filter(|run| run.range().overlaps(range)).cloned().collect())
    }

    /// The manifests of a tenant that may have samples in a range, oldest first.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub async fn overlapping(
        &self,
        state: &ClusterState,
        tenant: &TenantId,
        range: TimeRange,
    ) -> Result<Vec<Arc<Manifest>>, RunsError> {
        let loads: Vec<_> = state.runs.overlapping(tenant, range).map(|reference| self.load(reference)).collect();
        try_join_all(loads).await
    }

    /// Writes a new manifest.
    pub(crate) fn write<'a>(&'a self, key: &'a str, manifest: Manifest) -> BoxFuture<'a, Result<(), RunsError>> {
        Box::pin(async move {
            document::write_both(&self.bucket, key, manifest.encode()).await?;
            self.cache.insert(key.to_owned(), Arc::new(manifest)).await;
            self.cache.run_pending_tasks().await;
            Ok(())
        })
    }
}
