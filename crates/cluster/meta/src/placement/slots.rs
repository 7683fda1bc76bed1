//! Decides which slots move to which shards.

use std::collections::{BTreeMap, BTreeSet};

use cluster_state::ClusterState;
use model::{ShardId, Slot};
use proto::meta;
use ring::{ShardMap, Stage};

use crate::refusal::Refusal;

/// The map after an order to move a slot; `None` if the slot is on that shard, or moving there. Pure.
///
/// # Errors
/// Why the order is impossible.
pub(crate) fn ordered(state: &ClusterState, slot: Slot, to: ShardId) -> Result<Option<ShardMap>, Refusal> {
    let map = state.shard_map.as_ref().ok_or(Refusal::NotFormed)?;
    if to == ShardId::META || !map.shards.contains_key(&to) {
        return Err(Refusal::NoDataShard(to));
    }
    if map.shards[&to].stage != Stage::Serving {
        return Err(Refusal::NotServing(to));
    }
    if let Some(under_way) = map.moves.iter().find(|it| it.slot == slot) {
        return match under_way.to == to {
            true => Ok(None),
            false => Err(Refusal::SlotMoving { slot, to: under_way.to }),
        };
    }
    if map.shard_of(slot) == to {
        return Ok(None);
    }
    let mut map = ShardMap::clone(map);
    map.begin_move(slot, to);
    Ok(Some(map))
}

/// A shard is overloaded if its load is more than this multiple of the mean, ...
const OVERLOAD_RATIO: f64 = 1.5;
/// ... and higher than this, in samples per second.
const MIN_OVERLOAD: f64 = 1000.0;
/// A slot moves if the loads of the two shards differ by at least this multiple of its own. A lower value would let slots flap.
const MIN_GAIN: f64 = 1.5;
/// How long a slot that has moved stays, in ms.
const STAY_MS: i64 = 3_600_000;
/// How many slots may be moving for another automatic move to begin. Operators' moves count, too.
const MAX_MOVES: usize = 2;

/// The load of a shard, in samples per second.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ShardLoad {
    pub(crate) all: f64,
    /// The slots with the highest loads, in descending order.
    pub(crate) hottest: Vec<(Slot, f64)>,
}

impl ShardLoad {
    /// The load that the leader of a shard reports.
    pub(crate) fn reported(replica: &meta::ReplicaStatus) -> Self {
        let slot = |load: &meta::SlotLoad| Some((Slot(u16::try_from(load.slot).ok()?), load.samples_per_second));
        Self { all: replica.samples_per_second, hottest: replica.hottest_slots.iter().filter_map(slot).collect() }
    }
}

/// The loads of shards, with the load of each moved slot counted at its present owner. Reported loads are averages over about a
/// minute: without the correction a moved slot would still count at its old owner, and too many slots would move. Pure.
pub(crate) fn settled(map: &ShardMap, loads: &BTreeMap<ShardId, ShardLoad>) -> BTreeMap<ShardId, ShardLoad> {
    let mut settled = loads.clone();
    for (shard, load) in loads {
        for (slot, own) in &load.hottest {
            let owner = map.shard_of(*slot);
            if owner == *shard {
                continue;
            }
            let Some(there) = settled.get_mut(&owner) else { continue };
            there.all += own;
            match there.hottest.iter_mut().find(|(known, _)| known == slot) {
                Some((_, known)) => *known += own,
                None => there.hottest.push((*slot, *own)),
            }
            there.hottest.sort_by(|(_, a), (_, b)| b.total_cmp(a));
            let left = settled.get_mut(shard).expect("it is one of the loads");
            left.all -= own;
            left.hottest.retain(|(gone, _)| gone != slot);
        }
    }
    settled
}

/// The overloaded shards. None while the load of some shard is unknown. Pure.
pub(crate) fn hot_shards(map: &ShardMap, loads: &BTreeMap<ShardId, ShardLoad>) -> BTreeSet<ShardId> {
    let all: Option<Vec<(ShardId, f64)>> =
        map.shards_in(Stage::Serving).map(|shard| Some((shard, loads.get(&shard)?.all))).collect();
    let all = all.unwrap_or_default();
    let mean = all.iter().map(|(_, load)| load).sum::<f64>() / all.len().max(1) as f64;
    all.into_iter()
        .filter(|(_, load)| *load > MIN_OVERLOAD && *load > OVERLOAD_RATIO * mean)
        .map(|(shard, _)| shard)
        .collect()
}

/// The slot that an overloaded shard should give away, and its new owner: the hottest slot whose move leaves both shards with a
/// lower load than this shard has. `None`: there is none, or another move must end first. Pure.
pub(crate) fn slot_to_move(
    map: &ShardMap,
    loads: &BTreeMap<ShardId, ShardLoad>,
    from: ShardId,
    now_ms: i64,
) -> Option<(Slot, ShardId)> {
    let is_free = |shard: ShardId| {
        map.shards.get(&shard).is_some_and(|it| it.is_stable())
            && map.moves.iter().all(|it| it.from != shard && it.to != shard)
    };
    if map.moves.len() >= MAX_MOVES || map.scaling.is_balancing || !is_free(from) {
        return None;
    }
    let load = loads.get(&from)?;
    // The metadata shard has no slots, although its leader reports a load.
    let others = map.shards_in(Stage::Serving).filter(|shard| *shard != from && is_free(*shard));
    let others = others.filter_map(|shard| Some((shard, loads.get(&shard)?)));
    let (to, least) = others.min_by(|(_, a), (_, b)| a.all.total_cmp(&b.all))?;
    let rests =
        |slot: Slot| map.moved.get(&slot).is_none_or(|(_, since_ms)| now_ms.saturating_sub(*since_ms) >= STAY_MS);
    let is_worth = |own: f64| load.all - least.all >= MIN_GAIN * own;
    let mut slots = load.hottest.iter().filter(|(slot, _)| map.shard_of(*slot) == from && rests(*slot));
    slots.find(|(_, own)| is_worth(*own)).map(|(slot, _)| (*slot, to))
}

