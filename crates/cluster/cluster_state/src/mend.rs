//! A repair of the catalog, as a request.

use model::BlockId;
use proto::meta;

use crate::state::Block;
use crate::wire;

/// Blocks to add to the catalog and to remove from it. A large repair is sent in parts, each of them a separate change.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CatalogMend {
    /// Blocks to add. They replace those with the same ids.
    pub blocks: Vec<(BlockId, Block)>,
    /// Blocks to remove.
    pub removed: Vec<BlockId>,
    /// Raises [`ClusterState::adopted_before_ms`](crate::ClusterState::adopted_before_ms).
    pub adopted_before_ms: Option<i64>,
}

impl CatalogMend {
    /// The request to meta.
    pub fn to_proto(&self) -> meta::MendCatalogRequest {
        meta::MendCatalogRequest {
            blocks: self.blocks.iter().map(|(id, block)| wire::block_to_proto(*id, block)).collect(),
            removed: self.removed.iter().map(|id| wire::id_to_proto(id.0)).collect(),
            adopted_before_ms: self.adopted_before_ms,
        }
    }
}
