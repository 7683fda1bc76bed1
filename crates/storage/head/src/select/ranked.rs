//! Sorts series by labels.

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::FixedState;
use index::{Index, PairId, RoaringBitmap};
use model::{Labels, PairDictionary};

use super::cancel::{ITEMS_PER_CHECK, IsWanted, sort_while};
use crate::store::series_store::SeriesStore;

/// Few series have more labels.
const USUAL_PAIRS: usize = 24;

/// Series sorted by labels. The labels are built lazily.
///
/// Each distinct label pair gets a rank, and series are compared as lists of ranks. That takes a fraction of the time of
/// comparing labels, which would have to be built first.
#[derive(Debug)]
pub(super) struct Ranked {
    /// The pairs by rank.
    pairs: PairDictionary,
    /// The ranks of the pairs of all series, one series after another. Those of a series ascend, and with them its names.
    ranks: Vec<u32>,
    series: std::vec::IntoIter<RankedSeries>,
}

/// A series, and the range of its ranks.
#[derive(Clone, Debug)]
pub(super) struct RankedSeries {
    /// The first ranks, which decide most comparisons.
    prefix: u128,
    series: u32,
    ranks: Range<u32>,
}

impl RankedSeries {
    fn ranks_in<'a>(&self, ranks: &'a [u32]) -> &'a [u32] {
        &ranks[self.ranks.start as usize..self.ranks.end as usize]
    }
}

impl Ranked {
    pub(super) fn size_bytes(&self) -> usize {
        self.pairs.size_bytes() + size_of_val(&self.ranks[..]) + size_of_val(self.series.as_slice())
    }

    /// Sorts series. `pairs_of` adds the pairs of a series to a list. `None` if the result is not wanted any more.
    pub(super) fn new(
        series: impl Iterator<Item = u32>,
        pairs_of: impl Fn(u32, &mut Vec<PairId>),
        index: &Index,
        is_wanted: IsWanted<'_>,
    ) -> Option<Self> {
        let mut numbering = Numbering::default();
        let mut ranked = Vec::with_capacity(series.size_hint().0);
        let mut ranks = Vec::new();
        let mut pairs = Vec::new();
        // Neighbors have most of their pairs in common, at the same positions.
        let mut last: Vec<(PairId, u32)> = Vec::new();
        for series in series {
            if ranked.len() % ITEMS_PER_CHECK == 0 && !is_wanted() {
                return None;
            }
            let start = ranks.len() as u32;
            pairs_of(series, &mut pairs);
            if ranked.is_empty() {
                ranks.reserve(ranked.capacity() * (pairs.len() + 2).min(USUAL_PAIRS));
            }
            last.resize(pairs.len(), (PairId(u32::MAX), 0));
            ranks.extend(pairs.drain(..).zip(&mut last).map(|(pair, last)| {
                if last.0 != pair {
                    *last = (pair, numbering.number_of(pair));
                }
                last.1
            }));
            ranked.push(RankedSeries { prefix: 0, series, ranks: start..ranks.len() as u32 });
        }
        let (pairs, rank_of) = numbering.rank(index, is_wanted)?;
        let bits = u32::BITS - (rank_of.len() as u32).leading_zeros();
        for entry in &mut ranked {
            let own = &mut ranks[entry.ranks.start as usize..entry.ranks.end as usize];
            own.iter_mut().for_each(|number| *number = rank_of[*number as usize]);
            own.sort_unstable();
            entry.prefix = prefix_of(own, bits);
        }
        let order = |one: &RankedSeries, other: &RankedSeries| {
            let by_rest = || one.ranks_in(&ranks).cmp(other.ranks_in(&ranks)).then(one.series.cmp(&other.series));
            one.prefix.cmp(&other.prefix).then_with(by_rest)
        };
        let series = sort_while(ranked, order, is_wanted)?.into_iter();
        Some(Self { pairs, ranks, series })
    }

    /// No series.
    pub(super) fn none() -> Self {
        Self { pairs: PairDictionary::default(), ranks: Vec::new(), series: Vec::new().into_iter() }
    }

