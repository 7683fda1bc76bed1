//! Records of what has left the catalog, and is still in the bucket.

use bucket::Bucket;
use cluster_state::wire::{id_from_proto, id_to_proto};
use model::{BlockId, TenantId};
use proto::runs as wire;

use crate::{DocumentError, RunKeys, RunsError, document};

/// What one change of the catalog replaces or removes.
///
/// It is written before the change, or the objects would stay if the process ended in between. So the change may have failed, and
/// only what the catalog does not have may be deleted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Removal {
    /// The tenant of all objects.
    pub tenant: TenantId,
    /// The blocks, with the keys of their files.
    pub blocks: Vec<(BlockId, String)>,
    /// The keys of manifests, and of files of runs.
    pub keys: Vec<String>,
}

impl Removal {
    /// The keys of a cluster's removals with their times in ms, oldest first.
    ///
    /// # Errors
    /// If the request fails.
    pub async fn list(bucket: &Bucket, cluster_id: u128) -> Result<Vec<(String, i64)>, RunsError> {
        let listed = bucket.list(&RunKeys(cluster_id).removals()).await?.into_iter();
        Ok(listed.filter_map(|object| RunKeys::parse_removal(&object.key).map(|at_ms| (object.key, at_ms))).collect())
    }

    /// Reads a removal.
    ///
    /// # Errors
    /// If the request fails, or the removal is damaged or missing.
    pub async fn read(bucket: &Bucket, key: &str) -> Result<Self, RunsError> {
        document::read(bucket, key, Self::decode).await
    }

    pub(crate) fn encode(&self) -> bytes::Bytes {
        let block = |(id, key): &(BlockId, String)| wire::RemovedBlock { id: id_to_proto(id.0), key: key.clone() };
        let blocks = self.blocks.iter().map(block).collect();
        let tenant = self.tenant.as_str().to_owned();
        document::encode(&wire::Removal { blocks, keys: self.keys.clone(), tenant })
    }

    /// Parses a document.
    ///
    /// # Errors
    /// What is wrong with it, for a person.
    pub fn decode(bytes: &[u8]) -> Result<Self, DocumentError> {
        let wire::Removal { blocks, keys, tenant } = document::decode(bytes)?;
        let blocks = blocks.into_iter().map(|block| id_from_proto(&block.id).map(|id| (BlockId(id), block.key)));
        let blocks = blocks.collect::<Result<_, _>>()?;
        Ok(Self { tenant: TenantId::new(&tenant).ok_or(DocumentError::Tenant)?, blocks, keys })
    }
}
