//! The series of one target.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::{FixedState, RandomState};
use index::{Index, PairId};
use model::Labels;
use proto::head;
use record::LayoutDefinition;
use simd::xxhash::xxh3_64;

/// Marks a missing number: for a member without a column, or a slot without a member.
pub(crate) const NONE: u32 = u32::MAX;

/// The series of one target, including former ones while the head has samples of them.
///
/// A struct of arrays, in which a member is an index. Labels that all series of a scrape share are stored once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Members {
    /// The id of each member in its head; `NONE` for one that was removed.
    pub(crate) series: Vec<u32>,
    /// The float column of each member in the target's rows; `NONE` if it has none.
    pub(crate) columns: Vec<u32>,
    /// Sets of label pairs that many members share.
    bases: Vec<Vec<PairId>>,
    /// The index in `bases` for each member.
    base_of: Vec<u16>,
    /// The other label pairs of all members, one member after another.
    pairs: Vec<PairId>,
    /// The end of each member's range in `pairs`.
    ends: Vec<u32>,
    /// The place of the standalone series that stores the samples of a member with its own timestamps.
    pub(crate) timed: BTreeMap<u32, u32>,
    /// Members that are missing from the newest scrape, and the time of their last sample in this head.
    pub(crate) dormant: BTreeMap<u32, i64>,
}

impl Members {
    pub(crate) fn len(&self) -> usize {
        self.series.len()
    }

