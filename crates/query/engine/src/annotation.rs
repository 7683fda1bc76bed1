//! Annotations: warnings and notices that accompany a query's result.

mod of_slice;

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use go_compat::{format_float_g, quote};
use promql::Span;
use series::NoCounter;

pub use of_slice::{Decreases, Repeats, SliceAnnotation};

/// The severity of an annotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Severity {
    /// A warning: the result may not be what the user meant.
    Warning,
    /// A notice: the result is correct.
    Info,
}

/// An annotation of a query, worded as in Prometheus and ending with its position in the query.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Annotation {
    /// Its severity.
    pub severity: Severity,
    /// Its text.
    pub text: String,
}

/// The operation on two histograms that an annotation is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum HistogramOperation {
    Addition,
    Subtraction,
    Aggregation,
}

/// The kinds of annotations. The metric name is kept beside them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum AnnotationKind {
    InvalidIntegralStrategy(Number),
    InvalidRatio { got: Number, cap: Number },
    InvalidQuantile(Number),
    BadBucketLabel(String),
    MixedFloatsHistograms,
    MixedFloatsHistogramsInAggregation,
    MixedClassicNative,
    NotACounter,
    NotAGauge,
    MixedExponentialCustom,
    IncompatibleBuckets(&'static str),
    ConflictingResets(HistogramOperation),
    IneffectiveSort,
    OverlappingStart,
    OverlappingEstimates,
    MaybeNoCounter,
    MaybeNoCounterType(String),
    ForcedMonotonicity,
    IncompatibleTypes { left: &'static str, op: &'static str, right: &'static str },
    IgnoredInAggregation(&'static str),
    IgnoredInMixedRange,
    NanQuantile,
    SkewedQuantile,
    NanFraction,
    MismatchedBounds(HistogramOperation),
}

/// A float that is compared and hashed by its bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Number(u64);

/// The decreasing bucket counts behind [`AnnotationKind::ForcedMonotonicity`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct ForcedMonotonicity {
    pub(crate) time: i64,
    pub(crate) min_bucket: f64,
    pub(crate) max_bucket: f64,
    pub(crate) max_diff: f64,
}

impl ForcedMonotonicity {
    /// Merges the details of the same step.
    pub(crate) fn absorb(&mut self, other: Self) {
        self.min_bucket = self.min_bucket.min(other.min_bucket);
        self.max_bucket = self.max_bucket.max(other.max_bucket);
        self.max_diff = self.max_diff.max(other.max_diff);
    }
}

/// Distinct annotations, in the order in which they were first added.
#[derive(Debug, Default)]
pub(crate) struct Annotations {
    entries: Vec<Entry>,
    places: HashMap<(AnnotationKind, Box<str>), usize, RandomState>,
}

/// There are annotations that partial results can't carry: their order or count depends on all series.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct UnmergeableAnnotations;

/// The last annotation of an operator at each step: Prometheus reports only that one.
#[derive(Debug, Default)]
pub(crate) struct LastAnnotations {
    by_step: BTreeMap<usize, (Span, AnnotationKind)>,
    /// Whether a step had different annotations, so that the order of the series decided.
    pub(crate) had_choice: bool,
}

impl LastAnnotations {
    pub(crate) fn set(&mut self, step: usize, span: Span, annotation: AnnotationKind) {
        self.had_choice |= self.by_step.get(&step).is_some_and(|(_, earlier)| *earlier != annotation);
        self.by_step.insert(step, (span, annotation));
    }

    /// Whether there are no annotations.
    pub(crate) fn is_empty(&self) -> bool {
        self.by_step.is_empty()
    }

    /// Adds the annotations of later series.
    pub(crate) fn absorb(&mut self, later: Self) {
        self.had_choice |= later.had_choice;
        later.by_step.into_iter().for_each(|(step, (span, annotation))| self.set(step, span, annotation));
    }
}

#[derive(Clone, Debug)]
struct Entry {
    annotation: AnnotationKind,
    metric: Box<str>,
    /// Its position in the query. Equal annotations keep the last one.
    span: Span,
    count: u64,
    details: Option<Decreases>,
}

impl Annotations {
    /// Adds an annotation, with the metric name if the text has one.
    pub(crate) fn add(&mut self, span: Span, annotation: AnnotationKind, metric: &str) {
        // Most annotations repeat the previous one.
        if let Some(last) = self.entries.last_mut()
            && last.annotation == annotation
            && *last.metric == *metric
            && last.details.is_none()
        {
            last.repeat(span, 1);
            return;
        }
        self.merge(Entry { annotation, metric: metric.into(), span, count: 1, details: None });
    }

    /// Adds [`AnnotationKind::ForcedMonotonicity`].
    pub(crate) fn add_forced_monotonicity(&mut self, span: Span, forced: ForcedMonotonicity, metric: &str) {
        let ForcedMonotonicity { time, min_bucket, max_bucket, max_diff } = forced;
        let details = Some(Decreases { times: (time, time), buckets: (min_bucket, max_bucket), max_diff });
        let annotation = AnnotationKind::ForcedMonotonicity;
        self.merge(Entry { annotation, metric: metric.into(), span, count: 1, details });
    }

    /// Adds annotations that come after these.
    pub(crate) fn absorb(&mut self, others: Self) {
        for entry in others.entries {
            self.merge(entry);
        }
    }

    /// Adds the last annotations of all steps.
    pub(crate) fn add_last(&mut self, annotations: LastAnnotations) {
        annotations.by_step.into_values().for_each(|(span, annotation)| self.add(span, annotation, ""));
    }

    /// Whether there are no annotations.
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The only annotation, if it says that a metric might not be a counter; `Err` if there are others.
    pub(crate) fn only_no_counter(&self) -> Result<Option<NoCounter>, UnmergeableAnnotations> {
        match self.entries.as_slice() {
            [] => Ok(None),
            [Entry { annotation: AnnotationKind::MaybeNoCounter, metric, .. }] => {
                Ok(Some(NoCounter { metric: metric.to_string(), metric_type: None }))
            }
            [Entry { annotation: AnnotationKind::MaybeNoCounterType(found), metric, .. }] => {
                Ok(Some(NoCounter { metric: metric.to_string(), metric_type: Some(found.clone()) }))
            }
            _ => Err(UnmergeableAnnotations),
        }
    }

    /// Whether the text of an annotation says how often it occurred.
    pub(crate) fn has_counted(&self) -> bool {
        self.entries.iter().any(|entry| entry.repeats() != Repeats::Uncounted)
    }

    /// The annotations, worded for the query `text`.
    pub(crate) fn word(&self, text: &str) -> Vec<SliceAnnotation> {
        self.entries.iter().map(|entry| entry.word(text)).collect()
    }

    fn merge(&mut self, entry: Entry) {
        let key = (entry.annotation.clone(), entry.metric.clone());
        let at = *self.places.entry(key).or_insert(self.entries.len());
        match self.entries.get_mut(at) {
            None => self.entries.push(entry),
            Some(known) => known.absorb(&entry),
        }
    }
}

impl Entry {
    fn absorb(&mut self, other: &Self) {
        match (&mut self.details, &other.details) {
            (Some(own), Some(other_details)) => {
                own.absorb(other_details);
                self.count += other.count;
            }
            _ => self.repeat(other.span, other.count),
        }
    }

    fn repeat(&mut self, span: Span, count: u64) {
        self.count += count;
        // Overlaps keep the first position, all others the last.
        if self.annotation != AnnotationKind::OverlappingStart {
            self.span = span;
        }
    }

    fn repeats(&self) -> Repeats {
        match (self.details, &self.annotation) {
            (Some(details), _) => Repeats::Decreases(self.count, details),
            (None, AnnotationKind::OverlappingStart) => Repeats::Occurrences(self.count),
            (None, _) => Repeats::Uncounted,
        }
    }

    fn word(&self, query: &str) -> SliceAnnotation {
        SliceAnnotation {
            severity: self.annotation.severity(),
            message: self.annotation.message(&self.metric),
            position: self.span.position(query).to_string(),
            repeats: self.repeats(),
        }
    }
}

impl From<NoCounter> for AnnotationKind {
    fn from(no_counter: NoCounter) -> Self {
        no_counter.metric_type.map_or(Self::MaybeNoCounter, Self::MaybeNoCounterType)
    }
}

impl AnnotationKind {
    fn severity(&self) -> Severity {
        match self {
            Self::InvalidIntegralStrategy(_)
            | Self::InvalidRatio { .. }
            | Self::InvalidQuantile(_)
            | Self::BadBucketLabel(_)
            | Self::MixedFloatsHistograms
            | Self::MixedFloatsHistogramsInAggregation
            | Self::MixedClassicNative
            | Self::NotACounter
            | Self::NotAGauge
            | Self::MixedExponentialCustom
            | Self::IncompatibleBuckets(_)
            | Self::ConflictingResets(_)
            | Self::IneffectiveSort
            | Self::OverlappingEstimates
            | Self::OverlappingStart => Severity::Warning,
            _ => Severity::Info,
        }
    }

    fn message(&self, metric: &str) -> String {
        let quoted = quote(metric);
        let for_metric = || if metric.is_empty() { String::new() } else { format!(" for metric name {quoted}") };
        match self {
            Self::InvalidIntegralStrategy(got) => {
                format!("strategy should be 0, 1, or 2 (default), using 2, got {}", got.text())
            }
            Self::InvalidRatio { got, cap } => {
                format!("ratio value should be between -1 and 1, got {}, capping to {}", got.text(), cap.text())
            }
            Self::InvalidQuantile(got) => format!("quantile value should be between 0 and 1, got {}", got.text()),
            Self::BadBucketLabel(value) => {
                let value = quote(value);
                format!("bucket label \"le\" is missing or has a malformed value of {value}{}", for_metric())
            }
            Self::MixedFloatsHistograms => {
                format!("encountered a mix of histograms and floats for metric name {quoted}")
            }
            Self::MixedFloatsHistogramsInAggregation => {
                "encountered a mix of histograms and floats for aggregation".to_owned()
            }
            Self::MixedClassicNative => {
                format!("vector contains a mix of classic and native histograms{}", for_metric())
            }
            Self::NotACounter => format!("this native histogram metric is not a counter: {quoted}"),
            Self::NotAGauge => format!("this native histogram metric is not a gauge: {quoted}"),
            Self::MixedExponentialCustom => format!(
                "vector contains a mix of histograms with exponential and custom buckets schemas for metric name {quoted}"
            ),
            Self::IncompatibleBuckets(op) => format!("incompatible bucket layout encountered for binary operator {op}"),
            Self::ConflictingResets(operation) => {
                format!("conflicting counter resets during histogram {}", operation.as_str())
            }
            Self::OverlappingEstimates => {
                "several series that must be unique overlap in their hourly aggregates, and only one of them was used"
                    .to_owned()
            }
            Self::IneffectiveSort => {
                "sort is ineffective for range queries since results are always ordered by labels".to_owned()
            }
            Self::OverlappingStart => {
                format!("sample has start time that overlaps with previous sample timestamp for metric {quoted}")
            }
            Self::MaybeNoCounter => {
                format!("metric might not be a counter, name does not end in _total/_sum/_count/_bucket: {quoted}")
            }
            Self::MaybeNoCounterType(found) => format!(
                "metric might not be a counter, __type__ label is not set to \"counter\" or \"histogram\", got {}: {quoted}",
                quote(found)
            ),
            Self::ForcedMonotonicity => format!(
                "input to histogram_quantile needed to be fixed for monotonicity (see \
                 https://prometheus.io/docs/prometheus/latest/querying/functions/#histogram_quantile){}",
                for_metric()
            ),
            Self::IncompatibleTypes { left, op, right } => {
                format!("incompatible sample types encountered for binary operator \"{op}\": {left} {op} {right}")
            }
            Self::IgnoredInAggregation(op) => format!("ignored histogram in {op} aggregation"),
            Self::IgnoredInMixedRange => {
                format!("ignored histograms in a range containing both floats and histograms for metric name {quoted}")
            }
            Self::NanQuantile => {
                format!("input to histogram_quantile has NaN observations, result is NaN{}", for_metric())
            }
            Self::SkewedQuantile => {
                format!("input to histogram_quantile has NaN observations, result is skewed higher{}", for_metric())
            }
            Self::NanFraction => format!(
                "input to histogram_fraction has NaN observations, which are excluded from all fractions{}",
                for_metric()
            ),
            Self::MismatchedBounds(operation) => {
                format!("mismatched custom buckets were reconciled during {}", operation.as_str())
            }
        }
    }
}

impl HistogramOperation {
    fn as_str(self) -> &'static str {
        match self {
            Self::Addition => "addition",
            Self::Subtraction => "subtraction",
            Self::Aggregation => "aggregation",
        }
    }
}

impl Number {
    fn text(self) -> String {
        format_float_g(f64::from_bits(self.0))
    }
}

impl From<f64> for Number {
    fn from(value: f64) -> Self {
        // All NaNs give the same annotation.
        Self(if value.is_nan() { f64::NAN.to_bits() } else { value.to_bits() })
    }
}
