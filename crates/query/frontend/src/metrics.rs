//! Metrics of the frontend.

use telemetry::{Counter, Gauge, Registry};

/// The metrics of a frontend.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    pub(crate) slices: Counter,
    pub(crate) repeated: Counter,
    pub(crate) shared: Counter,
    pub(crate) key_ranges: Counter,
    pub(crate) sharing_failures: Counter,
    pub(crate) cache_hits: Counter,
    pub(crate) cache_misses: Counter,
    pub(crate) cache_bytes: Gauge,
}

impl Metrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        Self {
            slices: counter("frontend_slices", "Slices of queries that this process has evaluated."),
            repeated: counter(
                "frontend_repeated_queries",
                "Queries that were evaluated again as a whole, because their slices or key ranges could not decide the result.",
            ),
            shared: counter("frontend_shared_slices", "Slices whose results came from other queriers."),
            key_ranges: counter("frontend_key_ranges", "Key ranges of aggregations that this process has evaluated."),
            sharing_failures: counter(
                "frontend_sharing_failures",
                "Slices and key ranges that were repeated because another querier did not answer, or declined.",
            ),
            cache_hits: counter("frontend_cache_hits", "Slices that were found in the results cache."),
            cache_misses: counter("frontend_cache_misses", "Slices that were not found in the results cache."),
            cache_bytes: registry.register("frontend_cache_bytes", "Size of the results cache.", Gauge::default()),
        }
    }
}
