//! Metrics of service discovery.

use kubernetes::Changes;
use telemetry::{Counter, Family, Gauge, Histogram, Registry, latency_histogram};

type ByPool = [(&'static str, String); 2];
type ByMechanism = [(&'static str, &'static str); 1];
type ByRoleAndEvent = [(&'static str, &'static str); 2];

/// The metrics of all discoverers of a node.
#[derive(Clone, Debug)]
pub struct Metrics {
    pub(crate) discovered_targets: Family<ByPool, Gauge>,
    pub(crate) failed_configs: Family<ByPool, Gauge>,
    pub(crate) updates: Counter,
    pub(crate) received_updates: Counter,
    refresh_failures: Family<ByMechanism, Counter>,
    refresh_duration: Family<ByMechanism, Histogram, fn() -> Histogram>,
    kubernetes_events: Family<ByRoleAndEvent, Counter>,
    pub(crate) azure_failures: Counter,
    pub(crate) azure_cache_hits: Counter,
    pub(crate) consul_failures: Counter,
    pub(crate) dns_lookups: Counter,
    pub(crate) dns_lookup_failures: Counter,
}

impl Metrics {
    /// The metrics, added to a registry.
    pub fn register(registry: &Registry) -> Self {
        let duration = Family::new_with_constructor(latency_histogram as fn() -> Histogram);
        Self {
            discovered_targets: registry.register_family(
                "sd_discovered_targets",
                "Current number of discovered targets.",
                ["name", "config"],
                Family::default(),
            ),
            failed_configs: registry.register_family(
                "sd_failed_configs",
                "Current number of service discovery configurations that failed to load.",
                ["name", "config"],
                Family::default(),
            ),
            updates: registry.register(
                "sd_updates",
                "Total number of update events sent to the SD consumers.",
                Counter::default(),
            ),
            received_updates: registry.register(
                "sd_received_updates",
                "Total number of update events received from the SD providers.",
                Counter::default(),
            ),
            refresh_failures: registry.register_family(
                "sd_refresh_failures",
                "Number of refresh failures for the given SD mechanism.",
                ["mechanism"],
                Family::default(),
            ),
            refresh_duration: registry.register_family(
                "sd_refresh_duration_seconds",
                "The duration of a refresh in seconds for the given SD mechanism.",
                ["mechanism"],
                duration,
            ),
            kubernetes_events: registry.register_family(
                "sd_kubernetes_events",
                "The number of Kubernetes events handled.",
                ["role", "event"],
                Family::default(),
            ),
            azure_failures: registry.register(
                "sd_azure_failures",
                "The number of failed refreshes of Azure discovery.",
                Counter::default(),
            ),
            azure_cache_hits: registry.register(
                "sd_azure_cache_hit",
                "The number of network interfaces that Azure discovery found in its cache.",
                Counter::default(),
            ),
            consul_failures: registry.register(
                "sd_consul_rpc_failures",
                "The number of Consul RPC call failures.",
                Counter::default(),
            ),
            dns_lookups: registry.register("sd_dns_lookups", "The number of DNS-SD lookups.", Counter::default()),
            dns_lookup_failures: registry.register(
                "sd_dns_lookup_failures",
                "The number of DNS-SD lookup failures.",
                Counter::default(),
            ),
        }
    }

    pub(crate) fn refreshed(&self, mechanism: &'static str, took: std::time::Duration) {
        self.refresh_duration.get_or_create(&[("mechanism", mechanism)]).observe(took.as_secs_f64());
    }

    pub(crate) fn refresh_failed(&self, mechanism: &'static str) {
        self.refresh_failures.get_or_create(&[("mechanism", mechanism)]).inc();
    }

    /// Counts events about the objects of a role in Kubernetes.
    pub(crate) fn kubernetes_events(&self, role: &'static str, event: &'static str, count: u64) {
        self.kubernetes_events.get_or_create(&[("role", role), ("event", event)]).inc_by(count);
    }

    /// Counts the changes of objects of a role in Kubernetes.
    pub(crate) fn kubernetes_changes(&self, role: &'static str, changes: &Changes) {
        self.kubernetes_events(role, "add", changes.created);
        self.kubernetes_events(role, "update", changes.changed);
        self.kubernetes_events(role, "delete", changes.deleted);
    }
}

/// The labels of metrics about one scrape pool.
pub(crate) fn pool_labels(pool: &str) -> ByPool {
    [("name", "scrape".to_owned()), ("config", pool.to_owned())]
}
