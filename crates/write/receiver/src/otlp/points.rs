//! Converts data points to samples.

use std::collections::HashSet;

use go_compat::{format_float, quote};
use model::{
    BUCKET_LABEL, Exemplar, Histogram, Labels, LabelsBuilder, METRIC_NAME, Metadata, MetricType, QUANTILE_LABEL,
    STALE_NAN, Timestamp,
};
use record::DeltaRange;
use simd::xxhash::xxh3_128;

use super::histograms::{of_explicit, of_exponential};
use super::labels::{Family, LabelSource};
use super::messages::{
    CUMULATIVE, DELTA, ExplicitHistogram, ExplicitPoint, ExponentialHistogram, ExportRequest, Metric, NumberPoint,
    Point, PointExemplar, ResourceMetrics, Summary, to_ms,
};
use super::names::{InvalidName, Suffix};
use super::streams::{with_attributes, with_scope, with_texts};
use super::target_info::Span;
use super::values::text_of;
use super::{Deltas, OtlpSettings};
use crate::received::{Timed, UnusableHistogram, normal};
use crate::{Received, Refusal, RequestMemory};

const TRACE_ID: &str = "trace_id";
const SPAN_ID: &str = "span_id";

/// Converts the metrics of one request.
pub(super) struct Converter<'a> {
    pub(super) settings: &'a OtlpSettings,
    pub(super) labels: LabelSource<'a>,
    pub(super) received: &'a mut Received,
    /// The written samples of `target_info`.
    pub(super) infos: HashSet<(Labels, i64)>,
    /// The hashes of the series of the other samples, and their times.
    seen: foldhash::HashSet<(u128, i64)>,
    /// The time that the current point covers, if it is a delta that its shards add up.
    delta: Option<DeltaRange>,
    pub(super) memory: &'a mut RequestMemory,
}

/// A metric, and the name of its family.
struct Named<'m> {
    metric: &'m Metric,
    name: String,
    family: Family,
    /// The hash of the metric with its resource and its scope, if it has deltas that shards add up.
    summed: Option<u128>,
}

/// Why a whole metric is left out.
#[derive(Debug, thiserror::Error)]
enum InvalidMetric {
    #[error("invalid temporality and type combination for metric {}", quote(.0))]
    Temporality(String),
    #[error("metric {} has an unsupported type", quote(.0))]
    Type(String),
    #[error(transparent)]
    Name(#[from] InvalidName),
}

impl<'a> Converter<'a> {
    pub(super) fn new(settings: &'a OtlpSettings, received: &'a mut Received, memory: &'a mut RequestMemory) -> Self {
        Self {
            settings,
            labels: LabelSource::new(settings),
            received,
            infos: HashSet::new(),
            seen: Default::default(),
            delta: None,
            memory,
        }
    }

    /// Whether the series has no sample in this millisecond yet. Points have nanoseconds, so a second one is no mistake of the client:
    /// as in Prometheus, it is left out without an error, unless it is added to a total.
    fn is_first(&mut self, labels: &Labels, time_ms: i64) -> bool {
        // Without memory, series are only measured. The sum tells whether the sender should repeat the request or split it.
        let is_first = self.memory.keep_up(self.received)
            && (self.delta.is_some() || self.seen.insert((xxh3_128(labels.canonical_bytes()), time_ms)));
        if !is_first {
            self.received.rejected += 1;
            self.received.text_bytes += labels.size_bytes() as u64;
        }
        is_first
    }

    /// Converts all metrics. Those that are invalid are left out, each with a message.
    ///
    /// # Errors
    /// If the series need too much memory, always or at the moment.
    pub(super) fn convert(mut self, request: &ExportRequest) -> Result<(), Refusal> {
        for metrics in &request.resource_metrics {
            let resource = metrics.resource.clone().unwrap_or_default();
            if let Err(fault) = self.labels.set_resource(&resource) {
                self.received.reject(count(metrics), format!("{fault}, in the attributes of a resource"));
                continue;
            }
            let mut span = Span::default();
            for scope in &metrics.scope_metrics {
                if let Err(fault) = self.labels.set_scope(scope) {
                    let points = scope.metrics.iter().map(|metric| metric.times().len()).sum();
                    self.received.reject(points, format!("{fault}, in the attributes of a scope"));
                    continue;
                }
                let sums = self.settings.deltas == Deltas::Summed;
                let origin = sums.then(|| with_scope(with_attributes(0, &resource.attributes), scope));
                for metric in &scope.metrics {
                    metric.times().into_iter().for_each(|time| span.add(time));
                    if let Err(fault) = self.metric(metric, origin) {
                        self.received.reject(metric.times().len(), fault.to_string());
                    }
                }
            }
            self.target_info(&resource, span);
        }
        self.memory.cover_texts(self.received.text_bytes)
    }

