//! Slot → shard → replicas.

use std::collections::{BTreeMap, BTreeSet};

use imbl::OrdMap;
use model::{NodeId, SLOT_COUNT, ShardId, Slot, TenantId};

use crate::{Routing, Scaling, SiteChange, SiteId, SiteSlots, Sites, Stage, TenantSlots};

/// A shard in the map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shard {
    /// Its replicas, the preferred leader first.
    pub replicas: Vec<NodeId>,
    /// Its first voters. Only they may initialize its Raft group; its leader adds all other nodes.
    pub initial_voters: Vec<NodeId>,
    /// Nodes that are being added. After a reversed move, whose progress is unknown, they may also be among the replicas.
    pub joining: Vec<NodeId>,
    /// Replicas that are removed once the joining nodes have caught up. They may have been removed already.
    pub leaving: Vec<NodeId>,
    /// Nodes that drop their replica because it may be damaged, and join again afterwards.
    pub rebuilding: Vec<NodeId>,
    /// Whether an operator chose its replicas or leader: then it is not moved only to balance loads.
    pub by_hand: bool,
    /// Whether the only replica listed here has to continue without the others, because the majority is lost permanently.
    pub forced: bool,
    /// Whether it is new or retired.
    pub stage: Stage,
}

/// How the replicas of a shard are changing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// They are not.
    Stable,
    /// Nodes join, and leave once those have caught up.
    Moving,
    /// Nodes drop their replicas, and join again when they have done so.
    Rebuilding,
    /// The majority is lost, and the only replica left continues without it.
    Recovering,
}

impl Shard {
    /// A shard with these first voters.
    pub fn initial(replicas: Vec<NodeId>) -> Self {
        let initial_voters = replicas.clone();
        Self {
            replicas,
            initial_voters,
            joining: Vec::new(),
            leaving: Vec::new(),
            rebuilding: Vec::new(),
            by_hand: false,
            forced: false,
            stage: Stage::Serving,
        }
    }

    /// How its replicas are changing.
    pub fn phase(&self) -> Phase {
        match self {
            Self { forced: true, .. } => Phase::Recovering,
            Self { joining, leaving, .. } if !joining.is_empty() || !leaving.is_empty() => Phase::Moving,
            Self { rebuilding, .. } if !rebuilding.is_empty() => Phase::Rebuilding,
            _ => Phase::Stable,
        }
    }

    /// Whether its replicas are not changing.
    pub fn is_stable(&self) -> bool {
        self.phase() == Phase::Stable
    }

    /// The replicas after the move, the preferred leader first.
    pub fn wanted(&self) -> Vec<NodeId> {
        let stay = self.replicas.iter().filter(|node| !self.leaving.contains(node));
        let join = self.joining.iter().filter(|node| !self.replicas.contains(node) || self.leaving.contains(node));
        stay.chain(join).copied().collect()
    }
}

/// A slot that is moving to another shard, or has moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotMove {
    /// The number of the move, from 1 upwards.
    pub id: u64,
    /// The slot.
    pub slot: Slot,
    /// The old owner.
    pub from: ShardId,
    /// The new owner.
    pub to: ShardId,
}

/// The assignment of slots to shards, and of shards to nodes. Versioned: the epoch increases with each change.
///
/// Cheap to clone, because every process makes a new one for each change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardMap {
    /// The version.
    pub epoch: u64,
    /// The owner of each slot; [`SLOT_COUNT`] long.
    slots: Vec<ShardId>,
    /// All shards. The first one is the metadata group, which owns no slots.
    pub shards: OrdMap<ShardId, Shard>,
    /// The moves under way, in the order in which they began. Until a move ends, the old owner has the slot.
    pub moves: Vec<SlotMove>,
    /// The last move of each slot that was ever moved, and its time, in ms by the clock of the metadata group's leader. No entry is
    /// ever removed.
    pub moved: OrdMap<Slot, (SlotMove, i64)>,
    /// The number of the last move or resize; 0 if there was none.
    pub last_move: u64,
    /// The slots of the tenants that were resized and not forgotten. Other tenants have all slots.
    pub tenants: OrdMap<TenantId, TenantSlots>,
    /// The highest number of a resize whose tenant was forgotten; 0 if there was none.
    pub forgotten_resize: u64,
    /// The tenant that is being resized, and its new slots. Moves that were ordered meanwhile wait for its end.
    pub resizing: Option<(TenantId, TenantSlots)>,
    /// The slots of sites.
    pub sites: Sites,
    /// The sites that are getting other slots. That counts as a resize.
    pub site_change: Option<SiteChange>,
    /// The wanted number of shards.
    pub scaling: Scaling,
}

