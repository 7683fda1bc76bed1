//! Combines the inputs of a page. `docs/adr/0028-dropping-from-the-centre.md` has the reasons.
//!
//! A plain sum of counters would fall when one input vanishes or is reset, and `rate` would show a huge spike. So the scraper
//! remembers the last value of each counter, and sends the sum of the increases. The shard adds that sum to a running total.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use foldhash::fast::RandomState;
use model::{CounterReset, Histogram, Labels, NORMAL_NAN, Selector, Value};
use row_writer::{IncreaseSamples, Numbers};
use series_filter::Operation;

use super::sum_plan::{SumPlan, SumResult};

/// A vanished input is remembered for this long, or for this many intervals if that is longer.
const MEMORY: Duration = Duration::from_secs(300);
const MEMORY_INTERVALS: u32 = 4;
/// A process is as new as its target if it has started at most this long before the discovery of the target, in ms.
const DISCOVERY_DELAY_MS: i64 = 15_000;

/// What the scraper remembers about the counters that it adds up for one target.
///
/// It counts time in valid pages, so an outage of the target ages nothing.
#[derive(Debug, Default)]
pub(super) struct Sums {
    counters: HashMap<u128, Counter, RandomState>,
    /// The number of the last page.
    page: u32,
    /// The tick of the last page, in ms.
    last_tick_ms: Option<i64>,
    /// If no scraper has had the target before: when it was discovered, in ms.
    discovered_ms: Option<i64>,
    /// Whether the inputs that had vanished before the first page would be forgotten by now.
    is_past_takeover: bool,
    /// The series whose settings have lately changed, each time with the number of the last page before the change.
    changes: Vec<(Selector, u32)>,
    /// Whether the last page had own results, and shared results.
    pub(super) has_own_results: bool,
    pub(super) has_shared_results: bool,
    /// The part of the last page in the shared results, until it is taken.
    pub(super) share: Option<Share>,
}

/// An input whose increases are added up.
#[derive(Debug)]
struct Counter {
    last_value: Value,
    /// The number of the last page that had the input.
    last_page: u32,
}

/// What the first value of an unknown counter counts for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FirstValue {
    /// The counter is new, so its whole value is an increase.
    Increase,
    /// The counter may be an old one that had vanished when the scraper began to watch it. Only a value up to 1 counts: that is all
    /// that a series with the id of a request ever has, and too little for a spike.
    Doubtful,
    /// The counter was there before the scraper watched it.
    Baseline,
}

/// What one page adds to the results that its target shares with others.
#[derive(Debug)]
pub(crate) struct Share {
    pub(crate) results: Arc<[SumResult]>,
    pub(crate) values: Vec<Value>,
    /// The tick in ms since which the increases have accrued.
    pub(crate) since_tick_ms: i64,
}

/// Some values, followed by those of results.
#[derive(Debug)]
pub(crate) struct Summed {
    values: Vec<f64>,
    histograms: Vec<Option<Arc<Histogram>>>,
    increases: IncreaseSamples,
}

impl Summed {
    /// Appends results to the values of a page. The results from the position `first_increase` on are increases since a tick.
    pub(crate) fn new(
        page: &Numbers<'_>,
        results: impl IntoIterator<Item = Value>,
        first_increase: usize,
        since_tick_ms: i64,
    ) -> Self {
        let increases = IncreaseSamples { first_sample: (page.values.len() + first_increase) as u32, since_tick_ms };
        let (mut values, mut histograms) = (page.values.to_vec(), page.histograms.to_vec());
        for result in results {
            match result {
                // A computed NaN must not have the bits of a staleness marker.
                Value::Float(value) => values.push(if value.is_nan() { NORMAL_NAN } else { value }),
                Value::Histogram(histogram) => {
                    histograms.resize(values.len(), None);
                    histograms.push(Some(histogram));
                    values.push(0.0);
                }
            }
        }
        Self { values, histograms, increases }
    }

    /// The numbers of the page with the results.
    pub(crate) fn extend<'a>(&'a self, numbers: Numbers<'a>) -> Numbers<'a> {
        Numbers { values: &self.values, histograms: &self.histograms, increases: Some(self.increases), ..numbers }
    }
}

impl Sums {
    /// The sums of a target that no scraper has had before its discovery at a time in ms.
    pub(super) fn of_new_target(discovered_ms: i64) -> Self {
        Self { discovered_ms: Some(discovered_ms), ..Self::default() }
    }

    /// Notes that some series may be inputs from now on. Such an input is unknown although it is not new.
    pub(super) fn note_new_settings(&mut self, series: Selector) {
        if self.page > 0 {
            self.changes.retain(|(known, _)| *known != series);
            self.changes.push((series, self.page));
        }
    }

    /// Notes a page without any line. A series that follows such a first page needs no baseline.
    pub(super) fn note_empty_page(&mut self) {
        self.page = self.page.max(1);
    }

    /// If the scraper has only lately begun to watch a series: the number of the last page before that.
    pub(super) fn watched_after(&self, series: &Labels) -> Option<u32> {
        let changes = self.changes.iter().filter(|(selector, _)| selector.matches(series));
        changes.map(|(_, page)| *page).max().or((!self.is_past_takeover).then_some(0))
    }

