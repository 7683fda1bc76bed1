//! The catalog, as retention and compaction change it.

use std::sync::Arc;

use cluster_state::{ClusterState, Replacement, wire};
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use meta::Leader;
use model::BlockId;
use runs::Catalog;
use transport::RpcError;

/// The catalog of the leader of meta.
pub(crate) struct LeaderCatalog(pub(crate) Arc<Leader>);

impl Catalog for LeaderCatalog {
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>> {
        self.0.leading().boxed()
    }

    fn remove(&self, blocks: Vec<BlockId>) -> BoxFuture<'_, Result<(), RpcError>> {
        self.0.remove_blocks(blocks).boxed()
    }

    fn replace(&self, replacement: Replacement) -> BoxFuture<'_, Result<(), RpcError>> {
        self.0.replace(wire::replacement_to_proto(&replacement)).map_ok(drop).boxed()
    }
}
