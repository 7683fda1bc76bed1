//! The benchmark queries.

use crate::harness::{Times, escaped};

/// A request of a dashboard.
pub(crate) struct Question {
    pub(crate) name: &'static str,
    /// The path and the parameters.
    pub(crate) path: String,
}

/// The steps of a range query, in seconds.
#[derive(Clone, Copy)]
struct Steps {
    start: i64,
    end: i64,
    step: i64,
}

/// The ten queries, over the newest hour of `recent` and all of `old`.
pub(crate) fn questions(recent: Times, old: Times) -> Vec<Question> {
    let end = recent.end_ms / 1000;
    let hour = Steps { start: end - 3600, end, step: 15 };
    let week = Steps { start: old.start_ms / 1000 + 3600, end: old.end_ms / 1000, step: 3600 };
    let question = |name, path| Question { name, path };
    let range = |name, Steps { start, end, step }, query: &str| {
        question(name, format!("/api/v1/query_range?query={}&start={start}&end={end}&step={step}", escaped(query)))
    };
    let instant = |name, query: &str| question(name, format!("/api/v1/query?query={}&time={end}", escaped(query)));
    let between = format!("start={}&end={end}", end - 3600);
    vec![
        range("cpu by instance", hour, r#"sum by (instance) (rate(node_cpu_seconds_total{mode!="idle"}[5m]))"#),
        range("topk of network rates", hour, "topk(10, rate(node_network_receive_bytes_total[5m]))"),
        range(
            "histogram_quantile",
            hour,
            "histogram_quantile(0.99, sum by (le, handler) (rate(http_request_duration_seconds_bucket[5m])))",
        ),
        range("memory ratio join", hour, "1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes"),
        instant("count by name regex", r#"count by (__name__) ({__name__=~"node_.+"})"#),
        range("high-cardinality sum by", hour, "sum by (namespace, pod) (rate(container_cpu_usage_seconds_total[5m]))"),
        instant("subquery max", "max_over_time(sum by (instance) (rate(node_cpu_seconds_total[5m]))[1h:1m])"),
        question("label values", format!("/api/v1/label/pod/values?{between}")),
        question("series", format!("/api/v1/series?match[]={}&{between}", escaped("node_network_receive_bytes_total"))),
        range("week at hours", week, "sum by (instance, code) (rate(week_requests_total[1h]))"),
    ]
}
