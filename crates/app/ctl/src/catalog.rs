//! Compares the catalog with the blocks in the bucket, and repairs it.

use std::collections::BTreeSet;

use anyhow::Result;
use bucket::{BlockKeys, Bucket, Uploaded, list_blocks};
use cluster_state::{Block, CatalogMend, ClusterState};
use model::BlockId;
use runs::RemovedRecords;

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::output::{REPEAT, with_advice};
use crate::saved_runs::Objects;

/// How many blocks are sent to meta in one request, so that an entry of its log stays below a megabyte.
const BLOCKS_PER_PART: usize = 1000;

/// The catalog entry for a block.
pub fn entry_of(block: &Uploaded) -> (BlockId, Block) {
    let origin = &block.meta.origin;
    let summary = &block.meta.summary;
    let entry = Block {
        tenant: origin.tenant.clone(),
        shard: origin.shard,
        cut: origin.cut,
        range: summary.range,
        key: block.key.clone(),
        offset_bytes: block.offset_bytes,
        size_bytes: summary.size_bytes,
        hash: summary.hash,
        series_count: summary.series_count,
        sample_count: summary.sample_count,
        added_version: 0,
    };
    (block.meta.id, entry)
}

/// The differences between a catalog and the blocks in a bucket.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Difference {
    /// Blocks of the catalog whose files are missing.
    pub(crate) missing: Vec<(BlockId, Block)>,
    /// Blocks whose catalog entries differ, with the correct entries.
    pub(crate) changed: Vec<(BlockId, Block)>,
    /// Blocks of this cluster that the catalog lacks.
    pub(crate) unknown: Vec<(BlockId, Block)>,
    /// Blocks of other clusters that the catalog lacks.
    pub(crate) foreign: Vec<(BlockId, Block)>,
}

impl Difference {
    /// Compares a catalog with the blocks of a bucket that was listed afterwards. A block without a readable `meta.json` keeps
    /// its catalog entry as long as its file exists.
    pub(crate) fn of(state: &ClusterState, blocks: &[Uploaded], has_file: impl Fn(&Block) -> bool) -> Self {
        let mut difference = Self::default();
        for block in blocks {
            let (id, entry) = entry_of(block);
            match state.blocks.get(&id) {
                Some(known) if **known == Block { added_version: known.added_version, ..entry.clone() } => {}
                // A second upload of the block: one leader has put it into a pack, and another one has not.
                Some(known) if BlockKeys::pack_of(&known.key) != BlockKeys::pack_of(&entry.key) && has_file(known) => {}
                Some(_) => difference.changed.push((id, entry)),
                None if is_own(state, block.meta.origin.cluster_id) => difference.unknown.push((id, entry)),
                None => difference.foreign.push((id, entry)),
            }
        }
        let gone = state.blocks.iter().filter(|(_, block)| !has_file(block));
        difference.missing = gone.map(|(id, block)| (*id, Block::clone(block))).collect();
        // A missing block is not a changed one as well.
        let is_gone = |id: &BlockId| difference.missing.iter().any(|(gone, _)| gone == id);
        difference.changed.retain(|(id, _)| !is_gone(id));
        difference
    }
}

/// The blocks in a bucket, without those that retention has removed, and messages about those that can't be read.
pub(crate) async fn blocks_of(bucket: &Bucket) -> Result<(Vec<Uploaded>, Vec<String>)> {
    let mut blocks = Vec::new();
    let mut unread = Vec::new();
    let removed = retention::removed_blocks(bucket).await?;
    for block in list_blocks(bucket).await? {
        match block {
            Ok(block) if removed.contains(&block.meta.id) => {}
            Ok(block) if block.meta.id_fits_origin() => blocks.push(block),
            Ok(block) => {
                unread.push(format!("{}: its id does not match its origin {:?}", block.key, block.meta.origin))
            }
            Err(error) => unread.push(stdx::error_chain(&error)),
        }
    }
    Ok((blocks, unread))
}

/// Whether the objects that a cluster has written belong to that of `state`.
pub(crate) fn is_own(state: &ClusterState, cluster_id: u128) -> bool {
    cluster_id == state.cluster_id || state.runs.history.adopted_clusters.contains(&cluster_id)
}

