//! The stored snapshot of each replica is complete, no replica has less than its leader counts on, and removed replicas leave
//! no files.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use consensus::{RaftRole, SnapshotFolder, SnapshotSummary};
use model::ShardId;

use crate::cluster::Cluster;
use crate::simulation::Shared;

/// How long it may take until all replicas are open and removed ones are deleted.
const LIMIT: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(200);

/// The folder of a group's snapshots on a machine.
fn folder_of(name: &str, shard: ShardId) -> PathBuf {
    let folder = if shard == ShardId::META { PathBuf::from(name) } else { Path::new(name).join("shards") };
    folder.join(shard.to_string())
}

/// The summary of a manifest, if there is one. Damaged manifests are left to the node to detect.
fn summary(shared: &Shared, name: &str, shard: ShardId) -> Option<SnapshotSummary> {
    let disk = shared.world.machine(name).disk.open();
    SnapshotFolder::new(disk, folder_of(name, shard)).summary().ok()?
}

/// Every file of a manifest exists, and the disk has all entries that the leader counts as replicated.
pub(super) fn look(shared: &Shared, cluster: &Cluster) {
    let replicas = cluster.replicas();
    for (machine, _, shard, _) in &replicas {
        let name = cluster.name(*machine);
        if let Some(missing) = summary(shared, name, *shard).and_then(|summary| summary.missing.into_iter().next()) {
            shared.violated(format!("{name}: the manifest of shard {shard} lists {missing}, which does not exist"));
        }
    }
    for (_, _, shard, status) in replicas.iter().filter(|(.., status)| status.role == RaftRole::Leader) {
        for (node, count) in &status.replicated_count {
            // A machine that has lost its disk has a new node id.
            let found = replicas.iter().find(|(_, id, of, _)| (id, of) == (node, shard));
            let Some((machine, .., follower)) = found else { continue };
            // The leader of a later term may replace the entries that this one has not committed.
            let count = if follower.term > status.term { status.committed_count.min(*count) } else { *count };
            let name = cluster.name(*machine);
            let logged = shared.world.machine(name).log.durable_count(shard.0);
            let saved = summary(shared, name, *shard).map_or(0, |summary| summary.entry_count);
            let has = logged.max(saved);
            if has < count {
                shared.violated(format!(
                    "the leader of shard {shard} counts {count} entries as replicated to {name}, which has only {has}"
                ));
            }
        }
    }
}

/// Every replica of the map is open, and removed replicas have left no files.
pub(super) async fn check(shared: &Shared, cluster: &Cluster) {
    let until = shared.clock.now() + LIMIT;
    while let Some(what) = unfinished(shared, cluster).await {
        if shared.clock.now() > until {
            return shared.violated(what);
        }
        shared.clock.sleep(PAUSE).await;
    }
}

async fn unfinished(shared: &Shared, cluster: &Cluster) -> Option<String> {
    let state = shared.outsider.client.state();
    let map = state.shard_map.as_ref().expect("a cluster that was written to has a map");
    for machine in 0..cluster.machines() {
        let name = cluster.name(machine);
        let node = cluster.id(machine).await?;
        if let Some(why) = cluster.unready(machine).await {
            return Some(format!("{name} is not ready: {why}"));
        }
        let hardware = shared.world.machine(name);
        let entries = hardware.disk.open().entries(&Path::new(name).join("shards"));
        let folders: BTreeSet<String> = entries.unwrap_or_default().into_iter().map(|entry| entry.name).collect();
        for shard in map.data_shards().chain((1..=map.scaling.last_removed).map(ShardId)) {
            let is_here =
                map.shards.get(&shard).is_some_and(|it| it.replicas.contains(&node) || it.joining.contains(&node));
            let is_left = folders.contains(&shard.to_string()) || hardware.log.durable_count(shard.0) > 0;
            if !is_here && is_left {
                return Some(format!("{name} still has files or entries of shard {shard}, from which it was removed"));
            }
        }
    }
    None
}
