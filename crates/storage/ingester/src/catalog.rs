//! The catalog, as retention and compaction change it.

use std::sync::Arc;

use cluster_state::{ClusterState, LifecycleChange, Replacement, wire};
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use meta::Leader;
use model::{BlockId, TenantId};
use runs::{Catalog, LeaderCatalog};
use transport::RpcError;

/// The catalog of the leader of meta.
pub(crate) struct OfLeader(pub(crate) Arc<Leader>);

impl Catalog for OfLeader {
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>> {
        self.0.leading().boxed()
    }

    fn replace(&self, replacement: Replacement) -> BoxFuture<'_, Result<(), RpcError>> {
        self.0.replace(wire::replacement_to_proto(&replacement)).map_ok(drop).boxed()
    }
}

impl LeaderCatalog for OfLeader {
    fn remove(&self, blocks: Vec<BlockId>) -> BoxFuture<'_, Result<(), RpcError>> {
        self.0.remove_blocks(blocks).boxed()
    }

    fn change_lifecycle(&self, change: LifecycleChange) -> BoxFuture<'_, Result<(), RpcError>> {
        self.0.change_lifecycle(wire::lifecycle_change_to_proto(&change)).map_ok(drop).boxed()
    }

    fn oldest_in_shards_ms(&self, state: &ClusterState, tenant: &TenantId) -> Option<i64> {
        self.0.oldest_in_shards_ms(state, tenant)
    }
}
