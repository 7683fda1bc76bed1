//! What a node knows about the heads of a *neighbour*, which is another node that shares a shard with it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::ShardId;
use proto::pressure::Culprit;
use stdx::Instant;

use super::Fill;

/// The number of series in each replica of this node.
pub(super) type SeriesByShard = BTreeMap<ShardId, u64>;

/// The last report of a neighbour.
pub(super) struct Neighbour {
    pub(super) fill: Fill,
    pub(super) copied_bytes: u64,
    pub(super) culprits: Vec<Culprit>,
    pub(super) received_at: Instant,
    /// What this node needed when the report arrived. The neighbour gets many of the same series before it reports again.
    pub(super) own_needed_bytes: u64,
    /// The series that this node had when the report arrived.
    pub(super) own_series: Arc<SeriesByShard>,
}

/// How many series the shards of a neighbour may have gained while the replicas of this node have changed from `before` to `now`.
///
/// This node can't see a shard that only the neighbour has. An explosion may reach that shard too, so the shard is assumed to have
/// grown as much as the replica of this node that has grown most.
pub(super) fn possible_growth(shards: &BTreeSet<ShardId>, before: &SeriesByShard, now: &SeriesByShard) -> u64 {
    let growth_of = |shard| Some(now.get(shard)?.saturating_sub(before.get(shard).copied().unwrap_or(0)));
    let largest_growth = now.keys().filter_map(growth_of).max().unwrap_or(0);
    shards.iter().map(|shard| growth_of(shard).unwrap_or(largest_growth)).sum()
}
