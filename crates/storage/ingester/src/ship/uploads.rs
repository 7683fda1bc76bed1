//! Uploads the blocks of one cut. Small ones share packs, so that the number of objects does not grow with that of tenants.

use std::collections::BTreeMap;

use block::{BlockMeta, BlockOrigin, BlockSummary};
use bucket::{Bucket, BucketError, PACK_BLOCKS, Uploaded, upload_block, upload_pack};
use bytes::Bytes;
use cluster_state::Catalog;
use model::{BlockId, TenantId, Timestamp};

use super::build::BuiltBlock;

/// Blocks up to this size are packed: about 20,000 series of two hours.
const SMALL_BYTES: u64 = 8 << 20;
/// A pack is uploaded when it has this size.
const PACK_BYTES: u64 = 32 << 20;
/// If a cut has several blocks of a tenant, the times in their ids are this far apart. The ids between them stay free for
/// [`Uploads::upload_alone`], which takes the previous millisecond if a recovered shard repeats the number of a cut.
const ID_SPACING_MS: i64 = 100;

pub(super) struct Uploads<'a> {
    bucket: &'a Bucket,
    catalog: &'a Catalog,
    /// The blocks for the next pack.
    small: Vec<(BlockMeta, Vec<Bytes>)>,
    uploaded: BTreeMap<BlockId, Uploaded>,
}

impl<'a> Uploads<'a> {
    pub(super) fn new(bucket: &'a Bucket, catalog: &'a Catalog) -> Self {
        Self { bucket, catalog, small: Vec::new(), uploaded: BTreeMap::new() }
    }

    /// Adds the blocks of one tenant.
    pub(super) async fn add_all(
        &mut self,
        origin: &BlockOrigin,
        cut_end: Timestamp,
        blocks: Vec<BuiltBlock>,
    ) -> Result<(), BucketError> {
        for (number, BuiltBlock { parts, summary }) in (0..).zip(blocks) {
            let id = origin.block_id(cut_end.as_ms() - number * ID_SPACING_MS);
            self.add(BlockMeta::new(id, origin.clone(), summary), parts).await?;
        }
        Ok(())
    }

    async fn add(&mut self, meta: BlockMeta, parts: Vec<Bytes>) -> Result<(), BucketError> {
        let is_small = meta.summary.size_bytes <= SMALL_BYTES && meta.origin.tenant.as_str() != TenantId::DEFAULT;
        if !is_small || self.is_taken(&meta) {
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
    ///
    /// A recovered shard repeats the numbers of the cuts that it has forgotten, with other samples. If the id of the block is taken
    /// by such a cut, the block gets that of a cut that ends a millisecond earlier, so that both are kept.
    async fn upload_alone(&mut self, meta: &BlockMeta, parts: &[Bytes]) -> Result<(), BucketError> {
        let mut meta = meta.clone();
        loop {
            let first = match self.uploaded.remove(&meta.id) {
                Some(packed) => Some(packed),
                None if self.is_taken(&meta) => None,
                None => Some(upload_block(self.bucket, meta.id, &meta.origin, meta.summary, parts).await?),
            };
            if let Some(first) = first.filter(|first| have_same_samples(&first.meta.summary, &meta.summary)) {
                self.uploaded.insert(meta.id, first);
                return Ok(());
            }
            meta.id = meta.origin.block_id(meta.cut_end_ms() - 1);
        }
    }

    /// Whether the catalog has a block with this id and other samples.
    fn is_taken(&self, meta: &BlockMeta) -> bool {
        self.catalog.get(&meta.id).is_some_and(|it| {
            let BlockSummary { range, series_count, sample_count, .. } = meta.summary;
            it.range != range || it.series_count != series_count || it.sample_count != sample_count
        })
    }
}

/// Hashes can't tell: two releases may encode the same samples differently.
fn have_same_samples(a: &BlockSummary, b: &BlockSummary) -> bool {
    a.range == b.range && a.series_count == b.series_count && a.sample_count == b.sample_count
}

#[cfg(test)]
mod tests {
    use bucket::BucketConfig;
    use model::{ShardId, TimeRange};
    use stdx::{Clock, Rng};
    use telemetry::Registry;

    use super::*;

    /// Ships the same cut of some tenants, with one byte for each sample.
    async fn ship(bucket: &Bucket, tenants: &[&str], samples: &'static str) -> Vec<Uploaded> {
        let catalog = Catalog::default();
        let mut uploads = Uploads::new(bucket, &catalog);
        for tenant in tenants {
            let origin =
                BlockOrigin { cluster_id: 7, tenant: TenantId::new(tenant).unwrap(), shard: ShardId(1), cut: 3 };
            let summary = BlockSummary {
                range: TimeRange::new(Timestamp(0), Timestamp(10)),
                series_count: 1,
                sample_count: samples.len() as u64,
                chunk_count: 1,
                size_bytes: samples.len() as u64,
                hash: simd::xxhash::xxh3_128(samples.as_bytes()),
            };
            uploads.add(BlockMeta::new(origin.block_id(1000), origin, summary), vec![samples.into()]).await.unwrap();
        }
        uploads.finish().await.unwrap()
    }

    #[tokio::test]
    async fn a_cut_whose_number_is_used_again_with_other_samples_gets_blocks_of_its_own() {
        for tenants in [&["a"][..], &["a", "b"]] {
            let config = BucketConfig::new("memory://");
            let bucket = Bucket::open(config, Clock::system(), &Rng::from_seed(1), &Registry::new()).unwrap();
            let first = ship(&bucket, tenants, "old").await;
            let second = ship(&bucket, tenants, "later").await;
            assert_eq!(second.len(), tenants.len());
            for block in &second {
                assert!(block.meta.id_fits_origin() && first.iter().all(|it| it.meta.id != block.meta.id));
                assert_eq!(bucket.read(&block.key, 100).await.unwrap(), "later");
            }
            assert_eq!(ship(&bucket, tenants, "later").await, second, "the next leader finds the same blocks");
        }
    }
}
