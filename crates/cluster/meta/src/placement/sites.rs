//! Decides which slots sites have. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;

use model::{NodeId, SLOT_COUNT, ShardId, TenantId};
use ring::{ShardMap, SiteId, SiteSlots};

use super::slot_count;

/// No slot needs to have fewer series than this, and smaller sites do not move for balance.
const SMALL: u64 = 1000;
/// A site is divided until each of its slots has at most this fraction of the series per ingester.
const PIECES_PER_NODE: u64 = 4;
/// Sites move while an ingester has more than this multiple of the mean load, and without a delay above the second one.
const UNEVEN: f64 = 1.15;
const LOPSIDED: f64 = 1.25;
/// Sites also move while a shard has more than this multiple of the mean load.
const CROWDED: f64 = 2.0;
/// How much the load of shards counts beside that of ingesters.
const SHARD_WEIGHT: f64 = 0.1;
/// A move must lower the cost of the loads by this much. A lower value would let sites flap.
const MIN_GAIN: f64 = 0.002;
/// One change moves about this fraction of all series at most, because they are then in two shards.
const MOVED_SHARE: u64 = 5;
/// The sites of one change have at most this many series in any old or new shard, because they are all fenced until the slowest shard
/// is done. A site with more changes alone.
const FENCED_PER_SHARD: f64 = 250_000.0;
/// How many sites of an overloaded ingester or shard are tried.
const CANDIDATES: usize = 16;

/// The tenant of a site, and its series in the shards of its slots.
pub(crate) struct SiteSize {
    pub(crate) tenant: TenantId,
    pub(crate) series: u64,
    /// Whether its ring is late. After a move, each of its queued scrapes would be sent again with all labels.
    pub(crate) is_late: bool,
    /// The most series of one of its pushed targets; 0 unless most of its series are pushed, or if targets can't be kept whole yet.
    pub(crate) largest_target: u64,
}

/// What the slots of sites are decided by.
pub(crate) struct Fleet<'a> {
    pub(crate) map: &'a ShardMap,
    /// The ingesters that are up.
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) replication: usize,
    /// `None`: all sites have all slots.
    pub(crate) series_per_slot: Option<NonZeroU64>,
    pub(crate) sites: BTreeMap<SiteId, SiteSize>,
    /// The series of these sites, and all that have no site.
    pub(crate) series: u64,
    /// The shards without a leader. Their series are not counted.
    pub(crate) leaderless: BTreeSet<ShardId>,
    /// How many more series each ingester that tells can take before its heads reach their reserve.
    pub(crate) free_series: BTreeMap<NodeId, u64>,
}

/// The series of each shard.
type Loads = BTreeMap<ShardId, f64>;

