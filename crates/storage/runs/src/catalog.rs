//! The catalog, as the leader of meta and its clients read and change it.

use std::time::Duration;

use cluster_state::{Client, ClusterState, LifecycleChange, Replacement};
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use model::{BlockId, TenantId};
use stdx::Clock;
use transport::RpcError;

/// The timeout of a client's request to meta: longer than an election takes.
const REQUEST_LIMIT: Duration = Duration::from_secs(15);

/// The catalog of blocks and runs.
pub trait Catalog: Send + Sync {
    /// The newest state, and the time in ms. `None` if this node is not the leader of meta, or does not know the time; for a client,
    /// if no leader answers.
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>>;

    /// Replaces blocks and manifests. It is rejected if they are not as expected.
    fn replace(&self, replacement: Replacement) -> BoxFuture<'_, Result<(), RpcError>>;
}

/// What only the leader of meta does with the catalog.
pub trait LeaderCatalog: Catalog {
    /// Removes blocks from the catalog.
    fn remove(&self, blocks: Vec<BlockId>) -> BoxFuture<'_, Result<(), RpcError>>;

    /// Begins or completes deletions.
    fn change_lifecycle(&self, change: LifecycleChange) -> BoxFuture<'_, Result<(), RpcError>>;

    /// The time in ms before which no shard has a sample of a tenant; `None` if that is not known.
    fn oldest_in_shards_ms(&self, state: &ClusterState, tenant: &TenantId) -> Option<i64>;
}

/// The catalog of a client that follows it.
#[derive(Clone)]
pub struct ThroughClient(pub Client, pub Clock);

impl Catalog for ThroughClient {
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>> {
        async { Some((ClusterState::clone(&*self.0.newest_state(REQUEST_LIMIT).await.ok()?), self.1.wall_ms())) }
            .boxed()
    }

    fn replace(&self, replacement: Replacement) -> BoxFuture<'_, Result<(), RpcError>> {
        async move { self.0.replace(&replacement, REQUEST_LIMIT).map_ok(drop).await }.boxed()
    }
}
