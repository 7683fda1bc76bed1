//! Samples of all kinds, sent by remote write.

use std::sync::Arc;

use model::{CUSTOM_BUCKETS_SCHEMA, CounterReset, Histogram, STALE_NAN, Span};
use prompb::{FloatSample, HistogramSample, Label, SymbolRequest, SymbolSeries, TimeSeries, WriteRequest};
use prost::Message;

use crate::http::post_with;

/// What a server accepts.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Kinds {
    Floats,
    /// Also exponential histograms.
    Histograms,
    /// Also custom buckets and start timestamps, by remote write 2.0.
    All,
}

/// Sends a sample of each series for each time, in seconds.
pub(super) fn push(port: u16, kinds: Kinds, times: impl Iterator<Item = i64>) {
    let mut v1 = WriteRequest::default();
    let mut v2 =
        SymbolRequest { symbols: ["", "__name__", "job", "pushed"].map(Into::into).to_vec(), series: Vec::new() };
    let times: Vec<i64> = times.collect();
    let mut add = |name: &str, samples: Vec<FloatSample>, histograms: Vec<HistogramSample>| {
        if kinds == Kinds::All {
            let labels = vec![1, v2.symbols.len() as u32, 2, 3];
            v2.series.push(SymbolSeries { labels, samples, histograms, ..SymbolSeries::default() });
            v2.symbols.push(name.to_owned().into());
        } else {
            let labels = [("__name__", name), ("job", "pushed")]
                .map(|(name, value)| Label { name: name.into(), value: value.into() });
            v1.series.push(TimeSeries { labels: labels.to_vec(), samples, histograms });
        }
    };
    // Counters are reset every 5000 seconds, and every tenth minute has only staleness markers.
    let time_ms = |time: i64| time * 1000 + time % 7;
    let start_ms = |time: i64| if kinds == Kinds::All { (time - time % 5000) * 1000 - 1 } else { 0 };
    let count = |time: i64| (time % 5000) as f64;
    let is_stale = |time: i64| time / 60 % 10 == 0;
    let floats = |value: &dyn Fn(i64) -> f64| {
        times
            .iter()
            .map(|time| FloatSample {
                value: value(*time),
                timestamp: time_ms(*time),
                start_timestamp: start_ms(*time),
            })
            .collect()
    };
    add("counter", floats(&count), Vec::new());
    add("deleted", floats(&|_| 1.0), Vec::new());
    add("ending", floats(&|time| if is_stale(time) { STALE_NAN } else { count(time) * 0.5 }), Vec::new());
    if kinds > Kinds::Floats {
        add(
            "extreme",
            floats(&|time| [f64::NAN, -0.0, f64::INFINITY, 5e-324, (time as f64).sin()][(time / 60 % 5) as usize]),
            Vec::new(),
        );
        let histograms = |factor: f64, shape: Histogram| {
            let sample = |time: &i64| {
                let n = count(*time) * factor;
                let length = 2 + u32::from(count(*time) > 2500.0);
                let positive_spans = vec![Span { offset: 0, length }];
                let positive_buckets = vec![n; length as usize];
                let full = Histogram {
                    count: n * f64::from(length),
                    sum: n * 1.5,
                    positive_spans,
                    positive_buckets,
                    ..shape.clone()
                };
                let histogram = Arc::new(if is_stale(*time) { Histogram::stale() } else { full });
                HistogramSample { start_timestamp: start_ms(*time), ..HistogramSample::new(time_ms(*time), &histogram) }
            };
            times.iter().map(sample).collect()
        };
        add(
            "integers",
            Vec::new(),
            histograms(1.0, Histogram { schema: 3, zero_threshold: 0.001, ..Histogram::default() }),
        );
        if kinds == Kinds::All {
            add(
                "fractions",
                Vec::new(),
                histograms(0.3, Histogram { counter_reset: CounterReset::Gauge, ..Histogram::default() }),
            );
            add(
                "custom",
                Vec::new(),
                histograms(
                    1.0,
                    Histogram { schema: CUSTOM_BUCKETS_SCHEMA, custom_values: vec![0.1, 2.5], ..Histogram::default() },
                ),
            );
        }
    }
    let (content_type, message) = match kinds {
        Kinds::All => ("application/x-protobuf;proto=io.prometheus.write.v2.Request", v2.encode_to_vec()),
        _ => ("application/x-protobuf", v1.encode_to_vec()),
    };
    let body = snap::raw::Encoder::new().compress_vec(&message).unwrap();
    let (status, text) =
        post_with(port, "/api/v1/write", &[("Content-Type", content_type), ("Content-Encoding", "snappy")], &body)
            .unwrap();
    assert_eq!(status, 204, "{text}");
}
