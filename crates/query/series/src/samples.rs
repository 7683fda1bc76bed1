//! Decoded samples.

use std::sync::Arc;

use model::{CounterReset, Histogram, Sample, TimeRange, Timestamp, Value};

/// The decoded samples of one series. Floats and native histograms are in separate columns, each ascending in time.
///
/// All timestamps are distinct, across both columns. Staleness markers are stored like values: floats with the marker's
/// bits, histograms whose sum has them.
#[derive(Clone, Debug, Default)]
pub struct Samples {
    /// The timestamps of the floats, in ms.
    pub float_times: Vec<i64>,
    /// The floats.
    pub floats: Vec<f64>,
    /// The timestamps of the histograms, in ms.
    pub histogram_times: Vec<i64>,
    /// The histograms.
    pub histograms: Vec<Arc<Histogram>>,
    /// The start timestamp of each float, in ms, 0 where unknown; empty if all are unknown.
    pub float_starts: Vec<i64>,
    /// The start timestamp of each histogram, likewise.
    pub histogram_starts: Vec<i64>,
}

impl Samples {
    /// No samples.
    pub fn new() -> Self {
        Self::default()
    }

    /// Removes all samples and keeps the allocations.
    pub fn clear(&mut self) {
        self.float_times.clear();
        self.floats.clear();
        self.histogram_times.clear();
        self.histograms.clear();
        self.float_starts.clear();
        self.histogram_starts.clear();
    }

    /// The number of samples.
    pub fn len(&self) -> usize {
        self.floats.len() + self.histograms.len()
    }

    /// Whether there are no samples.
    pub fn is_empty(&self) -> bool {
        self.floats.is_empty() && self.histograms.is_empty()
    }

    /// The approximate size in memory.
    pub fn size_bytes(&self) -> usize {
        let times = self.float_times.len() + self.histogram_times.len();
        let starts = self.float_starts.len() + self.histogram_starts.len();
        let histograms: usize = self.histograms.iter().map(|histogram| histogram.size_bytes()).sum();
        8 * (times + starts + self.floats.len()) + histograms
    }

    /// Adds a sample, which must be later than all others of its type, with its start timestamp (0 if unknown).
    #[inline]
    pub fn push(&mut self, sample: &Sample, start_ms: i64) {
        let time = sample.timestamp.as_ms();
        match &sample.value {
            Value::Float(value) => {
                push_start(&mut self.float_starts, self.floats.len(), start_ms);
                self.float_times.push(time);
                self.floats.push(*value);
            }
            Value::Histogram(histogram) => {
                push_start(&mut self.histogram_starts, self.histograms.len(), start_ms);
                self.histogram_times.push(time);
                self.histograms.push(histogram.clone());
            }
        }
    }

    /// Removes the samples of some ranges.
    pub fn delete(&mut self, ranges: &[TimeRange]) {
        for range in ranges {
            delete(&mut self.float_times, &mut self.floats, &mut self.float_starts, *range);
            let next = delete(&mut self.histogram_times, &mut self.histograms, &mut self.histogram_starts, *range);
            // The hint of the next histogram was about one that is gone.
            if let Some(next) = next.and_then(|next| self.histograms.get_mut(next))
                && next.counter_reset == CounterReset::NotReset
            {
                Arc::make_mut(next).counter_reset = CounterReset::Unknown;
            }
        }
    }

    /// Keeps only the floats whose values are wanted.
    pub fn retain_floats(&mut self, is_wanted: impl Fn(f64) -> bool) {
        for column in [&mut self.float_times, &mut self.float_starts] {
            let mut values = self.floats.iter();
            column.retain(|_| values.next().is_some_and(|value| is_wanted(*value)));
        }
        self.floats.retain(|value| is_wanted(*value));
    }

    /// The samples in time order.
    pub fn iter(&self) -> impl Iterator<Item = Sample> {
        self.iter_with_starts().map(|(sample, _)| sample)
    }

    /// The samples in time order, each with its start timestamp in ms (0 if unknown).
    pub fn iter_with_starts(&self) -> impl Iterator<Item = (Sample, i64)> {
        let start = |starts: &[i64], at: usize| starts.get(at).copied().unwrap_or(0);
        let mut float = 0;
        let mut histogram = 0;
        std::iter::from_fn(move || {
            let next_float = self.float_times.get(float);
            let next_histogram = self.histogram_times.get(histogram);
            match (next_float, next_histogram) {
                (Some(time), other) if other.is_none_or(|other| time <= other) => {
                    let value = Value::Float(self.floats[float]);
                    float += 1;
                    Some((Sample { timestamp: Timestamp(*time), value }, start(&self.float_starts, float - 1)))
                }
                (_, Some(time)) => {
                    let value = Value::Histogram(self.histograms[histogram].clone());
                    histogram += 1;
                    Some((Sample { timestamp: Timestamp(*time), value }, start(&self.histogram_starts, histogram - 1)))
                }
                _ => None,
            }
        })
    }
}

/// Adds a start timestamp to a column that stays empty while all are unknown.
#[inline]
fn push_start(starts: &mut Vec<i64>, len: usize, start_ms: i64) {
    if start_ms != 0 || !starts.is_empty() {
        starts.resize(len, 0);
        starts.push(start_ms);
    }
}

/// Removes a range from a column. Returns the position after it, if it had samples.
fn delete<V>(times: &mut Vec<i64>, values: &mut Vec<V>, starts: &mut Vec<i64>, range: TimeRange) -> Option<usize> {
    let before = |end: Timestamp| times.partition_point(|time| *time < end.as_ms());
    let places = before(range.start())..before(range.end());
    times.drain(places.clone());
    values.drain(places.clone());
    if !starts.is_empty() {
        starts.drain(places.clone());
    }
    (!places.is_empty()).then_some(places.start)
}
