//! Looks up in the shard map where shards and tenants are.

use std::collections::{BTreeMap, BTreeSet};

use cluster_state::ClusterState;
use model::{NodeId, SLOT_COUNT, ShardId, TenantId};
use ring::{Shard, ShardMap, Stage};

/// The nodes that have a replica of a shard, or are getting one.
pub(crate) fn nodes_of(state: &ClusterState, shard: ShardId) -> Vec<NodeId> {
    let shard = state.shard_map.as_ref().and_then(|map| map.shards.get(&shard));
    shard.map_or_else(Vec::new, |shard| shard.replicas.iter().chain(&shard.joining).copied().collect())
}

/// The data shards that each node other than `own` has a replica of, or is getting one of.
pub(crate) fn shards_of_other_nodes(state: &ClusterState, own: NodeId) -> BTreeMap<NodeId, BTreeSet<ShardId>> {
    let mut shards_by_node = BTreeMap::<NodeId, BTreeSet<ShardId>>::new();
    for (id, shard) in data_shards(state) {
        for node in shard.replicas.iter().chain(&shard.joining).filter(|node| **node != own) {
            shards_by_node.entry(*node).or_default().insert(id);
        }
    }
    shards_by_node
}

/// The most data shards that one ingester has a replica of. The leaders of all these shards fill its heads at the same time.
pub(crate) fn most_shards_of_a_node(state: &ClusterState) -> usize {
    let mut counts = BTreeMap::<NodeId, usize>::new();
    data_shards(state).flat_map(|(_, shard)| &shard.replicas).for_each(|node| *counts.entry(*node).or_default() += 1);
    counts.into_values().max().unwrap_or(0)
}

/// All shards but meta.
fn data_shards(state: &ClusterState) -> impl Iterator<Item = (ShardId, &Shard)> {
    let shards = state.shard_map.iter().flat_map(|map| map.shards.iter());
    shards.map(|(id, shard)| (*id, shard)).filter(|(id, _)| *id != ShardId::META)
}

/// The shards that may have or admit series of a tenant, each with the tenant's slots that it owns or is being given.
pub(crate) fn slots_by_shard(map: &ShardMap, tenant: &TenantId) -> BTreeMap<ShardId, BTreeSet<u32>> {
    let slots = map.slots_of(tenant.as_str());
    let mut shards = BTreeMap::<ShardId, BTreeSet<u32>>::new();
    if slots.count() == SLOT_COUNT {
        // A shard keeps the room of such a tenant when it is given a slot, so it must take part in every round.
        shards.extend(map.shards_in(Stage::Serving).map(|shard| (shard, BTreeSet::new())));
    }
    let moving =
        map.moves.iter().filter(|it| slots.slot(tenant.as_str(), it.slot) == it.slot).map(|it| (it.to, it.slot));
    for (shard, slot) in slots.iter(tenant).map(|slot| (map.shard_of(slot), slot)).chain(moving) {
        shards.entry(shard).or_default().insert(slot.0.into());
    }
    shards
}
