//! Metrics, named like those of Prometheus.

use model::TenantId;
use telemetry::{Counter, Family, Gauge, Histogram, Registry, latency_histogram};

type ByAlertmanager = [(&'static str, String); 1];

/// The metrics of a notifier.
#[derive(Clone, Debug)]
pub(crate) struct Metrics {
    sent: Family<ByAlertmanager, Counter>,
    errors: Family<ByAlertmanager, Counter>,
    dropped: Family<ByAlertmanager, Counter>,
    queue_length: Family<ByAlertmanager, Gauge>,
    latency: Family<ByAlertmanager, Histogram, fn() -> Histogram>,
    pub(crate) queue_capacity: Gauge,
    pub(crate) alertmanagers: Gauge,
    /// What precedes the URL in the label `alertmanager`.
    prefix: String,
}

/// The metrics of one Alertmanager.
#[derive(Debug)]
pub(crate) struct AlertmanagerMetrics {
    pub(crate) sent: Counter,
    pub(crate) errors: Counter,
    pub(crate) dropped: Counter,
    pub(crate) queue_length: Gauge,
    pub(crate) latency: Histogram,
}

impl Metrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let counters = |name, help| registry.register_family(name, help, ["alertmanager"], Family::default());
        let gauge = |name, help| registry.register(name, help, Gauge::default());
        let latency = Family::new_with_constructor(latency_histogram as fn() -> Histogram);
        Self {
            sent: counters("notifications_sent", "Total number of alerts sent"),
            errors: counters("notifications_errors", "Total number of alerts in requests that failed"),
            dropped: counters(
                "notifications_dropped",
                "Total number of alerts dropped because their request failed or the queue was full",
            ),
            queue_length: registry.register_family(
                "notifications_queue_length",
                "Current number of alerts in the queue",
                ["alertmanager"],
                Family::default(),
            ),
            latency: registry.register_family(
                "notifications_latency_histogram_seconds",
                "Duration of successful requests in seconds",
                ["alertmanager"],
                latency,
            ),
            queue_capacity: gauge("notifications_queue_capacity", "Maximum number of alerts in each queue"),
            alertmanagers: gauge("notifications_alertmanagers_discovered", "Current number of active Alertmanagers"),
            prefix: String::new(),
        }
    }

    /// The metrics of a tenant's queues. The gauges without labels stay those of the configuration file.
    pub(crate) fn of_tenant(&self, tenant: &TenantId) -> Self {
        let (queue_capacity, alertmanagers) = Default::default();
        Self { queue_capacity, alertmanagers, prefix: format!("{tenant}:"), ..self.clone() }
    }

    /// The metrics of the Alertmanager with this URL, which are exposed from then on.
    pub(crate) fn of(&self, url: &str) -> AlertmanagerMetrics {
        let label = [("alertmanager", format!("{}{url}", self.prefix))];
        AlertmanagerMetrics {
            sent: self.sent.get_or_create(&label).clone(),
            errors: self.errors.get_or_create(&label).clone(),
            dropped: self.dropped.get_or_create(&label).clone(),
            queue_length: self.queue_length.get_or_create(&label).clone(),
            latency: self.latency.get_or_create(&label).clone(),
        }
    }

    /// Stops exposing the metrics of an Alertmanager.
    pub(crate) fn remove(&self, url: &str) {
        let label = [("alertmanager", format!("{}{url}", self.prefix))];
        for counters in [&self.sent, &self.errors, &self.dropped] {
            counters.remove(&label);
        }
        self.queue_length.remove(&label);
        self.latency.remove(&label);
    }
}
