//! Sorts series by labels.

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::FixedState;
use index::{Index, PairId};
use model::{Labels, PairText};

use super::{ITEMS_PER_CHECK, IsWanted, sort_while};

/// Series sorted by labels. The labels are built lazily.
///
/// Each distinct label pair gets a rank, and series are compared as lists of ranks. That takes a fraction of the time of
/// comparing labels, which would have to be built first.
#[derive(Debug)]
pub(super) struct Ranked {
    /// The pairs by rank.
    pairs: Vec<PairText>,
    /// The ranks of the pairs of all series, one series after another. Those of a series ascend, and with them its names.
    ranks: Vec<u32>,
    series: std::vec::IntoIter<Place>,
    scratch: String,
}

/// A series, and the range of its ranks.
#[derive(Clone, Debug)]
pub(super) struct Place {
    /// The first ranks, which decide most comparisons.
    prefix: u128,
    series: u32,
    ranks: Range<u32>,
}

impl Place {
    fn of<'a>(&self, ranks: &'a [u32]) -> &'a [u32] {
        &ranks[self.ranks.start as usize..self.ranks.end as usize]
    }
}

impl Ranked {
    pub(super) fn size_bytes(&self) -> usize {
        size_of_val(&self.pairs[..]) + size_of_val(&self.ranks[..]) + size_of_val(self.series.as_slice())
    }

    /// Sorts series. `pairs_of` adds the pairs of a series to a list. `None` if the result is not wanted any more.
    pub(super) fn new(
        series: impl Iterator<Item = u32>,
        pairs_of: impl Fn(u32, &mut Vec<PairId>),
        index: &Index,
        is_wanted: IsWanted<'_>,
    ) -> Option<Self> {
        let mut numbering = Numbering::default();
        let mut places = Vec::with_capacity(series.size_hint().0);
        let mut ranks = Vec::new();
        let mut pairs = Vec::new();
        for series in series {
            if places.len() % ITEMS_PER_CHECK == 0 && !is_wanted() {
                return None;
            }
            let start = ranks.len() as u32;
            pairs_of(series, &mut pairs);
            ranks.extend(pairs.drain(..).map(|pair| numbering.number_of(pair)));
            places.push(Place { prefix: 0, series, ranks: start..ranks.len() as u32 });
        }
        let (pairs, rank_of) = numbering.rank(index, is_wanted)?;
        let bits = u32::BITS - (pairs.len() as u32).leading_zeros();
        for place in &mut places {
            let own = &mut ranks[place.ranks.start as usize..place.ranks.end as usize];
            own.iter_mut().for_each(|number| *number = rank_of[*number as usize]);
            own.sort_unstable();
            place.prefix = prefix_of(own, bits);
        }
        let order = |one: &Place, other: &Place| {
            let by_rest = || one.of(&ranks).cmp(other.of(&ranks)).then(one.series.cmp(&other.series));
            one.prefix.cmp(&other.prefix).then_with(by_rest)
        };
        let series = sort_while(places, order, is_wanted)?.into_iter();
        Some(Self { pairs, ranks, series, scratch: String::new() })
    }

    /// No series.
    pub(super) fn none() -> Self {
        Self { pairs: Vec::new(), ranks: Vec::new(), series: Vec::new().into_iter(), scratch: String::new() }
    }

    /// The next series, and its place.
    pub(super) fn next(&mut self) -> Option<(u32, Place)> {
        self.series.next().map(|place| (place.series, place))
    }

    /// How many series are left.
    pub(super) fn len(&self) -> usize {
        self.series.len()
    }

    /// The next series, if it has the same labels.
    pub(super) fn next_if_same(&mut self, place: &Place) -> Option<u32> {
        let next = self.series.as_slice().first()?;
        let same = place.prefix == next.prefix && place.of(&self.ranks) == next.of(&self.ranks);
        if same { self.series.next().map(|place| place.series) } else { None }
    }

    /// The labels of a series.
    pub(super) fn labels(&mut self, place: &Place) -> Labels {
        let ranks = place.of(&self.ranks);
        Labels::from_pair_texts(ranks.iter().map(|rank| &self.pairs[*rank as usize]), &mut self.scratch)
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
    fn rank(self, index: &Index, is_wanted: IsWanted<'_>) -> Option<(Vec<PairText>, Vec<u32>)> {
        let texts = self.pairs.iter().map(|id| index.pair(*id)).map(|pair| (&*pair.name, &*pair.value)).zip(0u32..);
        let sorted = sort_while(texts.collect(), Ord::cmp, is_wanted)?;
        let mut rank_of = vec![0; sorted.len()];
        for ((_, number), rank) in sorted.iter().zip(0..) {
            rank_of[*number as usize] = rank;
        }
        Some((sorted.iter().map(|((name, value), _)| PairText::new(name, value)).collect(), rank_of))
    }
}
