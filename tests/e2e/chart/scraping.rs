//! The chart's jobs, and its exporters.

use serde_json::{Value, json};

use crate::accepted::check;
use crate::release::{Release, UPGRADE, items, parse, with};

fn jobs(release: &Release) -> Value {
    parse(&release.file("prometheus.yml"))["scrape_configs"].clone()
}

#[test]
fn a_job_may_have_the_name_of_one_of_the_chart() {
    let values = "prometheus: {prometheusSpec: {additionalScrapeConfigs: [{job_name: node-exporter, static_configs: [{targets: [nas]}]}]}}";
    let Some(release) = Release::new(values) else { return };
    check(&release);
    let jobs = jobs(&release);
    assert_eq!(with(&jobs, "job_name", "node-exporter")["static_configs"][0]["targets"][0], "nas");
    let own = with(&jobs, "job_name", "builtin/node-exporter");
    assert_eq!(own["relabel_configs"][0], json!({"target_label": "job", "replacement": "node-exporter"}));
}

#[test]
fn the_global_timeout_is_at_most_the_interval() {
    for (spec, arguments, expected, is_listed) in [
        ("scrapeTimeout: 1m", &[][..], "30s", true),
        ("scrapeTimeout: 20s, scrapeInterval: 15s", UPGRADE, "15s", true),
        ("scrapeTimeout: 90s, scrapeInterval: 2m", &[][..], "90s", false),
    ] {
        let values = format!("prometheus: {{prometheusSpec: {{{spec}}}}}");
        let Some(release) = Release::with(&values, arguments) else { return };
        assert_eq!(parse(&release.file("prometheus.yml"))["global"]["scrape_timeout"], expected);
        assert_eq!(parse(&release.file("prometheus-resource.yaml"))["spec"]["scrapeTimeout"], expected);
        assert_eq!(release.notes.contains("scrapeTimeout: it is longer than scrapeInterval"), is_listed, "{spec}");
    }
}

#[test]
fn terminated_pods_are_no_targets() {
    let Some(release) = Release::new("") else { return };
    let jobs = jobs(&release);
    let of_pods: Vec<_> = items(&jobs).filter(|job| job["kubernetes_sd_configs"][0]["role"] == "pod").collect();
    assert_eq!(of_pods.len(), 10);
    for job in of_pods {
        assert_eq!(with(&job["relabel_configs"], "regex", "(Failed|Succeeded)")["action"], "drop");
    }
}

#[test]
fn the_control_plane_is_scraped_where_the_values_say() {
    let values = "
kubeEtcd:
  endpoints: [192.0.2.1, '2001:db8::1']
  service: {port: 2379, targetPort: 2379}
  serviceMonitor: {scheme: https, certFile: /etc/prometheus/secrets/etcd/crt, keyFile: /etc/prometheus/secrets/etcd/key}
kubeScheduler: {service: {selector: {k8s-app: scheduler}}, serviceMonitor: {interval: 10s, scrapeTimeout: 1m}}
kubelet: {serviceMonitor: {probes: false, cAdvisorMetricRelabelings: [{action: labeldrop, regex: id}]}}";
    // An earlier release gets only the jobs that it has values for.
    let Some(release) = Release::with(values, UPGRADE) else { return };
    check(&release);
    let jobs = jobs(&release);
    let job = |name| with(&jobs, "job_name", name);
    assert_eq!(job("kube-etcd")["static_configs"][0]["targets"], json!(["192.0.2.1:2379", "[2001:db8::1]:2379"]));
    assert_eq!(job("kube-etcd")["tls_config"]["key_file"], "/etc/prometheus/secrets/etcd/key");
    assert_eq!(job("kube-scheduler")["kubernetes_sd_configs"][0]["selectors"][0]["label"], "k8s-app=scheduler");
    assert_eq!(job("kube-scheduler")["scrape_timeout"], "10s");
    assert_eq!(job("kubelet-cadvisor")["metric_relabel_configs"], json!([{"action": "labeldrop", "regex": "id"}]));
    assert!(items(&jobs).all(|job| job["job_name"] != "kubelet-probes" && job["job_name"] != "kube-proxy"));
}

