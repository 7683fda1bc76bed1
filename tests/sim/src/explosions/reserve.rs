//! Finds out whether the moves of replicas have used up the reserve of an ingester.
//!
//! A replica that moves or is rebuilt brings all its series. They can't be refused, so they can fill the heads although the culprit is
//! refused in time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::{NodeId, ShardId};
use proto::meta::NodeStatus;

use super::Explosion;
use crate::simulation::Shared;

const PAUSE: Duration = Duration::from_millis(500);
/// Heads with this percentage of the series that fit count as full. The rest is for series on their way into the heads.
const FULL_PERCENT: u64 = 97;

/// What all clients of a run may know about the reserve. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct ReserveState(Arc<AtomicBool>);

impl ReserveState {
    /// Whether the heads of an ingester have been full after a replica had moved. The new series of any sender may have been
    /// refused then.
    pub(crate) fn is_used_up_by_moves(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Sets the [`ReserveState`] of a run.
pub(super) struct ReserveWatcher {
    shared: Shared,
    explosion: Explosion,
}

impl ReserveWatcher {
    pub(super) fn new(shared: &Shared, explosion: &Explosion) -> Self {
        Self { shared: shared.clone(), explosion: *explosion }
    }

    pub(super) async fn watch(&self) {
        let Shared { clock, trace, .. } = &self.shared;
        clock.sleep(self.explosion.at).await;
        let mut before = self.replicas();
        loop {
            clock.sleep(PAUSE).await;
            let now = self.replicas();
            if now.iter().any(|(shard, nodes)| before.get(shard).is_some_and(|former| !nodes.is_subset(former))) {
                break;
            }
            before = now;
        }
        trace.note("an ingester gets a further replica");
        while !self.has_full_heads().await {
            clock.sleep(PAUSE).await;
        }
        trace.note("the heads of an ingester are full after a move");
        self.shared.reserve.0.store(true, Ordering::Relaxed);
    }

    /// The ingesters that have a replica of each shard, or are getting one.
    fn replicas(&self) -> BTreeMap<ShardId, BTreeSet<NodeId>> {
        let state = self.shared.outsider.client.state();
        let map = state.shard_map.as_ref().expect("a cluster that was written to has a map");
        let shards = map.shards.iter().filter(|(id, _)| **id != ShardId::META);
        shards.map(|(id, shard)| (*id, shard.replicas.iter().chain(&shard.joining).copied().collect())).collect()
    }

    async fn has_full_heads(&self) -> bool {
        let full_series = u64::from(self.explosion.limit_series) * FULL_PERCENT / 100;
        let series_of = |node: &NodeStatus| node.replicas.iter().map(|replica| replica.series_count).sum::<u64>();
        let status = self.shared.outsider.client.status(PAUSE).await;
        status.is_ok_and(|status| status.nodes.iter().any(|node| series_of(node) >= full_series))
    }
}
