//! Finds the series that a query counts, without sorting them or building their labels.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use foldhash::fast::RandomState;
use index::{Index, PairId};
use model::{Labels, TimeRange, is_stale};
use series::{Chunk, CountPart, CountedSeries, QueryError, Samples, Select, Series};
use simd::xxhash::{xxh3_64, xxh3_128_with_seed};

use super::cancel::{ITEMS_PER_CHECK, IsWanted};
use super::reading::Reading;
use crate::encoding::granules::Granules;
use crate::store::series_store::labels_of;
use crate::tenant::TenantHead;

/// Finds the newest sample and the group of each matching series. Returns `None` if the query is cancelled.
pub(crate) fn count(
    head: &Arc<TenantHead>,
    granules: &Granules,
    select: &Select,
    by: &[String],
    is_wanted: IsWanted<'_>,
) -> Result<Option<CountPart>, QueryError> {
    let matching = head.store.matching(&select.matchers);
    let mut reading = Reading::new(head.clone(), granules.clone(), select.range).newest_only();
    let mut groups = Groups {
        index: &head.store.index,
        by,
        pairs: HashMap::default(),
        numbers: HashMap::default(),
        labels: Vec::new(),
    };
    let mut found = Vec::with_capacity(matching.len() as usize);
    let mut pairs = Vec::new();
    let mut read = Series { labels: Labels::empty(), chunks: Vec::new() };
    let mut samples = Samples::new();
    for (position, series) in matching.iter().enumerate() {
        if position % ITEMS_PER_CHECK == 0 && !is_wanted() {
            return Ok(None);
        }
        read.chunks.clear();
        reading.read(series, &mut read.chunks).map_err(|error| QueryError::Corrupt(error.to_string()))?;
        let Some((time_ms, is_stale)) = newest(&read, select.range, &mut samples)? else { continue };
        pairs.clear();
        head.store.add_pairs(series, &mut pairs);
        let (identity, group) = groups.identify(&pairs);
        found.push(CountedSeries { identity, time_ms, group, is_stale });
    }
    Ok(Some(CountPart { groups: groups.labels, series: found }))
}

/// The time of the newest sample in a range, and whether it is a staleness marker. `samples` is overwritten.
pub(super) fn newest(
    series: &Series,
    range: TimeRange,
    samples: &mut Samples,
) -> Result<Option<(i64, bool)>, QueryError> {
    if let [Chunk::Float { time_ms, value, .. }] = *series.chunks {
        return Ok(Some((time_ms, is_stale(value))));
    }
    series.read(range, samples)?;
    let float = samples.float_times.last().zip(samples.floats.last()).map(|(time, value)| (*time, is_stale(*value)));
    let histogram = samples.histogram_times.last().zip(samples.histograms.last());
    Ok(float.max(histogram.map(|(time, histogram)| (*time, histogram.is_stale()))))
}

/// What a label pair adds to the identity of a series: the wrapping sum of these for all its pairs.
pub(super) fn hash_of_pair(name: &str, value: &str) -> u128 {
    xxh3_128_with_seed(value.as_bytes(), xxh3_64(name.as_bytes()))
}

/// The groups so far. A set of pairs is identified by the sum of their hashes.
struct Groups<'a> {
    index: &'a Index,
    by: &'a [String],
    /// The hash of each pair, and whether its label forms groups.
    pairs: HashMap<PairId, (u128, bool), RandomState>,
    numbers: HashMap<u128, u32, RandomState>,
    labels: Vec<Labels>,
}

impl Groups<'_> {
    /// The identity of the series with these pairs, and its group, which is added if it is new.
    fn identify(&mut self, pairs: &[PairId]) -> (u128, u32) {
        let mut identity = 0u128;
        let mut key = 0u128;
        for id in pairs {
            let (hash, is_grouping) = *self.pairs.entry(*id).or_insert_with(|| {
                let pair = self.index.pair(*id);
                (hash_of_pair(&pair.name, &pair.value), self.by.iter().any(|name| **name == *pair.name))
            });
            identity = identity.wrapping_add(hash);
            key = key.wrapping_add(if is_grouping { hash } else { 0 });
        }
        let group = match self.numbers.entry(key) {
            Entry::Occupied(known) => *known.get(),
            Entry::Vacant(new) => {
                self.labels.push(labels_of(self.index, pairs.iter().copied().filter(|id| self.pairs[id].1)));
                *new.insert(self.labels.len() as u32 - 1)
            }
        };
        (identity, group)
    }
}