    /// `origin` is the hash of the resource and the scope if shards add up deltas.
    fn metric(&mut self, metric: &Metric, origin: Option<u128>) -> Result<(), InvalidMetric> {
        let (summed, is_stored_delta) = match (metric.temporality(), origin) {
            (None | Some(CUMULATIVE), _) => (None, false),
            (Some(DELTA), Some(origin)) => (Some(with_texts(origin, &[&metric.name, &metric.unit])), false),
            (Some(DELTA), None) if self.settings.deltas == Deltas::Stored => (None, true),
            _ => return Err(InvalidMetric::Temporality(metric.name.clone())),
        };
        let metric_type = if is_stored_delta { MetricType::Unknown } else { metric.metric_type() };
        let naming = self.settings.naming();
        let name = naming.metric(&metric.name, &metric.unit, metric.suffix())?;
        // As in Prometheus, the unit is translated twice if it becomes a label.
        let unit = super::names::Naming { allows_utf8: false, ..naming }.unit(&metric.unit);
        let metadata = Metadata { metric_type, help: metric.description.as_str().into(), unit: unit.as_str().into() };
        self.received.describe(&name, metadata);
        let named = Named { metric, name, family: Family { metric_type, unit }, summed };
        match metric {
            Metric { gauge: Some(gauge), .. } => self.numbers(&named, &gauge.data_points),
            Metric { sum: Some(sum), .. } => self.numbers(&named, &sum.data_points),
            Metric { histogram: Some(histogram), .. } if self.settings.converts_histograms => {
                self.native_histograms(&named, is_stored_delta, &histogram.data_points, of_explicit)
            }
            Metric { histogram: Some(histogram), .. } => self.classic_histograms(&named, histogram),
            Metric { exponential_histogram: Some(ExponentialHistogram { data_points, .. }), .. } => {
                self.native_histograms(&named, is_stored_delta, data_points, of_exponential)
            }
            Metric { summary: Some(summary), .. } => self.summaries(&named, summary),
            _ => return Err(InvalidMetric::Type(metric.name.clone())),
        }
        Ok(())
    }

    fn numbers(&mut self, named: &Named<'_>, points: &[NumberPoint]) {
        for point in points {
            let Some(labels) = self.begin_point(named, point) else { continue };
            let value = point.as_double.or(point.as_int.map(|value| value as f64)).unwrap_or_default();
            // Gauges have no exemplars in Prometheus.
            let exemplars = if named.metric.gauge.is_some() { Vec::new() } else { self.exemplars(&point.exemplars) };
            self.float(&labels, &named.name, &[], point, value, exemplars);
        }
    }

    fn classic_histograms(&mut self, named: &Named<'_>, histogram: &ExplicitHistogram) {
        let [sum_name, count_name, bucket_name] =
            ["sum", "count", "bucket"].map(|part| format!("{}_{part}", named.name));
        for point in &histogram.data_points {
            let Some(labels) = self.begin_point(named, point) else { continue };
            if let Some(sum) = point.sum {
                self.float(&labels, &sum_name, &[], point, sum, Vec::new());
            }
            self.float(&labels, &count_name, &[], point, point.count as f64, Vec::new());
            let mut exemplars = self.exemplars(&point.exemplars);
            exemplars.sort_by(|a, b| a.value.total_cmp(&b.value));
            let mut exemplars = exemplars.into_iter().peekable();
            let mut count = 0u64;
            for (bound, more) in point.explicit_bounds.iter().zip(&point.bucket_counts) {
                count = count.wrapping_add(*more);
                // The bucket with this bound has the count of all observations.
                if *bound == f64::INFINITY {
                    continue;
                }
                let of_bucket = std::iter::from_fn(|| exemplars.next_if(|exemplar| exemplar.value <= *bound)).collect();
                let bound = format_float(*bound);
                self.float(&labels, &bucket_name, &[(BUCKET_LABEL, &bound)], point, count as f64, of_bucket);
            }
            let rest = exemplars.collect();
            self.float(&labels, &bucket_name, &[(BUCKET_LABEL, "+Inf")], point, point.count as f64, rest);
        }
    }

