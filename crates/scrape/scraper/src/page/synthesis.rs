//! Gives start timestamps to counters and histograms that have none, as Prometheus does with `st-synthesis`.
//!
//! The first sample of a series is not stored. Its time is the start, and its value is subtracted from all samples until a reset.

use std::collections::HashMap;
use std::sync::Arc;

use model::{Labels, Timestamp, Value};

use super::parse::Parsed;
use crate::job::Job;

/// The cumulative series of a target's last valid page.
#[derive(Debug, Default)]
pub(super) struct Synthesis(HashMap<Labels, Stream>);

#[derive(Debug)]
struct Stream {
    start_ms: i64,
    /// The first value; `None` after a reset.
    base: Option<Value>,
    previous: Value,
}

impl Synthesis {
    /// The memory of the series, in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        let of_value = |value: &Value| if let Value::Histogram(histogram) = value { histogram.size_bytes() } else { 0 };
        let of_series = self.0.iter().map(|(labels, stream)| labels.size_bytes() + 2 * of_value(&stream.previous));
        self.0.capacity() * size_of::<(Labels, Stream)>() + of_series.sum::<usize>()
    }

    /// Changes the cumulative samples of a page that was scraped at a time in ms, and removes those that are the first of their series.
    pub(super) fn apply(&mut self, parsed: &mut Parsed, job: &Job, scrape_ms: i64) {
        let mut known = std::mem::take(&mut self.0);
        if parsed.cumulative.is_empty() {
            return;
        }
        let Parsed { series, cumulative, values, timestamps, histograms, starts, several, .. } = parsed;
        starts.resize(values.len(), None);
        series.retain(|(labels, number)| {
            if cumulative.binary_search(number).is_err() || several.contains_key(number) {
                return true;
            }
            let at = *number as usize;
            let time_ms = timestamps.get(at).copied().flatten().map_or(scrape_ms, Timestamp::as_ms);
            let value = histograms.get(at).cloned().flatten().map_or(Value::Float(values[at]), Value::Histogram);
            let Some(mut stream) = known.remove(labels) else {
                self.0.insert(labels.clone(), Stream { start_ms: time_ms, base: Some(value.clone()), previous: value });
                return false;
            };
            match stream.advance(value, time_ms) {
                Value::Float(value) => values[at] = value,
                Value::Histogram(histogram) => histograms[at] = Some(histogram),
            }
            starts[at] = job.start_timestamps.then_some(Timestamp(stream.start_ms));
            self.0.insert(labels.clone(), stream);
            true
        });
    }
}

impl Stream {
    /// The increase from the start up to the next sample.
    fn advance(&mut self, value: Value, time_ms: i64) -> Value {
        let previous = std::mem::replace(&mut self.previous, value.clone());
        let increase = match &self.base {
            _ if is_reset(&previous, &value) => None,
            Some(base) => difference(&value, base),
            None => return value,
        };
        increase.unwrap_or_else(|| {
            // The reset was at some time since the previous sample.
            self.start_ms = time_ms - 1;
            self.base = None;
            value
        })
    }
}

fn is_reset(previous: &Value, next: &Value) -> bool {
    match (previous, next) {
        (Value::Float(previous), Value::Float(next)) => next < previous,
        (Value::Histogram(previous), Value::Histogram(next)) => next.is_reset_after(previous),
        _ => true,
    }
}

/// `None` if the values are of different kinds, or their difference is no histogram that shards accept.
fn difference(value: &Value, base: &Value) -> Option<Value> {
    match (value, base) {
        (Value::Float(value), Value::Float(base)) => Some(Value::Float(value - base)),
        (Value::Histogram(value), Value::Histogram(base)) => {
            let mut increase = (**value).clone();
            increase.subtract(base).ok()?;
            increase.compact(0);
            increase.counter_reset = value.counter_reset;
            increase.validate().ok()?;
            Some(Value::Histogram(Arc::new(increase)))
        }
        _ => None,
    }
}
