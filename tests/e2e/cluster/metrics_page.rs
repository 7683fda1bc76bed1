//! The page `docs/reference/metrics.md`, generated from what a process of each role registers. `UPDATE_EXPECT=1` rewrites it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use fake_kubernetes::FakeKubernetes;
use processes::free_ports;
use serde_json::Value;

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::get;
use crate::rule_objects::kubeconfig;
use crate::running::Running;

const INTRODUCTION: &str = "\
<!-- Generated from the registered metrics by: UPDATE_EXPECT=1 cargo test --workspace --test cluster metrics_page:: -->

# Metrics

Each process exposes the metrics of its roles at `/metrics`, and on Linux also the usual `process_*` metrics.
A metric with labels appears with its first series.
Those of the Pushgateway need `--web.enable-pushgateway`, those of the cache on disk `--query.disk-cache-bytes`, and those of monitors [a flag that selects them](../operate/kubernetes.md#monitors).
A process that [receives samples](../operate/receiving.md) because of a flag has the metrics of a receiver, too.
A querier that [serves autoscalers](../operate/autoscaling.md) also has `ringwood_metrics_api_requests_total`.
`deploy/monitoring` has alerts and dashboards for these metrics.
Those named `prometheus_*` are [for the dashboards of Prometheus](../operate/prometheus-metrics.md).
";

/// Turns on every part that has metrics of its own.
fn optional_parts(role: &str) -> &'static [&'static str] {
    match role {
        "ingester" => &["--cluster.bootstrap-expect=1", "--shards=1"],
        "querier" | "ruler" => &["--query.disk-cache-bytes=1MiB"],
        "receiver" => &["--web.enable-pushgateway"],
        "scraper" => &["--kubernetes.kubeconfig=../kubeconfig", "--kubernetes.prometheus=monitoring/k8s"],
        _ => &[],
    }
}

#[derive(Debug, PartialEq)]
struct Metric {
    kind: String,
    labels: Vec<String>,
    help: String,
}

