//! The metrics of buckets and caches.

use std::time::Duration;

use telemetry::{Counter, Family, Gauge, Histogram, Registry, latency_histogram};

use crate::{ErrorKind, Operation};

type OperationLabel = [(&'static str, &'static str); 1];
type ErrorLabels = [(&'static str, &'static str); 2];

/// Metrics of a bucket.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    durations: Family<OperationLabel, Histogram, fn() -> Histogram>,
    errors: Family<ErrorLabels, Counter>,
    read_bytes: Counter,
    written_bytes: Counter,
}

impl Metrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let durations = Family::new_with_constructor(latency_histogram as fn() -> Histogram);
        let name = "bucket_request_duration_seconds";
        let help = "Duration of requests to object storage, by operation.";
        let durations = registry.register_family(name, help, ["operation"], durations);
        let help = "Failed requests to object storage, by operation and kind of error.";
        let errors = registry.register_family("bucket_errors", help, ["operation", "kind"], Family::default());
        let read_bytes = registry.register("bucket_read_bytes", "Bytes read from object storage.", Counter::default());
        let written_bytes =
            registry.register("bucket_written_bytes", "Bytes written to object storage.", Counter::default());
        Self { durations, errors, read_bytes, written_bytes }
    }

    pub(crate) fn tried(&self, operation: Operation, took: Duration) {
        self.durations.get_or_create(&[("operation", operation.as_str())]).observe(took.as_secs_f64());
    }

    pub(crate) fn failed(&self, operation: Operation, kind: ErrorKind) {
        self.errors.get_or_create(&[("operation", operation.as_str()), ("kind", kind.as_str())]).inc();
    }

    pub(crate) fn read(&self, bytes: usize) {
        self.read_bytes.inc_by(bytes as u64);
        crate::query_trace::count_read(bytes);
    }

    pub(crate) fn written(&self, bytes: usize) {
        self.written_bytes.inc_by(bytes as u64);
    }
}

/// Metrics of a cache of pages.
#[derive(Clone, Debug, Default)]
pub(crate) struct CacheMetrics {
    pub(crate) hits: Counter,
    pub(crate) misses: Counter,
    pub(crate) bytes: Gauge,
}

impl CacheMetrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        Self {
            hits: registry.register("bucket_cache_hits", "Reads of pages that were in the cache.", Counter::default()),
            misses: registry.register(
                "bucket_cache_misses",
                "Reads of pages that were not in the cache.",
                Counter::default(),
            ),
            bytes: registry.register("bucket_cache_bytes", "Size of the page cache in bytes.", Gauge::default()),
        }
    }
}
