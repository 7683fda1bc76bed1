//! The number of shards, and how the shard map reaches another one: see ADR 13.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use model::{NodeId, SLOT_COUNT, ShardId, Slot};

use crate::{Shard, ShardMap};

/// The fewest shards of [`ShardCount::Auto`], ...
const FEWEST_AUTO: u64 = 4;
/// ... and the most, which leaves four slots to each.
const MOST_AUTO: u64 = 1024;
/// A replica of this size is copied to another node in about a minute.
const SERIES_PER_SHARD: u64 = 1_000_000;
/// How many slots of one shard move at once. For each of them, the shard walks over its series while their writers wait.
const MOVES_PER_SHARD: usize = 16;

/// A setting for the number of data shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ShardCount {
    /// The number stays as it is.
    #[default]
    Unset,
    /// The number follows the nodes and the series: see [`ShardCount::needed`].
    Auto,
    /// This many, from 1 to [`SLOT_COUNT`].
    Fixed(u32),
}

/// A text or a number that is no [`ShardCount`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no number of shards: use `auto`, or a number from 1 to {SLOT_COUNT}")]
pub struct InvalidShardCount(String);

/// The stage of a shard's life.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Stage {
    /// It is new, and has had no leader yet. It has no slots, and is not read.
    Starting,
    /// It may own slots.
    #[default]
    Serving,
    /// It gives its slots away, and is read until it has shipped its samples.
    Retired,
}

/// The wanted number of shards, and what remains known of removed ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Scaling {
    /// The number to reach.
    pub wanted: ShardCount,
    /// The last number on which the configurations of all ingesters agreed.
    pub configured: Option<ShardCount>,
    /// Whether the cluster was formed by a release that changes the number, so that no configuration is a left-over.
    pub is_new: bool,
    /// Whether slots are being spread over the serving shards.
    pub is_balancing: bool,
    /// The highest id of a removed shard; 0 if there is none.
    pub last_removed: u32,
    /// Samples before this time, in ms, may be of a removed shard, and thus only in the bucket.
    pub removed_until_ms: Option<i64>,
}

impl ShardCount {
    /// A fixed number.
    ///
    /// # Errors
    /// If it is 0, or if there are fewer slots.
    pub fn fixed(count: u32) -> Result<Self, InvalidShardCount> {
        let is_valid = (1..=u32::from(SLOT_COUNT)).contains(&count);
        if is_valid { Ok(Self::Fixed(count)) } else { Err(InvalidShardCount(count.to_string())) }
    }

    /// The number of shards for this many ingesters and series: a power of two. Every node leads a shard, and each further one
    /// adds an entry to every push.
    pub fn needed(nodes: usize, series: u64) -> u32 {
        let needed = (nodes as u64).max(series.div_ceil(SERIES_PER_SHARD));
        needed.clamp(FEWEST_AUTO, MOST_AUTO).next_power_of_two() as u32
    }
}

impl FromStr for ShardCount {
    type Err = InvalidShardCount;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.eq_ignore_ascii_case("auto") {
            return Ok(Self::Auto);
        }
        Self::fixed(text.parse().map_err(|_| InvalidShardCount(text.to_owned()))?)
    }
}

/// Empty for [`ShardCount::Unset`].
impl fmt::Display for ShardCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unset => Ok(()),
            Self::Auto => f.write_str("auto"),
            Self::Fixed(count) => count.fmt(f),
        }
    }
}

impl Scaling {
    /// Records the number on which all ingesters agree. If it has changed, it becomes the wanted one, unless it is the first one
    /// after an upgrade and `may_be_left_over`.
    pub fn configure(&mut self, count: ShardCount, may_be_left_over: bool) {
        let is_first = self.configured.is_none();
        if self.configured.replace(count) == Some(count) || is_first && may_be_left_over && !self.is_new {
            return;
        }
        match count {
            ShardCount::Unset if is_first && self.is_new && self.wanted == count => self.wanted = ShardCount::Auto,
            ShardCount::Unset => {}
            _ => self.wanted = count,
        }
    }
}

impl ShardMap {
    /// The data shards in a stage, ascending.
    pub fn shards_in(&self, stage: Stage) -> impl Iterator<Item = ShardId> {
        self.shards.iter().filter(move |(id, shard)| **id != ShardId::META && shard.stage == stage).map(|(id, _)| *id)
    }

