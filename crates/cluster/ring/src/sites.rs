//! The slots that sites use: docs/adr/0024-sites-in-shards.md.

use imbl::OrdMap;
use model::{LabelsRef, SLOT_COUNT, Slot, TargetId, TenantId};
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};

use crate::slot_hash::slot_of_target;
use crate::{SeriesKeys, SiteLabel, TenantSlots};

/// A site of a tenant. Two sites with the same id only share their slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SiteId(pub u64);

impl SiteId {
    /// The id of a site; `None` if the name is empty.
    pub fn of(tenant: &str, name: &str) -> Option<Self> {
        (!name.is_empty()).then(|| Self(xxh3_64_with_seed(name.as_bytes(), xxh3_64(tenant.as_bytes()))))
    }
}

/// The slots of a site: an aligned run of consecutive slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SiteSlots {
    first: u16,
    count: u16,
    /// Never set for a single slot.
    keeps_targets_whole: bool,
}

impl SiteSlots {
    /// All slots.
    pub const ALL: Self = Self { first: 0, count: SLOT_COUNT, keeps_targets_whole: false };

    /// The run of `count` slots that has this one; `None` unless the slot exists, and `count` is a power of two up to [`SLOT_COUNT`].
    pub fn around(slot: u32, count: u32) -> Option<Self> {
        let count = u16::try_from(count).ok().filter(|count| count.is_power_of_two() && *count <= SLOT_COUNT)?;
        let slot = u16::try_from(slot).ok().filter(|slot| *slot < SLOT_COUNT)?;
        Some(Self { first: slot - slot % count, count, keeps_targets_whole: false })
    }

    /// The same slots, over which pushed series are spread target by target, or else one by one.
    #[must_use]
    pub fn with_whole_targets(self, are_whole: bool) -> Self {
        Self { keeps_targets_whole: are_whole && self.count > 1, ..self }
    }

    /// Whether pushed series are spread over several slots target by target.
    pub fn spreads_whole_targets(self) -> bool {
        self.keeps_targets_whole
    }

    /// Whether the pushed series of a target share a slot.
    pub fn has_whole_targets(self) -> bool {
        self.keeps_targets_whole || self.count == 1
    }

    /// The one slot that a site has until it is given others.
    pub fn initial(site: SiteId) -> Self {
        Self { first: (site.0 % u64::from(SLOT_COUNT)) as u16, count: 1, keeps_targets_whole: false }
    }

    /// The first slot.
    pub fn first(self) -> Slot {
        Slot(self.first)
    }

    /// The number of slots.
    pub fn count(self) -> u16 {
        self.count
    }

    /// The slots, ascending.
    pub fn iter(self) -> impl Iterator<Item = Slot> {
        (self.first..self.first + self.count).map(Slot)
    }
}

/// What the slot of a target or series follows from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// Its site, if it has one.
    pub site: Option<SiteId>,
    /// Its slot if its site and its tenant have all slots.
    pub slot: Slot,
    /// For the election of an HA pair: what replaces `slot` with [`Sites::places_elections`]. Its site counts only then.
    pub election: Option<Slot>,
}

impl Key {
    /// The key of one part of a target.
    pub fn of_target(target: TargetId, part: u32, site: Option<SiteId>) -> Self {
        Self { site, slot: slot_of_target(target, part), election: None }
    }

    /// The key of the election for a pushed target. `of_series` is its [`key_of_target`](crate::key_of_target), if that is known.
    pub fn of_election(target: TargetId, site: Option<SiteId>, of_series: Option<Slot>) -> Self {
        let key = Self::of_target(target, 0, site);
        Self { election: Some(of_series.unwrap_or(key.slot)), ..key }
    }
}

/// Something that belongs to a slot.
#[derive(Clone, Copy, Debug)]
pub enum Item<'a> {
    /// A part of a target, or an election.
    Keyed(Key),
    /// A pushed series. Its key depends on whether sites are placed.
    Series(LabelsRef<'a>),
}

