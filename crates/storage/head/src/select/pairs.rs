//! Counts series by each of their label pairs, without sorting them or building their labels.

use std::collections::HashSet;

use foldhash::fast::RandomState;
use index::PairId;
use model::{Matcher, TimeRange};
use series::{PairCount, PairsPart};
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};

use super::cancel::{ITEMS_PER_CHECK, IsWanted, collect_while};
use super::presence::present_series;
use crate::tenant::TenantHead;

/// What is known of a label pair.
#[derive(Clone, Copy, Default)]
struct Tally {
    hash: Option<u64>,
    series: u64,
}

/// Counts the matching series by label pair. Returns `None` if the query is cancelled.
pub(crate) fn count_pairs(
    head: &TenantHead,
    matchers: &[Matcher],
    range: TimeRange,
    only: Option<&[u64]>,
    is_wanted: IsWanted<'_>,
) -> Option<PairsPart> {
    let present = present_series(&head.store, matchers, range, is_wanted)?;
    let mut tallies = Vec::<Tally>::new();
    let mut pairs = Vec::new();
    let mut counted = HashSet::<u64, RandomState>::default();
    for (position, series) in present.iter().enumerate() {
        if position % ITEMS_PER_CHECK == 0 && !is_wanted() {
            return None;
        }
        pairs.clear();
        head.store.add_pairs(series, &mut pairs);
        let mut identity = 0u64;
        for id in &pairs {
            if tallies.len() <= id.0 as usize {
                tallies.resize(id.0 as usize + 1, Tally::default());
            }
            identity = identity.wrapping_add(*tallies[id.0 as usize].hash.get_or_insert_with(|| {
                let pair = head.store.index.pair(*id);
                xxh3_64_with_seed(pair.value.as_bytes(), xxh3_64(pair.name.as_bytes()))
            }));
        }
        // Two targets may have series with the same labels.
        if only.is_none_or(|only| only.binary_search(&identity).is_ok()) && counted.insert(identity) {
            pairs.iter().for_each(|id| tallies[id.0 as usize].series += 1);
        }
    }
    let used = (0..).map(PairId).zip(tallies).filter(|(_, tally)| tally.series > 0).map(|(id, tally)| {
        let pair = head.store.index.pair(id);
        PairCount { name: (*pair.name).to_owned(), value: (*pair.value).to_owned(), series: tally.series }
    });
    let mut series: Vec<u64> = counted.into_iter().collect();
    series.sort_unstable();
    Some(PairsPart { pairs: collect_while(used, is_wanted)?, series })
}