/// Why a map is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShardMapError {
    /// The number of slots is wrong.
    #[error("a shard map has {0} slots instead of {SLOT_COUNT}")]
    Slots(usize),
    /// The owner of a slot is missing, or is the metadata group.
    #[error("slot {0} belongs to shard {1}, which is not a data shard of the map")]
    Unowned(Slot, ShardId),
}

impl ShardMap {
    /// A map that assigns the slots to the data shards among these, round-robin.
    ///
    /// # Panics
    /// If there are none.
    pub fn initial(shards: BTreeMap<ShardId, Shard>) -> Self {
        assert!(shards.keys().any(|id| *id != ShardId::META), "a cluster has at least one data shard");
        let owners = shards.keys().copied().filter(|id| *id != ShardId::META).cycle();
        let slots = owners.take(SLOT_COUNT.into()).collect();
        Self::unmoved(1, slots, shards.into_iter().collect())
    }

    fn unmoved(epoch: u64, slots: Vec<ShardId>, shards: OrdMap<ShardId, Shard>) -> Self {
        let (moves, moved, tenants, sites, scaling) = Default::default();
        Self {
            epoch,
            slots,
            shards,
            moves,
            moved,
            last_move: 0,
            tenants,
            forgotten_resize: 0,
            resizing: None,
            sites,
            site_change: None,
            scaling,
        }
    }

    /// A map from its parts.
    ///
    /// # Errors
    /// If the parts are inconsistent.
    pub fn from_parts(epoch: u64, slots: Vec<ShardId>, shards: OrdMap<ShardId, Shard>) -> Result<Self, ShardMapError> {
        if slots.len() != usize::from(SLOT_COUNT) {
            return Err(ShardMapError::Slots(slots.len()));
        }
        Self::unmoved(epoch, slots, shards).checked()
    }

    /// The map with other owners of some slots, and without some shards.
    ///
    /// # Errors
    /// If a slot has no owner then.
    pub fn with_owners(mut self, owners: &[(Slot, ShardId)], removed: &[ShardId]) -> Result<Self, ShardMapError> {
        if owners.is_empty() && removed.is_empty() {
            return Ok(self);
        }
        owners.iter().for_each(|(slot, shard)| self.slots[usize::from(slot.0)] = *shard);
        removed.iter().for_each(|shard| drop(self.shards.remove(shard)));
        self.checked()
    }

    fn checked(self) -> Result<Self, ShardMapError> {
        let ids: Vec<ShardId> = self.shards.keys().copied().filter(|id| *id != ShardId::META).collect();
        match (0u16..).zip(&self.slots).find(|(_, shard)| ids.binary_search(shard).is_err()) {
            Some((slot, shard)) => Err(ShardMapError::Unowned(Slot(slot), *shard)),
            None => Ok(self),
        }
    }

    /// The owner of each slot, in order.
    pub fn slots(&self) -> &[ShardId] {
        &self.slots
    }

    /// The shards that may have samples, ascending.
    pub fn data_shards(&self) -> impl Iterator<Item = ShardId> {
        self.shards
            .iter()
            .filter(|(id, shard)| **id != ShardId::META && shard.stage != Stage::Starting)
            .map(|(id, _)| *id)
    }

    /// The shard that owns a slot.
    pub fn shard_of(&self, slot: Slot) -> ShardId {
        self.slots[usize::from(slot.0)]
    }

    /// The slots of a tenant.
    pub fn slots_of(&self, tenant: &str) -> TenantSlots {
        match self.tenants.get(tenant) {
            Some(slots) => *slots,
            None if tenant == TenantId::DEFAULT => TenantSlots::default(),
            // It may be a forgotten one, whose shards refuse records that were routed before its last resize.
            None => TenantSlots::all(self.forgotten_resize),
        }
    }

    /// All that decides the slots of a tenant's targets and series.
    pub fn routing(&self, tenant: &str) -> Routing {
        Routing { tenant: self.slots_of(tenant), sites: self.sites.clone() }
    }

    /// The slots of sites once the change that is under way has ended.
    pub fn next_sites(&self) -> Sites {
        self.site_change.as_ref().map_or_else(|| self.sites.clone(), |change| self.sites.after(change))
    }

    /// Whether no slot moves, and nothing is resized.
    pub fn is_settled(&self) -> bool {
        self.moves.is_empty() && self.resizing.is_none() && self.site_change.is_none()
    }

