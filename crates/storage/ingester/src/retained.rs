//! The catalog, as retention changes it.

use std::sync::Arc;

use cluster_state::ClusterState;
use futures::FutureExt;
use futures::future::BoxFuture;
use meta::Leader;
use model::BlockId;
use retention::Catalog;

/// The catalog of the leader of meta.
pub(crate) struct RetainedCatalog(pub(crate) Arc<Leader>);

impl Catalog for RetainedCatalog {
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>> {
        self.0.leading().boxed()
    }

    fn remove(&self, blocks: Vec<BlockId>) -> BoxFuture<'_, Result<(), String>> {
        async move { self.0.remove_blocks(blocks).await.map_err(|error| error.to_string()) }.boxed()
    }
}