    fn native_histograms<P: HistogramPoint>(
        &mut self,
        named: &Named<'_>,
        is_stored_delta: bool,
        points: &[P],
        convert: fn(&P, bool) -> Result<Histogram, UnusableHistogram>,
    ) {
        for point in points {
            let Some(labels) = self.begin_point(named, point) else { continue };
            let exemplars = self.exemplars(point.exemplars());
            let labels = finished(&labels, &named.name, &[]);
            let histogram =
                Timed { time: point.time_ms(), value: convert(point, is_stored_delta), start: point.start_ms() };
            if histogram.value.is_err() || self.is_first(&labels, histogram.time) {
                self.add(|received| received.add(labels, std::iter::empty(), std::iter::once(histogram), exemplars));
            }
        }
    }

    fn summaries(&mut self, named: &Named<'_>, summary: &Summary) {
        let [sum_name, count_name] = ["sum", "count"].map(|part| format!("{}_{part}", named.name));
        for point in &summary.data_points {
            let Some(labels) = self.begin_point(named, point) else { continue };
            self.float(&labels, &sum_name, &[], point, point.sum, Vec::new());
            self.float(&labels, &count_name, &[], point, point.count as f64, Vec::new());
            for quantile in &point.quantile_values {
                let label = format_float(quantile.quantile);
                self.float(&labels, &named.name, &[(QUANTILE_LABEL, &label)], point, quantile.value, Vec::new());
            }
        }
    }

    /// Makes a data point the current one. Returns its labels; `None` if they are invalid, which is reported.
    fn begin_point(&mut self, named: &Named<'_>, point: &impl Point) -> Option<LabelsBuilder> {
        if self.received.is_too_large() {
            return None;
        }
        self.delta = named.summed.filter(|_| !point.is_end()).map(|metric| delta_range(metric, point));
        match self.labels.of_point(point.attributes(), &named.family) {
            Ok(labels) => Some(labels),
            Err(fault) => {
                self.received.reject(1, format!("{fault}, in the attributes of metric {}", quote(&named.metric.name)));
                None
            }
        }
    }

    /// Adds a float.
    fn float(
        &mut self,
        labels: &LabelsBuilder,
        name: &str,
        more: &[(&str, &str)],
        point: &impl Point,
        value: f64,
        exemplars: Vec<Exemplar>,
    ) {
        if self.received.is_too_large() {
            return;
        }
        let value = if point.is_end() { STALE_NAN } else { value };
        let float = Timed { time: point.time_ms(), value, start: point.start_ms() };
        let labels = finished(labels, name, more);
        if self.is_first(&labels, float.time) {
            self.add(|received| received.add(labels, std::iter::once(float), std::iter::empty(), exemplars));
        }
    }

    /// Adds a series with one sample of the current point, and marks that as a delta unless it is rejected.
    fn add(&mut self, add_series: impl FnOnce(&mut Received)) {
        let before = self.received.series.sample_count();
        add_series(self.received);
        if let Some(range) = self.delta.filter(|_| self.received.series.sample_count() > before) {
            self.received.series.set_delta(range);
        }
    }

    /// Converts exemplars. Those in the future are dropped, like in Prometheus without an error.
    fn exemplars(&self, exemplars: &[PointExemplar]) -> Vec<Exemplar> {
        let converted = exemplars.iter().filter_map(exemplar);
        converted.filter(|exemplar| !self.received.is_early(exemplar.timestamp.as_ms())).collect()
    }
}

/// A data point that becomes a native histogram.
pub(super) trait HistogramPoint: Point {
    fn exemplars(&self) -> &[PointExemplar];
}

macro_rules! histogram_points {
    ($($name:ty),*) => {$(
        impl HistogramPoint for $name {
            fn exemplars(&self) -> &[PointExemplar] {
                &self.exemplars
            }
        }
    )*};
}

histogram_points!(ExplicitPoint, super::messages::ExponentialPoint);

impl Metric {
    /// The aggregation temporality, if the type has one.
    fn temporality(&self) -> Option<i32> {
        let sum = self.sum.as_ref().map(|sum| sum.aggregation_temporality);
        let histogram = self.histogram.as_ref().map(|histogram| histogram.aggregation_temporality);
        let exponential = self.exponential_histogram.as_ref().map(|histogram| histogram.aggregation_temporality);
        sum.or(histogram).or(exponential)
    }

