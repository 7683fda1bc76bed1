//! Samples, tenants and hashes of series as snapshots and exports have them.

use std::sync::Arc;

use model::{Histogram, SeriesHash, TenantId, Value};
use proto::head;

use super::error::{SegmentError, damaged};
use super::sample::Timed;

/// `None` for an empty list, which nearly all targets have.
pub(crate) fn hashes_from_proto(hashes: &[u64]) -> Option<Arc<[SeriesHash]>> {
    (!hashes.is_empty()).then(|| hashes.iter().copied().map(SeriesHash).collect())
}

pub(crate) fn timed_to_proto(samples: &[Timed]) -> head::Timed {
    let mut saved = head::Timed {
        times_ms: samples.iter().map(|sample| sample.time).collect(),
        is_histogram: samples.iter().map(|sample| matches!(sample.value, Value::Histogram(_))).collect(),
        floats: Vec::with_capacity(samples.len()),
        ..head::Timed::default()
    };
    for sample in samples {
        match &sample.value {
            Value::Float(value) => saved.floats.push(*value),
            Value::Histogram(histogram) => saved.histograms.push(histogram_to_proto(histogram)),
        }
    }
    if samples.iter().any(|sample| sample.start != 0) {
        saved.start_ms = samples.iter().map(|sample| sample.start).collect();
    }
    saved
}

pub(crate) fn timed_from_proto(saved: Option<head::Timed>) -> Result<Vec<Timed>, SegmentError> {
    let saved = saved.unwrap_or_default();
    let mut floats = saved.floats.into_iter();
    let mut histograms = saved.histograms.into_iter();
    let mut starts = saved.start_ms.into_iter();
    let samples = saved.times_ms.into_iter().zip(saved.is_histogram).map(|(time, is_histogram)| {
        let value = match is_histogram {
            false => floats.next().map(|value| Ok(Value::Float(value))),
            true => histograms.next().map(|bytes| histogram_from_proto(&bytes).map(Value::Histogram)),
        };
        let start = starts.next().unwrap_or(0);
        Ok(Timed { time, value: value.ok_or_else(|| damaged("a sample without a value"))??, start })
    });
    samples.collect()
}

pub(crate) fn histogram_to_proto(histogram: &Histogram) -> bytes::Bytes {
    let mut bytes = Vec::new();
    chunk::histograms::encode(&[histogram], &mut bytes).expect("a histogram that was accepted is valid");
    bytes.into()
}

pub(crate) fn histogram_from_proto(bytes: &[u8]) -> Result<Arc<Histogram>, SegmentError> {
    let mut decoded = Vec::new();
    chunk::histograms::decode(bytes, 1, &mut decoded).map_err(|error| damaged(error.to_string()))?;
    decoded.pop().map(Arc::new).ok_or_else(|| damaged("a histogram is missing"))
}

pub(crate) fn tenant_id(name: &str) -> Result<TenantId, SegmentError> {
    TenantId::new(name).ok_or_else(|| damaged(format!("{name:?} is not a valid tenant name")))
}
