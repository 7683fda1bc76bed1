//! Encodes `prometheus.WriteRequest` and `io.prometheus.write.v2.Request` of Prometheus' `prompb`.
//!
//! Fields are written directly: derived messages would need a copy of each label, and leave out the value -0.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use model::{CounterReset, Exemplar, Histogram, Labels, Metadata, MetricType, Sample, Value};
use prompb::HistogramSample;
use prost::encoding::{WireType, double, encode_key, encode_varint, int64, message, uint32};

use crate::batch::Outgoing;
use crate::metadata::{Families, find};

/// ```text
/// request   1 series*
/// series    1 labels*   2 samples*   3 exemplars*   4 histograms*
/// label     1 name   2 value
/// ```
pub(crate) fn encode_v1(batch: &[Outgoing]) -> Bytes {
    let labels = |labels: &Labels, out: &mut Vec<u8>| {
        for (name, value) in labels.iter() {
            nested(1, out, |out| {
                text(1, name, out);
                text(2, value, out);
            });
        }
    };
    let mut out = Vec::new();
    for series in batch {
        nested(1, &mut out, |out| {
            labels(&series.labels, out);
            series.samples.iter().for_each(|(value, _)| sample(4, value, 0, out));
            series.exemplars.iter().for_each(|value| exemplar(3, value, out, labels));
        });
    }
    compress(&out)
}

/// ```text
/// request    4 symbols*   5 series*
/// series     1 label references   2 samples*   3 histograms*   4 exemplars*   5 metadata
/// metadata   1 type   3 help reference   4 unit reference
/// ```
pub(crate) fn encode_v2(batch: &[Outgoing], families: &Families) -> Bytes {
    let mut symbols = Symbols::default();
    let mut out = Vec::new();
    symbols.reference("");
    for series in batch {
        let metadata = find(families, series.stored.metric());
        let labelled_type = series.stored.get("__type__").and_then(|name| name.parse().ok());
        let metric_type = labelled_type.or(metadata.map(|metadata| metadata.metric_type)).unwrap_or_default();
        let unit = series.stored.get("__unit__").or(metadata.map(|metadata| &*metadata.unit)).unwrap_or_default();
        nested(5, &mut out, |out| {
            symbols.labels(&series.labels, out);
            series.samples.iter().for_each(|(value, start_ms)| sample(3, value, *start_ms, out));
            for value in &series.exemplars {
                exemplar(4, value, out, |labels, out| symbols.labels(labels, out));
            }
            nested(5, out, |out| {
                uint32::encode(1, &type_number(metric_type), out);
                uint32::encode(3, &symbols.reference(metadata.map_or("", |metadata| &metadata.help)), out);
                uint32::encode(4, &symbols.reference(unit), out);
            });
        });
    }
    // Some receivers need the symbols first.
    symbols.encoded.extend(out);
    compress(&symbols.encoded)
}

/// ```text
/// request    3 metadata*
/// metadata   1 type   2 family   4 help   5 unit
/// ```
pub(crate) fn encode_metadata(families: &[(&str, &Metadata)]) -> Bytes {
    let mut out = Vec::new();
    for (name, metadata) in families {
        nested(3, &mut out, |out| {
            uint32::encode(1, &type_number(metadata.metric_type), out);
            text(2, name, out);
            text(4, &metadata.help, out);
            text(5, &metadata.unit, out);
        });
    }
    compress(&out)
}

/// The texts of a request of version 2.
#[derive(Default)]
struct Symbols<'a> {
    references: HashMap<&'a str, u32>,
    encoded: Vec<u8>,
}

impl<'a> Symbols<'a> {
    fn reference(&mut self, symbol: &'a str) -> u32 {
        let next = self.references.len() as u32;
        *self.references.entry(symbol).or_insert_with(|| {
            text(4, symbol, &mut self.encoded);
            next
        })
    }

    fn labels(&mut self, labels: &'a Labels, out: &mut Vec<u8>) {
        nested(1, out, |out| {
            for symbol in labels.iter().flat_map(|(name, value)| [name, value]) {
                encode_varint(self.reference(symbol).into(), out);
            }
        });
    }
}

fn sample(histogram_tag: u32, sample: &Sample, start_ms: i64, out: &mut Vec<u8>) {
    let time_ms = sample.timestamp.as_ms();
    match &sample.value {
        Value::Float(value) => nested(2, out, |out| {
            double::encode(1, value, out);
            int64::encode(2, &time_ms, out);
            if start_ms != 0 {
                int64::encode(3, &start_ms, out);
            }
        }),
        Value::Histogram(histogram) => {
            // The hint of storage refers to the sample before it, which the receiver may not have.
            let is_gauge = histogram.counter_reset == CounterReset::Gauge;
            let counter_reset = if is_gauge { CounterReset::Gauge } else { CounterReset::Unknown };
            let histogram = Arc::new(Histogram { counter_reset, ..Histogram::clone(histogram) });
            let mut encoded = HistogramSample::new(time_ms, &histogram);
            encoded.start_timestamp = start_ms;
            message::encode(histogram_tag, &encoded, out);
        }
    }
}

fn exemplar<'a>(tag: u32, exemplar: &'a Exemplar, out: &mut Vec<u8>, labels: impl FnOnce(&'a Labels, &mut Vec<u8>)) {
    nested(tag, out, |out| {
        labels(&exemplar.labels, out);
        double::encode(2, &exemplar.value, out);
        int64::encode(3, &exemplar.timestamp.as_ms(), out);
    });
}

fn type_number(metric_type: MetricType) -> u32 {
    match metric_type {
        MetricType::Unknown => 0,
        MetricType::Counter => 1,
        MetricType::Gauge => 2,
        MetricType::Histogram => 3,
        MetricType::GaugeHistogram => 4,
        MetricType::Summary => 5,
        MetricType::Info => 6,
        MetricType::StateSet => 7,
    }
}

fn text(tag: u32, text: &str, out: &mut Vec<u8>) {
    encode_key(tag, WireType::LengthDelimited, out);
    encode_varint(text.len() as u64, out);
    out.extend_from_slice(text.as_bytes());
}

/// Writes a field whose length is known only afterwards.
fn nested(tag: u32, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    encode_key(tag, WireType::LengthDelimited, out);
    let start = out.len();
    write(out);
    let length = out.len() - start;
    encode_varint(length as u64, out);
    out[start..].rotate_left(length);
}

fn compress(message: &[u8]) -> Bytes {
    snap::raw::Encoder::new().compress_vec(message).expect("a request has far less than 4 GiB").into()
}
