//! The running totals of the scraped series whose samples arrive as increases.
//!
//! A total that is lost begins again at zero, which `rate` takes for the reset of a counter. So a shard that takes a target over
//! needs no totals from the former owner.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{CounterReset, Histogram, NORMAL_NAN, Value};

use crate::encoding::histogram::{can_be_added, histogram_bytes, why_not_storable};

/// The bytes of a total in its map, whose nodes are partly empty.
const TOTAL_BYTES: usize = 40;

/// The totals of one part of a target.
#[derive(Clone, Debug)]
pub(crate) struct Totals {
    /// By the id of the series.
    pub(crate) by_series: BTreeMap<u32, Value>,
    /// The newest tick whose increases are in the totals, in ms.
    pub(crate) tick_ms: i64,
}

impl Totals {
    pub(crate) fn new() -> Self {
        Self { by_series: BTreeMap::new(), tick_ms: i64::MIN }
    }

    /// Adds an increase to the total of a series, and returns the new total.
    pub(crate) fn add_float(&mut self, series: u32, increase: f64) -> f64 {
        let total = match self.by_series.get(&series) {
            Some(Value::Float(total)) => total + increase,
            _ => increase,
        };
        // An infinite total would never change again.
        let total = if total.is_finite() { total } else { 0.0 };
        self.by_series.insert(series, Value::Float(total));
        total
    }

    /// Adds an increase to the total of a series of histograms, and returns the new total.
    pub(crate) fn add_histogram(&mut self, series: u32, increase: Arc<Histogram>) -> Arc<Histogram> {
        let total = self.histogram_after(series, increase);
        self.by_series.insert(series, Value::Histogram(total.clone()));
        total
    }

    /// The total that a series of histograms would have after an increase.
    pub(crate) fn histogram_after(&self, series: u32, increase: Arc<Histogram>) -> Arc<Histogram> {
        match self.by_series.get(&series) {
            Some(Value::Histogram(total)) => sum(total, &increase).map_or(increase, Arc::new),
            _ => increase,
        }
    }

    /// Forgets the totals of series whose ids may be given to other series.
    pub(crate) fn remove(&mut self, series: &BTreeSet<u32>) {
        self.by_series.retain(|id, _| !series.contains(id));
    }

    pub(crate) fn size_bytes(&self) -> usize {
        let size = |total: &Value| match total {
            Value::Float(_) => TOTAL_BYTES,
            Value::Histogram(histogram) => TOTAL_BYTES + histogram_bytes(histogram),
        };
        self.by_series.values().map(size).sum()
    }
}

/// A histogram without observations that has the schema of another one.
pub(crate) fn empty_like(histogram: &Histogram) -> Histogram {
    let Histogram { schema, zero_threshold, custom_values, .. } = histogram.clone();
    Histogram { schema, zero_threshold, custom_values, sum: 0.0, ..Histogram::stale() }
}

/// `None` if a new total has to begin, because the two have different kinds of buckets, or their sum can't be stored.
fn sum(total: &Histogram, increase: &Histogram) -> Option<Histogram> {
    if total.custom_values != increase.custom_values || !can_be_added(total) || !can_be_added(increase) {
        return None;
    }
    let mut sum = total.clone();
    sum.add(increase).ok()?;
    sum.compact(0);
    sum.counter_reset = CounterReset::Unknown;
    if sum.sum.is_nan() {
        // Processors differ in the bits of a computed NaN.
        sum.sum = NORMAL_NAN;
    }
    why_not_storable(&sum).is_none().then_some(sum)
}