impl Fleet<'_> {
    /// The next sites that need more slots: by their size, by that of a target, and if `by_share` also by their share of all series. Their
    /// old and new shards have leaders.
    pub(crate) fn growth(&self, by_share: bool) -> Vec<(SiteId, SiteSlots)> {
        let piece = self.piece();
        let grown = self.sites.iter().filter_map(|(site, size)| {
            // Each further shard costs a pushing site an entry for many requests, and relieves no ingester that has all shards.
            let gains_by_share = !size.is_late && (size.largest_target == 0 || self.nodes.len() > self.replication);
            let per_slot = if by_share && gains_by_share { piece } else { self.series_per_slot };
            let slots = self.map.sites.slots_of(*site);
            let count = slot_count(size.series, slots.count(), per_slot, self.shard_count());
            // More slots than its tenant has would change nothing.
            let most = self.map.slots_of(size.tenant.as_str()).count();
            let has_effect = count.min(most) > slots.count() && self.shard_count() > 1;
            let first = u32::from(slots.first().0);
            let to = if has_effect { SiteSlots::around(first, count.into())? } else { slots };
            let to = self.with_spread(*site, to);
            let is_divided = slots.spreads_whole_targets() && !to.spreads_whole_targets();
            (has_effect || is_divided).then_some((*site, to))
        });
        let is_led = |(site, to): &(SiteId, SiteSlots)| {
            self.map.shards_of_change(self.sites[site].tenant.as_str(), *site, *to).is_disjoint(&self.leaderless)
        };
        let mut fenced = Loads::new();
        let mut copied = 0;
        let mut is_affordable = |site: SiteId, to| {
            let with_site = copied + self.sites[&site].series;
            let may_move =
                (self.have_room_for(with_site) || self.must_spread(site, to)) && self.try_fence(&mut fenced, site, to);
            copied = if may_move { with_site } else { copied };
            may_move
        };
        grown.filter(is_led).filter(|(site, to)| is_affordable(*site, *to)).collect()
    }

    /// Whether the ingesters have memory for a second copy of some series, which these have after a move. Without this check, a site
    /// whose labels explode would take the reserve of all other sites with its copy.
    fn have_room_for(&self, series: u64) -> bool {
        let per_node = series * self.replication.min(self.nodes.len()) as u64 / self.nodes.len().max(1) as u64;
        self.free_series.values().all(|free| per_node <= *free)
    }

    /// Whether a site is too large for its slots, and further ingesters have room to relieve those that have it. It then moves even
    /// if those are full, and its former shards free their copies early.
    fn must_spread(&self, site: SiteId, to: SiteSlots) -> bool {
        let slots = self.map.sites.slots_of(site);
        let most = self.series_per_slot.map(|most| u64::from(slots.count()) * most.get());
        let mut change = Loads::new();
        self.add(&mut change, site, slots, -1.0);
        self.add(&mut change, site, to, 1.0);
        let fits =
            |(node, gain): (NodeId, f64)| self.free_series.get(&node).is_none_or(|free| gain.round() <= *free as f64);
        most.is_some_and(|most| self.sites[&site].series > most)
            && self.nodes.len() > self.replication
            && self.node_loads(&change).into_iter().all(fits)
    }

    /// The changes that can wait: sites with too many slots shrink, pushed targets become whole, the load is evened out, and then sites without series are forgotten.
    pub(crate) fn improvement(&self) -> Vec<(SiteId, SiteSlots)> {
        let mut changed = BTreeMap::new();
        let mut fenced = Loads::new();
        let mut loads = self.loads();
        let mut room = self.series / MOVED_SHARE + 1;
        let piece = self.piece();
        for (site, size) in self.sites.iter().filter(|(_, size)| !size.is_late) {
            let slots = self.map.sites.slots_of(*site);
            let count = slot_count(size.series, slots.count(), piece, self.shard_count());
            let may_be_whole = self.with_spread(*site, slots) != slots;
            if (count < slots.count() || may_be_whole) && room > 0 {
                let (_, to, after) = self.best_place(*site, count.min(slots.count()), &loads);
                if !self.try_fence(&mut fenced, *site, to) {
                    return changed.into_iter().collect();
                }
                changed.insert(*site, to);
                loads = after;
                room = room.saturating_sub(size.series);
            }
        }
        while room > 0
            && let Some((site, to, after)) = self.best_move(&loads, &changed)
            && self.try_fence(&mut fenced, site, to)
        {
            changed.insert(site, to);
            loads = after;
            room = room.saturating_sub(self.sites[&site].series);
        }
        if changed.is_empty() {
            // Their tenants are unknown, so all shards take part. No site with series should wait for that.
            let gone = self.map.sites.placed.keys().filter(|site| !self.sites.contains_key(site));
            changed.extend(gone.map(|site| (*site, SiteSlots::initial(*site))));
        }
        changed.into_iter().collect()
    }

    /// These slots for a site, which keep its pushed targets whole unless one is too large for a slot.
    fn with_spread(&self, site: SiteId, to: SiteSlots) -> SiteSlots {
        let slots = self.map.sites.slots_of(site);
        let limit = self.series_per_slot.map_or(0, NonZeroU64::get);
        let is_whole = match self.sites[&site].largest_target {
            0 => slots.spreads_whole_targets(),
            largest if slots.has_whole_targets() => largest <= limit,
            // A target near the limit must not move back and forth.
            largest => 2 * largest <= limit,
        };
        to.with_whole_targets(is_whole)
    }

    /// Adds a site to the series that a change fences in each shard. Returns false if it has to wait for a later change.
    fn try_fence(&self, fenced: &mut Loads, site: SiteId, to: SiteSlots) -> bool {
        let SiteSize { tenant, series, .. } = &self.sites[&site];
        let mut after = fenced.clone();
        for (shard, share) in [self.map.sites.slots_of(site), to].into_iter().flat_map(|it| self.shards_of(tenant, it))
        {
            let with_site = fenced.get(&shard).unwrap_or(&0.0) + share * *series as f64;
            after.entry(shard).and_modify(|it| *it = it.max(with_site)).or_insert(with_site);
        }
        let fits = fenced.is_empty() || after.values().all(|series| *series <= FENCED_PER_SHARD);
        if fits {
            *fenced = after;
        }
        fits
    }

    /// Whether an ingester has far more than the mean load.
    pub(crate) fn is_lopsided(&self) -> bool {
        highest(&self.node_loads(&self.loads()), LOPSIDED).is_some()
    }

    /// The shards of some slots of a site, each with its share of them.
    pub(crate) fn shards_of(&self, tenant: &TenantId, slots: SiteSlots) -> Loads {
        let of_tenant = self.map.slots_of(tenant.as_str());
        if slots.count() == SLOT_COUNT && of_tenant.count() == SLOT_COUNT {
            let shards: Vec<ShardId> = self.map.data_shards().collect();
            return shards.iter().map(|shard| (*shard, 1.0 / shards.len() as f64)).collect();
        }
        let mut shares = Loads::new();
        let count = slots.count().min(of_tenant.count());
        for slot in slots.iter().take(count.into()) {
            *shares.entry(self.map.shard_of(of_tenant.slot(tenant.as_str(), slot))).or_default() +=
                1.0 / f64::from(count);
        }
        shares
    }

    fn shard_count(&self) -> usize {
        self.map.shard_count() as usize
    }

    /// The most series of a site in one slot. If each ingester has all shards, only a site with most of the series is divided.
    fn piece(&self) -> Option<NonZeroU64> {
        let nodes = self.nodes.len() as u64;
        let largest = self.sites.values().map(|size| size.series).max().unwrap_or(0);
        let by_share = match self.nodes.len() > self.replication {
            _ if 2 * largest > self.series => self.series / (self.shard_count() as u64).max(PIECES_PER_NODE * nodes),
            true => self.series / (PIECES_PER_NODE * nodes),
            false => self.series,
        };
        NonZeroU64::new(by_share.max(SMALL).min(self.series_per_slot?.get()))
    }

    /// The loads if each site is spread evenly over its slots, and all other series over all shards.
    fn loads(&self) -> Loads {
        let of_sites: u64 = self.sites.values().map(|size| size.series).sum();
        let others = self.series.saturating_sub(of_sites) as f64 / self.shard_count().max(1) as f64;
        let mut loads: Loads = self.map.data_shards().map(|shard| (shard, others)).collect();
        self.sites.keys().for_each(|site| self.add(&mut loads, *site, self.map.sites.slots_of(*site), 1.0));
        loads
    }

    fn add(&self, loads: &mut Loads, site: SiteId, slots: SiteSlots, sign: f64) {
        let SiteSize { tenant, series, .. } = &self.sites[&site];
        for (shard, share) in self.shards_of(tenant, slots) {
            *loads.entry(shard).or_default() += sign * share * *series as f64;
        }
    }

    fn node_loads(&self, loads: &Loads) -> BTreeMap<NodeId, f64> {
        let mut of_nodes: BTreeMap<NodeId, f64> = self.nodes.iter().map(|node| (*node, 0.0)).collect();
        for (shard, load) in loads {
            for node in self.map.replicas(*shard) {
                of_nodes.entry(*node).and_modify(|sum| *sum += load);
            }
        }
        of_nodes
    }

    fn cost(&self, loads: &Loads) -> f64 {
        unevenness(&self.node_loads(loads)) + SHARD_WEIGHT * unevenness(loads)
    }

    /// The run of `count` slots for a site that makes the loads most even, with the cost and the loads then.
    fn best_place(&self, site: SiteId, count: u16, loads: &Loads) -> (f64, SiteSlots, Loads) {
        let mut without = loads.clone();
        self.add(&mut without, site, self.map.sites.slots_of(site), -1.0);
        let home = u32::from(SiteSlots::initial(site).first().0);
        let firsts =
            (0..self.shard_count() as u32).map(|step| (home + step * u32::from(count)) % u32::from(SLOT_COUNT));
        let places = firsts.filter_map(|first| SiteSlots::around(first, count.into())).map(|slots| {
            let mut after = without.clone();
            self.add(&mut after, site, slots, 1.0);
            (self.cost(&after), self.with_spread(site, slots), after)
        });
        places.min_by(|a, b| a.0.total_cmp(&b.0)).expect("there is a shard, and the count is a power of two")
    }

    /// The best move of a site away from an overloaded ingester or shard, with the loads then. Sites that have `changed` stay.
    fn best_move(&self, loads: &Loads, changed: &BTreeMap<SiteId, SiteSlots>) -> Option<(SiteId, SiteSlots, Loads)> {
        let overloaded: BTreeSet<ShardId> = match highest(&self.node_loads(loads), UNEVEN) {
            Some(node) => loads.keys().copied().filter(|shard| self.map.replicas(*shard).contains(&node)).collect(),
            None => [highest(loads, CROWDED)?].into(),
        };
        let may_move = |(site, size): &(&SiteId, &SiteSize)| {
            let slots = self.map.sites.slots_of(**site);
            let is_movable =
                size.series >= SMALL && !size.is_late && slots.count() < SLOT_COUNT && !changed.contains_key(site);
            is_movable && self.shards_of(&size.tenant, slots).keys().any(|shard| overloaded.contains(shard))
        };
        let mut candidates: Vec<_> = self.sites.iter().filter(may_move).collect();
        candidates.sort_by_key(|(_, size)| std::cmp::Reverse(size.series));
        let place =
            |(site, _): (&SiteId, _)| (*site, self.best_place(*site, self.map.sites.slots_of(*site).count(), loads));
        let (site, (cost, to, after)) =
            candidates.into_iter().take(CANDIDATES).map(place).min_by(|a, b| a.1.0.total_cmp(&b.1.0))?;
        (cost + MIN_GAIN < self.cost(loads)).then_some((site, to, after))
    }
}

