//! The series of a request.

use std::sync::Arc;

use model::{Exemplar, Histogram, Labels, LabelsRef, METRIC_NAME, Metadata, NORMAL_NAN, Timestamp, Value, is_stale};
use prompb::{FloatSample, InvalidHistogram};
use record::{PushedBatch, SentExemplar};
use stdx::{Classified, ErrorClass};

use crate::Faults;
use crate::memory::MAX_MEMORY_BYTES;

/// How far samples may be ahead of this server's clock, in ms.
const AHEAD_MS: i64 = 600_000;
const EARLY: &str = "out of bounds: timestamp is too far in the future";

/// What a request stores.
#[derive(Clone, Debug, Default)]
pub struct Written {
    /// The series, each once or several times.
    pub series: PushedBatch,
    /// The names and metadata of metric families, each once or several times.
    pub metadata: Vec<(Box<str>, Metadata)>,
    /// Whether the receiver is overloaded. Only known series are stored then, and a request with others has to be repeated.
    pub is_overloaded: bool,
}

/// Why samples are not known to be stored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// The cluster does not accept samples at the moment. The same request may succeed later.
    #[error("{0}")]
    Unavailable(String),
    /// The tenant is above its rate for this long.
    #[error("{0}")]
    Throttled(String, std::time::Duration),
    /// The samples can't be stored.
    #[error("{0}")]
    Invalid(String),
}

impl Classified for WriteError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Unavailable(_) | Self::Throttled(..) => ErrorClass::Unavailable,
            Self::Invalid(_) => ErrorClass::Input,
        }
    }
}

/// Samples and exemplars of one series that storage has rejected for one reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejection {
    /// The series; `None` if storage did not name it.
    pub series: Option<Labels>,
    /// The reason.
    pub reason: String,
    /// The number of floats.
    pub floats: u64,
    /// The number of histograms.
    pub histograms: u64,
    /// The number of exemplars.
    pub exemplars: u64,
}

/// How samples are pushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Remote write 1.0.
    RemoteWrite1,
    /// Remote write 2.0.
    RemoteWrite2,
    /// OTLP over HTTP.
    Otlp,
    /// Influx line protocol.
    Influx,
}

impl Protocol {
    /// Its name in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::RemoteWrite1 => "remote_write_1",
            Self::RemoteWrite2 => "remote_write_2",
            Self::Otlp => "otlp",
            Self::Influx => "influx",
        }
    }

    /// Whether a rejection makes the response an error. As in Prometheus, exemplars do that only in remote write 2.0, and only if
    /// they are out of order.
    pub fn reports(self, rejection: &Rejection) -> bool {
        rejection.floats + rejection.histograms > 0
            || self == Self::RemoteWrite2 && rejection.reason == record::EXEMPLAR_OUT_OF_ORDER
    }
}

/// The series of a request, and what was rejected of it.
#[derive(Debug)]
pub struct Received {
    /// The series, each once or several times.
    pub series: PushedBatch,
    /// The names and metadata of metric families, each once or several times.
    pub metadata: Vec<(Box<str>, Metadata)>,
    /// What the series have.
    pub counts: Counts,
    /// Why the rest of the request is left out.
    pub faults: Faults,
    /// How they were sent.
    pub protocol: Protocol,
    /// The number of samples that are left out.
    pub rejected: u64,
    /// The number of string fields in Influx line protocol that are left out. They are no error.
    pub string_fields: u64,
    /// Whether start timestamps are stored.
    keeps_starts: bool,
    /// The newest accepted time, in ms.
    latest_ms: i64,
    /// The size of all labels and messages. It can exceed that of the request by far, because series share texts there.
    pub(crate) text_bytes: u64,
}

/// Numbers of floats, histograms and exemplars.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Floats.
    pub samples: u64,
    /// Native histograms.
    pub histograms: u64,
    /// Exemplars.
    pub exemplars: u64,
}

