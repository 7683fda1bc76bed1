//! Finds files of interrupted uploads.

use std::collections::BTreeSet;
use std::time::Duration;

use bucket::{BlockKeys, Listed};
use cluster_state::ClusterState;
use model::BlockId;

/// How old a file is at least before it counts as abandoned: an upload takes minutes, and a compaction job at most 12 hours.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 3600);

/// Whether an object is too old to belong to an upload or a job that is still under way. `now_ms` is by the clock of the store.
pub(crate) fn is_abandoned(object: &Listed, now_ms: i64) -> bool {
    now_ms - object.modified_ms > ABANDONED_AFTER.as_millis() as i64
}

/// What is in the bucket, and not in the catalog.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Sweep {
    /// The keys of old files that belong to no block.
    pub(crate) abandoned: Vec<String>,
    /// The number of blocks that the catalog does not have. They may be of another cluster, or of one whose state was lost.
    pub(crate) unknown_blocks: usize,
}

impl Sweep {
    /// Compares the objects of all blocks, in order of their keys, with the catalog. `removed` blocks are deleted elsewhere.
    pub(crate) fn of(listed: &[Listed], state: &ClusterState, removed: &BTreeSet<BlockId>, now_ms: i64) -> Self {
        let mut sweep = Self::default();
        let files: BTreeSet<&str> = state.blocks.values().map(|block| &*block.key).collect();
        let folder_of = |object: &Listed| object.key.rsplit_once('/').map(|(folder, _)| folder.to_owned());
        for objects in listed.chunk_by(|a, b| folder_of(a) == folder_of(b)) {
            let folder = folder_of(&objects[0]).unwrap_or_default();
            let Some(id) = folder.rsplit('/').next().and_then(BlockId::parse) else { continue };
            if removed.contains(&id) {
                continue;
            }
            let is_block = objects.iter().any(|object| BlockKeys::is_meta(&object.key));
            if is_block && !objects.iter().any(|object| files.contains(&*object.key)) {
                sweep.unknown_blocks += 1;
                continue;
            }
            let belongs = |key: &str| BlockKeys::is_meta(key) || files.contains(key);
            let abandoned = objects.iter().filter(|object| is_abandoned(object, now_ms) && !belongs(&object.key));
            sweep.abandoned.extend(abandoned.map(|object| object.key.clone()));
        }
        sweep
    }
}
