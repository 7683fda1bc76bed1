//! Finds the samples of a page that are combined, and the series that result from them.
//!
//! An entry that sums `user` away makes `logins_total{user="a"}` and `logins_total{user="b"}` the *inputs* of the *result*
//! `logins_total{user="<sum>"}`. The target's *own* results are numbered like further samples behind the last one of their page. If
//! the entry names `instance`, the result is *shared* with other targets, and [`crate::shared_sums`] stores it.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use foldhash::fast::RandomState;
use model::Labels;
use series_filter::{EntryId, Operation};
use simd::xxhash::xxh3_128;

use crate::filters::SeriesByEntry;

/// A series into which inputs are combined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SumResult {
    pub(crate) labels: Labels,
    pub(crate) operation: Operation,
    pub(crate) is_shared: bool,
}

/// One sample that is combined into a result.
#[derive(Clone, Copy, Debug)]
pub(super) struct Input {
    /// The number of the sample on the page.
    pub(super) sample: u32,
    /// The position of its result.
    pub(super) result: u32,
    /// Identifies its series from page to page.
    pub(super) key: u128,
    /// See [`Sums::watched_after`](super::sums::Sums::watched_after).
    pub(super) watched_after: Option<u32>,
}

/// The inputs and the results of a page.
#[derive(Clone, Debug, Default)]
pub(super) struct SumPlan {
    pub(super) inputs: Vec<Input>,
    /// The operations of the own results, in ascending order.
    pub(super) own: Vec<Operation>,
    /// The shared results, whose positions follow those of the own results.
    pub(super) shared: Option<Arc<[SumResult]>>,
    /// How many inputs each entry has.
    pub(super) inputs_by_entry: SeriesByEntry,
    /// Why an entry leaves some series of the page as they are.
    pub(super) omission: Option<String>,
    /// The page's `process_start_time_seconds`, in ms.
    pub(super) process_start_ms: Option<i64>,
}

/// Collects the inputs of a page while it is parsed.
#[derive(Debug, Default)]
pub(super) struct SumPlanner {
    pub(super) plan: SumPlan,
    keys: HashSet<u128, RandomState>,
    results: Vec<SumResult>,
    positions: HashMap<Labels, u32, RandomState>,
}

/// What an input has changed in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Planned {
    NewResult,
    KnownResult,
    /// The page has had a sample of the same series, so this one is left out.
    Duplicate,
}

impl SumPlan {
    /// Whether no entry is meant to sum any series of the page.
    pub(super) fn is_empty(&self) -> bool {
        self.inputs.is_empty() && self.omission.is_none()
    }

    pub(super) fn shared(&self) -> &[SumResult] {
        self.shared.as_deref().unwrap_or_default()
    }

    /// The memory that is kept between scrapes, in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        let of_shared = self.shared().iter().map(|result| size_of_val(result) + result.labels.size_bytes());
        size_of_val(&self.inputs[..]) + of_shared.sum::<usize>()
    }
}

impl SumPlanner {
    /// Counts an input for an entry that removes one of its labels.
    pub(super) fn count_for(&mut self, entry: EntryId) {
        *self.plan.inputs_by_entry.entry(entry).or_default() += 1;
    }

    /// Adds the sample with a number as an input of a result. The first input of a result decides on its operation.
    pub(super) fn add(
        &mut self,
        sample: u32,
        input: &Labels,
        result: SumResult,
        watched_after: Option<u32>,
    ) -> Planned {
        let key = xxh3_128(input.canonical_bytes());
        if !self.keys.insert(key) {
            return Planned::Duplicate;
        }
        let next = self.results.len() as u32;
        let position = *self.positions.entry(result.labels.clone()).or_insert(next);
        self.plan.inputs.push(Input { sample, result: position, key, watched_after });
        if position < next {
            return Planned::KnownResult;
        }
        self.results.push(result);
        Planned::NewResult
    }

    /// Appends the own results to the other series of a page with `sample_count` samples. Returns the plan, and the series of the
    /// page that are left out because a result has their labels.
    pub(super) fn finish(self, series: &mut Vec<(Labels, u32)>, sample_count: u32) -> (SumPlan, Vec<(Labels, u32)>) {
        let Self { mut plan, results, positions, .. } = self;
        if results.is_empty() {
            return (plan, Vec::new());
        }
        let repeated = series.extract_if(.., |(labels, _)| positions.contains_key(labels)).collect();
        let mut results = Vec::from_iter(results.into_iter().enumerate());
        results.sort_by_key(|(_, result)| (result.is_shared, result.operation));
        let mut new_positions = vec![0; results.len()];
        let mut shared = Vec::new();
        for (position, (former, result)) in (0u32..).zip(results) {
            new_positions[former] = position;
            if result.is_shared {
                shared.push(result);
            } else {
                plan.own.push(result.operation);
                series.push((result.labels, sample_count + position));
            }
        }
        plan.inputs.iter_mut().for_each(|input| input.result = new_positions[input.result as usize]);
        plan.shared = (!shared.is_empty()).then(|| shared.into());
        (plan, repeated)
    }
}
