//! Selects series with only some of their labels, without sorting them.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::Arc;

use foldhash::fast::RandomState;
use index::{Index, PairId};
use model::Labels;
use series::{IDENTITY_LABEL, NeededLabels, Select, Series};
use simd::xxhash::xxh3_128;

use super::cancel::{ITEMS_PER_CHECK, IsWanted};
use super::count::hash_of_pair;
use super::reading::Reading;
use crate::encoding::error::SegmentError;
use crate::encoding::granules::Granules;
use crate::tenant::TenantHead;

/// The series of a [projection](series::Hints::projection), in the order of their ids. Like those of a
/// [`Selection`](crate::Selection), their chunks are read lazily.
pub struct Projection(Option<Remaining>);

/// The unread series of a tenant that has data.
struct Remaining {
    head: Arc<TenantHead>,
    reading: Reading,
    series: std::vec::IntoIter<Found>,
    groups: Groups,
    /// For the first of several series with the same labels, the others. Two targets may have such series.
    repeated: BTreeMap<u32, Vec<u32>>,
    has_identity: bool,
}

struct Found {
    series: u32,
    group: u32,
    /// A hash of all its pairs.
    identity: u64,
}

/// The distinct sets of needed pairs.
#[derive(Default)]
struct Groups {
    /// The pairs of all groups, one group after another.
    pairs: Vec<PairId>,
    all: Vec<Group>,
}

struct Group {
    pairs: Range<usize>,
    /// Built for its first series with samples, and shared by the others.
    labels: Option<Labels>,
}

/// Finds the matching series, and groups them by their `needed` labels. Returns `None` if the query is cancelled.
pub(crate) fn project(
    head: &Arc<TenantHead>,
    granules: &Granules,
    select: &Select,
    needed: &NeededLabels,
    is_wanted: IsWanted<'_>,
) -> Option<Projection> {
    let matching = head.store.matching(&select.matchers);
    let mut found = Vec::with_capacity(matching.len() as usize);
    let mut firsts: HashMap<u128, u32, RandomState> =
        HashMap::with_capacity_and_hasher(found.capacity(), RandomState::default());
    let mut repeated: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    let mut groups = Groups::default();
    let mut numbers: HashMap<u128, u32, RandomState> = HashMap::default();
    let mut own = OwnPairs::new(head, needed);
    for (position, series) in matching.iter().enumerate() {
        if position % ITEMS_PER_CHECK == 0 && !is_wanted() {
            return None;
        }
        let Hashes { all, needed } = own.move_to(series);
        match firsts.entry(all) {
            Entry::Occupied(first) => repeated.entry(*first.get()).or_default().push(series),
            Entry::Vacant(first) => {
                first.insert(series);
                let group = *numbers.entry(needed).or_insert_with(|| groups.add(own.needed()));
                found.push(Found { series, group, identity: all as u64 });
            }
        }
    }
    let reading = Reading::new(head.clone(), granules.clone(), select.range);
    let reading = if select.hints.newest_only { reading.newest_only() } else { reading };
    let has_identity = matches!(needed, NeededLabels::WithIdentity(_));
    let series = found.into_iter();
    Some(Projection(Some(Remaining { head: head.clone(), reading, series, groups, repeated, has_identity })))
}

/// The pairs of one series after another. Neighbors have most pairs in common, at the same positions, so only the others are
/// looked up.
struct OwnPairs<'a> {
    head: &'a TenantHead,
    needed: &'a NeededLabels,
    ids: Vec<PairId>,
    /// Room for the ids of the next series.
    next_ids: Vec<PairId>,
    /// What each pair adds to `sums`.
    hashes: Vec<Hashes>,
    sums: Hashes,
}

/// The wrapping sums of the hashes of some pairs.
#[derive(Clone, Copy, Default)]
struct Hashes {
    all: u128,
    /// Of only the needed pairs; 0 if there are none.
    needed: u128,
}

impl<'a> OwnPairs<'a> {
    fn new(head: &'a TenantHead, needed: &'a NeededLabels) -> Self {
        Self { head, needed, ids: Vec::new(), next_ids: Vec::new(), hashes: Vec::new(), sums: Hashes::default() }
    }

