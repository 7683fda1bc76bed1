//! Series in memory.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;

use futures::{FutureExt, StreamExt, stream};
use go_compat::format_float;
use model::{Histogram, HistogramError, Labels, METRIC_NAME, MatchOp, Matcher, Sample, TimeRange, Timestamp, Value};
use series::{Budget, Chunk, QueryError, QueryFuture, Samples, Select, Series, SeriesSource, SeriesStream};

/// The maximum number of samples in a chunk. A query reads whole chunks.
const CHUNK_SAMPLES: usize = 256;
/// The number of series in a batch of a query.
const BATCH: usize = 1024;

/// Series that grow at their ends. Its chunks are short and sorted, so that a test with many evaluations stays fast.
#[derive(Clone, Debug, Default)]
pub(crate) struct Storage {
    /// Series by metric name.
    series: BTreeMap<String, BTreeMap<Labels, Stored>>,
}

#[derive(Clone, Debug, Default)]
struct Stored {
    /// In order of time.
    chunks: Vec<Arc<Samples>>,
    last: Option<Sample>,
}

/// Why a sample is refused. The messages are those of Prometheus.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(crate) enum AppendError {
    /// The histogram is inconsistent.
    #[error(transparent)]
    Histogram(#[from] HistogramError),
    /// The series has a newer sample.
    #[error("out of order sample")]
    OutOfOrder,
    /// The series has a sample with this time and another value.
    #[error("duplicate sample for timestamp {time_ms}; overrides not allowed: existing {existing}, new value {new}")]
    Duplicate {
        /// The time.
        time_ms: i64,
        /// The stored value.
        existing: String,
        /// The refused value.
        new: String,
    },
}

impl Storage {
    /// Adds a sample to a series. One that is already stored has no effect.
    ///
    /// The reset hints of histograms are set as in Prometheus' chunks.
    pub(crate) fn append(&mut self, labels: &Labels, time_ms: i64, value: Value) -> Result<(), AppendError> {
        // A name is allocated only for a new metric.
        let metric = labels.metric();
        if !self.series.contains_key(metric) {
            self.series.insert(metric.to_owned(), BTreeMap::new());
        }
        let series = self.series.get_mut(metric).expect("it was inserted if it was missing");
        if !series.contains_key(labels) {
            series.insert(labels.clone(), Stored::default());
        }
        series.get_mut(labels).expect("it was inserted if it was missing").append(time_ms, value)
    }

    /// All samples as text.
    pub(crate) fn dump(&self) -> String {
        let mut text = String::new();
        for (labels, stored) in self.matching(&[]) {
            let _ = writeln!(text, "{labels} =>");
            for Sample { timestamp, value } in stored.chunks.iter().flat_map(|chunk| chunk.iter()) {
                let value = if value.is_stale() { "stale".to_owned() } else { shown(&value) };
                let _ = writeln!(text, "{value} @[{}]", timestamp.as_ms());
            }
        }
        text
    }

    /// The matching series, sorted by labels.
    fn matching(&self, matchers: &[Matcher]) -> Vec<(&Labels, &Stored)> {
        let (names, others): (Vec<&Matcher>, Vec<&Matcher>) =
            matchers.iter().partition(|matcher| matcher.name() == METRIC_NAME);
        let exact = names.iter().find(|matcher| matcher.op() == MatchOp::Equal);
        let metrics: Vec<_> = match exact {
            Some(exact) => self.series.get_key_value(exact.value()).into_iter().collect(),
            None => self.series.iter().collect(),
        };
        let metrics = metrics.into_iter().filter(|(metric, _)| names.iter().all(|matcher| matcher.matches(metric)));
        let is_match = |labels: &Labels| others.iter().all(|matcher| matcher.matches(labels.value(matcher.name())));
        let mut matching: Vec<_> =
            metrics.flat_map(|(_, series)| series).filter(|(labels, _)| is_match(labels)).collect();
        matching.sort_unstable_by_key(|(labels, _)| *labels);
        matching
    }
}

impl Stored {
    fn append(&mut self, time_ms: i64, value: Value) -> Result<(), AppendError> {
        if let Some(last) = &self.last {
            if time_ms < last.timestamp.as_ms() {
                return Err(AppendError::OutOfOrder);
            }
            if time_ms == last.timestamp.as_ms() {
                let existing = shown(&last.value);
                let new = shown(&value);
                let is_same = is_same(&last.value, &value);
                return if is_same { Ok(()) } else { Err(AppendError::Duplicate { time_ms, existing, new }) };
            }
        }
        let value = match value {
            Value::Float(value) => Value::Float(value),
            Value::Histogram(histogram) => {
                histogram.validate()?;
                let mut histogram = Histogram::clone(&histogram);
                histogram.observe_reset(match &self.last {
                    Some(Sample { value: Value::Histogram(last), .. }) => Some(last),
                    _ => None,
                });
                Value::Histogram(histogram.into())
            }
        };
        let sample = Sample { timestamp: Timestamp(time_ms), value };
        match self.chunks.last_mut().filter(|chunk| chunk.len() < CHUNK_SAMPLES) {
            Some(chunk) => Arc::make_mut(chunk).push(&sample, 0),
            None => {
                let mut chunk = Samples::new();
                chunk.push(&sample, 0);
                self.chunks.push(chunk.into());
            }
        }
        self.last = Some(sample);
        Ok(())
    }

    /// The chunks with samples in a range.
    fn chunks(&self, range: TimeRange) -> impl Iterator<Item = &Arc<Samples>> {
        let start = self.chunks.partition_point(|chunk| last_time(chunk) < range.start().as_ms());
        let chunks = self.chunks[start..].iter().take_while(move |chunk| first_time(chunk) < range.end().as_ms());
        chunks.filter(move |chunk| has_samples(chunk, range))
    }
}

fn has_samples(samples: &Samples, range: TimeRange) -> bool {
    [&samples.float_times, &samples.histogram_times].into_iter().any(|times| {
        let next = times.get(times.partition_point(|time| *time < range.start().as_ms()));
        next.is_some_and(|time| *time < range.end().as_ms())
    })
}

fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Float(one), Value::Float(other)) => one.to_bits() == other.to_bits(),
        (Value::Histogram(one), Value::Histogram(other)) => one.equals(other),
        _ => false,
    }
}

fn shown(value: &Value) -> String {
    match value {
        Value::Float(value) => format_float(*value),
        Value::Histogram(histogram) => histogram.notation(),
    }
}

fn first_time(samples: &Samples) -> i64 {
    let times = samples.float_times.first().into_iter().chain(samples.histogram_times.first());
    times.copied().min().unwrap_or(i64::MAX)
}

fn last_time(samples: &Samples) -> i64 {
    let times = samples.float_times.last().into_iter().chain(samples.histogram_times.last());
    times.copied().max().unwrap_or(i64::MIN)
}

impl SeriesSource for Storage {
    fn series(&self, select: Select, _budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let series = self.matching(&select.matchers).into_iter().filter_map(|(labels, stored)| {
            let chunks: Vec<Chunk> = stored.chunks(select.range).cloned().map(Chunk::Samples).collect();
            (!chunks.is_empty()).then(|| Series { labels: labels.clone(), chunks })
        });
        let all: Vec<Series> = series.collect();
        let batches: Vec<Result<Vec<Series>, QueryError>> = all.chunks(BATCH).map(|batch| Ok(batch.to_vec())).collect();
        async move { Ok(stream::iter(batches).boxed()) }.boxed()
    }
}
