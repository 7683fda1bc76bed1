//! Rebuilds unreliable replicas: those whose state differs from the majority's, and those with damaged files.

use std::collections::{BTreeMap, BTreeSet};

use cluster_state::ClusterState;
use model::{NodeId, ShardId};
use proto::meta;
use proto::meta::place_request::Order;
use ring::Shard;
use stdx::event;

use super::Leader;
use crate::digests::{Digest, different};

impl Leader {
    /// Rebuilds one unreliable replica per shard, if the shard keeps a majority without it. At most `room` moves are begun.
    pub(super) async fn rebuild_unreliable(&self, state: &ClusterState, room: usize) {
        let Some(map) = &state.shard_map else { return };
        let reports = self.reports();
        let unreliable = map.shards.iter().filter(|(_, shard)| shard.is_stable()).filter_map(|(id, shard)| {
            let (node, why) = unreliable(shard, reports.get(id)?)?;
            Some((*id, node, why))
        });
        let mut left = room;
        for (shard, node, why) in unreliable {
            if left == 0 {
                return;
            }
            let request = meta::PlaceRequest { shard: shard.0, order: Some(Order::Rebuild(node.0)) };
            match self.place(state, request).await {
                Ok(_) => {
                    left -= 1;
                    tracing::error!(name: event::MOVE, %shard, %node, why, "a replica is unreliable; rebuilding it");
                }
                // It is retried at the next check.
                Err(error) => tracing::debug!(%shard, %node, why, %error, "an unreliable replica can't be rebuilt yet"),
            }
        }
    }

    /// Rebuilds a damaged replica that is joining a shard, if the other wanted ones are a majority. It would never catch up, and
    /// its move would never end. Returns whether the shard was changed.
    pub(super) async fn rebuild_damaged_joiner(&self, id: ShardId, shard: &Shard) -> bool {
        let damage_of = |node: &NodeId| {
            let heartbeat = self.heartbeat_of(*node)?;
            let report = heartbeat.report(id)?;
            (!report.damage.is_empty() && self.is_reachable(*node)).then(|| (*node, report.damage.clone()))
        };
        let Some((node, why)) = shard.joining.iter().find_map(damage_of) else { return false };
        let wanted = shard.wanted();
        let intact = wanted.iter().filter(|other| self.has_intact(**other, id)).count();
        let is_changed =
            2 * intact > wanted.len() && self.set_replicas(id, shard, &with_rebuilt_joiner(shard, node)).await;
        if is_changed {
            tracing::error!(shard = %id, %node, why, "a joining replica is damaged; rebuilding it");
        }
        is_changed
    }

    /// The reported state of all replicas, by shard.
    fn reports(&self) -> BTreeMap<ShardId, BTreeMap<NodeId, meta::ReplicaStatus>> {
        let mut reports: BTreeMap<ShardId, BTreeMap<NodeId, meta::ReplicaStatus>> = BTreeMap::new();
        for (node, heartbeat) in self.heartbeats() {
            for report in &heartbeat.request.replicas {
                reports.entry(ShardId(report.shard)).or_default().insert(node, report.clone());
            }
        }
        reports
    }
}

/// The shard in which a joining node leaves first, since it may have a vote already, and joins again without its data.
fn with_rebuilt_joiner(shard: &Shard, node: NodeId) -> Shard {
    let mut next = shard.clone();
    next.joining.retain(|other| *other != node);
    for nodes in [&mut next.replicas, &mut next.leaving, &mut next.rebuilding] {
        if !nodes.contains(&node) {
            nodes.push(node);
        }
    }
    next
}

/// An unreliable replica of a shard, and the reason.
fn unreliable(shard: &Shard, reports: &BTreeMap<NodeId, meta::ReplicaStatus>) -> Option<(NodeId, String)> {
    let holders: BTreeSet<NodeId> = shard.replicas.iter().copied().collect();
    let held = || reports.iter().filter(|(node, _)| holders.contains(node));
    if let Some((node, report)) = held().find(|(_, report)| !report.damage.is_empty()) {
        return Some((*node, report.damage.clone()));
    }
    let reported = held().filter(|(_, report)| report.digest_count > 0);
    let digests: BTreeMap<NodeId, Digest<'_>> =
        reported.map(|(node, report)| (*node, (report.digest_count, &report.digest[..]))).collect();
    let node = different(&digests, holders.len()).into_iter().next()?;
    Some((node, format!("its state differs from that of most after {} entries", digests[&node].0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(digest: &'static [u8], damage: &str) -> meta::ReplicaStatus {
        meta::ReplicaStatus { digest: digest.into(), digest_count: 9, damage: damage.to_owned(), ..Default::default() }
    }

    #[test]
    fn a_damaged_joiner_leaves_before_it_is_rebuilt() {
        let ids = |ids: &[u64]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        // A new node, and one that joins again because its move was reversed.
        for replicas in [ids(&[1, 2, 3]), ids(&[1, 2, 3, 4])] {
            let shard = Shard { joining: ids(&[4]), leaving: ids(&[1]), ..Shard::initial(replicas) };
            let next = with_rebuilt_joiner(&shard, NodeId(4));
            assert_eq!((next.wanted(), next.replicas), (ids(&[2, 3]), ids(&[1, 2, 3, 4])));
            assert_eq!((next.joining, next.leaving, next.rebuilding), (ids(&[]), ids(&[1, 4]), ids(&[4])));
        }
    }

    #[test]
    fn damaged_and_differing_replicas_are_found() {
        let shard = Shard::initial([1, 2, 3].map(NodeId).to_vec());
        let find = |reports: [meta::ReplicaStatus; 3]| {
            unreliable(&shard, &(1..).map(NodeId).zip(reports).collect()).map(|(node, _)| node.0)
        };
        assert_eq!(find([report(b"x", ""), report(b"x", ""), report(b"x", "")]), None);
        assert_eq!(find([report(b"x", ""), report(b"x", ""), report(b"y", "")]), Some(3));
        assert_eq!(find([report(b"x", ""), report(b"x", "a segment"), report(b"x", "")]), Some(2));
        let elsewhere = BTreeMap::from([(NodeId(4), report(b"y", "a segment"))]);
        assert_eq!(unreliable(&shard, &elsewhere), None, "it has left the shard");
    }
}
