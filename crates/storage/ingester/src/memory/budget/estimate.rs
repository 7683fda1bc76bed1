//! Estimates the growth of a *neighbour*, which is another node that shares a shard with this node.

use std::collections::{BTreeMap, BTreeSet};

use model::ShardId;

/// The number of series in each replica of this node, each counted by its charge.
pub(super) type SeriesByShard = BTreeMap<ShardId, u64>;

/// Estimates how many series the shards of a neighbour have gained while the replicas of this node have changed from `before` to `now`.
///
/// This node can't see the shards that it has no replica of. An explosion may reach these shards too, so each of them is assumed to
/// have grown as much as the fastest-growing replica of this node.
pub(super) fn estimated_growth(shards: &BTreeSet<ShardId>, before: &SeriesByShard, now: &SeriesByShard) -> u64 {
    let growth_of = |shard| Some(now.get(shard)?.saturating_sub(before.get(shard).copied().unwrap_or(0)));
    let largest_growth = now.keys().filter_map(growth_of).max().unwrap_or(0);
    shards.iter().map(|shard| growth_of(shard).unwrap_or(largest_growth)).sum()
}
