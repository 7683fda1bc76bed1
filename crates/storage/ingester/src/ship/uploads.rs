//! Uploads the blocks of one cut. Small ones share packs, so that the number of objects does not grow with that of tenants.

use std::collections::BTreeMap;

use block::BlockMeta;
use bucket::{Bucket, BucketError, PACK_BLOCKS, Uploaded, upload_block, upload_pack};
use bytes::Bytes;
use model::{BlockId, TenantId};

/// Blocks up to this size are packed: about 20,000 series of two hours.
const SMALL_BYTES: u64 = 8 << 20;
/// A pack is uploaded when it has this size.
const PACK_BYTES: u64 = 32 << 20;

pub(super) struct Uploads<'a> {
    bucket: &'a Bucket,
    may_pack: bool,
    /// The blocks for the next pack.
    small: Vec<(BlockMeta, Vec<Bytes>)>,
    uploaded: BTreeMap<BlockId, Uploaded>,
}

impl<'a> Uploads<'a> {
    /// `may_pack`: whether all processes of the cluster can read packs.
    pub(super) fn new(bucket: &'a Bucket, may_pack: bool) -> Self {
        Self { bucket, may_pack, small: Vec::new(), uploaded: BTreeMap::new() }
    }

    pub(super) async fn add(&mut self, meta: BlockMeta, parts: Vec<Bytes>) -> Result<(), BucketError> {
        let is_small = meta.summary.size_bytes <= SMALL_BYTES && meta.origin.tenant.as_str() != TenantId::DEFAULT;
        if !self.may_pack || !is_small {
            return self.upload_alone(&meta, &parts).await;
        }
        self.small.push((meta, parts));
        let bytes: u64 = self.small.iter().map(|(meta, _)| meta.summary.size_bytes).sum();
        if bytes >= PACK_BYTES || self.small.len() == PACK_BLOCKS {
            self.upload_small().await?;
        }
        Ok(())
    }

    /// Returns all blocks, once they are in the bucket.
    pub(super) async fn finish(mut self) -> Result<Vec<Uploaded>, BucketError> {
        self.upload_small().await?;
        Ok(self.uploaded.into_values().collect())
    }

    async fn upload_small(&mut self) -> Result<(), BucketError> {
        let small = std::mem::take(&mut self.small);
        if small.len() > 1 {
            let packed = upload_pack(self.bucket, &small).await?;
            self.uploaded.extend(packed.into_iter().map(|block| (block.meta.id, block)));
        }
        // The pack of an earlier leader with another binary may lack some of the blocks.
        for (meta, parts) in &small {
            self.upload_alone(meta, parts).await?;
        }
        Ok(())
    }

    /// Uploads a block as a file of its own, unless a pack has it.
    async fn upload_alone(&mut self, meta: &BlockMeta, parts: &[Bytes]) -> Result<(), BucketError> {
        if !self.uploaded.contains_key(&meta.id) {
            let block = upload_block(self.bucket, meta.id, &meta.origin, meta.summary, parts).await?;
            self.uploaded.insert(meta.id, block);
        }
        Ok(())
    }
}
