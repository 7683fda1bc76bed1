//! Gives sites other slots. A change is written to the shard map, and carried out like the resize of a tenant.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_state::{ClusterState, wire};
use model::{ShardId, TenantId};
use proto::meta::ReplicaStatus;
use proto::meta::command::Command;
use ring::{ShardMap, SiteChange, SiteId, SiteSlots};
use stdx::{Instant, event};

use super::{LEASE, Leader};
use crate::placement::{Fleet, SiteSize};

/// How often the sizes of sites are compared with their slots.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long the number of series must have been steady before sites are judged by their shares of it. While a fleet starts, its first
/// sites have large shares. After an upgrade, shards learn the sites of their targets in this time.
const STEADY_FOR: Duration = Duration::from_secs(60);

/// Observations of one term of the leader.
#[derive(Default)]
pub(super) struct Observed {
    checked_at: Option<Instant>,
    /// Since when some sites have too many slots, or the load is uneven.
    improvable_since: Option<Instant>,
}

impl Leader {
    /// Begins a change of sites, if one is due.
    pub(super) async fn begin_site_change(&self, state: &ClusterState) {
        let Some(map) = state.shard_map.as_ref().filter(|map| map.is_settled()) else {
            return;
        };
        let now = self.clock.now();
        {
            let checked_at = &mut self.observed.lock().sites.checked_at;
            if checked_at.is_some_and(|at| now.duration_since(at) < CHECK_INTERVAL) {
                return;
            }
            *checked_at = Some(now);
        }
        let Some(mut fleet) = self.fleet(state, map) else { return };
        if !fleet.sites.is_empty() {
            let late = self.lately_late_rings(&self.group.view().await.1);
            for (site, size) in &mut fleet.sites {
                size.is_late = late.iter().any(|ring| SiteId::of(size.tenant.as_str(), ring) == Some(*site));
            }
        }
        let of_upgrade = state.upgrade_step().and_then(|step| self.site_change_of(step, &fleet));
        let of_sizes = || Some(SiteChange { id: 0, sites: self.due_change(&fleet)?, places_elections: false });
        let Some(change) = of_upgrade.or_else(of_sizes) else { return };
        self.try_propose(Command::PlaceSites(wire::site_change_to_proto(&change))).await;
    }

    /// Whether the number of series has been steady for long enough to judge sites by their shares of it.
    pub(super) fn is_steady_for_sites(&self) -> bool {
        self.steady_for() >= STEADY_FOR.min(self.delays.tenants.shrink_after)
    }

    fn due_change(&self, fleet: &Fleet<'_>) -> Option<Vec<(SiteId, SiteSlots)>> {
        // An upgrade has yet to begin the placement by site.
        fleet.map.sites.version?;
        if !fleet.leaderless.is_empty() {
            // Shares and loads are unknown, so only sites with full slots change.
            return Some(fleet.growth(false)).filter(|growth| !growth.is_empty());
        }
        let now = self.clock.now();
        let shrink_after = self.delays.tenants.shrink_after;
        let is_steady = self.is_steady_for_sites();
        let growth = fleet.growth(is_steady);
        if !growth.is_empty() {
            return Some(growth);
        }
        let improvement = if is_steady { fleet.improvement() } else { Vec::new() };
        let waited = {
            let since = &mut self.observed.lock().sites.improvable_since;
            *since = (!improvement.is_empty()).then(|| since.unwrap_or(now));
            now.duration_since((*since)?)
        };
        // A series that moves is in two shards for hours.
        let is_due = (waited >= shrink_after || fleet.is_lopsided()) && self.has_room();
        is_due.then(|| {
            self.observed.lock().sites.improvable_since = None;
            improvement
        })
    }