/// The slots of all sites. In the default, nothing is placed by site, as before feature level 7.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sites {
    /// The id of the last change, or 0 if there was none. `None`: nothing is placed by site.
    pub version: Option<u64>,
    /// The sites that do not have their [initial](SiteSlots::initial) slot.
    pub placed: OrdMap<SiteId, SiteSlots>,
    /// Whether the elections of HA pairs are in the slots of their sites. Otherwise they use all slots, as before feature level 8.
    pub places_elections: bool,
    /// It is fixed when the cluster is formed.
    pub label: SiteLabel,
}

/// New slots for some sites. The first change of an upgraded cluster also begins to place by site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteChange {
    /// Its number among resizes and moves of slots.
    pub id: u64,
    /// The sites with their new slots.
    pub sites: Vec<(SiteId, SiteSlots)>,
    /// Whether it moves the elections of an upgraded cluster to their sites.
    pub places_elections: bool,
}

impl Sites {
    /// Those of a new cluster of feature level 7.
    pub fn initial() -> Self {
        Self { version: Some(0), ..Self::default() }
    }

    /// The slots of a site.
    pub fn slots_of(&self, site: SiteId) -> SiteSlots {
        match self.version {
            Some(_) => self.placed.get(&site).copied().unwrap_or(SiteSlots::initial(site)),
            None => SiteSlots::ALL,
        }
    }

    /// The slots after a change.
    #[must_use]
    pub fn after(&self, change: &SiteChange) -> Self {
        let mut placed = self.placed.clone();
        for (site, slots) in change.sites.iter().copied() {
            _ = if slots == SiteSlots::initial(site) { placed.remove(&site) } else { placed.insert(site, slots) };
        }
        let places_elections = self.places_elections || change.places_elections;
        Self { version: Some(change.id), placed, places_elections, label: self.label.clone() }
    }

    /// Whether the election for a pushed target of a site has the slot of the target's series.
    pub fn has_elections_with_series(&self, site: Option<SiteId>) -> bool {
        self.places_elections && site.is_some_and(|site| self.slots_of(site).has_whole_targets())
    }
}

/// All that decides the slots of a tenant's targets and series.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Routing {
    /// The slots of the tenant.
    pub tenant: TenantSlots,
    /// The slots of its sites, which are mapped to those of the tenant.
    pub sites: Sites,
}

impl From<TenantSlots> for Routing {
    fn from(tenant: TenantSlots) -> Self {
        Self { tenant, sites: Sites::default() }
    }
}

impl Routing {
    /// The slot for a key.
    pub fn slot(&self, tenant: &str, key: Key) -> Slot {
        let (site, slot) = match key.election {
            None => (key.site, key.slot),
            Some(slot) if self.sites.places_elections => (key.site, slot),
            Some(_) => (None, key.slot),
        };
        let SiteSlots { first, count, .. } = site.map_or(SiteSlots::ALL, |site| self.sites.slots_of(site));
        self.tenant.slot(tenant, Slot(first + slot.0 % count))
    }