    /// The next series, and its entry for [`Self::labels`].
    pub(super) fn next(&mut self) -> Option<(u32, RankedSeries)> {
        self.series.next().map(|entry| (entry.series, entry))
    }

    /// How many series are left.
    pub(super) fn len(&self) -> usize {
        self.series.len()
    }

    /// The next series, if it has the same labels.
    pub(super) fn next_if_same(&mut self, entry: &RankedSeries) -> Option<u32> {
        let next = self.series.as_slice().first()?;
        let same = entry.prefix == next.prefix && entry.ranks_in(&self.ranks) == next.ranks_in(&self.ranks);
        if same { self.series.next().map(|entry| entry.series) } else { None }
    }

    /// The labels of a series.
    pub(super) fn labels(&mut self, entry: &RankedSeries) -> Labels {
        self.pairs.labels(entry.ranks_in(&self.ranks))
    }
}

/// As many ranks as fit into a number that is ordered like them. Each is less than `2^bits - 1`, so that zero can mark the end.
fn prefix_of(ranks: &[u32], bits: u32) -> u128 {
    let mut prefix = 0;
    let mut free = u128::BITS;
    for rank in ranks {
        let Some(rest) = free.checked_sub(bits) else { break };
        prefix |= u128::from(rank + 1) << rest;
        free = rest;
    }
    prefix
}

/// Numbers label pairs in order of their first occurrence.
#[derive(Default)]
struct Numbering {
    numbers: HashMap<PairId, u32, FixedState>,
    pairs: Vec<PairId>,
}

impl Numbering {
    fn number_of(&mut self, pair: PairId) -> u32 {
        *self.numbers.entry(pair).or_insert_with(|| {
            self.pairs.push(pair);
            self.pairs.len() as u32 - 1
        })
    }

    /// The pairs sorted by name and then value, and the rank of each number's pair among them.
    fn rank(self, index: &Index, is_wanted: IsWanted<'_>) -> Option<(PairDictionary, Vec<u32>)> {
        // The pairs of an index share the texts of their names, so their addresses tell them apart.
        let mut by_name: HashMap<*const u8, (&str, Vec<Value<'_>>), FixedState> = HashMap::default();
        for (pair, number) in self.pairs.iter().map(|id| index.pair(*id)).zip(0..) {
            let (_, values) = by_name.entry(pair.name.as_ptr()).or_insert_with(|| (&pair.name, Vec::new()));
            values.push(Value::new(&pair.value, number));
        }
        let mut names: Vec<_> = by_name.into_values().collect();
        names.sort_unstable_by_key(|(name, _)| *name);
        debug_assert!(names.windows(2).all(|two| two[0].0 != two[1].0));
        for (_, values) in &mut names {
            *values = sort_while(std::mem::take(values), Ord::cmp, is_wanted)?;
        }
        let sorted = names.iter().flat_map(|(name, values)| values.iter().map(|value| (*name, value)));
        let mut rank_of = vec![0; self.pairs.len()];
        for ((_, value), rank) in sorted.clone().zip(0..) {
            rank_of[value.number as usize] = rank;
        }
        Some((PairDictionary::new(sorted.map(|(name, value)| (name, value.text))), rank_of))
    }
}

/// The value of a numbered pair, ordered as its text.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Value<'a> {
    /// The first bytes, which decide many comparisons.
    prefix: u64,
    text: &'a str,
    number: u32,
}

impl<'a> Value<'a> {
    fn new(text: &'a str, number: u32) -> Self {
        let first = std::array::from_fn(|at| text.as_bytes().get(at).copied().unwrap_or_default());
        Self { prefix: u64::from_be_bytes(first), text, number }
    }
}

/// Sorts series by labels. `None` if the result is not wanted any more.
pub(super) fn sort_by_labels(store: &SeriesStore, series: &RoaringBitmap, is_wanted: IsWanted<'_>) -> Option<Ranked> {
    Ranked::new(series.iter(), |series, pairs| store.add_pairs(series, pairs), &store.index, is_wanted)
}
