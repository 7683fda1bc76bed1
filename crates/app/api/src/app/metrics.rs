//! Metrics of the API.

use std::time::Duration;

use engine::Timings;
use series::QueryError;
use stdx::Clock;
use telemetry::{Counter, Family, Gauge, Histogram, Registry, Summary, latency_histogram};

/// The metrics of the API. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    requests: Family<[(&'static str, String); 2], Counter>,
    durations: Family<[(&'static str, String); 1], Histogram>,
    over_limits: Family<[(&'static str, &'static str); 1], Counter>,
    too_large: Family<[(&'static str, &'static str); 1], Counter>,
    received_samples: Family<[(&'static str, &'static str); 1], Counter>,
    rejected_samples: Family<[(&'static str, &'static str); 1], Counter>,
    /// The string fields of Influx line protocol that are left out. Telegraf sends some by default, so they do not count as
    /// rejected samples, which make an alert fire.
    pub(crate) skipped_string_fields: Counter,
    /// Queries being evaluated.
    pub(crate) queries_running: Gauge,
    /// Queries in the queue.
    pub(crate) queries_waiting: Gauge,
}

impl Metrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let requests = Family::default();
        let durations = Family::new_with_constructor(latency_histogram as fn() -> Histogram);
        Self {
            requests: registry.register_family("api_requests", "Answered requests.", ["handler", "code"], requests),
            durations: registry.register_family(
                "api_request_duration_seconds",
                "Time from the request headers to the response headers.",
                ["handler"],
                durations,
            ),
            over_limits: registry.register_family(
                "api_queries_over_cost_limit",
                "Queries aborted because they exceeded a read limit.",
                ["limit"],
                Family::default(),
            ),
            too_large: registry.register_family(
                "api_queries_too_large",
                "Queries aborted because they needed too much memory or too many bytes from the bucket.",
                ["limit"],
                Family::default(),
            ),
            received_samples: registry.register_family(
                "api_received_samples",
                "Samples that clients wrote and that are stored, by protocol.",
                ["protocol"],
                Family::default(),
            ),
            rejected_samples: registry.register_family(
                "api_rejected_samples",
                "Samples that clients wrote and that were rejected, by protocol.",
                ["protocol"],
                Family::default(),
            ),
            skipped_string_fields: registry.register(
                "api_skipped_string_fields",
                "String fields in Influx line protocol that were left out, because a sample needs a number.",
                Counter::default(),
            ),
            queries_running: registry.register("api_queries_running", "Evaluated queries.", Gauge::default()),
            queries_waiting: registry.register("api_queries_waiting", "Waiting queries.", Gauge::default()),
        }
    }

    /// Counts a finished request. `handler` is the route pattern, which has a bounded number of values.
    pub(crate) fn answered(&self, handler: &str, code: u16, took: Duration) {
        let labels = [("handler", handler.to_owned()), ("code", code.to_string())];
        self.requests.get_or_create(&labels).inc();
        let [handler, _] = labels;
        self.durations.get_or_create(&[handler]).observe(took.as_secs_f64());
    }

    /// Counts the samples of a request.
    pub(crate) fn received(&self, protocol: &'static str, stored: u64, rejected: u64) {
        let labels = [("protocol", protocol)];
        self.received_samples.get_or_create(&labels).inc_by(stored);
        if rejected > 0 {
            self.rejected_samples.get_or_create(&labels).inc_by(rejected);
        }
    }

    /// Counts a failed query if it exceeded a limit.
    pub(crate) fn failed(&self, error: &QueryError) {
        let (family, limit) = match error {
            QueryError::TooManySeries => (&self.over_limits, "max_series"),
            QueryError::TooManySamplesRead => (&self.over_limits, "max_samples_read"),
            QueryError::TooManySamples => (&self.too_large, "query.max-samples"),
            QueryError::OverBudget { .. } => (&self.too_large, "query.memory-limit"),
            QueryError::OverBucketLimit { .. } => (&self.too_large, "max_bucket_bytes_per_query"),
            _ => return,
        };
        family.get_or_create(&[("limit", limit)]).inc();
    }
}

/// The metrics of Prometheus' engine, for the instant and range queries of the API.
pub(crate) struct EngineMetrics {
    /// Queries that run or wait.
    pub(crate) queries: Gauge,
    durations: Summary,
}

impl EngineMetrics {
    pub(crate) fn register(registry: &Registry, max_concurrent_queries: usize, clock: &Clock) -> Self {
        let registry = registry.of_prometheus();
        let gauge = |name, help| -> Gauge { registry.register(name, help, Gauge::default()) };
        gauge("engine_queries_concurrent_max", "Maximum number of queries that run at once.")
            .set(max_concurrent_queries as i64);
        let help = "Durations of the phases of successful queries.";
        Self {
            queries: gauge("engine_queries", "Queries of the API that run or wait."),
            durations: registry.register_summary("engine_query_duration_seconds", help, Some("slice"), clock),
        }
    }

    /// Records the durations of a query.
    pub(crate) fn observe(&self, timings: &Timings) {
        self.durations.observe("queue_time", timings.exec_queue);
        self.durations.observe("prepare_time", timings.query_preparation);
        self.durations.observe("inner_eval", timings.inner_eval);
        self.durations.observe("result_sort", timings.result_sort);
    }
}

/// Increments a gauge until it is dropped.
#[derive(Debug)]
pub(crate) struct GaugeGuard(Gauge);

impl GaugeGuard {
    pub(crate) fn of(gauge: &Gauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for GaugeGuard {
    fn drop(&mut self) {
        self.0.dec();
    }
}
