//! Pushed series.

use std::collections::HashMap;

use model::{Labels, LabelsList, LabelsRef, Value};
use proto::entry::DeltaRange;

use crate::row::SentExemplar;

/// Pushed samples of one series.
#[derive(Clone, Debug)]
pub struct PushedSeries {
    /// The labels of the series.
    pub labels: Labels,
    /// Timestamps in ms, and values, in the order in which they were sent.
    pub samples: Vec<(i64, Value)>,
    /// The start timestamp of each sample, in ms; 0: unknown. Missing ones at the end are unknown.
    pub starts: Vec<i64>,
    /// Its exemplars, in any order.
    pub exemplars: Vec<SentExemplar>,
}

/// A borrowed [`PushedSeries`].
#[derive(Clone, Copy, Debug)]
pub struct PushedRef<'a> {
    /// See [`PushedSeries::labels`].
    pub labels: LabelsRef<'a>,
    /// See [`PushedSeries::samples`].
    pub samples: &'a [(i64, Value)],
    /// See [`PushedSeries::starts`].
    pub starts: &'a [i64],
    /// See [`PushedSeries::exemplars`].
    pub exemplars: &'a [SentExemplar],
    /// Set if its only sample is a delta, which the shard adds to the newest sample of the series.
    pub delta: Option<&'a DeltaRange>,
}

impl<'a> From<&'a PushedSeries> for PushedRef<'a> {
    fn from(PushedSeries { labels, samples, starts, exemplars }: &'a PushedSeries) -> Self {
        Self { labels: labels.borrowed(), samples, starts, exemplars, delta: None }
    }
}

impl<'a> PushedRef<'a> {
    /// The timestamp, the value and the start timestamp of each sample.
    #[inline]
    pub fn samples_with_starts(self) -> impl Iterator<Item = (i64, &'a Value, i64)> {
        let start = move |at: usize| self.starts.get(at).copied().unwrap_or(0);
        self.samples.iter().enumerate().map(move |(at, (time, value))| (*time, value, start(at)))
    }

    /// Copies the series, without the mark of a delta.
    pub fn to_series(self) -> PushedSeries {
        let Self { labels, samples, starts, exemplars, .. } = self;
        PushedSeries {
            labels: labels.to_labels(),
            samples: samples.into(),
            starts: starts.into(),
            exemplars: exemplars.into(),
        }
    }
}

/// Pushed series in shared buffers. Most have one sample, which costs less than an allocation.
#[derive(Clone, Debug, Default)]
pub struct PushedBatch {
    labels: LabelsList,
    samples: Vec<(i64, Value)>,
    /// Up to the last one that is known.
    starts: Vec<i64>,
    exemplars: Vec<SentExemplar>,
    /// The positions of the first sample and the first exemplar of each series.
    firsts: Vec<(usize, usize)>,
    /// By series, up to the last one that is a delta.
    deltas: Vec<Option<DeltaRange>>,
}

impl PushedBatch {
    /// Makes room for `count` more series with one sample each, and with `label_bytes` in all.
    pub fn reserve(&mut self, count: usize, label_bytes: usize) {
        self.labels.reserve(count, label_bytes);
        self.samples.reserve(count);
        self.firsts.reserve(count);
    }

    /// Adds a series without samples.
    #[inline]
    pub fn begin(&mut self, labels: LabelsRef<'_>) {
        self.labels.push(labels);
        self.firsts.push((self.samples.len(), self.exemplars.len()));
    }

    /// Adds a sample to the last series. A start timestamp of 0 is unknown.
    #[inline]
    pub fn add_sample(&mut self, time_ms: i64, value: Value, start_ms: i64) {
        if start_ms != 0 {
            self.starts.resize(self.samples.len(), 0);
            self.starts.push(start_ms);
        }
        self.samples.push((time_ms, value));
    }

    /// Marks the only sample of the last series as a delta.
    pub fn set_delta(&mut self, range: DeltaRange) {
        self.deltas.resize(self.firsts.len(), None);
        if let Some(last) = self.deltas.last_mut() {
            *last = Some(range);
        }
    }

    /// Adds an exemplar to the last series.
    pub fn add_exemplar(&mut self, exemplar: SentExemplar) {
        self.exemplars.push(exemplar);
    }

    /// Adds the samples and exemplars of a series whose times, in ms, are wanted. Adds nothing if there are none.
    pub fn add_series(&mut self, series: PushedRef<'_>, is_wanted: impl Fn(i64) -> bool) {
        let mut samples = series.samples_with_starts().filter(|(time, ..)| is_wanted(*time)).peekable();
        let mut exemplars =
            series.exemplars.iter().filter(|sent| is_wanted(sent.exemplar.timestamp.as_ms())).peekable();
        if samples.peek().is_some() || exemplars.peek().is_some() {
            self.begin(series.labels);
            if let Some(range) = series.delta.filter(|_| samples.peek().is_some()) {
                self.set_delta(*range);
            }
            samples.for_each(|(time, value, start)| self.add_sample(time, value.clone(), start));
            self.exemplars.extend(exemplars.cloned());
        }
    }

