//! A process that scrapes those of a test, and evaluates the alerts about Ringwood over their metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};

use promql::ast::{TimeShift, VectorSelector};
use promql::{Descend, Expr, ParseOptions};
use rules::RuleSpec;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cluster::{Cluster, TIMEOUT, wait_until};
use crate::http::query;
use crate::running::Running;

const JOB: &str = r#"job="ringwood""#;

/// The expression of each alert about the metrics of Ringwood, by its name. The chart's default alerts have a prefix.
pub(super) fn alerts() -> BTreeMap<String, String> {
    let mut alerts = BTreeMap::new();
    for (prefix, path) in [("", "ringwood.yml"), ("default ", "kubernetes/alert-monitoring.yml")] {
        let text = fs::read_to_string(testkit::workspace_root().join("deploy/helm/ringwood/rules").join(path)).unwrap();
        let file = rules::read_file(&text, &rules::FileOptions::default()).unwrap();
        let is_own =
            |rule: &RuleSpec| rule.alert.starts_with("Ringwood") && (prefix.is_empty() || rule.expr.contains(JOB));
        let own = file.groups.into_iter().flat_map(|group| group.rules).filter(is_own);
        alerts.extend(own.map(|rule| (format!("{prefix}{}", rule.alert), rule.expr)));
    }
    alerts
}

/// Queries that each need a result: the selectors of an expression, and each of them with each label by which it is grouped.
pub(super) fn needed_series(expression: &str) -> BTreeSet<String> {
    let mut needed = BTreeSet::new();
    promql::parse(expression, &ParseOptions::default()).unwrap().walk(&mut |expr, around| {
        if let Some(selector) = expr.selector() {
            // With its offset, a selector would have no result for minutes after its series appear.
            let selector = Expr::Vector(VectorSelector { shift: TimeShift::default(), ..selector.clone() });
            needed.insert(selector.to_string());
            for outer in around {
                let Expr::Aggregation(aggregation) = outer else { continue };
                let labels = aggregation.grouping.labels.iter();
                needed.extend(labels.map(|label| format!("{selector} unless on ({label}) vector(0)")));
            }
        }
        Descend::Into
    });
    needed
}

pub(crate) struct Monitor {
    _running: Running,
    _folder: TempDir,
    port: u16,
}

impl Monitor {
    pub(crate) fn of_cluster(cluster: &Cluster) -> Self {
        Self::start(cluster.addresses().collect())
    }

    pub(crate) fn of_ports(ports: &[u16]) -> Self {
        Self::start(ports.iter().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, *port))).collect())
    }

    /// Returns after a scrape of each process, so that counters rise from their present values.
    fn start(addresses: Vec<SocketAddr>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let targets: Vec<String> = addresses.iter().map(SocketAddr::to_string).collect();
        let selectors = alerts().into_values().flat_map(|expression| needed_series(&expression));
        let metrics: BTreeSet<String> = selectors.map(|it| it.split('{').next().unwrap().to_owned()).collect();
        let job = json!({
            "job_name": "ringwood",
            "scrape_interval": "1s",
            // A ring stores this label with its series.
            "static_configs": [{"targets": targets, "labels": {"cluster": "test"}}],
            "metric_relabel_configs": [
                {"action": "keep", "source_labels": ["__name__"], "regex": Vec::from_iter(metrics).join("|")},
            ],
        });
        fs::write(folder.path().join("prometheus.yml"), json!({"scrape_configs": [job]}).to_string()).unwrap();
        let flags = ["--config.file=prometheus.yml", "--shards=1", "--durability=memory"];
        let (running, port) = Running::single(folder.path(), &flags);
        let monitor = Self { _running: running, _folder: folder, port };
        monitor.wait_for_series(&format!("count(up) == {}", addresses.len()));
        monitor
    }

    /// Waits until each of these alerts is pending, and has the series that it selects.
    pub(crate) fn wait_for_alerts(&self, names: &[&str]) {
        let alerts = alerts();
        for name in names {
            let expression = &alerts[*name];
            wait_until(&format!("{name} is active"), TIMEOUT, || self.series(expression)?.pop());
            let needed = needed_series(expression);
            needed.iter().filter(|it| super::needs_incident(it)).for_each(|it| self.wait_for_series(it));
        }
    }

    /// Waits until each alert has been inactive, with enough scrapes for rates.
    pub(crate) fn wait_for_silence(&self) {
        self.wait_for_series("min(sum_over_time(up[1m])) >= 3");
        // The disk is that of the machine, and may really be filling.
        let full_disk = "ringwood_ingester_filesystem_free_bytes / ringwood_ingester_filesystem_size_bytes < 0.3";
        for (name, mut expression) in alerts() {
            if name == "RingwoodDiskFilling" {
                expression = format!("({expression}) unless {full_disk}");
            }
            wait_until(&format!("{name} is inactive"), TIMEOUT, || self.series(&expression).filter(Vec::is_empty));
        }
    }

    pub(super) fn wait_for_series(&self, expression: &str) {
        wait_until(&format!("{expression} has a result"), TIMEOUT, || self.series(expression)?.pop());
    }

    /// `None` if the query fails.
    pub(super) fn series(&self, expression: &str) -> Option<Vec<Value>> {
        query(self.port, expression)["data"]["result"].as_array().cloned()
    }
}