fn mean<K>(loads: &BTreeMap<K, f64>) -> f64 {
    (loads.values().sum::<f64>() / loads.len().max(1) as f64).max(1.0)
}

/// The variance of the loads as multiples of their mean.
fn unevenness<K>(loads: &BTreeMap<K, f64>) -> f64 {
    let mean = mean(loads);
    loads.values().map(|load| (load / mean - 1.0).powi(2)).sum::<f64>() / loads.len().max(1) as f64
}

/// What has the highest load, if that is more than a multiple of the mean.
fn highest<K: Copy>(loads: &BTreeMap<K, f64>, multiple: f64) -> Option<K> {
    let (key, load) = loads.iter().max_by(|a, b| a.1.total_cmp(b.1))?;
    (*load > multiple * mean(loads)).then_some(*key)
}

#[cfg(test)]
mod tests {
    use ring::{Host, Shard, Sites, place};

    use super::*;

    fn map(nodes: u64, shards: u32) -> ShardMap {
        let hosts: Vec<Host> = (1..=nodes).map(|id| Host { node: NodeId(id), zone: format!("z{}", id % 3) }).collect();
        let placed = place(shards, 3, &hosts).into_iter().map(|(id, replicas)| (id, Shard::initial(replicas)));
        let mut map = ShardMap::initial(placed.collect());
        map.sites = Sites::initial();
        map
    }

