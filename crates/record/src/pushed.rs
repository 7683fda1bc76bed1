//! Pushed series.

use model::{Labels, LabelsList, LabelsRef, Value};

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
}

impl<'a> From<&'a PushedSeries> for PushedRef<'a> {
    fn from(PushedSeries { labels, samples, starts, exemplars }: &'a PushedSeries) -> Self {
        Self { labels: labels.borrowed(), samples, starts, exemplars }
    }
}

impl<'a> PushedRef<'a> {
    /// The timestamp, the value and the start timestamp of each sample.
    #[inline]
    pub fn samples_with_starts(self) -> impl Iterator<Item = (i64, &'a Value, i64)> {
        let start = move |at: usize| self.starts.get(at).copied().unwrap_or(0);
        self.samples.iter().enumerate().map(move |(at, (time, value))| (*time, value, start(at)))
    }

    /// Copies the series.
    pub fn to_series(self) -> PushedSeries {
        let Self { labels, samples, starts, exemplars } = self;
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
            samples.for_each(|(time, value, start)| self.add_sample(time, value.clone(), start));
            self.exemplars.extend(exemplars.cloned());
        }
    }

    /// Whether there are no series.
    pub fn is_empty(&self) -> bool {
        self.firsts.is_empty()
    }

    /// The number of samples of all series.
    pub fn sample_count(&self) -> usize {
        self.samples.len()
    }

    /// The series at a position.
    ///
    /// # Panics
    /// If there are fewer series.
    #[inline]
    pub fn get(&self, at: usize) -> PushedRef<'_> {
        let (sample, exemplar) = self.firsts[at];
        let (sample_end, exemplar_end) =
            self.firsts.get(at + 1).copied().unwrap_or((self.samples.len(), self.exemplars.len()));
        PushedRef {
            labels: self.labels.get(at),
            samples: &self.samples[sample..sample_end],
            starts: self.starts.get(sample..sample_end.min(self.starts.len())).unwrap_or_default(),
            exemplars: &self.exemplars[exemplar..exemplar_end],
        }
    }

    /// The series, in the order in which they were added.
    #[inline]
    pub fn iter(&self) -> impl ExactSizeIterator<Item = PushedRef<'_>> {
        (0..self.firsts.len()).map(|at| self.get(at))
    }
}