/// All objects.
pub(crate) async fn objects_of(bucket: &Bucket) -> Result<Objects> {
    let listed = bucket.list("").await?;
    Ok(listed.into_iter().map(|object| (object.key, object.size_bytes)).collect())
}

/// Leaves out the blocks that the retention of some clusters has removed, and returns the keys of such files of runs. An undo lists them.
pub(crate) async fn drop_removed(
    bucket: &Bucket,
    state: &ClusterState,
    clusters: BTreeSet<u128>,
    blocks: &mut Vec<Uploaded>,
) -> Result<BTreeSet<String>> {
    let mut records = RemovedRecords::default();
    records.update_of(bucket, clusters).await?;
    let removed: BTreeSet<&BlockId> = records.iter().flat_map(|record| record.removed.blocks.keys()).collect();
    blocks.retain(|block| state.blocks.contains_key(&block.meta.id) || !removed.contains(&block.meta.id));
    Ok(records.iter().flat_map(|record| record.removed.manifest.files()).map(|file| file.key.clone()).collect())
}

/// Leaves out the blocks that the cluster has merged into runs, and is going to delete.
pub(crate) async fn drop_replaced(bucket: &Bucket, state: &ClusterState, blocks: &mut Vec<Uploaded>) -> Result<()> {
    let replaced = retention::replaced_blocks(bucket, state.cluster_id).await?;
    blocks.retain(|block| state.blocks.contains_key(&block.meta.id) || !replaced.contains(&block.meta.id));
    Ok(())
}

/// Sends a repair to meta in parts, with the removals in the last one. Each part can be repeated.
pub async fn repair_catalog(cluster: &Cluster, repair: CatalogMend) -> Result<()> {
    let CatalogMend { blocks, removed, adopted_before_ms } = repair;
    let send = |part: CatalogMend| async move {
        let sent = cluster.client.mend_catalog(&part, ORDER_LIMIT).await;
        sent.map(drop).map_err(|error| with_advice(failed("repair the catalog", &error), REPEAT))
    };
    for part in blocks.chunks(BLOCKS_PER_PART) {
        send(CatalogMend { blocks: part.to_vec(), ..CatalogMend::default() }).await?;
    }
    send(CatalogMend { blocks: Vec::new(), removed, adopted_before_ms }).await
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::Arc;

    use block::{BlockMeta, BlockOrigin, BlockSummary};
    use model::{ShardId, TenantId, TimeRange, Timestamp};

    use super::*;

    pub(crate) fn block(cluster_id: u128, cut: u64) -> Uploaded {
        let origin = BlockOrigin { cluster_id, tenant: TenantId::default(), shard: ShardId(1), cut };
        let range = TimeRange::new(Timestamp(0), Timestamp(10));
        let summary = BlockSummary { range, series_count: 1, sample_count: 2, chunk_count: 1, size_bytes: 3, hash: 4 };
        Uploaded {
            meta: BlockMeta::new(origin.block_id(10), origin, summary),
            key: format!("{cluster_id}/{cut}"),
            offset_bytes: 0,
        }
    }

    fn ids(blocks: &[(BlockId, Block)]) -> Vec<BlockId> {
        blocks.iter().map(|(id, _)| *id).collect()
    }

    #[test]
    fn the_catalog_is_compared_with_the_bucket() {
        let blocks = [block(7, 1), block(7, 2), block(7, 3), block(8, 1), block(8, 2)];
        let mut state = ClusterState { cluster_id: 7, ..ClusterState::default() };
        for of in [&blocks[0], &blocks[1], &blocks[4], &block(7, 9), &block(7, 8)] {
            let (id, entry) = entry_of(of);
            state.blocks.insert(id, Arc::new(entry));
        }
        let (id, mut changed) = entry_of(&blocks[1]);
        changed.size_bytes += 1;
        state.blocks.insert(id, Arc::new(changed));
        // The file of cut 8 exists, but its meta.json can't be read.
        let difference = Difference::of(&state, &blocks, |block| block.key != "7/9");
        assert_eq!(ids(&difference.missing), [block(7, 9).meta.id]);
        assert_eq!(ids(&difference.changed), [blocks[1].meta.id]);
        assert_eq!(ids(&difference.unknown), [blocks[2].meta.id]);
        assert_eq!(ids(&difference.foreign), [blocks[3].meta.id], "an adopted block is in the catalog");
    }
}