    /// The sizes of all sites, as far as their shards have leaders.
    fn fleet<'a>(&self, state: &ClusterState, map: &'a ShardMap) -> Option<Fleet<'a>> {
        let now = self.clock.now();
        let leaders = self.shard_leaders();
        let observed = self.observed.lock();
        let mut fleet = Fleet {
            map,
            nodes: state.nodes_in_service().map(|(node, _)| node).collect(),
            replication: state.params?.replication as usize,
            series_per_slot: self.delays.tenants.series_per_slot,
            sites: BTreeMap::new(),
            series: 0,
            leaderless: BTreeSet::new(),
            free_series: self.free_series(&observed),
        };
        for shard in map.data_shards() {
            let heartbeat = leaders.get(&shard).and_then(|leader| observed.heartbeats.get(leader));
            let heartbeat = heartbeat.filter(|heartbeat| now.duration_since(heartbeat.at) < LEASE);
            let Some(report) = heartbeat.and_then(|heartbeat| heartbeat.report(shard)) else {
                fleet.leaderless.insert(shard);
                continue;
            };
            fleet.series += report.series_count.saturating_sub(series_of_sites(report));
            for size in &report.sites {
                let site = SiteId(size.site);
                let tenant = TenantId::new(&size.tenant)?;
                // A shard keeps the series of a site that has left it.
                let slots = map.sites.slots_of(site);
                let is_here = fleet.shards_of(&tenant, slots).contains_key(&shard);
                let sum = fleet.sites.entry(site).or_insert(SiteSize {
                    tenant,
                    series: 0,
                    is_late: false,
                    largest_target: 0,
                });
                if !is_here {
                    continue;
                }
                sum.series += size.series_count;
                sum.largest_target = match size.largest_target_series {
                    series if slots.has_whole_targets() => sum.largest_target.max(series),
                    series => sum.largest_target + series,
                };
                fleet.series += size.series_count;
            }
        }
        Some(fleet)
    }

    /// The series of each shard, as if those of sites were spread evenly. Sites are balanced by their slots, so no replica moves for them.
    pub(super) fn series_with_even_sites(&self) -> BTreeMap<ShardId, u64> {
        let observed = self.observed.lock();
        let replicas = observed.heartbeats.values().flat_map(|heartbeat| &heartbeat.request.replicas);
        let led = replicas.filter(|replica| replica.is_leader && replica.shard != ShardId::META.0);
        let led: BTreeMap<ShardId, &ReplicaStatus> = led.map(|it| (ShardId(it.shard), it)).collect();
        let mean = led.values().map(|it| series_of_sites(it)).sum::<u64>() / led.len().max(1) as u64;
        led.into_iter().map(|(shard, it)| (shard, it.series_count.saturating_sub(series_of_sites(it)) + mean)).collect()
    }

    /// The old and the new shards of the sites of a change. No other shard takes their records, however old the sender's map is: it was
    /// fenced when the site, its slot or its tenant left.
    fn shards_of_change(&self, map: &ShardMap, change: &SiteChange) -> BTreeSet<ShardId> {
        let new_slots: BTreeMap<SiteId, SiteSlots> = change.sites.iter().copied().collect();
        let heartbeats = self.heartbeats();
        let sizes = heartbeats.values().flat_map(|it| &it.request.replicas).flat_map(|report| &report.sites);
        let mut tenants = BTreeMap::<SiteId, BTreeSet<&str>>::new();
        for size in sizes.filter(|size| new_slots.contains_key(&SiteId(size.site))) {
            tenants.entry(SiteId(size.site)).or_default().insert(&size.tenant);
        }
        // A site that no shard reports may be of any tenant, and thus in any shard.
        if map.changes_all_sites() || tenants.len() < new_slots.len() {
            return map.data_shards().collect();
        }
        let sites = tenants.iter().flat_map(|(site, tenants)| tenants.iter().map(move |tenant| (*site, *tenant)));
        sites.flat_map(|(site, tenant)| map.shards_of_change(tenant, site, new_slots[&site])).collect()
    }

    /// Asks the shards of a change to hand over its sites, and ends it if they have.
    pub(super) async fn step_site_change(&self, map: &ShardMap, change: &SiteChange) {
        // The new shards are fenced too, so that they ignore a piece that arrives after the change.
        let shards = self.shards_of_change(map, change);
        match self.hand_over(map, &shards, &shards, change.id).await {
            Ok(true) if change.places_elections => {
                tracing::info!(name: event::MOVE, "the elections of HA pairs have moved to their sites");
            }
            Ok(true) => tracing::info!(name: event::MOVE, sites = change.sites.len(), "sites have got other slots"),
            Ok(false) => {}
            Err(error) => tracing::info!(%error, "sites could not get other slots yet"),
        }
    }
}

fn series_of_sites(report: &ReplicaStatus) -> u64 {
    report.sites.iter().map(|size| size.series_count).sum()
}
