//! Key → slot → shard → replicas.

use std::collections::{BTreeMap, BTreeSet};

use imbl::OrdMap;
use model::{BUCKET_LABEL, Labels, LabelsRef, METRIC_NAME, NodeId, SLOT_COUNT, ShardId, Slot, TargetId, TenantId};
use xxhash_rust::xxh3::xxh3_64;

use crate::{Scaling, Stage, TenantSlots};

/// The slot of one part of a target, if its tenant has all slots: see [`TenantSlots::slot`].
pub fn slot_of_target(target: TargetId, part: u32) -> Slot {
    let mut bytes = [0; 20];
    bytes[..16].copy_from_slice(&target.0.to_le_bytes());
    bytes[16..].copy_from_slice(&part.to_le_bytes());
    slot_of_key(xxh3_64(&bytes))
}

/// The slot of a pushed series. Depends on all labels except for the metric name, so that different metrics of one source share
/// a slot.
pub fn slot_of_series(tenant: &TenantId, labels: &Labels) -> Slot {
    slot_of_labels(tenant, labels.borrowed(), &mut Vec::with_capacity(tenant.as_str().len() + labels.size_bytes()))
}

/// Like [`slot_of_series`], with a buffer that is reused for many series.
pub fn slot_of_labels(tenant: &TenantId, labels: LabelsRef<'_>, key: &mut Vec<u8>) -> Slot {
    key.clear();
    key.extend_from_slice(tenant.as_str().as_bytes());
    for (name, value) in labels.iter().filter(|(name, _)| *name != METRIC_NAME) {
        // 0xff is not valid UTF-8, so it separates ("a", "bc") from ("ab", "c").
        for text in [name, value] {
            key.extend_from_slice(text.as_bytes());
            key.push(0xff);
        }
    }
    slot_of_key(xxh3_64(key))
}

/// The part of its target that a series belongs to, when the target has `parts` parts, a power of two.
///
/// Ignores the label `le` and the suffixes that distinguish the series of a classic histogram, so that a histogram stays in one
/// part.
pub fn part_of(labels: &Labels, parts: u32) -> u32 {
    debug_assert!(parts.is_power_of_two());
    if parts == 1 {
        return 0;
    }
    let name = labels.metric();
    let family = ["_bucket", "_count", "_sum"].iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name);
    let pairs = labels.iter().filter(|(name, _)| *name != BUCKET_LABEL);
    let pairs = pairs.map(|(name, value)| if name == METRIC_NAME { (name, family) } else { (name, value) });
    Labels::from_pairs(pairs).series_hash().0 as u32 & (parts - 1)
}

fn slot_of_key(key: u64) -> Slot {
    Slot((key % u64::from(SLOT_COUNT)) as u16)
}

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
        let (moves, moved, tenants, scaling) = Default::default();
        Self { epoch, slots, shards, moves, moved, last_move: 0, tenants, forgotten_resize: 0, resizing: None, scaling }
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
        self.resizing.as_ref().map_or(self.last_move, |(_, slots)| slots.resize().saturating_sub(1))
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
        let is_idle = self.moves.is_empty() && self.resizing.is_none();
        let Some(slots) = TenantSlots::new(self.last_move + 1, count).filter(|_| is_idle) else { return false };
        self.epoch += 1;
        self.last_move += 1;
        self.resizing = Some((tenant, slots));
        true
    }

    /// Gives the tenant that is being resized its new slots. `false` if that was done already.
    pub fn end_resize(&mut self, id: u64) -> bool {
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
    fn slots_never_change_between_versions() {
        assert_eq!([0, 1].map(|part| slot_of_target(TargetId(7), part)), [Slot(1465), Slot(494)]);
        let tenant = TenantId::default();
        let up = Labels::from_pairs([(METRIC_NAME, "up"), ("job", "x")]);
        let other = Labels::from_pairs([(METRIC_NAME, "other"), ("job", "x")]);
        assert_eq!(slot_of_series(&tenant, &up), Slot(1070));
        assert_eq!(slot_of_series(&tenant, &up), slot_of_series(&tenant, &other));
        assert_ne!(slot_of_series(&tenant, &up), slot_of_series(&TenantId::new("b").unwrap(), &up));
    }

    #[test]
    fn more_parts_only_split_and_histograms_stay_together() {
        let mut counts = [0; 8];
        for number in 0..1000 {
            let handler = number.to_string();
            let series = |name: &str, le: &str| {
                Labels::from_pairs([(METRIC_NAME, name), ("handler", &handler), (BUCKET_LABEL, le)])
            };
            let bucket = series("latency_bucket", "0.5");
            let [four, eight] = [4, 8].map(|parts| part_of(&bucket, parts));
            assert!([four, four + 4].contains(&eight));
            assert_eq!(part_of(&series("latency_bucket", "+Inf"), 8), eight);
            assert_eq!(part_of(&series("latency_count", ""), 8), eight);
            assert_eq!(part_of(&bucket, 1), 0);
            counts[eight as usize] += 1;
        }
        assert!(counts.iter().all(|count| (80..170).contains(count)), "{counts:?}");
    }
}
