//! The protobuf format: length-delimited messages of type `io.prometheus.client.MetricFamily`.

use exposition::EscapingScheme;
use model::{Histogram, Sample, Value};
use prompb::exposition::{Bucket, BucketSpan, HistogramMessage, LabelPair, Metric, MetricFamily, MetricType, Untyped};
use prost::Message;

use super::family::{Kind, Pairs, cumulative_counts};

/// Writes families as messages.
pub(super) struct Messages {
    bytes: Vec<u8>,
    escaping: EscapingScheme,
    /// The current family, which is incomplete.
    family: Option<MetricFamily>,
}

impl Messages {
    pub(super) fn new(escaping: EscapingScheme) -> Self {
        Self { bytes: Vec::new(), escaping, family: None }
    }

    /// Takes the finished families.
    pub(super) fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    pub(super) fn begin_family(&mut self, metric: &str, kind: Kind) {
        self.end_family();
        let metric_type = match kind {
            Kind::Untyped => MetricType::Untyped,
            Kind::Histogram => MetricType::Histogram,
            Kind::GaugeHistogram => MetricType::GaugeHistogram,
        };
        let name = self.escaping.escape(metric).into_owned();
        self.family =
            Some(MetricFamily { name: Some(name), metric_type: Some(metric_type as i32), metrics: Vec::new() });
    }

    pub(super) fn end_family(&mut self) {
        if let Some(family) = self.family.take() {
            family.encode_length_delimited(&mut self.bytes).expect("writing to a vector succeeds");
        }
    }

    /// Adds a sample to the family.
    pub(super) fn write(&mut self, pairs: &Pairs<'_>, sample: &Sample) {
        let label = |(name, value): &(&str, &str)| LabelPair {
            name: Some(self.escaping.escape(name).into_owned()),
            value: Some((*value).to_owned()),
        };
        let mut metric = Metric {
            labels: pairs.iter().map(label).collect(),
            timestamp_ms: Some(sample.timestamp.as_ms()),
            ..Metric::default()
        };
        match &sample.value {
            Value::Float(value) => metric.untyped = Some(Untyped { value: Some(*value) }),
            Value::Histogram(histogram) if histogram.has_custom_buckets() => {
                metric.histogram = Some(classic(histogram));
            }
            Value::Histogram(histogram) => metric.histogram = Some(native(histogram)),
        }
        self.family.as_mut().expect("the family was started").metrics.push(metric);
    }
}

fn classic(histogram: &Histogram) -> HistogramMessage {
    let bucket = |(bound, count)| Bucket { upper_bound: Some(bound), cumulative_count_float: Some(count) };
    let bounds = histogram.custom_values.iter().copied();
    // A count that is lower by a rounding error would give the receiver a negative last bucket.
    let in_buckets: f64 = histogram.positive_buckets.iter().sum();
    let count = if in_buckets > histogram.count { in_buckets } else { histogram.count };
    HistogramMessage {
        sample_count_float: Some(count),
        sample_sum: Some(histogram.sum),
        buckets: bounds.zip(cumulative_counts(histogram)).map(bucket).collect(),
        ..HistogramMessage::default()
    }
}

fn native(histogram: &Histogram) -> HistogramMessage {
    let spans = |spans: &[model::Span]| {
        spans.iter().map(|span| BucketSpan { offset: Some(span.offset), length: Some(span.length) }).collect()
    };
    HistogramMessage {
        sample_count_float: Some(histogram.count),
        sample_sum: Some(histogram.sum),
        schema: Some(i32::from(histogram.schema)),
        zero_threshold: Some(histogram.zero_threshold),
        zero_count_float: Some(histogram.zero_count),
        negative_spans: spans(&histogram.negative_spans),
        negative_counts: histogram.negative_buckets.clone(),
        positive_spans: spans(&histogram.positive_spans),
        positive_counts: histogram.positive_buckets.clone(),
        ..HistogramMessage::default()
    }
}
