//! The cluster that gets the samples.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, day_range, period_of};
use compactor::Destination;
use model::{TenantId, TimeRange};
use querier::Querier;
use read_back::ReadBack;
use runs::Manifest;
use series::{Consistency, QueryError};
use stdx::{Clock, CpuPool};

use crate::ImportError;
use crate::error::failed;

/// How long the shards may be unavailable, as they are after a start and during an election.
const SHARDS_LIMIT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The cluster that gets the samples.
pub struct Target {
    /// Adds them.
    pub destination: Destination,
    /// Reads them back. It must have the same client.
    pub querier: Querier,
    /// The clock.
    pub clock: Clock,
}

/// A day of a tenant, as of one state of the cluster.
pub(crate) struct DayState {
    pub(crate) day: i64,
    pub(crate) tenant: TenantId,
    pub(crate) state: Arc<ClusterState>,
    /// That of its period.
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) now_ms: i64,
}

impl Target {
    /// What queries return of a tenant after all changes that are made so far. Waits until its shards answer.
    ///
    /// # Errors
    /// If meta or a shard does not answer.
    pub async fn read_back(&self, tenant: &TenantId, cpu: &CpuPool) -> Result<ReadBack, ImportError> {
        self.shipped_before_ms(tenant).await?;
        let state = self.destination.state().await.map_err(failed("ask the cluster"))?;
        let storage = self.querier.storage(tenant, Consistency::Strong);
        Ok(ReadBack::new(storage, &state, tenant, self.clock.wall_ms(), cpu.clone()))
    }

    /// Whether the cluster has completed a deletion of series. It keeps no list of these.
    ///
    /// # Errors
    /// If meta does not answer.
    pub async fn has_deleted(&self) -> Result<bool, ImportError> {
        Ok(self.destination.state().await.map_err(failed("ask the cluster"))?.lifecycle.last_completed != 0)
    }

    /// The text of a failure if a tenant has more than the retention by size keeps.
    ///
    /// # Errors
    /// If meta does not answer.
    pub async fn exceeded_size(&self, tenant: &TenantId) -> Result<Option<String>, ImportError> {
        let state = self.destination.state().await.map_err(failed("ask the cluster"))?;
        let blocks = state.blocks.overlapping(tenant, TimeRange::ALL).map(|(_, block)| block.size_bytes);
        let runs = state.runs.overlapping(tenant, TimeRange::ALL).map(|manifest| manifest.size_bytes);
        let size_bytes: u64 = blocks.chain(runs).sum();
        let limit = state.lifecycle.limits().and_then(|limits| limits.size);
        Ok(limit.filter(|limit| size_bytes > limit.bytes()).map(|limit| {
            format!(
                "tenant {tenant}: its samples exceed the retention by size of {}, which removes the oldest at once. Raise that \
                 limit, and run the command again",
                limit.rounded()
            )
        }))
    }

    pub(crate) async fn day(&self, tenant: &TenantId, day: i64) -> Result<DayState, ImportError> {
        let state = self.destination.state().await.map_err(failed("ask the cluster"))?;
        let manifest = match state.runs.manifest(tenant, period_of(day_range(day).start())) {
            Some(reference) => self.querier.manifests().load(reference).await.map_err(failed("read a manifest"))?,
            None => Arc::default(),
        };
        Ok(DayState { day, tenant: tenant.clone(), state, manifest, now_ms: self.clock.wall_ms() })
    }

    /// The time before which no shard has a sample of a tenant.
    pub(crate) async fn shipped_before_ms(&self, tenant: &TenantId) -> Result<i64, ImportError> {
        let end = self.clock.now() + SHARDS_LIMIT;
        loop {
            match self.querier.storage(tenant, Consistency::Strong).history(None).await {
                Ok(history) => return Ok(history.map_or(i64::MIN, |history| history.end().time_ms)),
                Err(QueryError::Unavailable(_)) if self.clock.now() < end => self.clock.sleep(POLL_INTERVAL).await,
                Err(error) => return Err(failed("ask the shards")(error)),
            }
        }
    }
}
