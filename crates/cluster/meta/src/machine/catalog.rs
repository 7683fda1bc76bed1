//! The commands that change the catalog.

use std::sync::Arc;

use cluster_state::{Block, Change, NO_SHARD, PROTECTED_HISTORY, RUNS, how_to_raise, wire};
use model::{BlockId, ShardId};
use proto::meta;

use super::{Decision, MetaMachine};
use crate::refusal::Refusal;

impl MetaMachine {
    /// Each cut is added once and in order. A shard leader that retries after a crash gets the same answer again.
    pub(super) fn add_blocks(&mut self, request: meta::AddBlocksRequest) -> Decision {
        let shard = ShardId(request.shard);
        match self.shipped.get(&shard) {
            Some(_) if stdx::bug_injected("list blocks without a condition") => {}
            Some((last, _)) if request.cut <= *last => return Ok((Vec::new(), None)),
            Some((last, _)) if request.cut != last + 1 => {
                return Err(Refusal::CutOutOfOrder { shard, cut: request.cut, expected: last + 1 });
            }
            // The first cut since the shard was created or recovered: see `place`.
            _ => {}
        }
        let mut changes = Vec::new();
        for message in &request.blocks {
            let (id, block) = wire::block_from_proto(message)?;
            if block.shard != shard || block.cut != request.cut {
                return Err(Refusal::BlockOfOtherCut { block: id, shard, cut: request.cut });
            }
            changes.push(Change::Block(id, Arc::new(Block { added_version: self.added_version(), ..block })));
        }
        // An empty cut has a version, too: the shard waits for the version that includes the cut.
        self.shipped.insert(shard, (request.cut, self.state.version + u64::from(!changes.is_empty())));
        Ok((changes, None))
    }

    /// Makes the catalog match the bucket. The record of shipped cuts belongs to the shards and does not change.
    pub(super) fn mend_catalog(&self, request: &meta::MendCatalogRequest) -> Decision {
        let mut changes = Vec::new();
        for message in &request.blocks {
            let (id, block) = wire::block_from_proto(message)?;
            let known = self.state.blocks.get(&id);
            // Blocks of shards that a repair finds in the bucket keep their order by shard and cut.
            let new_version = if block.shard == NO_SHARD { self.added_version() } else { 0 };
            let block = Block { added_version: known.map_or(new_version, |known| known.added_version), ..block };
            if known.is_none_or(|known| **known != block) {
                changes.push(Change::Block(id, Arc::new(block)));
            }
        }
        for id in &request.removed {
            let id = BlockId(wire::id_from_proto(id)?);
            changes.extend(self.state.blocks.contains_key(&id).then_some(Change::RemovedBlock(id)));
        }
        let later = |before: &i64| self.state.adopted_before_ms.is_none_or(|known| known < *before);
        changes.extend(request.adopted_before_ms.filter(later).map(Change::Adopted));
        Ok((changes, None))
    }

    /// Makes queries read all that a recovered shard has shipped from the catalog: the shard may not hold it.
    pub(super) fn read_shipped_from_catalog(&self, shard: ShardId) -> Option<Change> {
        let until_ms = self.state.shipped_until_ms(shard).filter(|_| self.state.feature_level >= PROTECTED_HISTORY)?;
        (Some(until_ms) > self.state.adopted_before_ms).then_some(Change::Adopted(until_ms))
    }

    /// The version for a block that this command adds. Snapshots of earlier levels have none.
    fn added_version(&self) -> u64 {
        if self.state.feature_level >= RUNS { self.state.version + 1 } else { 0 }
    }

    /// Replaces blocks and manifests, if all of them are as the command expects.
    pub(super) fn replace(&self, request: meta::ReplaceRequest) -> Decision {
        if self.state.feature_level < RUNS {
            return Err(Refusal::FeatureLevel { advice: how_to_raise(&self.state, RUNS) });
        }
        let replacement = wire::replacement_from_proto(request)?;
        let mut changes = Vec::new();
        let mut history = (*self.state.runs.history).clone();
        let mut merged_until = Vec::new();
        for id in replacement.merged_blocks {
            let block = self.state.blocks.get(&id).ok_or(Refusal::UnknownBlock(id))?;
            merged_until.extend((block.shard != NO_SHARD).then(|| (block.shard, block.range.end().as_ms())));
            changes.push(Change::RemovedBlock(id));
        }
        for change in replacement.manifests {
            let current = self.state.runs.manifest(&change.tenant, change.period).map(|manifest| &manifest.key);
            if current != change.expected_key.as_ref() {
                return Err(Refusal::ManifestChanged(change.tenant));
            }
            changes.push(match change.new {
                Some(manifest) => Change::Manifest(Arc::new(manifest)),
                None => Change::RemovedManifest(change.tenant, change.period),
            });
        }
        if let Some(adopted) = replacement.adopted {
            history.sequence = history.sequence.max(adopted.sequence);
            history.adopted_clusters.extend(adopted.adopted_clusters);
            merged_until.extend(adopted.merged_until_ms);
        }
        for (shard, until_ms) in merged_until {
            let known_ms = history.merged_until_ms.entry(shard).or_insert(until_ms);
            *known_ms = until_ms.max(*known_ms);
        }
        history.sequence += 1;
        changes.push(Change::RunHistory(Arc::new(history)));
        Ok((changes, None))
    }
}
