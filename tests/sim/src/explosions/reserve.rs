//! Finds out whether moves have used up the reserve of an ingester.
//!
//! A series that moves to another shard is in both heads until its old samples are dropped, and a replica that moves brings all its
//! series. Neither can be refused, so they can fill the heads although the culprit is refused in time.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::{NodeId, ShardId, TenantId};
use proto::meta::NodeStatus;
use ring::{SiteId, SiteSlots};

use super::Explosion;
use super::sender::Stream;
use crate::simulation::Shared;

const PAUSE: Duration = Duration::from_millis(500);
/// Heads with this percentage of the series that fit count as full. The rest is for series on their way into the heads.
const FULL_PERCENT: u64 = 97;

/// What all clients of a run may know about the reserve. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct ReserveState(Arc<AtomicBool>);

impl ReserveState {
    /// Whether the heads of an ingester have been full after exploding series had moved. The new series of any sender may have been
    /// refused then.
    pub(crate) fn is_used_up_by_moves(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Sets the [`ReserveState`] of a run.
pub(super) struct ReserveWatcher {
    shared: Shared,
    explosion: Explosion,
    tenant: TenantId,
    site: Option<SiteId>,
}

/// What decides which ingesters have the exploding series.
#[derive(PartialEq)]
struct Placement {
    replicas: Vec<(ShardId, NodeId)>,
    site_slots: Option<SiteSlots>,
    is_resharding: bool,
}

impl ReserveWatcher {
    pub(super) fn new(shared: &Shared, explosion: &Explosion, stream: &Stream) -> Self {
        Self {
            shared: shared.clone(),
            explosion: *explosion,
            tenant: stream.tenant.clone(),
            site: SiteId::of(stream.tenant.as_str(), stream.site),
        }
    }

    pub(super) async fn watch(&self) {
        let Shared { clock, trace, .. } = &self.shared;
        clock.sleep(self.explosion.at).await;
        let before = self.placement();
        while !before.is_resharding && self.placement() == before {
            clock.sleep(PAUSE).await;
        }
        trace.note(format!("exploding series of tenant {} move", self.tenant));
        while !self.has_full_heads().await {
            clock.sleep(PAUSE).await;
        }
        trace.note("the heads of an ingester are full after a move");
        self.shared.reserve.0.store(true, Ordering::Relaxed);
    }

    fn placement(&self) -> Placement {
        let state = self.shared.outsider.client.state();
        let map = state.shard_map.as_ref().expect("a cluster that was written to has a map");
        let mut replicas = Vec::new();
        for (id, shard) in map.shards.iter().filter(|(id, _)| **id != ShardId::META) {
            replicas.extend(shard.replicas.iter().chain(&shard.joining).map(|node| (*id, *node)));
        }
        // The order of replicas only says which one should lead.
        replicas.sort();
        let site_slots = self.site.map(|site| map.sites.slots_of(site));
        Placement { replicas, site_slots, is_resharding: map.scaling.is_balancing }
    }

    async fn has_full_heads(&self) -> bool {
        let full_series = u64::from(self.explosion.limit_series) * FULL_PERCENT / 100;
        let series_of = |node: &NodeStatus| node.replicas.iter().map(|replica| replica.series_count).sum::<u64>();
        let status = self.shared.outsider.client.status(PAUSE).await;
        status.is_ok_and(|status| status.nodes.iter().any(|node| series_of(node) >= full_series))
    }
}