    /// Takes the pairs of a series, and returns their hashes.
    fn move_to(&mut self, series: u32) -> Hashes {
        self.next_ids.clear();
        self.head.store.add_pairs(series, &mut self.next_ids);
        let count = self.next_ids.len();
        for gone in self.hashes.iter().skip(count) {
            self.sums.replace(*gone, Hashes::default());
        }
        self.hashes.resize(count, Hashes::default());
        for (at, id) in self.next_ids.iter().enumerate() {
            if self.ids.get(at) != Some(id) {
                let hashes = self.hashes_of(*id);
                self.sums.replace(self.hashes[at], hashes);
                self.hashes[at] = hashes;
            }
        }
        std::mem::swap(&mut self.ids, &mut self.next_ids);
        self.sums
    }

    fn hashes_of(&self, id: PairId) -> Hashes {
        let pair = self.head.store.index.pair(id);
        let all = match self.needed {
            NeededLabels::WithIdentity(_) => hash_of_pair(&pair.name, &pair.value),
            // These hashes are not compared with those of other shards.
            NeededLabels::Only(_) | NeededLabels::Without(_) => xxh3_128(&id.0.to_le_bytes()),
        };
        Hashes { all, needed: if self.needed.has(&pair.name) { all } else { 0 } }
    }

    /// The needed pairs of the series.
    fn needed(&self) -> impl Iterator<Item = PairId> {
        self.ids.iter().zip(&self.hashes).filter(|(_, hashes)| hashes.needed != 0).map(|(id, _)| *id)
    }
}

impl Hashes {
    fn replace(&mut self, old: Self, new: Self) {
        self.all = self.all.wrapping_sub(old.all).wrapping_add(new.all);
        self.needed = self.needed.wrapping_sub(old.needed).wrapping_add(new.needed);
    }
}

impl Groups {
    /// Returns the number of the new group.
    fn add(&mut self, pairs: impl Iterator<Item = PairId>) -> u32 {
        let start = self.pairs.len();
        self.pairs.extend(pairs);
        self.all.push(Group { pairs: start..self.pairs.len(), labels: None });
        self.all.len() as u32 - 1
    }

    /// The labels of a group. `texts` is overwritten.
    fn labels<'a>(&mut self, group: u32, index: &'a Index, texts: &mut Vec<(&'a str, &'a str)>) -> &Labels {
        let Group { pairs, labels } = &mut self.all[group as usize];
        labels.get_or_insert_with(|| {
            texts.clear();
            let pairs = self.pairs[pairs.clone()].iter().map(|id| index.pair(*id));
            texts.extend(pairs.map(|pair| (&*pair.name, &*pair.value)));
            texts.sort_unstable_by_key(|(name, _)| *name);
            Labels::from_sorted(texts.iter().copied())
        })
    }
}

impl Projection {
    /// The projection for a tenant without data.
    pub(crate) fn empty() -> Self {
        Self(None)
    }

    /// Up to `count` more series that have samples in the range; each occurs once.
    ///
    /// # Errors
    /// If data are damaged.
    pub fn next_batch(&mut self, count: usize) -> Result<Vec<Series>, SegmentError> {
        self.0.as_mut().map_or(Ok(Vec::new()), |remaining| remaining.next_batch(count))
    }

    /// Whether no series are left.
    pub fn is_over(&self) -> bool {
        self.0.as_ref().is_none_or(|remaining| remaining.series.len() == 0)
    }
}

impl Remaining {
    fn next_batch(&mut self, count: usize) -> Result<Vec<Series>, SegmentError> {
        let mut batch = Vec::with_capacity(count.min(self.series.len()));
        let mut texts = Vec::new();
        while batch.len() < count
            && let Some(Found { series, group, identity }) = self.series.next()
        {
            let mut chunks = Vec::with_capacity(1);
            self.reading.read(series, &mut chunks)?;
            for same in self.repeated.remove(&series).unwrap_or_default() {
                self.reading.read(same, &mut chunks)?;
            }
            if chunks.is_empty() {
                continue;
            }
            let shared = self.groups.labels(group, &self.head.store.index, &mut texts);
            let labels = if self.has_identity { with_identity(shared, identity) } else { shared.clone() };
            batch.push(Series { labels, chunks });
        }
        Ok(batch)
    }
}

fn with_identity(labels: &Labels, identity: u64) -> Labels {
    // A letter for each four bits.
    let letters: [u8; 16] = std::array::from_fn(|at| b'a' + (identity >> (4 * at)) as u8 % 16);
    let identity = (IDENTITY_LABEL, std::str::from_utf8(&letters).expect("letters are text"));
    let before = labels.iter().take_while(|pair| *pair < identity);
    let after = labels.iter().skip_while(|pair| *pair < identity);
    Labels::from_sorted(before.chain([identity]).chain(after))
}
