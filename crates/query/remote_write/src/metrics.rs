//! Metrics, named like those of Prometheus.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use stdx::Clock;
use telemetry::{Counter, Family, Histogram, Registry, latency_histogram};

use crate::batch::Counts;

/// `remote_name` and `url`.
pub(crate) type EndpointLabels = [(&'static str, String); 2];
/// The same with one more label.
type DetailLabels = [(&'static str, String); 3];

/// The position of each partition that this process sends, in ms, by endpoint. No endpoint is without one.
type Positions = Arc<Mutex<BTreeMap<EndpointLabels, BTreeMap<u32, i64>>>>;

/// The kinds of data, in the order of [`Counts`].
const KINDS: [&str; 4] = ["samples", "histograms", "exemplars", "metadata"];
/// Why data are not sent.
const REASONS: [&str; 4] = ["dropped_series", "too_old", "native_histograms_disabled", "nhcb_in_rw1_not_supported"];

/// The metrics of a sender.
pub(crate) struct Metrics {
    sent: [Family<EndpointLabels, Counter>; 4],
    failed: [Family<EndpointLabels, Counter>; 4],
    retried: [Family<EndpointLabels, Counter>; 4],
    dropped: [Family<DetailLabels, Counter>; 4],
    rejected_repeats: Family<EndpointLabels, Counter>,
    bytes: Family<EndpointLabels, Counter>,
    duration: Family<EndpointLabels, Histogram, fn() -> Histogram>,
    positions: Positions,
}

/// The metrics of one endpoint.
pub(crate) struct EndpointMetrics {
    pub(crate) sent: Counters,
    pub(crate) failed: Counters,
    pub(crate) retried: Counters,
    pub(crate) dropped_series: Counters,
    pub(crate) too_old: Counters,
    pub(crate) histograms_disabled: Counters,
    pub(crate) custom_buckets: Counters,
    pub(crate) rejected_repeats: Counter,
    pub(crate) bytes: Counter,
    pub(crate) duration: Histogram,
}

/// A counter for each kind of data.
pub(crate) struct Counters([Counter; 4]);

impl Counters {
    pub(crate) fn add(&self, Counts { samples, histograms, exemplars, metadata }: Counts) {
        for (counter, count) in self.0.iter().zip([samples, histograms, exemplars, metadata]) {
            counter.inc_by(count);
        }
    }
}

impl Metrics {
    pub(crate) fn register(registry: &Registry, clock: &Clock) -> Self {
        let counters = |name: &str, help: &str| {
            registry.register_family(&format!("remote_storage_{name}"), help, ["remote_name", "url"], Family::default())
        };
        let by_kind = |suffix: &str, what: &str| {
            KINDS.map(|kind| counters(&format!("{kind}{suffix}"), &format!("Total number of {kind} {what}")))
        };
        Self {
            sent: by_kind("", "in remote write requests"),
            failed: by_kind("_failed", "that the endpoint has rejected"),
            retried: by_kind("_retried", "in requests that were repeated"),
            dropped: KINDS.map(|kind| {
                let help = format!("Total number of {kind} that were not sent because of settings");
                let labels = ["remote_name", "url", "reason"];
                registry.register_family(&format!("remote_storage_{kind}_dropped"), &help, labels, Family::default())
            }),
            rejected_repeats: counters(
                "repeats_rejected",
                "Total number of rejected samples that may have been sent before",
            ),
            bytes: counters("bytes", "Total size of remote write requests after compression"),
            duration: registry.register_family(
                "remote_storage_sent_batch_duration_seconds",
                "Duration of remote write requests",
                ["remote_name", "url"],
                Family::new_with_constructor(latency_histogram as fn() -> Histogram),
            ),
            positions: register_positions(registry, clock),
        }
    }

    /// The metrics of an endpoint, which are exposed from then on.
    pub(crate) fn of(&self, labels: &EndpointLabels) -> EndpointMetrics {
        let counter = |family: &Family<EndpointLabels, Counter>| family.get_or_create(labels).clone();
        let [dropped_series, too_old, histograms_disabled, custom_buckets] = REASONS.map(|reason| {
            let labels = with(labels, "reason", reason);
            Counters(self.dropped.each_ref().map(|family| family.get_or_create(&labels).clone()))
        });
        EndpointMetrics {
            sent: Counters(self.sent.each_ref().map(counter)),
            failed: Counters(self.failed.each_ref().map(counter)),
            retried: Counters(self.retried.each_ref().map(counter)),
            dropped_series,
            too_old,
            histograms_disabled,
            custom_buckets,
            rejected_repeats: counter(&self.rejected_repeats),
            bytes: counter(&self.bytes),
            duration: self.duration.get_or_create(labels).clone(),
        }
    }

    /// Sets the position of a partition; `None` if this process does not send it.
    pub(crate) fn set_position(&self, labels: &EndpointLabels, partition: u32, position_ms: Option<i64>) {
        let mut positions = self.positions.lock();
        let partitions = positions.entry(labels.clone()).or_default();
        match position_ms {
            Some(ms) => partitions.insert(partition, ms),
            None => partitions.remove(&partition),
        };
        if partitions.is_empty() {
            positions.remove(labels);
        }
    }

    /// Stops exposing the metrics of an endpoint.
    pub(crate) fn remove(&self, labels: &EndpointLabels) {
        let by_kind = [&self.sent, &self.failed, &self.retried].into_iter().flatten();
        for family in by_kind.chain([&self.rejected_repeats, &self.bytes]) {
            family.remove(labels);
        }
        for family in &self.dropped {
            for reason in REASONS {
                family.remove(&with(labels, "reason", reason));
            }
        }
        self.duration.remove(labels);
    }
}

/// Registers the gauges about positions. Prometheus has one queue for an endpoint, which is here all partitions of a process.
fn register_positions(registry: &Registry, clock: &Clock) -> Positions {
    const SENT: &str = "remote_storage_queue_highest_sent_timestamp_seconds";
    let positions = Positions::default();
    let all = positions.clone();
    let help = "Time up to which the samples of a partition are sent";
    registry.register_measured(SENT, help, ["remote_name", "url", "partition"], move || {
        let mut series = Vec::new();
        for ([(_, name), (_, url)], partitions) in all.lock().iter() {
            let labels = |partition: &u32| [name.clone(), url.clone(), partition.to_string()];
            series.extend(partitions.iter().map(|(partition, ms)| (labels(partition), *ms as f64 / 1000.0)));
        }
        series
    });
    let by_endpoint = |name, help, measure: fn(&BTreeMap<u32, i64>, i64) -> f64| {
        let all = positions.clone();
        let clock = clock.clone();
        registry.of_prometheus().register_measured(name, help, ["remote_name", "url"], move || {
            let values = |labels: &EndpointLabels| labels.clone().map(|(_, value)| value);
            all.lock()
                .iter()
                .map(|(labels, partitions)| (values(labels), measure(partitions, clock.wall_ms())))
                .collect()
        });
    };
    by_endpoint(SENT, "Time up to which the samples of all partitions of this process are sent", |partitions, _| {
        partitions.values().min().map_or(f64::NAN, |ms| *ms as f64 / 1000.0)
    });
    let help = "Time up to which there are samples to send, which is the present";
    by_endpoint("remote_storage_queue_highest_timestamp_seconds", help, |_, now_ms| now_ms as f64 / 1000.0);
    by_endpoint("remote_storage_shards", "Number of partitions that this process sends", |partitions, _| {
        partitions.len() as f64
    });
    positions
}

fn with(labels: &EndpointLabels, name: &'static str, value: impl ToString) -> DetailLabels {
    let [remote_name, url] = labels.clone();
    [remote_name, url, (name, value.to_string())]
}