    /// Removes a tenant that has all slots from the map. `false` if it has fewer, is being resized, or is not listed.
    pub fn forget_tenant(&mut self, tenant: &str) -> bool {
        let is_resizing = self.resizing.as_ref().is_some_and(|(resizing, _)| resizing.as_str() == tenant);
        let slots = self.tenants.get(tenant).copied().filter(|slots| slots.count() == SLOT_COUNT && !is_resizing);
        let Some(slots) = slots else { return false };
        self.epoch += 1;
        self.forgotten_resize = self.forgotten_resize.max(slots.resize());
        self.tenants.remove(tenant);
        true
    }

    /// A number up to which all resizes are over.
    pub fn resizes_over(&self) -> u64 {
        let of_tenant = self.resizing.as_ref().map(|(_, slots)| slots.resize());
        let under_way = of_tenant.or(self.site_change.as_ref().map(|change| change.id));
        under_way.map_or(self.last_move, |id| id.saturating_sub(1))
    }

    /// Whether the move, resize or change of sites with this number has ended.
    pub fn has_ended(&self, id: u64) -> bool {
        id <= self.resizes_over() && self.moves.iter().all(|it| it.id != id)
    }

    /// The shards that take part when a site of a tenant gets these slots: its old and its new ones.
    pub fn shards_of_change(&self, tenant: &str, site: SiteId, to: SiteSlots) -> BTreeSet<ShardId> {
        let of_tenant = self.slots_of(tenant);
        let slots = [self.sites.slots_of(site), to].into_iter().flat_map(|it| it.iter().take(of_tenant.count().into()));
        slots.map(|slot| self.shard_of(of_tenant.slot(tenant, slot))).collect()
    }

    /// The shards that own these slots of a tenant.
    pub fn shards_of(&self, tenant: &TenantId, slots: TenantSlots) -> BTreeSet<ShardId> {
        slots.iter(tenant).map(|slot| self.shard_of(slot)).collect()
    }

    /// The shard that owns the one slot that a tenant has at every size. Its leader does the work for the tenant's limits.
    pub fn home_shard_of(&self, tenant: &TenantId) -> ShardId {
        let home = TenantSlots::new(0, 1).expect("1 is a power of two").slot(tenant.as_str(), Slot(0));
        self.shard_of(home)
    }

    /// Begins to give a tenant `count` slots. `false` if the count is invalid, or a move or a resize is under way.
    pub fn begin_resize(&mut self, tenant: TenantId, count: u32) -> bool {
        let Some(slots) = TenantSlots::new(self.last_move + 1, count).filter(|_| self.is_settled()) else {
            return false;
        };
        self.epoch += 1;
        self.last_move += 1;
        self.resizing = Some((tenant, slots));
        true
    }

    /// Whether the change of sites that is under way concerns records of any site, and so fences all. The first one gives the buckets
    /// of all pushed histograms other slots.
    pub fn changes_all_sites(&self) -> bool {
        self.site_change.as_ref().is_some_and(|change| self.sites.version.is_none() || change.places_elections)
    }

    /// Begins to give sites other slots. `false` if a move or a resize is under way.
    pub fn begin_site_change(&mut self, sites: Vec<(SiteId, SiteSlots)>) -> bool {
        self.begin_change(SiteChange { id: 0, sites, places_elections: false })
    }

    /// The same for any change, which gets its id here.
    pub fn begin_change(&mut self, change: SiteChange) -> bool {
        if !self.is_settled() {
            return false;
        }
        self.epoch += 1;
        self.last_move += 1;
        self.site_change = Some(SiteChange { id: self.last_move, ..change });
        true
    }

    /// Gives the tenant or the sites that are being resized their new slots. `false` if that was done already.
    pub fn end_resize(&mut self, id: u64) -> bool {
        if let Some(change) = self.site_change.take_if(|change| change.id == id) {
            self.epoch += 1;
            self.sites = self.sites.after(&change);
            return true;
        }
        let Some((tenant, slots)) = self.resizing.take_if(|(_, slots)| slots.resize() == id) else { return false };
        self.epoch += 1;
        self.tenants.insert(tenant, slots);
        true
    }

    /// Begins to move a slot to another shard. The move gets the next number.
    pub fn begin_move(&mut self, slot: Slot, to: ShardId) {
        self.epoch += 1;
        self.last_move += 1;
        self.moves.push(SlotMove { id: self.last_move, slot, from: self.shard_of(slot), to });
    }

    /// Makes the new owner of a moving slot its owner. `false` if that was done already.
    pub fn end_move(&mut self, id: u64, at_ms: i64) -> bool {
        let Some(place) = self.moves.iter().position(|it| it.id == id) else { return false };
        let ended = self.moves.remove(place);
        self.epoch += 1;
        self.slots[usize::from(ended.slot.0)] = ended.to;
        self.moved.insert(ended.slot, (ended, at_ms));
        true
    }

