//! The catalog of blocks.

use std::ops::Deref;
use std::sync::Arc;

use imbl::OrdMap;
use model::{BlockId, TenantId, TimeRange};

use crate::state::Block;

/// All blocks by id, with an index by tenant and time. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Catalog {
    blocks: OrdMap<BlockId, Arc<Block>>,
    /// The blocks of each tenant and class of length, by their start.
    index: OrdMap<(TenantId, LengthClass), ByStart>,
    size_bytes: u64,
}

type ByStart = OrdMap<(i64, BlockId), Arc<Block>>;

/// A block is shorter than two to the power of its class, in ms. One late sample can stretch a block over weeks, and must not make
/// every search begin that much earlier.
type LengthClass = u32;

impl Catalog {
    /// Adds or replaces a block.
    pub fn insert(&mut self, id: BlockId, block: Arc<Block>) {
        self.remove(&id);
        self.size_bytes = self.size_bytes.wrapping_add(block.size_bytes);
        self.index.entry(class_of(&block)).or_default().insert((block.range.start().as_ms(), id), block.clone());
        self.blocks.insert(id, block);
    }

    /// Removes a block, if it is there.
    pub fn remove(&mut self, id: &BlockId) {
        let Some(block) = self.blocks.remove(id) else { return };
        self.size_bytes = self.size_bytes.wrapping_sub(block.size_bytes);
        let class = class_of(&block);
        let Some(blocks) = self.index.get_mut(&class) else { return };
        blocks.remove(&(block.range.start().as_ms(), *id));
        if blocks.is_empty() {
            self.index.remove(&class);
        }
    }

    /// The size of all blocks.
    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// The blocks of a tenant that have samples in a range, in no particular order. Takes about as long as there are such blocks.
    pub fn overlapping(&self, tenant: &TenantId, range: TimeRange) -> impl Iterator<Item = (BlockId, &Arc<Block>)> {
        let classes = self.index.range((tenant.clone(), 0)..=(tenant.clone(), LengthClass::MAX));
        let candidates = classes.flat_map(move |((_, class), blocks)| {
            let earliest_ms =
                range.start().as_ms().saturating_sub_unsigned(1u64.checked_shl(*class).unwrap_or(u64::MAX));
            let later = blocks.range((earliest_ms, BlockId(0))..);
            later.take_while(move |((start_ms, _), _)| *start_ms < range.end().as_ms())
        });
        candidates.filter(move |(_, block)| block.range.overlaps(range)).map(|((_, id), block)| (*id, block))
    }
}

fn class_of(block: &Block) -> (TenantId, LengthClass) {
    let length_ms = block.range.end().as_ms().abs_diff(block.range.start().as_ms());
    (block.tenant.clone(), u64::BITS - length_ms.leading_zeros())
}

impl Deref for Catalog {
    type Target = OrdMap<BlockId, Arc<Block>>;

    fn deref(&self) -> &Self::Target {
        &self.blocks
    }
}

impl Extend<(BlockId, Arc<Block>)> for Catalog {
    fn extend<I: IntoIterator<Item = (BlockId, Arc<Block>)>>(&mut self, blocks: I) {
        blocks.into_iter().for_each(|(id, block)| self.insert(id, block));
    }
}

impl FromIterator<(BlockId, Arc<Block>)> for Catalog {
    fn from_iter<I: IntoIterator<Item = (BlockId, Arc<Block>)>>(blocks: I) -> Self {
        let mut catalog = Self::default();
        catalog.extend(blocks);
        catalog
    }
}

#[cfg(test)]
mod tests {
    use model::{ShardId, Timestamp};
    use stdx::Rng;

    use super::*;

    #[test]
    fn the_index_finds_what_a_scan_finds() {
        let rng = Rng::from_seed(1);
        let mut catalog = Catalog::default();
        let tenant = || TenantId::new(["a", "b"][rng.below(2) as usize]).unwrap();
        let range = || {
            let start_ms = rng.below(2000) as i64 - 1000;
            let range =
                TimeRange::new(Timestamp(start_ms), Timestamp(start_ms + 1 + rng.below(1 << rng.below(12)) as i64));
            if rng.below(50) == 0 { TimeRange::ALL } else { range }
        };
        for _ in 0..2000 {
            let block = Block {
                tenant: tenant(),
                shard: ShardId(1),
                cut: 1,
                range: range(),
                key: String::new(),
                offset_bytes: 0,
                size_bytes: rng.below(100),
                hash: 0,
                series_count: 0,
                sample_count: 0,
                added_version: 0,
            };
            catalog.insert(BlockId(rng.below(200).into()), Arc::new(block));
            catalog.remove(&BlockId(rng.below(400).into()));
            let tenant = tenant();
            let range = range();
            let mut found: Vec<BlockId> = catalog.overlapping(&tenant, range).map(|(id, _)| id).collect();
            found.sort_unstable();
            let scanned = catalog.iter().filter(|(_, block)| block.tenant == tenant && block.range.overlaps(range));
            assert_eq!(found, scanned.map(|(id, _)| *id).collect::<Vec<_>>());
        }
        assert_eq!(catalog.size_bytes(), catalog.values().map(|block| block.size_bytes).sum::<u64>());
        (0..200).for_each(|id| catalog.remove(&BlockId(id)));
        assert_eq!(catalog, Catalog::default());
    }
}
