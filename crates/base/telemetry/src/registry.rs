//! The metrics of one process, or of one node among many in a process.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::{encode_eof, encode_registry};
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Metric;

/// A gauge of fractions, such as seconds.
pub type FloatGauge = Gauge<f64, AtomicU64>;

/// A cheap handle on a set of metrics.
#[derive(Clone)]
pub struct Registry(Arc<Mutex<Sets>>);

struct Sets {
    /// Metrics whose names begin with `ringwood_`.
    own: prometheus_client::registry::Registry,
    /// Metrics with standard names.
    common: prometheus_client::registry::Registry,
}

impl Registry {
    /// An empty set, whose metrics' names will begin with `ringwood_`.
    pub fn new() -> Self {
        let own = prometheus_client::registry::Registry::with_prefix("ringwood");
        Self(Arc::new(Mutex::new(Sets { own, common: prometheus_client::registry::Registry::default() })))
    }

    /// Adds a metric and returns it. Counters are named without `_total`, which is added when they are written.
    ///
    /// A metric with labels needs [`Self::register_family`].
    pub fn register<M: Metric + Clone>(&self, name: &str, help: &str, metric: M) -> M {
        self.add(name, help, &[], metric)
    }

    /// Adds a metric with labels, and returns it. `labels` has their names, which a family knows only from its series.
    pub fn register_family<V, M, C, const N: usize>(
        &self,
        name: &str,
        help: &str,
        labels: [&str; N],
        family: Family<[(&'static str, V); N], M, C>,
    ) -> Family<[(&'static str, V); N], M, C>
    where
        Family<[(&'static str, V); N], M, C>: Metric + Clone,
    {
        self.add(name, help, &labels, family)
    }

    fn add<M: Metric + Clone>(&self, name: &str, help: &str, labels: &[&str], metric: M) -> M {
        describe(name, help, labels, metric.metric_type());
        self.0.lock().own.register(name, help.trim_end_matches('.'), metric.clone());
        metric
    }

    /// As [`Self::register`]; the metric is exposed under its former name as well, so that older dashboards and alerts work.
    pub fn register_renamed<M: Metric + Clone>(&self, (name, former): (&str, &str), help: &str, metric: M) -> M {
        self.register(former, &format!("Deprecated: the former name of ringwood_{name}"), metric.clone());
        self.register(name, help, metric)
    }

    /// Adds a gauge family `name{label="…"}` whose values are measured on each scrape.
    pub fn register_measured(
        &self,
        (name, help, label): (&'static str, &'static str, &'static str),
        measure: impl Fn() -> Vec<(&'static str, f64)> + Send + Sync + 'static,
    ) {
        describe(name, help, &[label], MetricType::Gauge);
        let measured = Measured { name, help: help.trim_end_matches('.'), label, measure: Box::new(measure) };
        self.0.lock().own.register_collector(Box::new(measured));
    }

    /// Adds the `process_*` metrics: CPU time, memory, file descriptors, start time. Only on Linux; elsewhere nothing is added.
    ///
    /// They cover the whole process: if it runs several nodes, only one of them should register them.
    pub fn register_process(&self) {
        #[cfg(target_os = "linux")]
        self.0.lock().common.register_collector(Box::new(crate::process::ProcessCollector));
    }

    /// Every metric in the OpenMetrics text format, with its `# EOF`.
    ///
    /// # Errors
    /// If encoding a metric fails, which would be a bug in that metric.
    pub fn encode(&self) -> Result<String, fmt::Error> {
        let mut page = String::new();
        let sets = self.0.lock();
        encode_registry(&mut page, &sets.common)?;
        encode_registry(&mut page, &sets.own)?;
        encode_eof(&mut page)?;
        Ok(page)
    }
}

/// Logs a new metric. The reference of metrics is generated from these lines, because a family is not exposed before it has
/// a series.
fn describe(name: &str, help: &str, labels: &[&str], kind: MetricType) {
    tracing::trace!(name, kind = kind.as_str(), labels = labels.join(","), help, "registered a metric");
}

/// Gauges that are measured on each scrape.
struct Measured {
    name: &'static str,
    help: &'static str,
    label: &'static str,
    measure: Box<dyn Fn() -> Vec<(&'static str, f64)> + Send + Sync>,
}

impl Collector for Measured {
    fn encode(&self, mut page: DescriptorEncoder<'_>) -> fmt::Result {
        let mut family = page.encode_descriptor(self.name, &format!("{}.", self.help), None, MetricType::Gauge)?;
        for (thing, value) in (self.measure)() {
            ConstGauge::new(value).encode(family.encode_family(&[(self.label, thing)])?)?;
        }
        Ok(())
    }
}

impl fmt::Debug for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Measured({})", self.name)
    }
}

impl Default for Registry {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Registry")
    }
}

/// A histogram of durations in seconds: from 0.25 ms, each bucket twice as wide as the last, up to about 16 s.
pub fn latency_histogram() -> Histogram {
    Histogram::new(exponential_buckets(0.000_25, 2.0, 17))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measured_gauges_are_read_on_each_scrape() {
        let registry = Registry::new();
        let depth = Arc::new(AtomicU64::new(3));
        let measured = depth.clone();
        let now = move || measured.load(std::sync::atomic::Ordering::Relaxed) as f64;
        registry.register_measured(("queue_depth", "What waits.", "queue"), move || vec![("a", now()), ("b", 1.0)]);
        let page = registry.encode().unwrap();
        assert!(
            page.contains("# HELP ringwood_queue_depth What waits.\n# TYPE ringwood_queue_depth gauge\n"),
            "{page}"
        );
        assert!(
            page.contains("ringwood_queue_depth{queue=\"a\"} 3.0\nringwood_queue_depth{queue=\"b\"} 1.0\n"),
            "{page}"
        );
        depth.store(4, std::sync::atomic::Ordering::Relaxed);
        assert!(registry.encode().unwrap().contains("ringwood_queue_depth{queue=\"a\"} 4.0\n"));
    }

    #[test]
    fn process_metrics_are_exposed() {
        let registry = Registry::new();
        registry.register_process();
        registry.register("asked", "Questions.", prometheus_client::metrics::counter::Counter::<u64>::default()).inc();
        let page = registry.encode().unwrap();
        let value = |name: &str| -> f64 {
            let line = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
            line.unwrap_or_else(|| panic!("{name} is not in {page}")).parse().unwrap()
        };
        assert_eq!(value("ringwood_asked_total"), 1.0);
        if cfg!(target_os = "linux") {
            assert!(value("process_cpu_seconds_total") >= 0.0);
            assert!(value("process_resident_memory_bytes") > 100e3);
            assert!(value("process_virtual_memory_bytes") >= value("process_resident_memory_bytes"));
            assert!((3.0..=value("process_max_fds")).contains(&value("process_open_fds")));
            assert!(value("process_start_time_seconds") > 1.6e9);
        }
        assert!(page.ends_with("# EOF\n"));
    }
}