    /// The replicas of a shard, the preferred leader first; empty if the shard is unknown.
    pub fn replicas(&self, shard: ShardId) -> &[NodeId] {
        self.shards.get(&shard).map_or(&[], |shard| &shard.replicas)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(count: u32) -> ShardMap {
        let shard = Shard::initial(vec![NodeId(1)]);
        ShardMap::initial((0..=count).map(|number| (ShardId(number), shard.clone())).collect())
    }

    #[test]
    fn slots_are_spread_over_all_shards() {
        let map = map(6);
        let mut counts = BTreeMap::new();
        for slot in 0..SLOT_COUNT {
            *counts.entry(map.shard_of(Slot(slot))).or_insert(0) += 1;
        }
        assert!(counts.values().all(|count| [682, 683].contains(count)), "{counts:?}");
        assert_eq!(ShardMap::from_parts(1, map.slots().to_vec(), map.shards.clone()), Ok(map));
    }

    #[test]
    fn an_incomplete_map_is_refused() {
        let map = map(2);
        assert_eq!(ShardMap::from_parts(1, vec![], map.shards.clone()), Err(ShardMapError::Slots(0)));
        let refused = ShardMap::from_parts(1, vec![ShardId(9); SLOT_COUNT.into()], map.shards);
        assert_eq!(refused, Err(ShardMapError::Unowned(Slot(0), ShardId(9))));
    }

    #[test]
    fn a_slot_belongs_to_its_old_owner_until_the_move_ends() {
        let mut map = map(2);
        let slot = Slot(4);
        let [one, two] = [ShardId(1), ShardId(2)];
        map.begin_move(slot, two);
        let sent = SlotMove { id: 1, slot, from: one, to: two };
        assert_eq!((map.shard_of(slot), &map.moves[..]), (one, &[sent][..]));
        assert!(map.end_move(1, 77) && !map.end_move(1, 78));
        assert_eq!((map.shard_of(slot), map.moves.len(), map.moved[&slot]), (two, 0, (sent, 77)));
        map.begin_move(slot, one);
        assert_eq!((map.epoch, map.last_move), (4, 2));
    }

    #[test]
    fn a_forgotten_tenant_is_routed_as_after_its_last_resize() {
        let mut map = map(2);
        let team = TenantId::new("team").unwrap();
        assert!(map.begin_resize(team.clone(), 1) && map.end_resize(1));
        assert!(!map.forget_tenant("team"), "its records would change their shards without a fence");
        assert!(map.begin_resize(team, SLOT_COUNT.into()));
        assert_eq!(map.resizes_over(), 1);
        assert!(map.end_resize(2));
        let before = map.slots_of("team");
        assert!(map.forget_tenant("team") && !map.forget_tenant("team"));
        assert_eq!((map.slots_of("team"), map.tenants.len(), map.resizes_over()), (before, 0, 2));
        assert_eq!(map.slots_of(TenantId::DEFAULT), TenantSlots::default());
    }

    #[test]
    fn only_what_has_begun_and_is_not_under_way_has_ended() {
        let mut map = map(2);
        assert!(map.begin_site_change(Vec::new()));
        map.begin_move(Slot(0), ShardId(2));
        map.begin_move(Slot(2), ShardId(2));
        assert_eq!([1, 2, 3, 4].map(|id| map.has_ended(id)), [false; 4]);
        assert!(map.end_resize(1) && map.end_move(3, 0));
        assert_eq!([1, 2, 3, 4].map(|id| map.has_ended(id)), [true, false, true, false]);
    }

    #[test]
    fn a_change_has_the_shards_to_which_its_site_is_routed_before_and_after() {
        let site = SiteId(77);
        for (of_tenant, of_site) in [(4096, 1), (4096, 4), (8, 2), (2, 8), (4, 4096)] {
            let mut map = ShardMap { sites: Sites::initial(), ..map(13) };
            let to = SiteSlots::around(1002, of_site).unwrap();
            assert!(map.begin_resize(TenantId::new("team").unwrap(), of_tenant) && map.end_resize(1));
            assert!(map.begin_site_change(vec![(site, to)]));
            let mut routed = BTreeSet::new();
            for sites in [map.sites.clone(), map.next_sites()] {
                let routing = Routing { sites, ..map.routing("team") };
                let keys = SiteSlots::ALL.iter().map(|slot| crate::Key { site: Some(site), slot, election: None });
                routed.extend(keys.map(|key| map.shard_of(routing.slot("team", key))));
            }
            assert_eq!(map.shards_of_change("team", site, to), routed, "{of_tenant} {of_site}");
        }
    }
}