    /// The slot of a target or series.
    pub fn slot_of(&self, tenant: &TenantId, item: Item<'_>) -> Slot {
        let key = match item {
            Item::Keyed(key) => key,
            Item::Series(labels) => SeriesKeys::new(&self.sites, tenant).of(labels),
        };
        self.slot(tenant.as_str(), key)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use model::{Labels, METRIC_NAME};

    use super::*;

    fn slot(sites: &Sites, pairs: &[(&str, &str)]) -> Slot {
        let routing = Routing { sites: sites.clone(), ..Routing::default() };
        routing.slot_of(&TenantId::default(), Item::Series(Labels::from_pairs(pairs.iter().copied()).borrowed()))
    }

    #[test]
    fn another_label_places_series_as_the_default_does_and_outlasts_changes() {
        let change = SiteChange { id: 1, sites: Vec::new(), places_elections: false };
        for name in ["area", "site"] {
            let sites = Sites { label: SiteLabel::new(name), ..Sites::initial() }.after(&change);
            let of_default = slot(&Sites::initial(), &[("cluster", "east")]);
            for other in ["a", "b", "c"] {
                assert_eq!(slot(&sites, &[("cluster", other), ("pod", other), (name, "east")]), of_default);
            }
        }
    }

    fn with_east(slots: SiteSlots) -> Sites {
        let east = SiteId::of(TenantId::DEFAULT, "east").unwrap();
        Sites::initial().after(&SiteChange { id: 1, sites: vec![(east, slots)], places_elections: false })
    }

    #[test]
    fn ids_never_change_between_versions() {
        assert_eq!(SiteId::of("a", "east"), Some(SiteId(xxh3_64_with_seed(b"east", 0xe6c6_32b6_1e96_4e1f))));
        assert_eq!(SiteId::of("a", ""), None);
    }

    #[test]
    fn a_site_has_one_slot_until_it_is_given_more() {
        let slots = |sites: &Sites| -> BTreeSet<Slot> {
            (0..200).map(|pod| slot(sites, &[("cluster", "east"), ("pod", &pod.to_string())])).collect()
        };
        assert_eq!(slots(&Sites::initial()).len(), 1);
        assert_eq!(slots(&with_east(SiteSlots::around(10, 4).unwrap())), (8..12).map(Slot).collect());
    }

    #[test]
    fn a_pushed_histogram_has_one_slot_once_sites_are_placed() {
        let slots = |sites: &Sites| {
            let series = [("x_bucket", "0.1"), ("x_bucket", "+Inf"), ("x_sum", ""), ("x_count", "")];
            series.map(|(name, le)| slot(sites, &[(METRIC_NAME, name), ("job", "a"), ("le", le)]))
        };
        assert_eq!(BTreeSet::from(slots(&Sites::default())).len(), 3);
        assert_eq!(slots(&Sites::initial()), [slots(&Sites::default())[2]; 4]);
    }

    #[test]
    fn a_site_with_all_slots_keeps_those_of_earlier_releases() {
        let pairs = [(METRIC_NAME, "up"), ("cluster", "east"), ("job", "x")];
        let former = crate::slot_of_series(&TenantId::default(), &Labels::from_pairs(pairs));
        assert_eq!([slot(&Sites::default(), &pairs), slot(&with_east(SiteSlots::ALL), &pairs)], [former; 2]);
    }

    #[test]
    fn elections_keep_their_slots_until_a_change_moves_them_to_their_site() {
        let east = SiteId::of(TenantId::DEFAULT, "east");
        let slots = |sites: Sites, site| -> BTreeSet<Slot> {
            let routing = Routing { sites, ..Routing::default() };
            (0..50)
                .map(|target| routing.slot(TenantId::DEFAULT, Key::of_election(TargetId(target), site, None)))
                .collect()
        };
        assert_eq!(slots(Sites::initial(), east), slots(Sites::default(), None));
        let placed = Sites::initial().after(&SiteChange { id: 1, sites: Vec::new(), places_elections: true });
        let later = placed.after(&SiteChange { id: 2, sites: Vec::new(), places_elections: false });
        assert_eq!(slots(later.clone(), east), [slot(&later, &[("cluster", "east")])].into());
    }

    #[test]
    fn the_series_of_a_whole_target_share_a_slot_with_its_election() {
        let east = SiteId::of(TenantId::DEFAULT, "east");
        let sites = Sites { places_elections: true, ..with_east(SiteSlots::ALL.with_whole_targets(true)) };
        let routing = Routing { sites: sites.clone(), ..Routing::default() };
        let slots = |more: &[(&str, &str)]| -> BTreeSet<Slot> {
            let of_pod = |pod: u32| slot(&sites, &[&[("cluster", "east"), ("pod", &*pod.to_string())], more].concat());
            (0..50).map(of_pod).collect()
        };
        let of_target = |instance| {
            let target = [("instance", instance), ("job", "a")];
            let key = crate::key_of_target(&TenantId::default(), Labels::from_pairs(target).borrowed());
            let election = routing.slot(TenantId::DEFAULT, Key::of_election(TargetId(1), east, Some(key)));
            assert_eq!(slots(&target), [election].into());
            election
        };
        assert_ne!(of_target("one"), of_target("other"));
        assert!(slots(&[("job", "a")]).len() > 40, "series without a target are spread");
    }

    #[test]
    fn a_site_with_its_initial_slot_is_not_listed() {
        let east = SiteId::of(TenantId::DEFAULT, "east").unwrap();
        let back = SiteChange { id: 2, sites: vec![(east, SiteSlots::initial(east))], places_elections: false };
        assert_eq!(with_east(SiteSlots::ALL).after(&back), Sites { version: Some(2), ..Sites::default() });
    }
}
