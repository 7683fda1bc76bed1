//! The requests that are measured.

use super::data::{DAY_MS, DataSet};
use crate::harness::{Client, escaped};

/// The steps of a graph.
const STEPS: i64 = 720;
const COUNTER: &str = "node_synthetic_subsystem_000_operations_total";
const GAUGE: &str = "node_synthetic_subsystem_001_operations_total";
const BUCKETS: &str = "http_request_duration_seconds_bucket";

/// The time range of a graph. Its ends are multiples of the step, as Grafana aligns them.
#[derive(Clone, Copy)]
pub(super) struct Span {
    end_s: i64,
    step_s: i64,
}

impl Span {
    /// The days up to a time.
    pub(super) fn new(days: i64, end_ms: i64) -> Self {
        let step_s = days * DAY_MS / 1000 / STEPS;
        Self { end_s: end_ms / 1000 / step_s * step_s, step_s }
    }

    /// The range just before Grafana moved on to this one, which is the worst moment for a cache.
    pub(super) fn a_step_earlier(self) -> Self {
        Self { end_s: self.end_s - self.step_s, ..self }
    }

    /// A range query. `$__rate_interval` becomes the step and a minute.
    fn graph(self, query: &str) -> String {
        let query = escaped(&query.replace("$__rate_interval", &format!("{}s", self.step_s + 60)));
        format!("/api/v1/query_range?query={query}&{}&step={}", self.bounds(), self.step_s)
    }

    fn bounds(self) -> String {
        format!("start={}&end={}", self.end_s - STEPS * self.step_s, self.end_s)
    }

    fn one_series(self) -> String {
        self.graph(&format!(r#"rate({COUNTER}{{instance="node-0-0",device="nvme0n1p1"}}[$__rate_interval])"#))
    }

    /// The rate of a counter over all targets.
    pub(super) fn total(self) -> String {
        self.graph(&format!("sum(rate({COUNTER}[$__rate_interval]))"))
    }

    fn quantile(self) -> String {
        self.graph(&format!("histogram_quantile(0.99, sum by (le) (rate({BUCKETS}[$__rate_interval])))"))
    }

    /// The requests that all systems get, with their names.
    pub(super) fn compared(self, set: DataSet) -> Vec<(&'static str, String)> {
        let many = match set {
            DataSet::Year => ("a sum of 20 rates", self.total()),
            _ => ("a quantile over 2,600 series", self.quantile()),
        };
        let label = format!("/api/v1/label/instance/values?{}", self.bounds());
        vec![("one series", self.one_series()), many, ("values of a label", label)]
    }

    /// The graphs that are also asked approximately, with their names.
    pub(super) fn approximated(self) -> [(&'static str, String); 3] {
        let gauge = self.graph(&format!("max by (device) (max_over_time({GAUGE}[$__rate_interval]))"));
        [("one series", self.one_series()), ("a sum of 20 rates", self.total()), ("a maximum of 20 series", gauge)]
    }

    /// The panels of a dashboard.
    pub(super) fn dashboard(self) -> Vec<String> {
        let requests = format!(r#"sum by (handler) (rate({BUCKETS}{{le="+Inf"}}[$__rate_interval]))"#);
        let memory = format!("max by (device) (max_over_time({GAUGE}[$__rate_interval]))");
        vec![self.one_series(), self.total(), self.quantile(), self.graph(&requests), self.graph(&memory)]
    }

    /// Heavy queries with their names: one that queriers share by day, and one that they share by key range.
    pub(super) fn heavy(self) -> [(&'static str, String); 2] {
        let increase = escaped(&format!("sum by (le) (increase({BUCKETS}[{}s]))", STEPS * self.step_s));
        let instant = format!("/api/v1/query?query={increase}&time={}", self.end_s);
        [("the quantile", self.quantile()), ("the increase of its series", instant)]
    }

    /// The number of samples of one counter in all targets, which shows that the systems have the same data.
    pub(super) async fn sample_count(self, client: &Client) -> anyhow::Result<f64> {
        let query = format!("sum(count_over_time({COUNTER}[{}s]))", STEPS * self.step_s);
        client.number_at(&query, self.end_s * 1000).await
    }
}
