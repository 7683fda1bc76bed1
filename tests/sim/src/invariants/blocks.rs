//! Every block and run of the catalog is in the bucket, and the blocks of a shard do not overlap.

use std::collections::{BTreeMap, BTreeSet};

use model::{ShardId, TenantId, Timestamp};
use runs::Manifests;

use crate::simulation::Shared;
use crate::{Event, Plan};

pub(super) async fn check(shared: &Shared, plan: &Plan) {
    let state = shared.outsider.client.state();
    let listed = match shared.world.bucket.list("").await {
        Ok(listed) => listed.into_iter().map(|object| object.key).collect::<BTreeSet<String>>(),
        Err(error) => return shared.violated(format!("the bucket can't be listed: {error}")),
    };
    shared.world.coverage.add(Event::BlockShipped, state.blocks.len() as u64);
    shared.world.coverage.add(Event::RunsReplaced, state.runs.history.sequence);
    for reference in state.runs.manifests() {
        match Manifests::new(shared.world.bucket.clone()).load(reference).await {
            Ok(manifest) => manifest.files().filter(|file| !listed.contains(&file.key)).for_each(|file| {
                shared.violated(format!("a manifest has {}, but the bucket does not", file.key));
            }),
            Err(error) => shared.violated(format!("a manifest of the catalog can't be read: {error}")),
        }
    }
    let mut ends: BTreeMap<(ShardId, TenantId), Timestamp> = BTreeMap::new();
    let mut blocks: Vec<_> = state.blocks.values().collect();
    blocks.sort_by_key(|block| (block.shard, block.tenant.clone(), block.range.start()));
    for block in blocks {
        if !listed.contains(&block.key) {
            shared.violated(format!("the catalog has {}, but the bucket does not", block.key));
        }
        let last = ends.insert((block.shard, block.tenant.clone()), block.range.end());
        // The rows of scrapers and rulers may arrive after their cut. Of these, only the changing pages use the default tenant.
        let has_late_rows = block.tenant != TenantId::default() || plan.has_changing_pages;
        if !has_late_rows && last.is_some_and(|end| end > block.range.start()) {
            shared.violated(format!("{} begins at {:?}, before another ends", block.key, block.range.start()));
        }
    }
}
