//! Metrics of the querier.

use telemetry::{Counter, Histogram, Registry, latency_histogram};

/// The metrics of a querier.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    pub(crate) failovers: Counter,
    pub(crate) failures: Counter,
    pub(crate) blocks: Counter,
    pub(crate) pushdowns: Counter,
    pub(crate) pushdowns_declined: Counter,
    pub(crate) streams_opened: Counter,
    pub(crate) header_seconds: Histogram,
}

impl Metrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let counter = |name, help| registry.register(name, help, Counter::default());
        Self {
            failovers: counter("querier_failovers", "Requests sent to another replica because one failed."),
            failures: counter("querier_shard_failures", "Requests that every replica of a shard failed."),
            blocks: counter("querier_blocks", "Blocks and files of runs read by queries."),
            pushdowns: counter("querier_pushdowns", "Aggregations and queries evaluated by the shards."),
            pushdowns_declined: counter(
                "querier_pushdowns_declined",
                "Aggregations and queries that shards declined, or whose results were discarded, so that the querier read series instead.",
            ),
            streams_opened: counter("querier_streams_opened", "Streams to ingesters opened for selections."),
            header_seconds: registry.register(
                "querier_shard_first_answer_seconds",
                "Time until the first response message of a shard.",
                latency_histogram(),
            ),
        }
    }
}
