//! Compares one series with what a query returns of it.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use cluster_state::Deletion;
use model::{Histogram, Labels, TimeRange, Value};
use runs::DayFilter;
use series::{Chunk, Hour, Samples, Series};

use crate::{Comparison, ReadBackError};

/// What a query does not return of a series, although no deletion and no retention applies to it.
#[derive(Clone, Debug)]
pub struct Missing {
    /// Its labels.
    pub labels: Labels,
    /// Its raw samples.
    pub samples: Samples,
    /// Its hourly aggregates.
    pub hours: Vec<Hour>,
}

/// Compares series, and adds up the results.
pub(crate) struct Comparer {
    /// Whole hours that have all expected samples.
    range: TimeRange,
    deletions: Vec<Arc<Deletion>>,
    /// What the retention removes from each day.
    retention: Vec<DayFilter>,
    pub(crate) comparison: Comparison,
}

/// The raw samples of a series, and its aggregates.
#[derive(Default)]
struct Decoded {
    samples: Samples,
    hours: Vec<Hour>,
}

/// What a query returns in the place of a sample or an aggregate.
#[derive(Clone, Copy, PartialEq)]
enum Found {
    Nothing,
    Same,
    Other,
}

impl Comparer {
    pub(crate) fn new(range: TimeRange, deletions: Vec<Arc<Deletion>>, retention: Vec<DayFilter>) -> Self {
        Self { range, deletions, retention, comparison: Comparison::default() }
    }

    /// Counts the samples of `expected`, and returns those that are missing.
    pub(crate) fn compare(
        &mut self,
        expected: &Series,
        returned: Option<&Series>,
    ) -> Result<Option<Missing>, ReadBackError> {
        let labels = &expected.labels;
        let mut own = Decoded::default();
        match has_aggregates(expected) {
            true => expected.read_hours(self.range, &mut own.hours, &mut own.samples),
            false => expected.read_stored(self.range, &mut own.samples).map(drop),
        }
        .map_err(ReadBackError::Expected)?;
        self.leave_out_removed(labels, &mut own);
        if let Some(returned) = returned {
            let mut other = Decoded::default();
            if has_aggregates(expected) || has_aggregates(returned) {
                returned.read_hours(self.range, &mut other.hours, &mut other.samples).map_err(ReadBackError::Query)?;
                self.compare_hours(labels, &mut own, &other.hours)?;
            } else {
                returned.read_stored(self.range, &mut other.samples).map_err(ReadBackError::Query)?;
            }
            self.compare_samples(labels, &mut own.samples, &other.samples);
        }
        self.comparison.missing.add(labels, own.count());
        Ok((own.count() > 0).then(|| Missing { labels: labels.clone(), samples: own.samples, hours: own.hours }))
    }

    fn leave_out_removed(&mut self, labels: &Labels, own: &mut Decoded) {
        for expired in self.retention.iter().flat_map(|day| day.removed(labels)) {
            self.comparison.expired.add(labels, own.remove(expired));
        }
        let applies = |deletion: &&Arc<Deletion>| deletion.range.overlaps(self.range) && deletion.matches(labels);
        let deletions: Vec<_> = self.deletions.iter().filter(applies).collect();
        self.comparison.deletions.extend(deletions.iter().filter(|it| own.has_any(it.range)).map(|it| it.id));
        for deletion in deletions {
            self.comparison.hidden.add(labels, own.remove(deletion.range));
        }
    }

    /// Removes the floats and the aggregates in whose place a query returns an aggregate. That is from its first to its last sample.
    fn compare_hours(&mut self, labels: &Labels, own: &mut Decoded, returned: &[Hour]) -> Result<(), ReadBackError> {
        let found = |hour: &Hour| match hour_at(returned, hour.start_ms) {
            Some(other) if other.start_ms != hour.start_ms => Found::Nothing,
            Some(other) if other.includes(hour) => Found::Same,
            Some(other) if other.range().overlaps(hour.range()) => Found::Other,
            _ => Found::Nothing,
        };
        for hour in std::mem::take(&mut own.hours) {
            match found(&hour) {
                Found::Nothing => own.hours.push(hour),
                found => self.count(labels, found, count_of(&hour)),
            }
        }
        let mut covered = Samples::new();
        let mut others = Samples::new();
        for (sample, start_ms) in own.samples.iter_with_starts() {
            let hour = hour_at(returned, sample.timestamp.as_ms()).filter(|_| matches!(sample.value, Value::Float(_)));
            // An aggregate keeps no staleness marker before its first value.
            match hour.is_some_and(|hour| hour.range().contains(sample.timestamp) || sample.value.is_stale()) {
                true => covered.push(&sample, start_ms),
                false => others.push(&sample, start_ms),
            }
        }
        own.samples = others;
        let covered_count = covered.len() as u64;
        let covered = Series { labels: labels.clone(), chunks: vec![Chunk::Samples(Arc::new(covered))] };
        let mut hours = Vec::new();
        covered.read_hours(self.range, &mut hours, &mut Samples::new()).map_err(ReadBackError::Expected)?;
        let conflicting: u64 = hours.iter().filter(|hour| found(hour) == Found::Other).map(count_of).sum();
        self.count(labels, Found::Other, conflicting);
        self.count(labels, Found::Same, covered_count - conflicting);
        Ok(())
    }

