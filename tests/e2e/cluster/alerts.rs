//! The alerts about Ringwood, over the metrics of real processes. A test that causes an incident waits for its alerts with a
//! [`Monitor`]. The durations and texts of alerts are tested in `deploy/monitoring/rules_test.yml`.

mod explosion;
mod incidents;
mod monitor;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use fake_kubernetes::FakeKubernetes;
use serde_json::json;

pub(crate) use self::monitor::Monitor;
use self::monitor::{alerts, needed_series};
use crate::cluster::{TIMEOUT, wait_until};
use crate::compaction::files_with;
use crate::http::{get, post_with, query};
use crate::pages::Pages;
use crate::receiver::Receiver;
use crate::rule_objects::kubeconfig;
use crate::running::Running;

/// The alerts whose incident takes too long for a test. Only their selectors and their silence are checked.
const NOT_CAUSED: [&str; 3] = [
    // Its threshold is 2,000 entries, which a shard takes a minute to commit.
    "RingwoodFollowerLagging",
    // A request to a failing bucket is repeated for two minutes before it counts.
    "RingwoodDeletionFailing",
    // Its threshold is an outage of two minutes.
    "default RingwoodRemoteWriteBehind",
];

/// Whether a query selects a metric that has no series while all is well.
fn needs_incident(query: &str) -> bool {
    let metrics = [
        "prometheus_sd_refresh_failures_total{",
        "ringwood_api_queries_over_cost_limit_total{",
        "ringwood_api_queries_too_large_total{",
        "ringwood_api_rejected_samples_total{",
        "ringwood_api_requests_total{",
        "ringwood_ingester_culprit_refused_series{",
        "ringwood_ingester_refused_series{",
        "ringwood_receiver_interleaved_samples_total{",
        "ringwood_receiver_unmatched_samples_total{",
        "ringwood_ring_needed_bytes_per_second{",
        "ringwood_ring_renewal_overdue{",
        "ringwood_tenant_delayed_samples{",
        "ringwood_tenant_rate_limited_pushes_total{",
        "ringwood_tenant_refused_series_total{",
        "ringwood_work_missing{",
    ];
    metrics.iter().any(|metric| query.starts_with(metric))
}

/// The flags of a process in `folder` that scrapes the ServiceMonitors of the namespace `shop`.
pub(crate) fn follow_monitors(folder: &Path, server: &FakeKubernetes) -> [&'static str; 2] {
    fs::write(folder.join("kubeconfig"), kubeconfig(server)).unwrap();
    server.put("/api/v1/namespaces", json!({"metadata": {"name": "shop"}}));
    let resource = json!({"metadata": {"namespace": "shop", "name": "main"}, "spec": {"serviceMonitorSelector": {}}});
    fs::write(folder.join("resource.yml"), resource.to_string()).unwrap();
    ["--kubernetes.kubeconfig=kubeconfig", "--kubernetes.prometheus-file=resource.yml"]
}

#[test]
fn some_test_causes_the_incident_of_each_alert() {
    let sources = files_with("rs", &testkit::workspace_root().join("tests/e2e/cluster"));
    let sources: String = sources.iter().map(|file| fs::read_to_string(file).unwrap()).collect();
    let calls = sources.split(concat!(".wait_for_alerts", "(&[")).skip(1);
    let lists = calls.map(|call| call.split_once(']').unwrap().0);
    let mut awaited: BTreeSet<&str> = lists.flat_map(|list| list.split('"').skip(1).step_by(2)).collect();
    awaited.extend(NOT_CAUSED);
    let missing: Vec<String> = alerts().into_keys().filter(|name| !awaited.contains(name.as_str())).collect();
    assert!(missing.is_empty(), "no test calls Monitor::wait_for_alerts for {missing:?}");
}

#[test]
fn a_healthy_process_has_the_series_of_all_alerts_and_none_is_active() {
    let folder = tempfile::tempdir().unwrap();
    let write =
        |name: &str, content: serde_json::Value| fs::write(folder.path().join(name), content.to_string()).unwrap();
    let pages = Pages::start(1, 3);
    let alertmanager = Receiver::start();
    let remote_folder = tempfile::tempdir().unwrap();
    fs::write(remote_folder.path().join("prometheus.yml"), "").unwrap();
    let remote_flags = ["--config.file=prometheus.yml", "--web.enable-remote-write-receiver", "--shards=1"];
    let (_remote, remote_port) = Running::single(remote_folder.path(), &remote_flags);
    let targets = |port: u16| json!([{"targets": [format!("127.0.0.1:{port}")]}]);
    let url = format!("http://127.0.0.1:{remote_port}/api/v1/write");
    write(
        "prometheus.yml",
        json!({
            "global": {"scrape_interval": "2s", "evaluation_interval": "5s"},
            "scrape_configs": [{"job_name": "app", "static_configs": targets(pages.port)}],
            "rule_files": ["rules.yml"],
            "alerting": {"alertmanagers": [{"static_configs": targets(alertmanager.port)}]},
            "remote_write": [{"url": url, "queue_config": {"batch_send_deadline": "1s"}}],
        }),
    );
    write("rules.yml", json!({"groups": []}));
    write("tenants.yml", json!({"defaults": {"max_global_series_per_metric": 4, "max_global_series_per_user": 1000}}));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let kubernetes = runtime.block_on(FakeKubernetes::start()).unwrap();
    let [kubeconfig, monitors] = follow_monitors(folder.path(), &kubernetes);
    let flags = [
        kubeconfig,
        monitors,
        "--config.file=prometheus.yml",
        "--tenants.file=tenants.yml",
        "--scrape.ring=home",
        "--web.enable-influx-receiver",
        "--web.enable-lifecycle",
    ];
    let (_process, port) = Running::single(folder.path(), &flags);
    let monitor = Monitor::of_ports(&[port]);
    assert_eq!(post_with(port, "/write", &[], b"pushed value=1").unwrap().0, 204);
    // An evaluation fails if the first scrapes take seconds to arrive, as on a busy machine.
    wait_until("scrapes arrive", TIMEOUT, || {
        query(port, "count_over_time(up[10s]) > 2")["data"]["result"].get(0).cloned()
    });
    // It also fails if its series are the first new ones since the limits have applied. A push waits until the shards have divided them.
    let mut pushes = 0;
    wait_until("the series limits are divided", TIMEOUT, || {
        pushes += 1;
        assert_eq!(post_with(port, "/write", &[], format!("pushed_{pushes} value=1").as_bytes()).unwrap().0, 204);
        get(port, "/metrics")?.1.contains("\nringwood_tenant_limit_rounds_total{").then_some(())
    });
    write("rules.yml", json!({"groups": [{"name": "all", "rules": [{"alert": "Always", "expr": "vector(1)"}]}]}));
    assert_eq!(post_with(port, "/-/reload", &[], b"").unwrap().0, 200);

    let needed: BTreeSet<String> = alerts().values().flat_map(|expression| needed_series(expression)).collect();
    needed.iter().filter(|query| !needs_incident(query)).for_each(|query| monitor.wait_for_series(query));
    monitor.wait_for_silence();
}