#[cfg(test)]
mod tests {
    use model::NodeId;
    use ring::Shard;

    use super::*;

    fn map() -> ShardMap {
        let shard = Shard::initial(vec![NodeId(1)]);
        ShardMap::initial((0..=3).map(|number| (ShardId(number), shard.clone())).collect())
    }

    /// Loads with the hottest slots of shard 1, which has slots 0, 3, 6, ….
    fn loads(all: [f64; 3], hottest: &[(u16, f64)]) -> BTreeMap<ShardId, ShardLoad> {
        let hottest: Vec<_> = hottest.iter().map(|(slot, load)| (Slot(*slot), *load)).collect();
        let mut loads: BTreeMap<ShardId, ShardLoad> =
            (1..).zip(all).map(|(number, all)| (ShardId(number), ShardLoad { all, hottest: Vec::new() })).collect();
        loads.get_mut(&ShardId(1)).unwrap().hottest = hottest;
        loads
    }

    #[track_caller]
    fn check(map: &ShardMap, loads: &BTreeMap<ShardId, ShardLoad>, expected: Option<(u16, u32)>) {
        let moved = slot_to_move(map, loads, ShardId(1), 10 * STAY_MS);
        assert_eq!(moved, expected.map(|(slot, to)| (Slot(slot), ShardId(to))));
    }

    #[test]
    fn overloaded_shards_are_found_if_all_loads_are_known() {
        let hot = |loads: &BTreeMap<ShardId, ShardLoad>| hot_shards(&map(), loads).into_iter().map(|it| it.0).collect();
        let check = |all: [f64; 3], expected: &[u32]| {
            let found: Vec<u32> = hot(&loads(all, &[]));
            assert_eq!(found, expected);
        };
        check([9000.0, 2000.0, 1000.0], &[1]);
        check([5000.0, 4000.0, 3000.0], &[]);
        check([900.0, 1.0, 1.0], &[]);
        let mut partly = loads([9000.0, 2000.0, 1000.0], &[]);
        partly.remove(&ShardId(3));
        assert_eq!(hot(&partly), Vec::<u32>::new());
    }

    #[test]
    fn the_hottest_slot_moves_that_lowers_the_maximum_load() {
        let map = map();
        check(&map, &loads([9000.0, 2000.0, 1000.0], &[(0, 3000.0), (3, 2000.0)]), Some((0, 3)));
        // Moving the whole load in one slot would only overload the other shard.
        check(&map, &loads([9000.0, 2000.0, 1000.0], &[(0, 8000.0), (3, 500.0)]), Some((3, 3)));
        check(&map, &loads([9000.0, 2000.0, 1000.0], &[(0, 9000.0)]), None);
        // The metadata shard is idle, but has no slots.
        let mut with_meta = loads([9000.0, 2000.0, 1000.0], &[(0, 3000.0)]);
        with_meta.insert(ShardId::META, ShardLoad::default());
        check(&map, &with_meta, Some((0, 3)));
        // The report may include a slot that has moved away.
        check(&map, &loads([9000.0, 2000.0, 1000.0], &[(1, 3000.0)]), None);
    }

    #[test]
    fn the_load_of_a_moved_slot_counts_at_its_new_owner() {
        let mut map = map();
        let loads = loads([9000.0, 2000.0, 1000.0], &[(0, 3000.0), (3, 2000.0), (6, 1500.0)]);
        assert_eq!(settled(&map, &loads), loads);
        map.begin_move(Slot(0), ShardId(3));
        assert_eq!(settled(&map, &loads), loads, "it has not moved yet");
        map.end_move(1, 0);
        let now = settled(&map, &loads);
        assert_eq!(now.values().map(|load| load.all).collect::<Vec<_>>(), [6000.0, 2000.0, 4000.0]);
        assert_eq!(now[&ShardId(1)].hottest, [(Slot(3), 2000.0), (Slot(6), 1500.0)]);
        assert_eq!(now[&ShardId(3)].hottest, [(Slot(0), 3000.0)]);
        // By the reported loads alone two more slots would move.
        assert_eq!(hot_shards(&map, &loads), [ShardId(1)].into());
        assert_eq!(hot_shards(&map, &now), BTreeSet::new());
    }

    #[test]
    fn a_slot_stays_while_its_shards_move_and_after_a_recent_move() {
        let loads = loads([9000.0, 2000.0, 1000.0], &[(0, 3000.0)]);
        let mut replicas = map();
        replicas.shards.get_mut(&ShardId(3)).unwrap().joining = vec![NodeId(2)];
        check(&replicas, &loads, Some((0, 2)));
        replicas.shards.get_mut(&ShardId(1)).unwrap().joining = vec![NodeId(2)];
        check(&replicas, &loads, None);
        let mut slots = map();
        slots.begin_move(Slot(1), ShardId(3));
        check(&slots, &loads, None);
        let mut back = map();
        back.begin_move(Slot(0), ShardId(2));
        back.end_move(1, 9 * STAY_MS);
        back.begin_move(Slot(0), ShardId(1));
        back.end_move(2, 9 * STAY_MS + 1);
        check(&back, &loads, None);
    }
}
