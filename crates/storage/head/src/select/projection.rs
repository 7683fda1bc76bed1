//! Selects series with only some of their labels, without sorting them.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use foldhash::fast::RandomState;
use index::PairId;
use model::{Labels, TenantId};
use series::{IDENTITY_LABEL, NeededLabels, Select, Series};
use xxhash_rust::xxh3::xxh3_128;

use super::count::hash_of_pair;
use super::reading::Reading;
use super::{ITEMS_PER_CHECK, IsWanted};
use crate::segment::SegmentError;
use crate::tenant::{TenantHead, labels_of};
use crate::view::HeadView;

/// The series of a [projection](series::Hints::projection), in the order of their ids. Like those of a
/// [`Selection`](super::Selection), their chunks are read lazily.
pub struct Projection(Option<Remaining>);

/// The unread series of a tenant that has data.
struct Remaining {
    head: Arc<TenantHead>,
    reading: Reading,
    series: std::vec::IntoIter<Found>,
    /// The needed pairs of all series, one series after another.
    pairs: std::vec::IntoIter<PairId>,
    /// For the first of several series with the same labels, the others. Two targets may have such series.
    repeated: BTreeMap<u32, Vec<u32>>,
    /// The labels that series share, by their hash; `None` if each has its identity.
    shared: Option<HashMap<u128, Labels, RandomState>>,
}

struct Found {
    series: u32,
    pair_count: u32,
    /// Of all its pairs, or else of the needed ones if it shares its labels.
    hash: u128,
}

/// What is known of a pair of the previous series.
#[derive(Clone, Copy)]
struct KnownPair {
    id: PairId,
    hash: u128,
    is_needed: bool,
}

impl HeadView {
    /// The series of a selection with only the `needed` labels. `None` if `is_wanted`, which is called every few milliseconds, returns false.
    pub fn project(
        &self,
        tenant: &TenantId,
        select: &Select,
        needed: &NeededLabels,
        is_wanted: IsWanted<'_>,
    ) -> Option<Projection> {
        let Some(head) = self.0.tenants.get(tenant) else { return Some(Projection(None)) };
        let matching = head.matching(&select.matchers);
        let mut found = Vec::with_capacity(matching.len() as usize);
        let mut firsts: HashMap<u128, u32, RandomState> =
            HashMap::with_capacity_and_hasher(found.capacity(), RandomState::default());
        let mut repeated: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        let has_identity = matches!(needed, NeededLabels::WithIdentity(_));
        let mut kept = Vec::new();
        let mut own = OwnPairs { head, needed, ids: Vec::new(), known: Vec::new() };
        for (position, series) in matching.iter().enumerate() {
            if position % ITEMS_PER_CHECK == 0 && !is_wanted() {
                return None;
            }
            let pairs = own.of(series);
            let identity = sum_of(pairs.iter());
            match firsts.entry(identity) {
                Entry::Occupied(first) => repeated.entry(*first.get()).or_default().push(series),
                Entry::Vacant(first) => {
                    first.insert(series);
                    let before = kept.len();
                    let own = || pairs.iter().filter(|pair| pair.is_needed);
                    kept.extend(own().map(|pair| pair.id));
                    let hash = if has_identity { identity } else { sum_of(own()) };
                    found.push(Found { series, pair_count: (kept.len() - before) as u32, hash });
                }
            }
        }
        let reading = Reading::new(head.clone(), self.0.granules.clone(), select.range);
        let reading = if select.hints.newest_only { reading.newest_only() } else { reading };
        let shared = (!has_identity).then(HashMap::default);
        let remaining = Remaining {
            head: head.clone(),
            reading,
            series: found.into_iter(),
            pairs: kept.into_iter(),
            repeated,
            shared,
        };
        Some(Projection(Some(remaining)))
    }
}

fn sum_of<'a>(pairs: impl Iterator<Item = &'a KnownPair>) -> u128 {
    pairs.fold(0, |sum, pair| sum.wrapping_add(pair.hash))
}

/// Finds the pairs of one series after another.
struct OwnPairs<'a> {
    head: &'a TenantHead,
    needed: &'a NeededLabels,
    ids: Vec<PairId>,
    /// Neighbors have most of their pairs in common, at the same positions.
    known: Vec<KnownPair>,
}

impl OwnPairs<'_> {
    fn of(&mut self, series: u32) -> &[KnownPair] {
        self.ids.clear();
        self.head.add_pairs(series, &mut self.ids);
        for (at, &id) in self.ids.iter().enumerate() {
            if self.known.get(at).is_some_and(|known| known.id == id) {
                continue;
            }
            let pair = self.head.index.pair(id);
            let is_needed = self.needed.has(&pair.name);
            let hash = match self.needed {
                NeededLabels::WithIdentity(_) => hash_of_pair(&pair.name, &pair.value),
                // These hashes are not compared with those of other shards.
                NeededLabels::Only(_) | NeededLabels::Without(_) => xxh3_128(&id.0.to_le_bytes()),
            };
            let known = KnownPair { id, hash, is_needed };
            self.known.resize(self.known.len().max(at + 1), known);
            self.known[at] = known;
        }
        &self.known[..self.ids.len()]
    }
}

impl Projection {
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
        let mut ids = Vec::new();
        let mut pairs = Vec::new();
        while batch.len() < count
            && let Some(Found { series, pair_count, hash }) = self.series.next()
        {
            ids.clear();
            ids.extend(self.pairs.by_ref().take(pair_count as usize));
            let mut chunks = Vec::with_capacity(1);
            for same in [series].into_iter().chain(self.repeated.remove(&series).unwrap_or_default()) {
                self.reading.read(same, &mut chunks)?;
            }
            if chunks.is_empty() {
                continue;
            }
            let index = &self.head.index;
            let labels = match &mut self.shared {
                Some(shared) => shared.entry(hash).or_insert_with(|| labels_of(index, ids.iter().copied())).clone(),
                None => {
                    pairs.clear();
                    pairs.extend(ids.iter().map(|id| index.pair(*id)).map(|pair| (&*pair.name, &*pair.value)));
                    with_identity(&mut pairs, hash as u64)
                }
            };
            batch.push(Series { labels, chunks });
        }
        Ok(batch)
    }
}

/// The labels of some pairs in any order, and of an identity.
fn with_identity(pairs: &mut [(&str, &str)], identity: u64) -> Labels {
    // A letter for each four bits.
    let letters: [u8; 16] = std::array::from_fn(|at| b'a' + (identity >> (4 * at)) as u8 % 16);
    let identity = (IDENTITY_LABEL, std::str::from_utf8(&letters).expect("letters are text"));
    pairs.sort_unstable();
    let (before, after) = pairs.split_at(pairs.partition_point(|pair| *pair < identity));
    Labels::from_sorted(before.iter().copied().chain([identity]).chain(after.iter().copied()))
}