    /// The batch in an order in which shards accept all of it: the samples of each series ascend in time, also if it was added
    /// several times. Of samples with the same time, the one that was added first stays first.
    pub fn in_order(self) -> Self {
        if self.is_in_order() {
            return self;
        }
        let mut entries = Vec::<Vec<PushedRef<'_>>>::new();
        let mut places = HashMap::new();
        for series in self.iter() {
            let place = *places.entry(series.labels.canonical_bytes()).or_insert(entries.len());
            entries.resize_with(entries.len().max(place + 1), Vec::new);
            entries[place].push(series);
        }
        let mut sorted = Self::default();
        for mut of_series in entries {
            if of_series.iter().any(|series| series.delta.is_some()) {
                // Each delta needs an entry of its own.
                of_series.sort_by_key(|series| series.samples.first().map(|(time, _)| *time));
                of_series.into_iter().for_each(|series| sorted.add_series(series, |_| true));
                continue;
            }
            let mut samples: Vec<_> = of_series.iter().flat_map(|series| series.samples_with_starts()).collect();
            samples.sort_by_key(|(time, ..)| *time);
            sorted.begin(of_series[0].labels);
            samples.into_iter().for_each(|(time, value, start)| sorted.add_sample(time, value.clone(), start));
            // Shards sort the exemplars of an entry.
            sorted.exemplars.extend(of_series.iter().flat_map(|series| series.exemplars).cloned());
        }
        sorted
    }

    /// Whether [`Self::in_order`] would change nothing.
    pub fn is_in_order(&self) -> bool {
        if self.samples.is_sorted_by_key(|(time, _)| *time) && self.exemplars.len() <= 1 {
            return true;
        }
        // The times of the newest sample and exemplar of each series so far.
        let mut newest = foldhash::HashMap::default();
        newest.reserve(self.firsts.len());
        self.iter().all(|series| {
            let (sample_ms, exemplar_ms) = newest.entry(series.labels.canonical_bytes()).or_insert((i64::MIN, None));
            let exemplar_times = || series.exemplars.iter().map(|sent| Some(sent.exemplar.timestamp.as_ms()));
            let exemplars_follow = exemplar_times().all(|time| time > *exemplar_ms);
            *exemplar_ms = exemplar_times().fold(*exemplar_ms, Option::max);
            exemplars_follow && series.samples.iter().all(|(time, _)| std::mem::replace(sample_ms, *time) <= *time)
        })
    }

    /// Whether there are no series.
    pub fn is_empty(&self) -> bool {
        self.firsts.is_empty()
    }

    /// The number of samples of all series.
    pub fn sample_count(&self) -> usize {
        self.samples.len()
    }

    /// The size of the labels of all series, in bytes.
    pub fn label_bytes(&self) -> usize {
        self.labels.text_bytes()
    }

    /// The times of the samples of all series, in ms.
    pub fn times(&self) -> impl Iterator<Item = i64> {
        self.samples.iter().map(|(time_ms, _)| *time_ms)
    }

    /// The series at a position.
    ///
    /// # Panics
    /// If there are fewer series.
    #[inline(always)]
    pub fn get(&self, at: usize) -> PushedRef<'_> {
        let (sample, exemplar) = self.firsts[at];
        let (sample_end, exemplar_end) =
            self.firsts.get(at + 1).copied().unwrap_or((self.samples.len(), self.exemplars.len()));
        PushedRef {
            labels: self.labels.get(at),
            samples: &self.samples[sample..sample_end],
            starts: self.starts.get(sample..sample_end.min(self.starts.len())).unwrap_or_default(),
            exemplars: &self.exemplars[exemplar..exemplar_end],
            delta: self.deltas.get(at).and_then(Option::as_ref),
        }
    }

    /// The series, in the order in which they were added.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = PushedRef<'_>> {
        (0..self.firsts.len()).map(|at| self.get(at))
    }
}

#[cfg(test)]
mod tests {
    use model::{Exemplar, Timestamp};

    use super::*;

    /// The name of a series, and the times of its samples and exemplars.
    type Entry<'a> = (&'a str, &'a [i64], &'a [i64]);

    fn batch(entries: &[Entry<'_>]) -> PushedBatch {
        let mut batch = PushedBatch::default();
        for (name, samples, exemplars) in entries {
            batch.begin(Labels::from_pairs([("__name__", *name)]).borrowed());
            samples.iter().for_each(|time| batch.add_sample(*time, Value::Float(*time as f64), time + 100));
            for time in *exemplars {
                let exemplar = Exemplar { labels: Labels::empty(), value: 0.0, timestamp: Timestamp(*time) };
                batch.add_exemplar(SentExemplar { exemplar, is_timed: true });
            }
        }
        batch
    }

    #[track_caller]
    fn check(sent: &[Entry<'_>], expected: &[Entry<'_>]) {
        assert_eq!(format!("{:?}", batch(sent).in_order()), format!("{:?}", batch(expected)));
    }

    #[test]
    fn entries_of_a_series_are_merged_if_they_are_out_of_order() {
        let in_order: &[Entry<'_>] = &[("a", &[5], &[5]), ("b", &[1], &[]), ("a", &[6], &[7, 6])];
        check(in_order, in_order);
        check(&[("a", &[3], &[]), ("b", &[9], &[]), ("a", &[1, 4], &[])], &[("a", &[1, 3, 4], &[]), ("b", &[9], &[])]);
        check(&[("a", &[2, 1], &[])], &[("a", &[1, 2], &[])]);
        check(&[("a", &[1], &[2]), ("a", &[2], &[1])], &[("a", &[1, 2], &[2, 1])]);
    }
}
