//! Stops replicas, and removes their data from this node's disk.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use consensus::SnapshotFolder;
use model::{NodeId, ShardId};
use raftlog::remove_group;
use ring::ShardMap;
use transport::RpcError;

use crate::replica::Replica;
use crate::replicas::Replicas;

/// The timeout for the newest map from the leader of meta.
const ASK_LIMIT: Duration = Duration::from_secs(2);

/// The logs and the snapshots of the replicas on this node.
pub(super) struct ReplicaStore {
    pub(super) replicas: Arc<Replicas>,
    /// The directory of all snapshots, with a subdirectory for each shard.
    pub(super) folder: PathBuf,
}

impl ReplicaStore {
    /// Whether `holds` is true for the current map of meta's leader.
    ///
    /// A replica that is added back without its data would break the guarantees of its shard. So nothing is removed because of
    /// a map that may be stale.
    pub(super) async fn is_confirmed(&self, id: ShardId, holds: impl Fn(&ShardMap) -> bool) -> bool {
        match self.replicas.client().newest_shard_map(ASK_LIMIT).await {
            Ok(newest) => holds(&newest),
            Err(error) => {
                tracing::debug!(shard = %id, %error, "can't confirm the shard map with meta");
                false
            }
        }
    }

    /// The initial voters of a shard that is empty on this node, from the newest map. By a stale map, a shard that has moved to
    /// other nodes could be initialized a second time, without its data.
    pub(super) async fn initial_voters(&self, id: ShardId) -> Result<Vec<NodeId>, RpcError> {
        let newest = self.replicas.client().newest_shard_map(ASK_LIMIT).await?;
        Ok(newest.shards.get(&id).map(|shard| shard.initial_voters.clone()).unwrap_or_default())
    }

    /// Closes and removes a replica that the map has removed from this node: its data are on the shard's other replicas.
    pub(super) async fn close(&self, replica: Arc<Replica>) {
        let id = replica.shard;
        let removed = match self.detach(&replica).await {
            Ok(()) => self.remove(id).await,
            failed => failed,
        };
        match removed {
            Ok(()) => tracing::info!(shard = %id, "replica removed"),
            Err(error) => tracing::error!(shard = %id, %error, "can't remove the files of replica"),
        }
    }

    /// Stops a replica and unregisters it; the next check opens it again if it is assigned. Returns when its last write has
    /// finished.
    pub(super) async fn detach(&self, replica: &Replica) -> io::Result<()> {
        self.replicas.unregister(replica.shard);
        self.replicas.groups().remove(replica.shard);
        replica.stop().await;
        replica.group.released().await
    }

    /// Removes the data of a closed replica from disk, except for the vote that its other replicas depend on.
    pub(super) async fn remove(&self, id: ShardId) -> io::Result<()> {
        remove_group(&*self.replicas.group_env().log, id.0).await?;
        let disk = self.replicas.group_env().disk.clone();
        let folder = SnapshotFolder::new(disk, self.folder.join(id.to_string()));
        self.replicas.group_env().saving.run(move || folder.remove()).await?;
        self.replicas.damage().forget(id);
        Ok(())
    }

    /// The shards that have data on disk.
    pub(super) async fn stored(&self, map: &ShardMap) -> io::Result<BTreeSet<ShardId>> {
        let disk = self.replicas.group_env().disk.clone();
        let log = self.replicas.group_env().log.clone();
        let folder = self.folder.clone();
        // A shard may have been removed while this node was down.
        let last = map.shards.keys().next_back().map_or(0, |id| id.0).max(map.scaling.last_removed);
        let shards: Vec<ShardId> = (1..=last).map(ShardId).collect();
        let look = move || {
            let folders: BTreeSet<String> = disk.entries(&folder)?.into_iter().map(|entry| entry.name).collect();
            let mut stored = BTreeSet::new();
            for id in shards {
                let state = log.state(id.0)?;
                if state.entries.is_some() || state.purged.is_some() || folders.contains(&id.to_string()) {
                    stored.insert(id);
                }
            }
            Ok(stored)
        };
        self.replicas.group_env().saving.run(look).await
    }

    /// Removes the data of replicas that moved to other nodes while this one was down.
    pub(super) async fn remove_leftovers(&self, map: &ShardMap, stored: Option<&mut BTreeSet<ShardId>>) {
        let Some(stored) = stored else { return };
        // `close_unwanted` removes the open replicas.
        stored.retain(|id| self.replicas.get(*id).is_none());
        let is_wanted =
            |map: &ShardMap, id: ShardId| map.shards.get(&id).is_some_and(|shard| self.replicas.is_here(shard));
        for id in stored.clone().into_iter().filter(|id| !is_wanted(map, *id)) {
            if !self.is_confirmed(id, |newest| !is_wanted(newest, id)).await {
                continue;
            }
            match self.remove(id).await {
                Ok(()) => {
                    tracing::info!(shard = %id, "removed the files of a replica that moved while this node was down");
                    stored.remove(&id);
                }
                Err(error) => tracing::error!(shard = %id, %error, "can't remove the files of replica"),
            }
        }
    }

    /// Removes the directories of replicas whose removal was interrupted. Must be called before any replica is opened.
    pub(super) async fn finish_removals(&self) -> io::Result<()> {
        let disk = self.replicas.group_env().disk.clone();
        let log = self.replicas.group_env().log.clone();
        let folder = self.folder.clone();
        let finish = move || {
            for entry in disk.entries(&folder)?.into_iter().filter(|entry| entry.is_folder) {
                let Ok(shard) = entry.name.parse::<u32>() else { continue };
                if log.state(shard)?.is_removed() {
                    SnapshotFolder::new(disk.clone(), folder.join(&entry.name)).remove()?;
                }
            }
            Ok(())
        };
        self.replicas.group_env().saving.run(finish).await
    }
}