    /// The number of shards that are not retired.
    pub fn shard_count(&self) -> u32 {
        (self.shards_in(Stage::Serving).count() + self.shards_in(Stage::Starting).count()) as u32
    }

    /// Whether a shard was removed. An id that this map does not know may also be of a newer map.
    pub fn has_removed(&self, shard: ShardId) -> bool {
        shard.0 <= self.scaling.last_removed && !self.shards.contains_key(&shard)
    }

    /// Whether a shard is retired, and has given all its slots away.
    pub fn is_drained(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|shard| shard.stage == Stage::Retired) && !self.slots().contains(&shard)
    }

    /// Adds starting shards with these replicas, under ids that were never used.
    pub fn add_shards(&mut self, replicas: impl IntoIterator<Item = Vec<NodeId>>) {
        let last = self.shards.keys().next_back().map_or(0, |id| id.0).max(self.scaling.last_removed);
        let starting = |replicas| Shard { stage: Stage::Starting, ..Shard::initial(replicas) };
        self.shards.extend((last + 1..).map(ShardId).zip(replicas.into_iter().map(starting)));
        self.scaling.is_balancing = true;
    }

    /// Lets those starting shards serve that `are_ready`.
    pub fn start_shards(&mut self, are_ready: impl Fn(ShardId) -> bool) {
        for id in self.shards_in(Stage::Starting).filter(|id| are_ready(*id)).collect::<Vec<_>>() {
            self.shards[&id].stage = Stage::Serving;
        }
    }

    /// Leaves `count` shards, and at least one. Starting shards are removed first, and then the newest ones are retired. No slot may be
    /// moving.
    pub fn retire_shards(&mut self, count: u32) {
        let all = self.shards_in(Stage::Serving).chain(self.shards_in(Stage::Starting));
        for id in all.skip(count.max(1) as usize).collect::<Vec<_>>() {
            match self.shards.get_mut(&id) {
                Some(shard) if shard.stage == Stage::Serving => shard.stage = Stage::Retired,
                _ => self.remove_shard(id, None),
            }
        }
        self.scaling.is_balancing = true;
    }

    /// Removes a shard without slots, whose samples are in the bucket and before a time in ms.
    pub fn remove_shard(&mut self, shard: ShardId, until_ms: Option<i64>) {
        self.shards.remove(&shard);
        self.scaling.last_removed = self.scaling.last_removed.max(shard.0);
        self.scaling.removed_until_ms = self.scaling.removed_until_ms.max(until_ms);
    }

    /// How many slots have yet to move until all shards that are not retired have equally many.
    pub fn slots_to_move(&self) -> u32 {
        let mut owners: Vec<ShardId> = self.shards_in(Stage::Serving).chain(self.shards_in(Stage::Starting)).collect();
        owners.sort_unstable();
        self.surplus(&owners).into_values().map(|slots| slots.max(0).unsigned_abs()).sum()
    }

    /// How many slots each shard has beyond its share, if these `owners` share all slots.
    fn surplus(&self, owners: &[ShardId]) -> BTreeMap<ShardId, i32> {
        let mut surplus = BTreeMap::<ShardId, i32>::new();
        self.slots().iter().for_each(|owner| *surplus.entry(*owner).or_default() += 1);
        owners.iter().cycle().take(SLOT_COUNT.into()).for_each(|owner| *surplus.entry(*owner).or_default() -= 1);
        surplus
    }

    /// The next moves towards equally many slots for each serving shard, at most `limit`; none if they have that.
    ///
    /// Slots go to their round-robin owners where these have room, so that the consecutive slots of a small tenant stay spread.
    pub fn balancing_moves(&self, limit: usize) -> Vec<(Slot, ShardId)> {
        let serving: Vec<ShardId> = self.shards_in(Stage::Serving).collect();
        let round_robin = || serving.iter().copied().cycle().take(SLOT_COUNT.into());
        let mut surplus = self.surplus(&serving);
        let mut moves = Vec::new();
        let mut given = BTreeMap::<ShardId, usize>::new();
        for to_any in [false, true] {
            for ((slot, from), preferred) in (0u16..).map(Slot).zip(self.slots()).zip(round_robin()) {
                if moves.len() == limit || surplus[from] <= 0 || given.get(from) == Some(&MOVES_PER_SHARD) {
                    continue;
                }
                let to =
                    if to_any { serving.iter().copied().min_by_key(|shard| surplus[shard]) } else { Some(preferred) };
                let Some(to) = to.filter(|to| surplus[to] < 0) else { continue };
                *surplus.entry(*from).or_default() -= 1;
                *surplus.entry(to).or_default() += 1;
                *given.entry(*from).or_default() += 1;
                moves.push((slot, to));
            }
            if !moves.is_empty() {
                break;
            }
        }
        moves
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map_of(count: u32) -> ShardMap {
        ShardMap::initial((0..=count).map(|id| (ShardId(id), Shard::initial(vec![NodeId(1)]))).collect())
    }

    /// Reaches a number of shards, and returns how many slots have moved.
    fn reshard(map: &mut ShardMap, count: u32) -> u64 {
        let before = map.last_move;
        match count.checked_sub(map.shard_count()) {
            Some(more) => map.add_shards(vec![vec![NodeId(1)]; more as usize]),
            None => map.retire_shards(count),
        }
        let announced = u64::from(map.slots_to_move());
        map.start_shards(|_| true);
        while let moves @ [_, ..] = &map.balancing_moves(128)[..] {
            for (slot, to) in moves {
                map.begin_move(*slot, *to);
                assert!(map.end_move(map.last_move, 0));
            }
            assert_eq!(map.last_move - before + u64::from(map.slots_to_move()), announced);
        }
        for shard in map.shards_in(Stage::Retired).collect::<Vec<_>>() {
            assert!(map.is_drained(shard));
            map.remove_shard(shard, Some(1));
        }
        map.last_move - before
    }

    #[test]
    fn only_the_slots_move_that_must_and_all_shards_get_their_share() {
        let mut map = map_of(8);
        for (count, moved) in [(32, 3072), (8, 3072), (9, 455), (7, 910), (1, 3510), (3, 2730)] {
            assert_eq!((reshard(&mut map, count), map.shard_count()), (moved, count));
            for shard in map.data_shards() {
                let slots = map.slots().iter().filter(|owner| **owner == shard).count() as u32;
                assert!((4096 / count..=4096_u32.div_ceil(count)).contains(&slots), "{count}: {shard} has {slots}");
            }
        }
    }

    #[test]
    fn consecutive_slots_stay_in_different_shards() {
        let mut map = map_of(8);
        reshard(&mut map, 32);
        assert_eq!(map.slots(), map_of(32).slots());
    }

    #[test]
    fn ids_are_not_used_again() {
        let mut map = map_of(4);
        reshard(&mut map, 2);
        map.add_shards([vec![NodeId(1)]]);
        map.retire_shards(2);
        reshard(&mut map, 3);
        assert_eq!(map.data_shards().map(|shard| shard.0).collect::<Vec<_>>(), [1, 2, 6]);
        assert_eq!([2, 3, 5, 7].map(|id| map.has_removed(ShardId(id))), [false, true, true, false]);
    }

    #[test]
    fn a_configuration_applies_when_it_changes_unless_it_is_left_over() {
        use ShardCount::{Auto, Fixed, Unset};
        let wanted = |is_new, configured: &[(ShardCount, bool)]| {
            let mut scaling = Scaling { is_new, ..Scaling::default() };
            configured.iter().for_each(|(count, may_be_left_over)| scaling.configure(*count, *may_be_left_over));
            scaling.wanted
        };
        assert_eq!(wanted(false, &[(Fixed(16), true), (Fixed(16), true)]), Unset);
        assert_eq!(wanted(false, &[(Fixed(16), true), (Fixed(8), true), (Unset, true)]), Fixed(8));
        assert_eq!(wanted(false, &[(Fixed(16), false)]), Fixed(16));
        assert_eq!(wanted(false, &[(Unset, true)]), Unset);
        assert_eq!(wanted(true, &[(Unset, true)]), Auto);
        assert_eq!(wanted(true, &[(Fixed(16), true), (Unset, true)]), Fixed(16));
    }

    #[test]
    fn the_needed_number_follows_nodes_and_series() {
        let cases = [(1, 0), (3, 8_000_000), (3, 8_000_001), (200, 0), (200, u64::MAX)];
        assert_eq!(cases.map(|(nodes, series)| ShardCount::needed(nodes, series)), [4, 8, 16, 256, 1024]);
    }

    #[test]
    fn counts_are_parsed() {
        assert_eq!(["Auto", "4096"].map(str::parse), [Ok(ShardCount::Auto), Ok(ShardCount::Fixed(4096))]);
        assert!(["0", "4097", "", "-1", "8.5"].iter().all(|text| text.parse::<ShardCount>().is_err()));
    }
}