    /// The memory of the counters, in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        let of_value = |value: &Value| if let Value::Histogram(histogram) = value { histogram.size_bytes() } else { 0 };
        let of_histograms: usize = self.counters.values().map(|counter| of_value(&counter.last_value)).sum();
        self.counters.capacity() * size_of::<(u128, Counter)>() + of_histograms
    }

    /// Computes the results of a valid page that was scraped for a tick in ms; `None` if the page has no own results.
    pub(super) fn add_up(
        &mut self,
        plan: &SumPlan,
        page: &Numbers<'_>,
        tick_ms: i64,
        interval: Duration,
    ) -> Option<Summed> {
        let last_page = self.page;
        self.page += 1;
        let since_tick_ms = self.last_tick_ms.replace(tick_ms).unwrap_or(tick_ms);
        // An edited monitor makes old processes look like new targets, so only a start time proves that all counters are new.
        let discovered_ms = self.discovered_ms.take();
        let is_new_process =
            discovered_ms.zip(plan.process_start_ms).is_some_and(|(at, it)| it >= at - DISCOVERY_DELAY_MS);
        let mut results: Vec<Option<Value>> = vec![None; plan.own.len() + plan.shared().len()];
        for input in &plan.inputs {
            let (sample, result) = (input.sample as usize, input.result as usize);
            let histogram = page.histograms.get(sample).cloned().flatten();
            let mut term = histogram.map_or(Value::Float(page.values[sample]), Value::Histogram);
            let operation = plan.own.get(result).copied();
            let operation = operation.unwrap_or_else(|| plan.shared()[result - plan.own.len()].operation);
            if operation == Operation::Counter {
                let first_value = match input.watched_after.filter(|_| !is_new_process) {
                    None => FirstValue::Increase,
                    Some(page) if page == last_page => FirstValue::Baseline,
                    Some(_) => FirstValue::Doubtful,
                };
                term = self.increase(input.key, term, input.watched_after.unwrap_or(0), first_value);
            }
            match &mut results[result] {
                Some(result) => combine(operation, result, term),
                empty => *empty = Some(term),
            }
        }
        self.is_past_takeover |= discovered_ms.is_some();
        self.forget_old(interval);
        (self.has_own_results, self.has_shared_results) = (!plan.own.is_empty(), plan.shared.is_some());
        let mut values = Vec::from_iter(results.into_iter().map(|it| it.expect("each result has an input")));
        let shared = values.split_off(plan.own.len());
        self.share = plan.shared.clone().map(|results| Share { results, values: shared, since_tick_ms });
        let first_increase = plan.own.partition_point(|operation| *operation != Operation::Counter);
        self.has_own_results.then(|| Summed::new(page, values, first_increase, since_tick_ms))
    }

    fn forget_old(&mut self, interval: Duration) {
        let remembered = (MEMORY.div_duration_f64(interval) as u32).max(MEMORY_INTERVALS);
        let oldest = self.page.saturating_sub(remembered);
        self.counters.retain(|_, counter| counter.last_page >= oldest);
        self.changes.retain(|(_, page)| *page >= oldest);
        self.is_past_takeover |= oldest > 0;
        if self.counters.len() < self.counters.capacity() / 4 {
            self.counters.shrink_to_fit();
        }
    }

    /// The increase of a counter since the last page that had it. A value from before the page `watched_after` does not count,
    /// because the series may have been stored as it is since then.
    fn increase(&mut self, key: u128, value: Value, watched_after: u32, first_value: FirstValue) -> Value {
        let count = match &value {
            Value::Float(value) => *value,
            Value::Histogram(histogram) => histogram.count,
        };
        if !count.is_finite() {
            // The next finite value is compared with the last finite one.
            self.counters.entry(key).and_modify(|counter| counter.last_page = self.page);
            return Value::Float(0.0);
        }
        let previous = self.counters.insert(key, Counter { last_value: value.clone(), last_page: self.page });
        let previous = previous.filter(|counter| counter.last_page >= watched_after).map(|counter| counter.last_value);
        let is_increase = first_value == FirstValue::Increase || first_value == FirstValue::Doubtful && count <= 1.0;
        let previous = previous.or_else(|| (!is_increase).then(|| value.clone()));
        match (value, previous) {
            (Value::Float(value), Some(Value::Float(previous))) if value >= previous => Value::Float(value - previous),
            // The counter is new, or was reset. A negative sum of observations would make the total fall.
            (Value::Float(value), _) => Value::Float(value.max(0.0)),
            (Value::Histogram(value), previous) => Value::Histogram(Arc::new(histogram_increase(&value, previous))),
        }
    }
}

fn histogram_increase(value: &Histogram, previous: Option<Value>) -> Histogram {
    let whole = Histogram { counter_reset: CounterReset::Unknown, ..value.clone() };
    let Some(Value::Histogram(previous)) = previous else { return whole };
    let mut increase = whole.clone();
    if whole.is_reset_after(&previous) || increase.subtract(&previous).is_err() {
        return whole;
    }
    increase.counter_reset = CounterReset::Unknown;
    increase.compact(0);
    increase
}

/// An increase of nothing, which has the kind of another increase.
pub(crate) fn no_increase(like: &Value) -> Value {
    match like {
        Value::Float(_) => Value::Float(0.0),
        Value::Histogram(histogram) => Value::Histogram(Arc::new(histogram_increase(histogram, Some(like.clone())))),
    }
}

/// Combines a result with a further term. A term that does not fit is left out: a histogram beside a float, or exponential buckets
/// beside custom ones.
pub(crate) fn combine(operation: Operation, result: &mut Value, term: Value) {
    match (operation, result, term) {
        (Operation::Max, Value::Float(result), Value::Float(term)) => *result = result.max(term),
        (Operation::Min, Value::Float(result), Value::Float(term)) => *result = result.min(term),
        (_, Value::Float(sum), Value::Float(term)) => *sum += term,
        (_, Value::Histogram(sum), Value::Histogram(term)) => {
            let sum = Arc::make_mut(sum);
            if sum.add(&term).is_ok() {
                sum.compact(0);
            }
        }
        _ => {}
    }
}
