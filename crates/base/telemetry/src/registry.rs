//! The metrics of one process, or of one node among many in a process.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::{encode_eof, encode_registry};
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Metric;
use stdx::Clock;

use crate::Summary;
use crate::values::{SeriesValue, values_of};

/// A gauge of fractions, such as seconds.
pub type FloatGauge = Gauge<f64, AtomicU64>;

/// Pairs of a metric's own name and of its name in Prometheus, both without their prefixes.
type Aliases = &'static [(&'static str, &'static str)];

const OWN_PREFIX: &str = "ringwood";
const PROMETHEUS_PREFIX: &str = "prometheus";

/// A cheap handle on a set of metrics.
#[derive(Clone)]
pub struct Registry {
    set: Arc<Mutex<Set>>,
    /// How the names of the metrics begin that are added through this handle.
    prefix: &'static str,
    aliases: Aliases,
}

#[derive(Default)]
struct Set {
    metrics: prometheus_client::registry::Registry,
    summaries: Vec<Summary>,
}

impl Registry {
    /// An empty set, whose metrics' names will begin with `ringwood_`.
    pub fn new() -> Self {
        Self::with_aliases(&[])
    }

    /// As [`Self::new`]. A metric with the first name of a pair is also exposed with `prometheus_` and the second one.
    pub fn with_aliases(aliases: Aliases) -> Self {
        Self { set: Arc::default(), prefix: OWN_PREFIX, aliases }
    }

    /// A handle on the same set, for metrics that exist only for the dashboards of Prometheus: their names begin with `prometheus_`.
    #[must_use]
    pub fn of_prometheus(&self) -> Self {
        Self { set: self.set.clone(), prefix: PROMETHEUS_PREFIX, aliases: &[] }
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
        let (full_name, help) = self.describe(name, help, labels, metric.metric_type().as_str());
        self.set.lock().metrics.register(&full_name, help, metric.clone());
        if let Some((_, alias)) = self.aliases.iter().find(|(own, _)| *own == name) {
            self.of_prometheus().add(alias, help, labels, metric.clone());
        }
        metric
    }

    /// Adds a summary of durations with at most one label, and returns it.
    pub fn register_summary(
        &self,
        name: &str,
        help: &'static str,
        label: Option<&'static str>,
        clock: &Clock,
    ) -> Summary {
        let (name, help) = self.describe(name, help, label.as_slice(), "summary");
        let summary = Summary::new(name, help, label, clock.clone());
        self.set.lock().summaries.push(summary.clone());
        summary
    }