impl Counts {
    /// Removes what storage has rejected.
    pub fn subtract(&mut self, rejection: &Rejection) {
        self.samples = self.samples.saturating_sub(rejection.floats);
        self.histograms = self.histograms.saturating_sub(rejection.histograms);
        self.exemplars = self.exemplars.saturating_sub(rejection.exemplars);
    }
}

/// A value with its timestamp and its start timestamp, in ms; 0 if that is unknown.
#[derive(Clone, Debug)]
pub(crate) struct Timed<V> {
    pub(crate) time: i64,
    pub(crate) value: V,
    pub(crate) start: i64,
}

/// Why a histogram of a request is left out.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UnusableHistogram {
    #[error(transparent)]
    Invalid(#[from] InvalidHistogram),
    #[error("cannot convert exponential to native histogram. Scale must be >= {coarsest}, was {scale}")]
    TooCoarse { scale: i32, coarsest: i32 },
    #[error("bucket {0} is out of range")]
    BucketOutOfRange(i64),
}

impl Received {
    /// Nothing yet. `keeps_starts`: whether start timestamps are stored.
    pub fn new(protocol: Protocol, now: Timestamp, keeps_starts: bool) -> Self {
        Self {
            series: PushedBatch::default(),
            metadata: Vec::new(),
            text_bytes: 0,
            counts: Counts::default(),
            faults: Faults::default(),
            protocol,
            rejected: 0,
            string_fields: 0,
            keeps_starts,
            latest_ms: now.as_ms().saturating_add(AHEAD_MS),
        }
    }

    /// Whether a time, in ms, is too far in the future.
    pub(crate) fn is_early(&self, time: i64) -> bool {
        time > self.latest_ms
    }

    /// Whether the request will be refused for its size, so that the rest need not be converted.
    pub(crate) fn is_too_large(&self) -> bool {
        self.text_bytes > MAX_MEMORY_BYTES
    }

    /// Adds the metadata of a metric family, unless they are empty.
    pub(crate) fn describe(&mut self, name: &str, metadata: Metadata) {
        if !name.is_empty() && metadata != Metadata::default() {
            self.text_bytes += (name.len() + metadata.help.len() + metadata.unit.len()) as u64;
            self.metadata.push((name.into(), metadata));
        }
    }

    /// Leaves out samples.
    pub(crate) fn reject(&mut self, samples: usize, fault: String) {
        self.rejected += samples as u64;
        self.text_bytes += fault.len() as u64;
        self.faults.add(fault);
    }

    /// Adds a series. Samples in the future, those that contradict another one of the same time, and invalid histograms are left
    /// out.
    pub(crate) fn add(
        &mut self,
        labels: Labels,
        floats: impl Iterator<Item = Timed<f64>>,
        histograms: impl Iterator<Item = Timed<Result<Histogram, UnusableHistogram>>>,
        mut exemplars: Vec<Exemplar>,
    ) {
        self.text_bytes += labels.size_bytes() as u64;
        let mut floats: Vec<Timed<f64>> = floats.collect();
        let mut valid: Vec<Timed<Arc<Histogram>>> = Vec::new();
        for Timed { time, value, start } in histograms {
            match value {
                Ok(histogram) => valid.push(Timed { time, value: Arc::new(histogram), start }),
                Err(_) if self.is_too_large() => return,
                Err(fault) => self.reject(1, format!("{fault} for series {labels}")),
            }
        }
        self.check_times(&labels, &mut floats, |a, b| normal(*a).to_bits() == normal(*b).to_bits());
        self.check_times(&labels, &mut valid, |a, b| a == b || a.is_stale() && b.is_stale());
        exemplars.retain(|exemplar| !self.is_early(exemplar.timestamp.as_ms()));
        if floats.is_empty() && valid.is_empty() && exemplars.is_empty() {
            return;
        }
        self.counts.samples += floats.len() as u64;
        self.counts.histograms += valid.len() as u64;
        self.counts.exemplars += exemplars.len() as u64;
        self.series.begin(labels.borrowed());
        let start_of = |start: i64| if self.keeps_starts { start } else { 0 };
        for Timed { time, value, start } in floats {
            self.series.add_sample(time, Value::Float(normal(value)), start_of(start));
        }
        for Timed { time, value, start } in valid {
            self.series.add_sample(time, Value::Histogram(value), start_of(start));
        }
        exemplars.into_iter().for_each(|exemplar| self.series.add_exemplar(SentExemplar { exemplar, is_timed: true }));
    }