    fn suffix(&self) -> Suffix {
        match self {
            Self { gauge: Some(_), .. } => Suffix::Ratio,
            Self { sum: Some(sum), .. } if sum.is_monotonic => Suffix::Total,
            _ => Suffix::None,
        }
    }

    fn metric_type(&self) -> MetricType {
        match self {
            Self { gauge: Some(_), .. } => MetricType::Gauge,
            Self { sum: Some(sum), .. } if sum.is_monotonic => MetricType::Counter,
            Self { sum: Some(_), .. } => MetricType::Gauge,
            Self { histogram: Some(_), .. } | Self { exponential_histogram: Some(_), .. } => MetricType::Histogram,
            Self { summary: Some(_), .. } => MetricType::Summary,
            _ => MetricType::Unknown,
        }
    }

    /// The times of all data points, in ns.
    fn times(&self) -> Vec<u64> {
        fn times<P: Point>(points: &[P]) -> Vec<u64> {
            points.iter().map(Point::time).collect()
        }
        match self {
            Self { gauge: Some(gauge), .. } => times(&gauge.data_points),
            Self { sum: Some(sum), .. } => times(&sum.data_points),
            Self { histogram: Some(histogram), .. } => times(&histogram.data_points),
            Self { exponential_histogram: Some(histogram), .. } => times(&histogram.data_points),
            Self { summary: Some(summary), .. } => times(&summary.data_points),
            _ => Vec::new(),
        }
    }
}

/// The time that a delta of a metric covers. Without a start, that is only its end.
fn delta_range(metric: u128, point: &impl Point) -> DeltaRange {
    let end_ns = point.time().cast_signed();
    let start_ns = if point.start() == 0 { end_ns } else { point.start().cast_signed() };
    DeltaRange { stream: with_attributes(metric, point.attributes()) as u64, start_ns, end_ns }
}

/// The number of data points of a resource.
fn count(metrics: &ResourceMetrics) -> usize {
    metrics.scope_metrics.iter().flat_map(|scope| &scope.metrics).map(|metric| metric.times().len()).sum()
}

/// The labels of a series of this name.
pub(super) fn finished(labels: &LabelsBuilder, name: &str, more: &[(&str, &str)]) -> Labels {
    let mut labels = labels.clone();
    for (name, value) in more.iter().chain([&(METRIC_NAME, name)]) {
        labels.set(name, value);
    }
    labels.build()
}

/// Converts an exemplar; `None` if it has no value.
fn exemplar(exemplar: &PointExemplar) -> Option<Exemplar> {
    let value = exemplar.as_double.or(exemplar.as_int.map(|value| value as f64))?;
    let mut labels = LabelsBuilder::new();
    for attribute in &exemplar.filtered_attributes {
        labels.set(&attribute.key, &text_of(attribute.value.as_ref()));
    }
    let ids = [(TRACE_ID, &exemplar.trace_id), (SPAN_ID, &exemplar.span_id)];
    let has_id = |id: &[u8]| id.iter().any(|byte| *byte != 0);
    let ids = ids.into_iter().filter(|(_, id)| has_id(id)).map(|(name, id)| (name, hexadecimal(id)));
    let ids: Vec<(&str, String)> = ids.collect();
    for (name, id) in &ids {
        labels.set(name, id);
    }
    let mut labels = labels.build();
    if Exemplar::labels_are_too_long(&labels) {
        // The ids are more important than the attributes.
        labels = Labels::from_pairs(ids.iter().map(|(name, id)| (*name, id.as_str())));
    }
    Some(Exemplar { labels, value: normal(value), timestamp: Timestamp(to_ms(exemplar.time_unix_nano)) })
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