    /// Adds a gauge family that is measured on each scrape. `measure` returns the label values and the value of each series.
    pub fn register_measured<const N: usize>(
        &self,
        name: &str,
        help: &'static str,
        labels: [&'static str; N],
        measure: impl Fn() -> Measurements<N> + Send + Sync + 'static,
    ) {
        self.add_measured(name, help, labels, MetricType::Gauge, Box::new(measure));
    }

    /// The same for a family of counters.
    pub fn register_counted<const N: usize>(
        &self,
        name: &str,
        help: &'static str,
        labels: [&'static str; N],
        measure: impl Fn() -> Measurements<N> + Send + Sync + 'static,
    ) {
        self.add_measured(name, help, labels, MetricType::Counter, Box::new(measure));
    }

    fn add_measured<const N: usize>(
        &self,
        name: &str,
        help: &'static str,
        labels: [&'static str; N],
        kind: MetricType,
        measure: Box<dyn Fn() -> Measurements<N> + Send + Sync>,
    ) {
        let (name, help) = self.describe(name, help, &labels, kind.as_str());
        self.set.lock().metrics.register_collector(Box::new(Measured { name, help, labels, kind, measure }));
    }

    /// Adds the `process_*` metrics: CPU time, memory, file descriptors, start time. Only on Linux; elsewhere nothing is added.
    ///
    /// They cover the whole process: if it runs several nodes, only one of them should register them.
    pub fn register_process(&self) {
        #[cfg(target_os = "linux")]
        self.set.lock().metrics.register_collector(Box::new(crate::process::ProcessCollector));
    }

    /// Every metric in the OpenMetrics text format, with its `# EOF`.
    ///
    /// # Errors
    /// If encoding a metric fails, which would be a bug in that metric.
    pub fn encode(&self) -> Result<String, fmt::Error> {
        let mut page = String::new();
        let set = self.set.lock();
        encode_registry(&mut page, &set.metrics)?;
        set.summaries.iter().try_for_each(|summary| summary.encode(&mut page))?;
        encode_eof(&mut page)?;
        Ok(page)
    }

    /// The values of all counters, gauges and histograms.
    ///
    /// # Errors
    /// As for [`Self::encode`].
    pub fn values(&self) -> Result<Vec<SeriesValue>, fmt::Error> {
        values_of(&self.set.lock().metrics)
    }

    /// Logs a new metric, and returns its full name and its help without the full stop. The reference of metrics is generated from
    /// these lines, because a family is not exposed before it has a series.
    fn describe<'a>(&self, name: &str, help: &'a str, labels: &[&str], kind: &str) -> (String, &'a str) {
        let name = format!("{}_{name}", self.prefix);
        tracing::trace!(name, kind, labels = labels.join(","), help, "registered a metric");
        (name, help.trim_end_matches('.'))
    }
}

/// The label values and the value of each series of a family.
type Measurements<const N: usize> = Vec<([String; N], f64)>;

/// Gauges or counters that are measured on each scrape.
struct Measured<const N: usize> {
    name: String,
    help: &'static str,
    labels: [&'static str; N],
    kind: MetricType,
    measure: Box<dyn Fn() -> Measurements<N> + Send + Sync>,
}

impl<const N: usize> Collector for Measured<N> {
    fn encode(&self, mut page: DescriptorEncoder<'_>) -> fmt::Result {
        let mut family = page.encode_descriptor(&self.name, &format!("{}.", self.help), None, self.kind)?;
        for (values, value) in (self.measure)() {
            let labels: Vec<(&str, String)> = self.labels.into_iter().zip(values).collect();
            let series = family.encode_family(&labels)?;
            match self.kind {
                MetricType::Counter => ConstCounter::new(value).encode(series)?,
                _ => ConstGauge::new(value).encode(series)?,
            }
        }
        Ok(())
    }
}

impl<const N: usize> fmt::Debug for Measured<N> {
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
        let measure = move || vec![(["a".to_owned()], now()), (["b".to_owned()], 1.0)];
        registry.register_measured("queue_depth", "What waits.", ["queue"], measure);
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
    fn metrics_can_have_the_names_of_prometheus() {
        let registry = Registry::with_aliases(&[("stored", "appended")]);
        registry.register("stored", "Samples.", crate::Counter::<u64>::default()).inc();
        registry.register("own", "Own.", Gauge::<i64>::default());
        registry.of_prometheus().register("theirs", "Theirs.", Gauge::<i64>::default());
        let page = registry.encode().unwrap();
        let samples: Vec<&str> = page.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(
            samples,
            ["ringwood_stored_total 1", "prometheus_appended_total 1", "ringwood_own 0", "prometheus_theirs 0"]
        );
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

    #[test]
    fn each_kind_of_metric_has_values() {
        const ODD: &str = "a\",b=\"\\ }\n";
        let registry = Registry::new();
        let errors: Family<[(&str, &str); 1], crate::Counter> = Family::default();
        registry.register_family("errors", "Errors.", ["kind"], errors).get_or_create(&[("kind", ODD)]).inc();
        registry.register("offset", "Offset.", Gauge::<i64>::default()).set(-2);
        registry.register("wait", "Waits.", latency_histogram()).observe(0.5);
        registry.register_counted("sent", "Sent.", [], || vec![([], 3.0)]);
        registry.register_process();
        let values = registry.values().unwrap();
        assert_eq!(values[0].labels, [("kind".to_owned(), ODD.to_owned())]);
        let own = Vec::from_iter(values.iter().filter_map(|it| Some((it.name.strip_prefix("ringwood_")?, it.value))));
        assert_eq!(
            own,
            [("errors_total", 1.0), ("offset", -2.0), ("wait_sum", 0.5), ("wait_count", 1.0), ("sent_total", 3.0)]
        );
        assert_eq!(values.iter().any(|it| it.name == "process_open_fds"), cfg!(target_os = "linux"));
    }
}