    /// The usual case of [`Self::add`], without allocations. Returns false, and does nothing, if the sample has to be rejected.
    #[inline]
    pub(crate) fn add_float(&mut self, labels: LabelsRef<'_>, float: &FloatSample) -> bool {
        if self.is_early(float.timestamp) || labels.get(METRIC_NAME).is_none() {
            return false;
        }
        self.text_bytes += labels.canonical_bytes().len() as u64;
        self.counts.samples += 1;
        self.series.begin(labels);
        let start = if self.keeps_starts { float.start_timestamp } else { 0 };
        self.series.add_sample(float.timestamp, Value::Float(normal(float.value)), start);
        true
    }

    /// Sorts samples by time, and leaves out those in the future, and those that contradict another one of the same time.
    fn check_times<V>(&mut self, labels: &Labels, samples: &mut Vec<Timed<V>>, is_same: impl Fn(&V, &V) -> bool) {
        let count = samples.len();
        samples.retain(|sample| !self.is_early(sample.time));
        if samples.len() < count {
            self.reject(count - samples.len(), format!("{EARLY} for series {labels}"));
        }
        let in_conflict = put_in_order(samples, is_same);
        if in_conflict > 0 {
            self.reject(in_conflict, format!("duplicate sample for timestamp for series {labels}"));
        }
    }
}

/// Sorts samples by time. Of those with the same time, the first one is kept; returns how many others have another value.
fn put_in_order<V>(samples: &mut Vec<Timed<V>>, is_same: impl Fn(&V, &V) -> bool) -> usize {
    if samples.windows(2).all(|pair| pair[0].time < pair[1].time) {
        return 0;
    }
    samples.sort_by_key(|sample| sample.time);
    let mut in_conflict = 0;
    samples.dedup_by(|later, first| {
        let is_repeated = later.time == first.time;
        in_conflict += usize::from(is_repeated && !is_same(&later.value, &first.value));
        is_repeated
    });
    in_conflict
}

/// The value with the usual NaN, unless it is a staleness marker.
pub(crate) fn normal(value: f64) -> f64 {
    if value.is_nan() && !is_stale(value) { NORMAL_NAN } else { value }
}

/// Why pairs are not the labels of a series, in the words of Prometheus.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidLabels {
    #[error("invalid labels for series, labels {labels}, duplicated label {name}")]
    Repeated { labels: Labels, name: String },
    #[error("invalid metric name or labels, got {0}")]
    MissingName(Labels),
}

/// The labels of a series. Sorts the pairs.
///
/// # Errors
/// If a name is repeated or empty, or if there is no metric name.
pub(crate) fn series_labels(pairs: &mut Vec<(&str, &str)>) -> Result<Labels, InvalidLabels> {
    if !pairs.is_sorted_by(|a, b| a.0 <= b.0) {
        pairs.sort_by(|a, b| a.0.cmp(b.0));
    }
    if let Some(pair) = pairs.windows(2).find(|pair| pair[0].0 == pair[1].0) {
        let labels = Labels::from_pairs(pairs.iter().copied());
        return Err(InvalidLabels::Repeated { labels, name: pair[0].0.to_owned() });
    }
    // A label without a value is the same as no label.
    pairs.retain(|(_, value)| !value.is_empty());
    let labels = Labels::from_sorted(pairs.iter().copied());
    let has_name = labels.get(METRIC_NAME).is_some();
    if !has_name || pairs.first().is_some_and(|(name, _)| name.is_empty()) {
        return Err(InvalidLabels::MissingName(labels));
    }
    Ok(labels)
}