    /// Removes the samples in whose place a query returns one.
    fn compare_samples(&mut self, labels: &Labels, own: &mut Samples, returned: &Samples) {
        if are_same_floats(own, returned) {
            self.comparison.present += own.len() as u64;
            return own.clear();
        }
        let mut others = returned.iter().peekable();
        let mut missing = Samples::new();
        for (sample, start_ms) in own.iter_with_starts() {
            while others.next_if(|other| other.timestamp < sample.timestamp).is_some() {}
            let other = others.next_if(|other| other.timestamp == sample.timestamp);
            match other.map_or(Found::Nothing, |other| compare_values(&sample.value, &other.value)) {
                Found::Nothing => missing.push(&sample, start_ms),
                found => self.count(labels, found, 1),
            }
        }
        *own = missing;
    }

    fn count(&mut self, labels: &Labels, found: Found, samples: u64) {
        match found {
            Found::Same => self.comparison.present += samples,
            Found::Other => self.comparison.conflicting.add(labels, samples),
            Found::Nothing => {}
        }
    }
}

impl Decoded {
    fn count(&self) -> u64 {
        self.samples.len() as u64 + self.hours.iter().map(count_of).sum::<u64>()
    }

    fn has_any(&self, range: TimeRange) -> bool {
        self.samples.iter().any(|sample| range.contains(sample.timestamp))
            || self.hours.iter().any(|hour| hour.range().overlaps(range))
    }

    /// Removes a range, and returns the number of its samples.
    fn remove(&mut self, range: TimeRange) -> u64 {
        let before = self.count();
        self.samples.delete(&[range]);
        self.hours.retain(|hour| !hour.range().overlaps(range));
        before - self.count()
    }
}

fn has_aggregates(series: &Series) -> bool {
    series.chunks.iter().any(|chunk| matches!(chunk, Chunk::Hourly(_)))
}

/// The last aggregate that starts no later than a time.
fn hour_at(hours: &[Hour], time_ms: i64) -> Option<&Hour> {
    hours[..hours.partition_point(|hour| hour.start_ms <= time_ms)].last()
}

/// The samples of an aggregate. One without values has a staleness marker.
fn count_of(hour: &Hour) -> u64 {
    hour.count.max(1).into()
}

/// The usual case, which needs no comparison sample by sample.
fn are_same_floats(own: &Samples, other: &Samples) -> bool {
    own.histograms.is_empty()
        && own.float_times == other.float_times
        && own.floats.iter().zip(&other.floats).all(|(own, other)| own.to_bits() == other.to_bits())
}

/// Of two samples with one timestamp, a query prefers a value to a staleness marker.
fn compare_values(own: &Value, other: &Value) -> Found {
    match (own, other) {
        _ if own.is_stale() => Found::Same,
        _ if other.is_stale() => Found::Nothing,
        (Value::Float(own), Value::Float(other)) if own.to_bits() == other.to_bits() => Found::Same,
        // Formats of text keep no bits of a NaN.
        (Value::Float(own), Value::Float(other)) if own.is_nan() && other.is_nan() => Found::Same,
        (Value::Histogram(own), Value::Histogram(other)) if are_same_histograms(own, other) => Found::Same,
        _ => Found::Other,
    }
}

/// Chunks add empty buckets to a histogram, so that it has those of its neighbours.
fn are_same_histograms(own: &Histogram, other: &Histogram) -> bool {
    let compacted = |histogram: &Histogram| {
        let mut histogram = histogram.clone();
        histogram.compact(0);
        histogram
    };
    own.equals(other) || compacted(own).equals(&compacted(other))
}
