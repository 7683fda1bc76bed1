//! The chart's jobs, and its exporters.

use std::collections::BTreeSet;
use std::path::Path;

use config::{Mode, RealFiles};
use model::{Labels, LabelsBuilder, NameScheme};
use relabel::Keep;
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
kubeProxy: {enabled: false}
kubelet: {serviceMonitor: {probes: false, cAdvisorMetricRelabelings: [{action: labeldrop, regex: id}]}}";
    let Some(release) = Release::new(values) else { return };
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

/// The address and the container of each target that a job makes of one pod, whose ports are a container, a name and a number.
fn targets(job: &Value, ip: &str, ports: &[(&str, &str, &str)]) -> BTreeSet<String> {
    let text = json!({"scrape_configs": [job]}).to_string();
    let config = config::parse(&text, Path::new("prometheus.yml"), Mode::Server, &RealFiles).unwrap();
    let rules = config::relabel::compile(&config.scrape_configs[0].relabel_configs, NameScheme::Utf8).unwrap();
    let target = |(container, name, number): &(&str, &str, &str)| {
        let address = format!("{ip}:{number}");
        let labels = [
            ("__address__", address.as_str()),
            ("__meta_kubernetes_pod_ip", ip),
            ("__meta_kubernetes_pod_container_name", container),
            ("__meta_kubernetes_pod_container_port_name", name),
            ("__meta_kubernetes_pod_container_port_number", number),
        ];
        let mut labels = LabelsBuilder::from(Labels::from_pairs(labels));
        let is_kept = relabel::apply(&rules, &mut labels) == Keep::Yes;
        let labels = labels.build();
        assert!(!is_kept || labels.iter().all(|(name, _)| !name.starts_with("__tmp")), "{labels}");
        is_kept.then(|| format!("{} {}", labels.value("__address__"), labels.value("container")))
    };
    ports.iter().filter_map(target).collect()
}

#[test]
fn each_pod_of_the_system_is_one_target_whatever_ports_it_declares() {
    let Some(release) = Release::new("kubeScheduler: {service: {targetPort: https}}") else { return };
    let jobs = jobs(&release);
    let dns = ("coredns", "udp-53", "53");
    for (job, ports, expected) in [
        ("coredns", &[dns, ("coredns", "metrics", "9153")][..], "9153 coredns"),
        ("coredns", &[dns, ("coredns", "tcp-9153", "9153"), ("proxy", "admin", "15000")], "9153 coredns"),
        ("coredns", &[dns], "9153 coredns"),
        ("coredns", &[("dns", "udp-53", "53"), ("dns", "", "9153")], "9153 dns"),
        ("coredns", &[("dnsmasq", "dns", "53"), ("sidecar", "metrics", "10054")], "10054 sidecar"),
        ("kube-proxy", &[("kube-proxy", "", ""), ("sidecar", "http", "80")], "10249 kube-proxy"),
        ("kube-etcd", &[("etcd", "", "")], "2381 etcd"),
        ("kube-scheduler", &[("main", "https", "8443"), ("main", "health", "8081")], "8443 main"),
    ] {
        let found = targets(with(&jobs, "job_name", job), "192.0.2.1", ports);
        assert_eq!(found, BTreeSet::from([format!("192.0.2.1:{expected}")]), "{job} {ports:?}");
    }
    let found = targets(with(&jobs, "job_name", "coredns"), "2001:db8::1", &[dns]);
    assert_eq!(found, BTreeSet::from(["[2001:db8::1]:9153 coredns".to_owned()]));
}

#[test]
fn the_default_scrape_class_applies_to_all_jobs() {
    let values = "
kubeApiServer: {serviceMonitor: {relabelings: [{targetLabel: site, replacement: own}]}}
prometheus:
  prometheusSpec:
    scrapeClasses:
      - {name: other, relabelings: [{targetLabel: other, replacement: a}]}
      - name: all
        default: true
        relabelings: [{sourceLabels: [__meta_kubernetes_namespace], targetLabel: site}]
        metricRelabelings: [{action: labeldrop, regex: uid}]
        attachMetadata: {node: true}
        fallbackScrapeProtocol: PrometheusText0.0.4
        authorization: {credentials: {name: scrapes, key: token}}
        tlsConfig: {ca: {configMap: {name: roots, key: ca}}, certFile: /mesh/crt, keyFile: /mesh/key, serverName: mesh}";
    let Some(release) = Release::new(values) else { return };
    check(&release);
    let jobs = jobs(&release);
    for job in items(&jobs) {
        let discovery = &job["kubernetes_sd_configs"][0];
        let is_node = discovery["role"] == "node";
        let source = if is_node { "namespace" } else { "__meta_kubernetes_namespace" };
        assert_eq!(with(&job["relabel_configs"], "target_label", "site")["source_labels"], json!([source]), "{job}");
        assert!(items(&job["relabel_configs"]).all(|rule| rule["target_label"] != "other"), "{job}");
        assert_eq!(job["metric_relabel_configs"][0]["regex"], "uid", "{job}");
        assert_eq!(discovery["attach_metadata"]["node"] == true, !is_node, "{job}");
        assert_eq!(job["fallback_scrape_protocol"], "PrometheusText0.0.4");
        assert_eq!(job["tls_config"]["cert_file"], "/mesh/crt");
    }
    let plain = with(&jobs, "job_name", "coredns");
    assert_eq!(plain["tls_config"]["server_name"], "mesh");
    assert_eq!(plain["authorization"]["credentials_file"], "/etc/prometheus/secrets/scrapes/token");
    assert_eq!(release.volume_at("-scraper", "/etc/prometheus/secrets/scrapes")["secret"]["secretName"], "scrapes");
    assert_eq!(release.volume_at("-scraper", "/etc/prometheus/configmaps/roots")["configMap"]["name"], "roots");

    // The settings of a job take precedence.
    let own = with(&jobs, "job_name", "apiserver");
    assert_eq!(items(&own["relabel_configs"]).last().unwrap()["replacement"], "own");
    assert_eq!(own["metric_relabel_configs"][1]["action"], "drop");
    assert_eq!(own["tls_config"]["server_name"], "kubernetes");
    for path in [&own["tls_config"]["ca_file"], &own["authorization"]["credentials_file"]] {
        assert!(path.as_str().unwrap().starts_with("/var/run/secrets/"), "{path}");
    }
}
