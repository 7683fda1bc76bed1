//! The catalog, as the leader of meta reads and changes it.

use cluster_state::{ClusterState, Replacement};
use futures::future::BoxFuture;
use model::BlockId;
use transport::RpcError;

/// The catalog of blocks and runs.
pub trait Catalog: Send + Sync {
    /// The newest state, and the cluster's time in ms. `None` if this node is not the leader of meta, or does not know the time.
    fn leading(&self) -> BoxFuture<'_, Option<(ClusterState, i64)>>;

    /// Removes blocks from the catalog.
    fn remove(&self, blocks: Vec<BlockId>) -> BoxFuture<'_, Result<(), RpcError>>;

    /// Replaces blocks and manifests. It is rejected if they are not as expected.
    fn replace(&self, replacement: Replacement) -> BoxFuture<'_, Result<(), RpcError>>;
}