#[test]
fn the_values_of_the_exporters_charts_are_applied() {
    let values = "
prometheus-node-exporter:
  namespaceOverride: privileged
  service: {port: 9101}
  extraArgs: [--collector.filesystem.ignored-mount-points=^/dev, --collector.textfile.directory=/text]
  extraHostVolumeMounts: [{name: text, hostPath: /var/text, mountPath: /text}]
  prometheus: {monitor: {relabelings: [{sourceLabels: [__meta_kubernetes_endpoint_node_name], targetLabel: instance}]}}
kube-state-metrics: {metricLabelsAllowlist: ['pods=[*]', 'nodes=[pool]'], collectors: [pods, roles]}";
    let Some(release) = Release::new(values) else { return };
    let flags = release.container("-node-exporter")["args"].to_string();
    assert!(
        flags.contains("listen-address=:9101") && flags.contains("=/text") && !flags.contains("mount-points-exclude")
    );
    assert_eq!(release.volume_at("-node-exporter", "/text")["hostPath"]["path"], "/var/text");
    assert_eq!(release.object("DaemonSet", "-node-exporter")["metadata"]["namespace"], "privileged");
    let jobs = jobs(&release);
    let job = with(&jobs, "job_name", "node-exporter");
    assert_eq!(job["kubernetes_sd_configs"][0]["namespaces"]["names"], json!(["privileged"]));
    assert_eq!(
        with(&job["relabel_configs"], "target_label", "instance")["source_labels"][0],
        "__meta_kubernetes_pod_node_name"
    );
    let flags = json!(["--metric-labels-allowlist=pods=[*],nodes=[pool]", "--resources=pods,roles"]);
    assert_eq!(release.container("-kube-state-metrics")["args"], flags);
    assert!(release.manifest.contains(r#"resources: ["roles"]"#));
}

#[test]
fn the_resource_has_no_field_that_is_false_for_not_set() {
    let values =
        "prometheus: {prometheusSpec: {sampleLimit: false, arbitraryFSAccessThroughSMs: false, targetLimit: 7}}";
    let Some(release) = Release::new(values) else { return };
    let spec = &parse(&release.file("prometheus-resource.yaml"))["spec"];
    assert_eq!(
        json!([spec["sampleLimit"], spec["arbitraryFSAccessThroughSMs"], spec["targetLimit"]]),
        json!([null, null, 7])
    );
}

#[test]
fn ended_containers_go_stale_and_kube_state_metrics_can_report_on_itself() {
    let Some(release) = Release::new("kube-state-metrics: {selfMonitor: {enabled: true}}") else { return };
    let jobs = jobs(&release);
    assert_eq!(with(&jobs, "job_name", "kubelet-cadvisor")["track_timestamps_staleness"], true);
    let relabelings = &with(&jobs, "job_name", "kube-state-metrics")["relabel_configs"];
    assert_eq!(with(relabelings, "action", "keep")["regex"], "http|telemetry");
}

#[test]
fn node_exporter_can_be_behind_a_proxy() {
    let values = "prometheus-node-exporter: {namespaceOverride: privileged, kubeRBACProxy: {enabled: true}}";
    let Some(release) = Release::new(values) else { return };
    let exporter = release.container("-node-exporter");
    assert_eq!(exporter["args"][0], "--web.listen-address=127.0.0.1:8100");
    assert!(exporter["ports"].is_null());
    let proxy = with(&release.pod("-node-exporter")["containers"], "name", "kube-rbac-proxy");
    assert_eq!(proxy["args"], json!(["--secure-listen-address=:9100", "--upstream=http://127.0.0.1:8100/"]));
    let account = json!({"kind": "ServiceAccount", "name": "r-ringwood-node-exporter", "namespace": "privileged"});
    assert!(release.objects.iter().any(|object| object["subjects"][0] == account));
    let jobs = jobs(&release);
    let job = with(&jobs, "job_name", "node-exporter");
    assert_eq!(job["scheme"], "https");
    assert!(job["authorization"]["credentials_file"].is_string());
}