    fn fleet<'a>(map: &'a ShardMap, nodes: u64, name: &str, sizes: &[u64]) -> Fleet<'a> {
        let site = |(at, series): (usize, &u64)| {
            let id = SiteId::of(TenantId::DEFAULT, &format!("{name}{at}")).unwrap();
            (id, SiteSize { tenant: TenantId::default(), series: *series, is_late: false, largest_target: 0 })
        };
        Fleet {
            map,
            nodes: (1..=nodes).map(NodeId).collect(),
            replication: 3,
            series_per_slot: NonZeroU64::new(100_000),
            sites: sizes.iter().enumerate().map(site).collect(),
            series: sizes.iter().sum(),
            leaderless: BTreeSet::new(),
            free_series: BTreeMap::new(),
        }
    }

    /// Makes changes until none is due, and returns how many it took.
    fn settle(map: &mut ShardMap, nodes: u64, name: &str, sizes: &[u64]) -> usize {
        for changes in 0..20 {
            let fleet = fleet(map, nodes, name, sizes);
            let sites = Some(fleet.growth(true)).filter(|it| !it.is_empty()).unwrap_or_else(|| fleet.improvement());
            if sites.is_empty() {
                return changes;
            }
            assert!(map.begin_site_change(sites) && map.end_resize(map.last_move));
        }
        panic!("the sites never come to rest");
    }

    fn counts(fleet: &Fleet<'_>) -> BTreeSet<(u64, u16)> {
        fleet.sites.iter().map(|(site, size)| (size.series, fleet.map.sites.slots_of(*site).count())).collect()
    }

    #[test]
    fn a_site_is_copied_into_full_heads_only_if_that_relieves_them() {
        // The ingesters that have the site, and the others, each have room for some series.
        let grows = |nodes, size, [of_own, of_others]: [u64; 2]| {
            let map = map(nodes, 8);
            let fleet = fleet(&map, nodes, "a", &[size]);
            let free = |(node, load): (NodeId, f64)| (node, if load > 0.0 { of_own } else { of_others });
            let free_series = fleet.node_loads(&fleet.loads()).into_iter().map(free).collect();
            !Fleet { free_series, ..fleet }.growth(true).is_empty()
        };
        assert!(grows(3, 500_000, [500_000; 2]) && !grows(3, 500_000, [499_999; 2]));
        assert!(grows(6, 90_000, [45_000; 2]) && !grows(6, 90_000, [44_999; 2]));
        assert!(grows(6, 500_000, [0, 500_000]) && !grows(6, 500_000, [0, 50_000]));
    }

    #[test]
    fn a_late_site_keeps_its_slots_unless_they_are_full() {
        let map = map(3, 8);
        let grows = |series| {
            let mut fleet = fleet(&map, 3, "a", &[series]);
            fleet.sites.values_mut().for_each(|size| size.is_late = true);
            !fleet.growth(true).is_empty()
        };
        assert_eq!([50_000, 150_000].map(grows), [false, true]);
    }

    #[test]
    fn five_hundred_sites_of_an_upgraded_cluster_shrink_in_a_few_changes_and_are_forgotten_without_series() {
        let sizes = [10_000; 500];
        let mut map = map(9, 16);
        let all = fleet(&map, 9, "a", &sizes).sites.keys().map(|site| (*site, SiteSlots::ALL)).collect();
        assert!(map.begin_site_change(all) && map.end_resize(1));
        assert!((5..=7).contains(&settle(&mut map, 9, "a", &sizes)));
        assert_eq!(counts(&fleet(&map, 9, "a", &sizes)), [(10_000, 1)].into());
        assert_eq!((settle(&mut map, 9, "a", &[]), map.sites.placed.len()), (1, 0));
    }

    #[test]
    fn two_large_sites_do_not_share_a_shard_while_another_idles() {
        let sizes = [40_000; 4];
        let mut map = map(3, 8);
        let same =
            fleet(&map, 3, "a", &sizes).sites.keys().map(|site| (*site, SiteSlots::around(5, 1).unwrap())).collect();
        assert!(map.begin_site_change(same) && map.end_resize(1));
        settle(&mut map, 3, "a", &sizes);
        assert_eq!(fleet(&map, 3, "a", &sizes).loads().values().filter(|load| **load > 0.0).count(), 4);
    }

    /// A map in which all sites have the same slots.
    fn map_with(slots: SiteSlots, sizes: &[u64]) -> ShardMap {
        let mut map = map(3, 8);
        let same = fleet(&map, 3, "a", sizes).sites.keys().map(|site| (*site, slots)).collect();
        assert!(map.begin_site_change(same) && map.end_resize(1));
        map
    }

    #[test]
    fn a_change_is_bounded_by_the_series_in_each_shard() {
        let one = SiteSlots::around(5, 1).unwrap();
        let growing = |sizes: &[u64]| fleet(&map_with(one, sizes), 3, "a", sizes).growth(false).len();
        assert_eq!([growing(&[110_000; 6]), growing(&[300_000; 6])], [2, 1]);
        let sizes = [50_000; 400];
        let improving = |slots| fleet(&map_with(slots, &sizes), 3, "a", &sizes).improvement().len();
        assert_eq!(improving(one), 5);
        assert!((8..=40).contains(&improving(SiteSlots::ALL)));
    }

    #[test]
    fn a_site_grows_unless_its_old_or_new_shard_has_no_leader() {
        let map = map_with(SiteSlots::around(5, 1).unwrap(), &[150_000]);
        let grows_without = |slot| {
            let leaderless = [map.shard_of(model::Slot(slot))].into();
            !Fleet { leaderless, ..fleet(&map, 3, "a", &[150_000]) }.growth(false).is_empty()
        };
        assert_eq!([3, 4, 5, 6].map(grows_without), [true, false, false, true]);
    }
}
