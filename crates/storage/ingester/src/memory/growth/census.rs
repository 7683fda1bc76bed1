//! Counts the series of the heads by scope, from a sample, and keeps how the counts have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_state::ClusterState;
use head::{Endings, HeadView, SampledSeries};
use model::{ShardId, TenantId, Timestamp};
use ring::{Item, SiteLabel};
use stdx::Instant;
use tenant_settings::Tenants;

use super::scope::Scope;
use super::search::{Change, Count};
use crate::placement::slots_by_shard;

/// About how many series a census looks at. A twentieth of the heads is then known to within 4 %.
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
    /// Whether the replica has caught up since it was opened. Until then, the series that it gains are not new.
    pub(crate) is_loaded: bool,
}

/// The series of one shard by the last census, each counted by its charge.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShardCount {
    pub(crate) series: u64,
    pub(crate) ended: u64,
    pub(crate) counted_at: Instant,
}

/// The sample of one shard.
struct ShardSample {
    /// The shard's last handover, if it was loaded. Two samples are comparable only if this is equal.
    handover: Option<u64>,
    leaves: BTreeMap<Scope, Count>,
}

/// The series of the heads by leaf, and how they have changed since a baseline.
pub(super) struct Census {
    /// One in this many series is looked at.
    stride: u32,
    shards: BTreeMap<ShardId, ShardSample>,
    changes: BTreeMap<Scope, Count>,
    pub(super) baseline_at: Instant,
    pub(super) counted_at: Instant,
}

impl Census {
    /// Takes the baseline of heads that have room for `capacity` series.
    pub(super) fn begin(heads: &Heads, capacity: u64) -> Self {
        let series: u64 = heads.shards.iter().map(|head| head.view.series_count()).sum();
        let stride = u32::try_from(series.max(capacity) / SAMPLED_SERIES).unwrap_or(u32::MAX).max(1);
        let (shards, changes) = Default::default();
        let mut census = Self { stride, shards, changes, baseline_at: heads.seen_at, counted_at: heads.seen_at };
        census.update(heads);
        census
    }

    /// Counts the heads again.
    pub(super) fn update(&mut self, heads: &Heads) {
        let site_label = heads.endings.state.site_label();
        let samples =
            heads.shards.iter().map(|head| (head.shard, self.sample(head, &heads.endings, &site_label))).collect();
        for (shard, former) in std::mem::replace(&mut self.shards, samples) {
            // Series that a shard adopts, hands over or loads are no growth. Real growth during that moment is missed.
            let Some(present) =
                self.shards.get(&shard).filter(|it| it.handover.is_some() && it.handover == former.handover)
            else {
                continue;
            };
            let lost =
                former.leaves.iter().map(|(leaf, count)| (*leaf, Count { alive: -count.alive, ended: -count.ended }));
            for (leaf, count) in lost.chain(present.leaves.iter().map(|(leaf, count)| (*leaf, *count))) {
                *self.changes.entry(leaf).or_default() += count;
            }
        }
        self.changes.retain(|_, change| {
            // Dropping ended series is no credit for later growth.
            change.ended = change.ended.max(0);
            *change != Count::default()
        });
        self.counted_at = heads.seen_at;
    }

    fn sample(&self, head: &ShardHead, endings: &TenantEndings, site_label: &SiteLabel) -> ShardSample {
        let mut leaves = BTreeMap::<Scope, Count>::new();
        for tenant in head.view.tenants() {
            let mut add = |series: SampledSeries<'_>| {
                let count =
                    leaves.entry(Scope::leaf(tenant.as_str(), series.site, series.job, series.metric)).or_default();
                *(if series.has_ended { &mut count.ended } else { &mut count.alive }) += series.units.cast_signed();
            };
            endings.apply(head.shard, &head.view, tenant, |endings| {
                head.view.sample_series(tenant, endings, site_label, self.stride, &mut add);
            });
        }
        ShardSample { handover: head.is_loaded.then(|| head.view.last_handover()), leaves }
    }

    /// Makes the last count the baseline.
    pub(super) fn renew_baseline(&mut self) {
        self.changes.clear();
        self.baseline_at = self.counted_at;
    }

    /// How each leaf has changed since the baseline.
    pub(super) fn leaves(&self) -> BTreeMap<Scope, Change> {
        let mut leaves = BTreeMap::<Scope, Change>::new();
        for (leaf, count) in self.shards.values().flat_map(|shard| &shard.leaves) {
            *leaves.entry(*leaf).or_default() += Change { before: *count, now: *count };
        }
        for (leaf, change) in &self.changes {
            let Change { before, now } = leaves.entry(*leaf).or_default();
            // The series that have grown may have been handed over to another node since.
            *before = Count { alive: (now.alive - change.alive).max(0), ended: (now.ended - change.ended).max(0) };
        }
        leaves
    }

    /// How many fewer live series some leaves have together than at the baseline.
    pub(super) fn loss_of(&self, is_wanted: impl Fn(Scope) -> bool) -> u64 {
        let changes = self.changes.iter().filter(|(leaf, _)| is_wanted(**leaf));
        changes.map(|(_, change)| change.alive).sum::<i64>().min(0).unsigned_abs()
    }

    /// The series of a scope.
    pub(super) fn count(&self, scope: Scope) -> Count {
        let mut sum = Count::default();
        let leaves = self.shards.values().flat_map(|shard| &shard.leaves);
        leaves.filter(|(leaf, _)| scope.contains(**leaf)).for_each(|(_, count)| sum += *count);
        sum
    }

    /// The series of each shard.
    pub(super) fn shard_counts(&self) -> BTreeMap<ShardId, ShardCount> {
        let count = |sample: &ShardSample| {
            let mut sum = Count::default();
            sample.leaves.values().for_each(|count| sum += *count);
            ShardCount {
                series: (sum.alive + sum.ended).unsigned_abs(),
                ended: sum.ended.unsigned_abs(),
                counted_at: self.counted_at,
            }
        };
        self.shards.iter().map(|(shard, sample)| (*shard, count(sample))).collect()
    }
}
