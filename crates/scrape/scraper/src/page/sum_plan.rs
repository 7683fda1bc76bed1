//! Finds the samples of a page that are added up, and the series that result from them.
//!
//! An entry that sums `user` away makes `logins_total{user="a"}` and `logins_total{user="b"}` the *inputs* of the *result*
//! `logins_total`. Results are numbered like further samples behind the last one of their page.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use model::{Labels, Metadata, MetricType};
use series_filter::EntryId;
use simd::xxhash::xxh3_128;

use crate::filters::SeriesByEntry;

/// The endings of the names of metrics without a type that count as counters.
const COUNTER_SUFFIXES: [&str; 4] = ["_total", "_count", "_sum", "_bucket"];

/// How the inputs of a result are added up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Addition {
    /// The result is the sum of the values on the page, as for gauges.
    Values,
    /// The result is the running total of the increases of the inputs, as for counters.
    Increases,
}

/// One sample that is added to a result.
#[derive(Clone, Copy, Debug)]
pub(super) struct Input {
    /// The number of the sample on the page.
    pub(super) sample: u32,
    /// The position of its result.
    pub(super) result: u32,
    /// Identifies its series from page to page.
    pub(super) key: u128,
}

/// The inputs and the results of a page.
#[derive(Clone, Debug, Default)]
pub(super) struct SumPlan {
    pub(super) inputs: Vec<Input>,
    pub(super) result_count: u32,
    /// The position of the first result that adds increases. All later results do so, too.
    pub(super) first_of_increases: u32,
    /// The keys of the results that add increases.
    pub(super) total_keys: Vec<u128>,
    /// How many inputs each entry has, including those that are left out.
    pub(super) inputs_by_entry: SeriesByEntry,
}

/// Collects the inputs of a page while it is parsed.
#[derive(Debug, Default)]
pub(super) struct SumPlanner {
    inputs: Vec<Input>,
    keys: HashSet<u128, RandomState>,
    results: Vec<(Labels, Addition)>,
    positions: HashMap<Labels, u32, RandomState>,
    inputs_by_entry: SeriesByEntry,
}

/// What an input has changed in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Planned {
    NewResult,
    KnownResult,
    /// The page has had a sample of the same series, so this one is left out.
    Duplicate,
}

/// Identifies a series from page to page.
pub(super) fn key_of(labels: &Labels) -> u128 {
    xxh3_128(labels.canonical_bytes())
}

impl Addition {
    /// How the samples of a metric are added up; `None` if they can't be, as quantiles and times of creation. `family` is the
    /// family that the page has described last.
    pub(super) fn of_metric(metric: &str, has_quantile: bool, family: Option<&(Box<str>, Metadata)>) -> Option<Self> {
        let suffix_and_type =
            family.and_then(|(name, metadata)| Some((metric.strip_prefix(&**name)?, metadata.metric_type)));
        match suffix_and_type {
            Some(
                ("_created", MetricType::Counter | MetricType::Histogram | MetricType::Summary)
                | ("", MetricType::Summary),
            ) => None,
            Some(
                ("" | "_total", MetricType::Counter)
                | ("" | "_bucket" | "_count" | "_sum", MetricType::Histogram)
                | ("_count" | "_sum", MetricType::Summary),
            ) => Some(Self::Increases),
            Some(
                ("", MetricType::Gauge)
                | ("" | "_bucket" | "_count" | "_sum" | "_gcount" | "_gsum", MetricType::GaugeHistogram),
            ) => Some(Self::Values),
            _ if has_quantile => None,
            _ if COUNTER_SUFFIXES.iter().any(|suffix| metric.ends_with(suffix)) => Some(Self::Increases),
            _ => Some(Self::Values),
        }
    }
}

impl SumPlan {
    /// Whether no entry sums any series of the page.
    pub(super) fn is_empty(&self) -> bool {
        self.inputs_by_entry.is_empty()
    }
}

impl SumPlanner {
    /// Counts an input for an entry that removes one of its labels.
    pub(super) fn count_for(&mut self, entry: EntryId) {
        *self.inputs_by_entry.entry(entry).or_default() += 1;
    }

    /// Adds the sample with a number as an input of a result. The first input of a result decides on its addition.
    pub(super) fn add(&mut self, sample: u32, input: &Labels, result: Labels, addition: Addition) -> Planned {
        let key = key_of(input);
        if !self.keys.insert(key) {
            return Planned::Duplicate;
        }
        let next = self.results.len() as u32;
        let position = *self.positions.entry(result.clone()).or_insert(next);
        self.inputs.push(Input { sample, result: position, key });
        if position < next {
            return Planned::KnownResult;
        }
        self.results.push((result, addition));
        Planned::NewResult
    }

    /// Appends the results to the other series of a page with `sample_count` samples. A series that has the labels of a result
    /// becomes one more input of that result. Returns the plan, and the numbers of the samples that have become inputs here.
    pub(super) fn finish(mut self, series: &mut Vec<(Labels, u32)>, sample_count: u32) -> (SumPlan, Vec<u32>) {
        if self.results.is_empty() {
            return (SumPlan { inputs_by_entry: self.inputs_by_entry, ..SumPlan::default() }, Vec::new());
        }
        let colliding: Vec<_> = series.extract_if(.., |(labels, _)| self.positions.contains_key(labels)).collect();
        for (labels, sample) in &colliding {
            self.add(*sample, labels, labels.clone(), Addition::Values);
        }
        let mut results: Vec<(usize, (Labels, Addition))> = self.results.into_iter().enumerate().collect();
        results.sort_by_key(|(_, (_, addition))| *addition);
        let first_of_increases = results.partition_point(|(_, (_, addition))| *addition == Addition::Values) as u32;
        let total_keys = results[first_of_increases as usize..].iter().map(|(_, (labels, _))| key_of(labels)).collect();
        let mut new_positions = vec![0; results.len()];
        for (position, (former, (labels, _))) in (0u32..).zip(results) {
            new_positions[former] = position;
            series.push((labels, sample_count + position));
        }
        self.inputs.iter_mut().for_each(|input| input.result = new_positions[input.result as usize]);
        let result_count = new_positions.len() as u32;
        let plan = SumPlan {
            inputs: self.inputs,
            result_count,
            first_of_increases,
            total_keys,
            inputs_by_entry: self.inputs_by_entry,
        };
        (plan, colliding.into_iter().map(|(_, sample)| sample).collect())
    }
}
