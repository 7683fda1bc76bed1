//! What a sender is told agrees with what is stored: for HA pairs, deltas, and batch jobs at a limit.

use std::fs;

use serde_json::json;

use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{post, query, request};
use crate::running::Running;

fn number(port: u16, expression: &str) -> Option<f64> {
    query(port, expression)["data"]["result"][0]["value"][1].as_str()?.parse().ok()
}

#[track_caller]
fn wait_for(port: u16, expression: &str, expected: f64) {
    wait_until(&format!("{expression} is {expected}"), TIMEOUT, || {
        number(port, expression).filter(|it| *it == expected)
    });
}

/// A time before the present, in seconds.
fn seconds_ago(port: u16, seconds: i64) -> i64 {
    wait_until("queries are answered", TIMEOUT, || number(port, "vector(time())")) as i64 - seconds
}

#[test]
fn a_backlog_fills_the_gap_of_the_other_replica_and_sharded_pairs_keep_their_series() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let (_process, port) = Running::single(folder.path(), &["--config.file=empty.yml", "--web.enable-influx-receiver"]);
    let begin = seconds_ago(port, 250);
    let send = |series: &str, replica: &str, ticks: std::ops::Range<i64>| {
        let line = |tick| format!("{series},cluster=eu,__replica__={replica} length=1 {}\n", begin + tick * 10);
        let lines: String = ticks.map(line).collect();
        assert_eq!(request(port, "POST", "/write?precision=s", &[], lines.as_bytes()), Some((204, String::new())));
    };
    let scraped = "queue,job=j,instance=i";
    send(scraped, "a", 0..4);
    send(scraped, "b", 0..4);
    send(scraped, "b", 20..22);
    send(scraped, "a", 4..22);
    wait_for(port, "count_over_time(queue_length[1h])", 22.0);

    for (shard, replica) in [(0, "a"), (0, "b"), (1, "a-1"), (1, "b-1")] {
        send(&format!("rule,namespace={shard}"), replica, 0..5);
    }
    wait_for(port, "sum(count_over_time(rule_length[1h]))", 10.0);
}

#[test]
fn a_sum_of_deltas_survives_its_process_and_counts_repeated_requests_once() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("empty.yml"), "scrape_configs: []\n").unwrap();
    let flags = ["--config.file=empty.yml", "--web.enable-otlp-receiver", "--enable-feature=otlp-deltatocumulative"];
    let mut begin = None;
    for ticks in [&[0, 1, 3][..], &[1, 3, 2, 4]] {
        let (_process, port) = Running::single(folder.path(), &flags);
        let begin = *begin.get_or_insert_with(|| seconds_ago(port, 100));
        for tick in ticks {
            let [start, time] = [0, 1].map(|end| format!("{}000000000", begin + (tick + end) * 10));
            let metric = |name: &str, kind: &str, mut point: serde_json::Value| {
                point["startTimeUnixNano"] = json!(start);
                point["timeUnixNano"] = json!(time);
                json!({"name": name, kind: {"aggregationTemporality": 1, "isMonotonic": true, "dataPoints": [point]}})
            };
            let metrics = [
                metric("orders", "sum", json!({"asInt": 10})),
                metric("size", "histogram", json!({"count": 3, "bucketCounts": [1, 2], "explicitBounds": [1]})),
                metric(
                    "wait",
                    "exponentialHistogram",
                    json!({"count": 2, "positive": {"offset": tick, "bucketCounts": [2]}}),
                ),
            ];
            let sent = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]});
            wait_until("deltas are stored", TIMEOUT, || {
                post(port, "/api/v1/otlp/v1/metrics", &sent).filter(|it| it.0 == 200)
            });
        }
        let count = f64::from(if ticks.contains(&4) { 5 } else { 3 });
        wait_for(port, "orders_total", 10.0 * count);
        wait_for(port, r#"size_bucket{le="1"}"#, count);
        wait_for(port, "histogram_count(wait)", 2.0 * count);
    }
}

#[test]
fn a_batch_job_is_told_that_a_limit_refuses_its_series_and_takes_no_room() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("config.yml"), "global: {scrape_interval: 1s}\n").unwrap();
    let limits = "defaults: {max_global_series_per_user: 20, max_label_value_length: 30}\n";
    fs::write(folder.path().join("tenants.yml"), limits).unwrap();
    let flags = ["--config.file=config.yml", "--tenants.file=tenants.yml", "--web.enable-pushgateway"];
    let (_process, port) = Running::single(folder.path(), &flags);
    let put =
        |job: &str, page: &str| request(port, "PUT", &format!("/metrics/job/{job}"), &[], page.as_bytes()).unwrap();
    let page = |count: u32| (0..count).map(|part| format!("size{{part=\"{part}\"}} 1\n")).collect::<String>();
    // A series that is admitted before the limits are loaded stays, so each attempt has a new one, of another tenant.
    let mut attempt = 0;
    wait_until("the limits apply", TIMEOUT, || {
        attempt += 1;
        let long = format!("long{{text=\"{attempt:031}\"}} 1\n");
        let (_, why) = request(port, "PUT", "/metrics/job/a", &[("X-Scope-OrgID", "other")], long.as_bytes())?;
        why.contains("max_label_value_length").then_some(())
    });

    assert_eq!(put("a", &page(5)), (200, String::new()));
    let (status, why) = put("a", &page(50));
    assert!(status == 400 && why.contains("max_global_series_per_user is 20"), "{status} {why}");
    wait_for(port, "push_failure_time_seconds > bool push_time_seconds", 1.0);
    assert_eq!(number(port, "count(size)"), Some(5.0));
    wait_until("the refused series have left room", TIMEOUT, || (put("b", &page(8)).0 == 200).then_some(()));
    wait_for(port, "count(size)", 13.0);
}
