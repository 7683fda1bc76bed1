//! Looks at a sample of the series in the heads, to find how many have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use capacity::{Growth, SERIES_BYTES, Variety};
use cluster_state::ClusterState;
use head::{Endings, HeadView, SampledSeries};
use model::{ShardId, TenantId, Timestamp};
use ring::Item;
use stdx::Instant;
use tenant_settings::Tenants;

use super::scopes::leaf;
use crate::placement::slots_by_shard;

/// Shards go on freeing memory for this time after the pressure has ended, because the series of a rollback end one by one.
pub(crate) const AFTERMATH: Duration = Duration::from_secs(120);
/// About how many series a survey looks at. A twentieth of the heads is then known to within 4 %.
const SAMPLED_SERIES: u64 = 16_384;

/// What tells the ends of series, apart from the heads themselves.
#[derive(Clone)]
pub(crate) struct TenantEndings {
    pub(crate) state: Arc<ClusterState>,
    pub(crate) tenants: Tenants,
    pub(crate) now: Timestamp,
}

impl TenantEndings {
    /// Calls a function with what ends the series of a tenant in a shard.
    pub(crate) fn apply<T>(
        &self,
        shard: ShardId,
        view: &HeadView,
        tenant: &TenantId,
        visit: impl FnOnce(&Endings<'_>) -> T,
    ) -> T {
        let deletions = self.state.lifecycle.deletions_of(tenant);
        let deletions =
            deletions.flat_map(|it| it.selectors.iter().map(|selector| (&selector.0[..], it.range))).collect();
        // During a handover, the former shard of a series must keep the state that it may have to export again.
        let has_settled =
            |map: &&Arc<ring::ShardMap>| map.is_settled() && (1..=map.last_move).contains(&view.last_handover());
        let owned = self.state.shard_map.as_ref().filter(has_settled).map(|map| {
            let slots: BTreeSet<u32> = slots_by_shard(map, tenant).remove(&shard).unwrap_or_default();
            (map.routing(tenant.as_str()), slots)
        });
        let is_own = |item: Item<'_>| {
            owned.as_ref().is_none_or(|(routing, slots)| slots.contains(&routing.slot_of(tenant, item).0.into()))
        };
        let idle_before = self.now.saturating_sub(self.tenants.of(tenant).active_series_idle_timeout);
        visit(&Endings {
            now: self.now,
            idle_before,
            deletions,
            is_own: if owned.is_some() { Some(&is_own) } else { None },
        })
    }
}

/// The heads of a node at one moment.
pub(crate) struct Heads {
    pub(crate) shards: Vec<ShardHead>,
    pub(crate) endings: TenantEndings,
    pub(crate) seen_at: Instant,
}

/// The head of one replica.
pub(crate) struct ShardHead {
    pub(crate) shard: ShardId,
    pub(crate) view: HeadView,
}

impl Heads {
    fn variety(&self) -> Variety {
        let tenants = || self.shards.iter().flat_map(|head| head.view.tenants().map(move |tenant| (head, tenant)));
        let varies = |label: &str| {
            let values: BTreeSet<_> = tenants().map(|(head, tenant)| head.view.only_value(tenant, label)).collect();
            values.len() > 1 || values.contains(&None)
        };
        Variety {
            has_tenants: tenants().map(|(_, tenant)| tenant).collect::<BTreeSet<_>>().len() > 1,
            has_sites: varies(self.endings.state.site_label().as_str()),
            has_jobs: varies("job"),
        }
    }
}

/// The memory of the series of one shard.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ShardSize {
    pub(crate) all_bytes: u64,
    pub(crate) ended_bytes: u64,
    /// The part of `ended_bytes` for the series of targets that are down.
    pub(crate) returning_bytes: u64,
}

/// What a sample of the heads has shown.
pub(crate) struct Survey {
    pub(crate) taken_at: Instant,
    pub(crate) shards: BTreeMap<ShardId, ShardSize>,
    /// See [`capacity::Heads::replaced`].
    pub(crate) replaced: Growth,
    pub(crate) variety: Variety,
}

impl Survey {
    pub(crate) fn take(heads: &Heads) -> Self {
        let series: u64 = heads.shards.iter().map(|head| head.view.series_count()).sum();
        let stride = u32::try_from(series / SAMPLED_SERIES).unwrap_or(u32::MAX).max(1);
        let site_label = heads.endings.state.site_label();
        let (mut alive, mut ended) = (Growth::default(), Growth::default());
        let mut shards = BTreeMap::<ShardId, ShardSize>::new();
        for ShardHead { shard, view } in &heads.shards {
            let size = shards.entry(*shard).or_default();
            for tenant in view.tenants() {
                let mut add = |series: SampledSeries<'_>| {
                    let bytes = series.units * SERIES_BYTES;
                    // The copy of a moved series is no growth, so its original must not excuse the growth of an explosion.
                    if !series.has_moved {
                        let table = if series.has_ended { &mut ended } else { &mut alive };
                        table.add(leaf(tenant, series.site, series.job, series.metric), bytes);
                    }
                    size.all_bytes += bytes;
                    size.ended_bytes += if series.has_ended { bytes } else { 0 };
                    size.returning_bytes += if series.may_return { bytes } else { 0 };
                };
                heads.endings.apply(*shard, view, tenant, |endings| {
                    view.sample_series(tenant, endings, &site_label, stride, &mut add);
                });
            }
        }
        let replaced = ended.iter().filter(|(leaf, bytes)| *bytes <= alive.of(*leaf)).collect();
        Self { taken_at: heads.seen_at, shards, replaced, variety: heads.variety() }
    }
}
