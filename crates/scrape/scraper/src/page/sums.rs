//! Adds up the inputs of a page. `docs/adr/0028-dropping-from-the-centre.md` has the reasons.
//!
//! A plain sum of counters would fall when one input vanishes or is reset, and `rate` would show a huge spike. So the scraper
//! remembers the last value of each counter, and sends the sum of the increases. The shard adds that sum to a running total.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use foldhash::fast::RandomState;
use model::{CounterReset, Histogram, Labels, NORMAL_NAN, Value};
use row_writer::{IncreaseSamples, Numbers};

use super::sum_plan::{SumPlan, key_of};

/// A vanished input is remembered for this long, or for this many intervals if that is longer.
const MEMORY: Duration = Duration::from_secs(300);
const MEMORY_INTERVALS: u32 = 4;

/// What the scraper remembers about the counters that it adds up for one target.
///
/// Its times are *watched* times: each successful scrape adds one interval. So an outage of the target ages nothing.
#[derive(Debug, Default)]
pub(super) struct Sums {
    counters: HashMap<u128, Counter, RandomState>,
    /// The results that add increases, by their keys, each with the watched time of the last page that had it.
    totals: HashMap<u128, Duration, RandomState>,
    /// The watched time of the last page.
    watched: Duration,
    /// The watched time of the first page with the present settings; `None` until that page.
    unchanged_since: Option<Duration>,
    /// The tick of the last page, in ms.
    last_tick_ms: Option<i64>,
}

/// An input whose increases are added up.
#[derive(Debug)]
struct Counter {
    last_value: Value,
    /// The watched time of the last page that had the input.
    last_seen: Duration,
}

/// The values of a page, followed by those of its results.
#[derive(Debug)]
pub(super) struct Summed {
    values: Vec<f64>,
    histograms: Vec<Option<Arc<Histogram>>>,
    increases: IncreaseSamples,
}

impl Summed {
    /// The numbers of the page with the results.
    pub(super) fn extend<'a>(&'a self, numbers: Numbers<'a>) -> Numbers<'a> {
        Numbers { values: &self.values, histograms: &self.histograms, increases: Some(self.increases), ..numbers }
    }
}

impl Sums {
    /// Notes that other series may be inputs from now on. Such an input is unknown although it is not new.
    pub(super) fn note_new_settings(&mut self) {
        self.unchanged_since = None;
    }

    /// Whether any series has lately been stored as a running total.
    pub(super) fn has_totals(&self) -> bool {
        !self.totals.is_empty()
    }

    /// Whether a series has lately been stored as a running total.
    pub(super) fn is_total(&self, labels: &Labels) -> bool {
        self.has_totals() && self.totals.contains_key(&key_of(labels))
    }

    /// The memory of the counters, in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        let of_value = |value: &Value| if let Value::Histogram(histogram) = value { histogram.size_bytes() } else { 0 };
        let of_histograms: usize = self.counters.values().map(|counter| of_value(&counter.last_value)).sum();
        let of_totals = self.totals.capacity() * size_of::<(u128, Duration)>();
        self.counters.capacity() * size_of::<(u128, Counter)>() + of_histograms + of_totals
    }

    /// Computes the results of a valid page that was scraped for a tick in ms; `None` if the page has no results.
    pub(super) fn add_up(
        &mut self,
        plan: &SumPlan,
        page: &Numbers<'_>,
        tick_ms: i64,
        interval: Duration,
    ) -> Option<Summed> {
        let memory = MEMORY.max(MEMORY_INTERVALS * interval);
        self.watched += interval;
        let now = self.watched;
        // Before that time, an unknown input may be an old one that had vanished when the scraper began to watch.
        let counts_first_values = now - *self.unchanged_since.get_or_insert(now) > memory;
        let since_tick_ms = self.last_tick_ms.replace(tick_ms).unwrap_or(tick_ms);
        let mut results: Vec<Option<Value>> = vec![None; plan.result_count as usize];
        for input in &plan.inputs {
            let sample = input.sample as usize;
            let histogram = page.histograms.get(sample).cloned().flatten();
            let value = histogram.map_or(Value::Float(page.values[sample]), Value::Histogram);
            let term = match input.result >= plan.first_of_increases {
                true => self.increase(input.key, value, counts_first_values),
                false => value,
            };
            add_to(&mut results[input.result as usize], term);
        }
        self.counters.retain(|_, counter| now - counter.last_seen <= memory);
        self.totals.extend(plan.total_keys.iter().map(|key| (*key, now)));
        self.totals.retain(|_, last_seen| now - *last_seen <= memory);
        if self.counters.len() < self.counters.capacity() / 4 {
            self.counters.shrink_to_fit();
            self.totals.shrink_to_fit();
        }
        if results.is_empty() {
            return None;
        }
        let first_sample = page.values.len() as u32 + plan.first_of_increases;
        let increases = IncreaseSamples { first_sample, since_tick_ms };
        let mut summed = Summed { values: page.values.to_vec(), histograms: page.histograms.to_vec(), increases };
        for result in results {
            match result.expect("each result has an input") {
                // A computed NaN must not have the bits of a staleness marker.
                Value::Float(value) => summed.values.push(if value.is_nan() { NORMAL_NAN } else { value }),
                Value::Histogram(histogram) => {
                    summed.histograms.resize(summed.values.len(), None);
                    summed.histograms.push(Some(histogram));
                    summed.values.push(0.0);
                }
            }
        }
        Some(summed)
    }

    /// The increase of a counter since the last page that had it.
    fn increase(&mut self, key: u128, value: Value, counts_first_value: bool) -> Value {
        if matches!(value, Value::Float(value) if !value.is_finite()) {
            // The next finite value is compared with the last finite one.
            self.counters.entry(key).and_modify(|counter| counter.last_seen = self.watched);
            return Value::Float(0.0);
        }
        let previous = self.counters.insert(key, Counter { last_value: value.clone(), last_seen: self.watched });
        let previous = previous.map(|counter| counter.last_value).or((!counts_first_value).then(|| value.clone()));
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

/// Adds a term to a result. A term that does not fit the first one is left out: a histogram beside a float, or exponential
/// buckets beside custom ones.
fn add_to(result: &mut Option<Value>, term: Value) {
    match (result, term) {
        (Some(Value::Float(sum)), Value::Float(term)) => *sum += term,
        (Some(Value::Histogram(sum)), Value::Histogram(term)) => {
            let sum = Arc::make_mut(sum);
            if sum.add(&term).is_ok() {
                sum.compact(0);
            }
        }
        (Some(_), _) => {}
        (result @ None, term) => *result = Some(term),
    }
}