    /// The label pairs of a member, in no order.
    pub(crate) fn pairs(&self, member: u32) -> impl Iterator<Item = PairId> + '_ {
        let at = member as usize;
        self.bases[usize::from(self.base_of[at])].iter().chain(self.own_pairs(at)).copied()
    }

    fn own_pairs(&self, at: usize) -> &[PairId] {
        let start = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.pairs[start as usize..self.ends[at] as usize]
    }

    /// The labels of a member.
    pub(crate) fn labels(&self, member: u32, index: &Index) -> Labels {
        let mut pairs: Vec<(&str, &str)> =
            self.pairs(member).map(|id| index.pair(id)).map(|pair| (&*pair.name, &*pair.value)).collect();
        pairs.sort_unstable();
        Labels::from_sorted(pairs)
    }

    /// Adds a member with these label pairs; it shares `common` with others of its scrape.
    pub(crate) fn push(&mut self, series: u32, common: &[PairId], own: &[PairId]) -> u32 {
        let member = self.series.len() as u32;
        self.series.push(series);
        self.columns.push(NONE);
        let base = self.base(common);
        self.base_of.push(base.unwrap_or(0));
        if base.is_none() {
            self.pairs.extend_from_slice(common);
        }
        self.pairs.extend_from_slice(own);
        self.ends.push(self.pairs.len() as u32);
        member
    }

    /// The base with exactly these pairs, which is added if there is room for it. The first one is empty.
    fn base(&mut self, pairs: &[PairId]) -> Option<u16> {
        // Targets have one set of shared labels, or a few over time. Beyond this limit, they are stored with each series.
        const MOST: usize = 64;
        if self.bases.is_empty() {
            self.bases.push(Vec::new());
        }
        if let Some(at) = self.bases.iter().position(|base| base == pairs) {
            return Some(at as u16);
        }
        if self.bases.len() == MOST {
            return None;
        }
        self.bases.push(pairs.to_vec());
        Some(self.bases.len() as u16 - 1)
    }

    /// The member with exactly these pairs, in any order, for each series. `None` stands for one with a pair that the index lacks.
    pub(crate) fn find_all(&self, mut series: Vec<Option<Vec<PairId>>>) -> Vec<Option<u32>> {
        let mut found = vec![None; series.len()];
        let mut by_hash: HashMap<u64, Vec<usize>, FixedState> = HashMap::default();
        for (at, pairs) in series.iter_mut().enumerate().filter_map(|(at, pairs)| Some((at, pairs.as_mut()?))) {
            pairs.sort_unstable();
            by_hash.entry(set_hash(pairs)).or_default().push(at);
        }
        if by_hash.is_empty() {
            return found;
        }
        let bases: Vec<u64> = self.bases.iter().map(|base| set_hash(base)).collect();
        for member in (0..self.len()).filter(|member| self.series[*member] != NONE) {
            let hash = bases[usize::from(self.base_of[member])].wrapping_add(set_hash(self.own_pairs(member)));
            let Some(candidates) = by_hash.get(&hash) else { continue };
            let mut pairs: Vec<_> = self.pairs(member as u32).collect();
            pairs.sort_unstable();
            for at in candidates.iter().filter(|at| series[**at].as_ref() == Some(&pairs)) {
                found[*at].get_or_insert(member as u32);
            }
        }
        found
    }

    /// The member for each series of a definition, if there is one.
    pub(crate) fn find_defined(&self, definition: &LayoutDefinition, index: &Index) -> Vec<Option<u32>> {
        // A page that has exploded has far more series than its target has members. Only the pairs of members can match, and a
        // table of those fits into the processor's cache, unlike the index.
        let of_members = (definition.series.len() > 2 * self.len()).then(|| self.pairs_by_text(index));
        let find_pair = |(name, value)| match &of_members {
            Some(pairs) => pairs.get(&(name, value)).copied(),
            None => index.find(name, value),
        };
        let find = |labels| -> Option<Vec<PairId>> { Labels::iter(labels).map(find_pair).collect() };
        let common = find(&definition.common);
        let pairs = |labels| Some(common.as_ref()?.iter().copied().chain(find(labels)?).collect());
        self.find_all(definition.series.iter().map(pairs).collect())
    }

    /// The label pairs of all members that are not removed.
    fn pairs_by_text<'a>(&self, index: &'a Index) -> HashMap<(&'a str, &'a str), PairId, RandomState> {
        let members = (0..self.len() as u32).filter(|member| self.series[*member as usize] != NONE);
        let with_text = |id: PairId| ((&*index.pair(id).name, &*index.pair(id).value), id);
        members.flat_map(|member| self.pairs(member)).map(with_text).collect()
    }

    /// Makes room for more members with this many pairs of their own. Doubling would leave a third of the memory unused.
    pub(crate) fn reserve(&mut self, members: usize, pairs: usize) {
        fn grow<T>(list: &mut Vec<T>, more: usize) {
            if list.capacity() < list.len() + more {
                list.reserve_exact(more + list.len() / 16);
            }
        }
        [&mut self.series, &mut self.columns, &mut self.ends].into_iter().for_each(|list| grow(list, members));
        grow(&mut self.base_of, members);
        grow(&mut self.pairs, pairs);
    }

    /// Removes a member from the target; its position stays.
    pub(crate) fn remove(&mut self, member: u32) {
        self.series[member as usize] = NONE;
        self.dormant.remove(&member);
        self.timed.remove(&member);
    }

    /// Whether removed members refer to label pairs that the index has forgotten.
    pub(crate) fn has_forgotten_pairs(&self, index: &Index) -> bool {
        let removed = (0..self.len() as u32).filter(|member| self.series[*member as usize] == NONE);
        removed.flat_map(|member| self.pairs(member)).any(|id| id != PairId(NONE) && !index.has(id))
    }

    /// Replaces the ids of such pairs by `NONE`, as a snapshot does. Otherwise they would come to mean the pairs that get these ids
    /// next, which are others on a replica that has loaded a snapshot.
    pub(crate) fn clear_forgotten_pairs(&mut self, index: &Index) {
        let all = self.bases.iter_mut().flatten().chain(&mut self.pairs);
        all.filter(|id| !index.has(**id)).for_each(|id| *id = PairId(NONE));
    }

    /// Whether enough members were removed to be worth compacting.
    pub(crate) fn wants_compaction(&self) -> bool {
        let removed = self.series.iter().filter(|series| **series == NONE).count();
        removed > 64 && removed * 2 > self.len()
    }

    /// Closes the gaps of removed members. Returns the new index of each member, and `NONE` for removed ones.
    pub(crate) fn compact(&mut self) -> Vec<u32> {
        let mut moved = vec![NONE; self.len()];
        let mut kept = Self::default();
        for member in 0..self.len() as u32 {
            let at = member as usize;
            if self.series[at] == NONE {
                continue;
            }
            let base = self.bases[usize::from(self.base_of[at])].clone();
            let new = kept.push(self.series[at], &base, self.own_pairs(at));
            kept.columns[new as usize] = self.columns[at];
            moved[at] = new;
        }
        let place = |member: &u32| moved[*member as usize];
        kept.timed = self.timed.iter().map(|(member, at)| (place(member), *at)).collect();
        kept.dormant = self.dormant.iter().map(|(member, since)| (place(member), *since)).collect();
        *self = kept;
        moved
    }

    /// Converts the members for a snapshot. `pair` returns the index of a label pair in it.
    pub(crate) fn to_proto(&self, pair: impl Fn(PairId) -> u32) -> head::Members {
        let all = |pairs: &[PairId]| pairs.iter().map(|id| pair(*id)).collect();
        head::Members {
            series: self.series.clone(),
            columns: self.columns.clone(),
            bases: self.bases.iter().map(|base| head::Pairs { pairs: all(base) }).collect(),
            base_of: self.base_of.iter().map(|base| u32::from(*base)).collect(),
            pairs: all(&self.pairs),
            ends: self.ends.clone(),
            timed: self.timed.iter().flat_map(|(member, at)| [*member, *at]).collect(),
            dormant_members: self.dormant.keys().copied().collect(),
            dormant_since_ms: self.dormant.values().copied().collect(),
        }
    }

    /// Loads members from a snapshot; `None` if it is inconsistent.
    pub(crate) fn from_proto(saved: head::Members, pair: impl Fn(u32) -> PairId) -> Option<Self> {
        let all = |pairs: &[u32]| pairs.iter().map(|at| pair(*at)).collect();
        let members = Self {
            bases: saved.bases.iter().map(|base| all(&base.pairs)).collect(),
            base_of: saved.base_of.iter().map(|base| u16::try_from(*base).ok()).collect::<Option<_>>()?,
            pairs: all(&saved.pairs),
            timed: saved.timed.as_chunks::<2>().0.iter().map(|entry| (entry[0], entry[1])).collect(),
            dormant: saved.dormant_members.into_iter().zip(saved.dormant_since_ms).collect(),
            series: saved.series,
            columns: saved.columns,
            ends: saved.ends,
        };
        let count = members.len();
        let is_whole = [members.columns.len(), members.base_of.len(), members.ends.len()] == [count; 3]
            && members.ends.is_sorted()
            && members.ends.last().is_none_or(|end| *end as usize == members.pairs.len())
            && members.base_of.iter().all(|base| usize::from(*base) < members.bases.len())
            && members.timed.keys().chain(members.dormant.keys()).all(|member| (*member as usize) < count);
        is_whole.then_some(members)
    }

    pub(crate) fn size_bytes(&self) -> usize {
        let bases: usize = self.bases.iter().map(|base| base.len() * 4 + 24).sum();
        self.len() * (4 + 4 + 2 + 4) + self.pairs.len() * 4 + bases + (self.timed.len() + self.dormant.len()) * 24
    }
}

/// A hash of a set, independent of the order.
fn set_hash(pairs: &[PairId]) -> u64 {
    pairs.iter().fold(0, |sum, pair| sum.wrapping_add(xxh3_64(&pair.0.to_le_bytes())))
}
