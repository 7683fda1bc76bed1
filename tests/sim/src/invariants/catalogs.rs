//! A shard drops only data that are in the catalog, in the version that it reports to readers.

use std::collections::BTreeMap;

use model::BlockId;

use crate::cluster::Cluster;
use crate::simulation::Shared;

/// The catalog versions seen so far.
#[derive(Default)]
pub(super) struct Catalogs {
    version: u64,
    /// For each block, the last version seen without it.
    before: BTreeMap<BlockId, u64>,
}

impl Catalogs {
    pub(super) async fn look(&mut self, shared: &Shared, cluster: &Cluster) {
        let held = cluster.held().await;
        let state = shared.outsider.client.state();
        if state.version < self.version {
            return;
        }
        for id in state.blocks.keys() {
            self.before.entry(*id).or_insert(self.version);
        }
        self.version = state.version;
        for (machine, shard, (from_ms, version), shipped) in held {
            // A shard keeps a backlog from before that time until its cut is shipped.
            let gone = state.blocks.iter().filter(|(_, block)| {
                block.shard == shard
                    && block.cut <= shipped
                    && block.range.end().as_ms() <= from_ms
                    && !block.range.is_empty()
            });
            for (id, block) in gone {
                if version <= self.before[id] {
                    shared.violated(format!(
                        "n{machine} has nothing of shard {shard} before {from_ms}, and names version {version} of the catalog, \
                         which has no {}",
                        block.key
                    ));
                }
            }
        }
    }
}
