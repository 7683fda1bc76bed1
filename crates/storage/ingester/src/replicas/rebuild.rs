//! Rebuilds replicas whose data on this node may be damaged.
//!
//! Meta marks the replica in the map and removes the node from the shard. The node removes its data, reports that, and is then
//! added again like any new replica, which receives all data from the others.

use model::ShardId;
use ring::{Shard, ShardMap};

use super::Replicas;

impl Replicas {
    /// The shards that will be rebuilt on this node, and whose old data are removed.
    pub(crate) fn dropped(&self) -> Vec<ShardId> {
        self.dropped.lock().iter().copied().collect()
    }

    fn is_to_drop(&self, shard: &Shard) -> bool {
        shard.rebuilding.contains(&self.node()) && !self.is_here(shard)
    }

    /// Removes this node's data of the shards that it has to rebuild. An open replica is closed first, like all that are not
    /// assigned.
    pub(super) async fn drop_rebuilt(&self, map: &ShardMap) {
        let is_to_drop = |map: &ShardMap, id: ShardId| map.shards.get(&id).is_some_and(|shard| self.is_to_drop(shard));
        self.dropped.lock().retain(|id| is_to_drop(map, *id));
        for id in map.shards.keys().copied().filter(|id| is_to_drop(map, *id)) {
            let is_done = self.dropped.lock().contains(&id);
            if is_done || self.get(id).is_some() || !self.is_confirmed(id, |newest| is_to_drop(newest, id)).await {
                continue;
            }
            match self.remove(id).await {
                Ok(()) => {
                    tracing::info!(shard = %id, "removed the data of replica, to rebuild it");
                    self.dropped.lock().insert(id);
                }
                Err(error) => tracing::error!(shard = %id, %error, "can't remove the data of replica"),
            }
        }
    }
}
