//! Every block and run of the catalog is in the bucket.

use std::collections::BTreeSet;

use runs::Manifests;

use crate::Event;
use crate::simulation::Shared;

pub(super) async fn check(shared: &Shared) {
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
    for block in state.blocks.values().filter(|block| !listed.contains(&block.key)) {
        shared.violated(format!("the catalog has {}, but the bucket does not", block.key));
    }
}