#[test]
fn the_page_of_metrics_matches_the_registries() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let kubernetes = runtime.block_on(FakeKubernetes::start()).unwrap();
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("kubeconfig"), kubeconfig(&kubernetes)).unwrap();
    fs::write(folder.path().join("prometheus.yml"), "global: {scrape_interval: 1s}").unwrap();
    let roles = roles();
    let peer = free_ports(1)[0];
    let processes: Vec<_> = roles.iter().map(|role| start(folder.path(), role, peer)).collect();

    let mut metrics: BTreeMap<String, (Metric, Vec<&str>)> = BTreeMap::new();
    for (role, (_, port)) in roles.iter().zip(&processes) {
        let log = || fs::read_to_string(folder.path().join(role).join("log")).unwrap();
        wait_until(&format!("the {role} serves"), TIMEOUT, || log().contains(r#""message":"serving""#).then_some(()));
        let exposed = wait_until("it answers /metrics", TIMEOUT, || get(*port, "/metrics")).1;
        let registered = registered(&log());
        check_labels(&registered, &exposed);
        for (name, metric) in registered {
            if let Some((known, _)) = metrics.get(&name) {
                assert_eq!(*known, metric, "{name} is another metric in the {role}");
            }
            metrics.entry(name).or_insert((metric, Vec::new())).1.push(role);
        }
    }
    testkit::check_generated("docs/reference/metrics.md", &page(&metrics, roles.len()));
}

/// The values of `--role` except for `all`, from the error for an invalid one.
fn roles() -> Vec<String> {
    let error = String::from_utf8(Command::new(binary()).arg("--role=?").output().unwrap().stderr).unwrap();
    let (_, list) = error.split_once("[possible values: ").unwrap_or_else(|| panic!("{error}"));
    list.split_once(']').unwrap().0.split(", ").filter(|role| *role != "all").map(str::to_owned).collect()
}

/// Starts a process in the subfolder with the name of its role. Returns it with its HTTP port.
fn start(folder: &Path, role: &str, peer: u16) -> (Running, u16) {
    let ports = free_ports(2);
    let flags = [
        format!("--role={role}"),
        format!("--cluster.peers=127.0.0.1:{peer}"),
        format!("--web.listen-address=127.0.0.1:{}", ports[0]),
        format!("--grpc.listen-address=127.0.0.1:{}", if role == "ingester" { peer } else { ports[1] }),
        "--bucket.url=memory://".to_owned(),
    ];
    let common = ["--config.file=../prometheus.yml", "--log.format=json", "--log.level=info,telemetry=trace"];
    let further = common.iter().chain(optional_parts(role)).map(|flag| (*flag).to_owned());
    fs::create_dir(folder.join(role)).unwrap();
    (Running::ringwood(&folder.join(role), &flags.into_iter().chain(further).collect::<Vec<_>>()), ports[0])
}

/// The metrics in a log, by the names that queries use.
fn registered(log: &str) -> BTreeMap<String, Metric> {
    let mut metrics = BTreeMap::new();
    for line in log.lines().filter(|line| line.contains(r#""message":"registered a metric""#)) {
        let event: Value = serde_json::from_str(line).unwrap();
        let [name, kind, labels, help] =
            ["name", "kind", "labels", "help"].map(|field| event["fields"][field].as_str().unwrap().to_owned());
        let name = format!("{name}{}", if kind == "counter" { "_total" } else { "" });
        let labels = labels.split_terminator(',').map(str::to_owned).collect();
        assert!(metrics.insert(name.clone(), Metric { kind, labels, help }).is_none(), "{name} is registered twice");
    }
    metrics
}

/// Checks that the exposed series are those of the registered metrics, with the labels that these have declared.
fn check_labels(registered: &BTreeMap<String, Metric>, exposed: &str) {
    let mut without_series: BTreeSet<&String> = registered.keys().collect();
    for line in exposed.lines().filter(|line| line.starts_with("ringwood_") || line.starts_with("prometheus_")) {
        let (name, rest) = line.split_at(line.find(['{', ' ']).unwrap());
        let of_histogram = || ["_bucket", "_sum", "_count"].iter().find_map(|suffix| name.strip_suffix(suffix));
        let found = registered.get_key_value(name).or_else(|| registered.get_key_value(of_histogram()?));
        let (name, metric) = found.unwrap_or_else(|| panic!("{name} is exposed, but was not registered"));
        let labels = rest.split('"').step_by(2).filter_map(|text| text.strip_suffix('=')).map(|label| &label[1..]);
        let labels: Vec<&str> = labels.filter(|label| !["le", "quantile"].contains(label)).collect();
        assert_eq!(labels, metric.labels, "{line} has other labels than it was registered with");
        without_series.remove(name);
    }
    for name in without_series {
        assert!(!registered[name].labels.is_empty(), "{name} has no series: name its labels with `register_family`");
    }
}

fn page(metrics: &BTreeMap<String, (Metric, Vec<&str>)>, role_count: usize) -> String {
    let mut page = INTRODUCTION.to_owned();
    let mut section = "";
    let (own, of_prometheus): (Vec<_>, Vec<_>) = metrics.iter().partition(|(name, _)| name.starts_with("ringwood_"));
    for (name, (Metric { kind, labels, help }, roles)) in own.into_iter().chain(of_prometheus) {
        let subject = match name.strip_prefix("ringwood_") {
            Some(rest) => &name[..name.len() - rest.len() + rest.find('_').unwrap()],
            None => "prometheus",
        };
        if std::mem::replace(&mut section, subject) != subject {
            page += &format!("\n## `{subject}_*`\n\n");
            page += "| metric | type | labels | roles | meaning |\n| --- | --- | --- | --- | --- |\n";
        }
        let labels = labels.iter().map(|label| format!("`{label}`")).collect::<Vec<_>>().join(", ");
        let roles = if roles.len() == role_count { "all".to_owned() } else { roles.join(", ") };
        page += &format!("| `{name}` | {kind} | {labels} | {roles} | {}. |\n", help.trim_end_matches('.'));
    }
    page
}
