//! Looks up in the shard map where shards and tenants are.

use std::collections::{BTreeMap, BTreeSet};

use cluster_state::ClusterState;
use model::{NodeId, SLOT_COUNT, ShardId, TenantId};
use ring::{ShardMap, Stage};

/// The nodes that have a replica of a shard, or are getting one.
pub(crate) fn nodes_of(state: &ClusterState, shard: ShardId) -> Vec<NodeId> {
    let shard = state.shard_map.as_ref().and_then(|map| map.shards.get(&shard));
    shard.map_or_else(Vec::new, |shard| shard.replicas.iter().chain(&shard.joining).copied().collect())
}

/// The other nodes that share a data shard with a node, or are about to; `None` without a shard map.
pub(crate) fn neighbours_of(state: &ClusterState, own: NodeId) -> Option<BTreeSet<NodeId>> {
    let shards = state.shard_map.as_ref()?.shards.keys();
    let of_shards = shards.filter(|id| **id != ShardId::META).map(|id| nodes_of(state, *id));
    Some(of_shards.filter(|nodes| nodes.contains(&own)).flatten().filter(|node| *node != own).collect())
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
