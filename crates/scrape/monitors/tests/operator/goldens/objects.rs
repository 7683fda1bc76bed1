//! Probes, ScrapeConfigs, and Prometheus resources by themselves.

use serde_json::{Value, json};

use super::{Case, case, merge, object, pod, secret};

pub(super) fn cases() -> Vec<Case> {
    let mut cases = Vec::new();
    add_probes(&mut cases);
    add_jobs(&mut cases);
    add_kubernetes(&mut cases);
    add_resources(&mut cases);
    cases
}

/// The settings of a prober.
pub(super) fn prober() -> Value {
    json!({"url": "blackbox.exporter.io", "scheme": "HTTP", "path": "/probe"})
}

/// Static targets with labels, one of which is the namespace.
pub(super) fn labelled() -> Value {
    let targets =
        json!({"static": ["prometheus.io", "promcon.io"], "labels": {"namespace": "custom", "static": "label"}});
    json!({
        "prober": prober(), "module": "http_2xx", "targets": {"staticConfig": targets},
        "metricRelabelings": [{"regex": "noisy_labels.*", "action": "labeldrop"}],
    })
}

fn proxy() -> Value {
    let header = json!({"header": [{"name": "proxy", "key": "header"}]});
    json!({
        "proxyUrl": "http://no-proxy.com", "noProxy": "0.0.0.0", "proxyFromEnvironment": false,
        "proxyConnectHeader": header,
    })
}

fn proxy_secret() -> Value {
    secret("proxy", json!({"header": "value"}))
}

fn add_probes(cases: &mut Vec<Case>) {
    let added = json!([{"targetLabel": "foo", "replacement": "bar", "action": "replace"}]);
    let ingress = json!({
        "selector": {"matchLabels": {"prometheus.io/probe": "true"}}, "namespaceSelector": {"any": true},
        "relabelingConfigs": added,
    });
    let ingress = json!({"prober": prober(), "module": "http_2xx", "targets": {"ingress": ingress}});
    let fixed = json!({"staticConfig": {"static": ["prometheus.io", "promcon.io"]}});
    let named = json!({"prober": prober(), "jobName": "blackbox", "targets": fixed});
    let with_module = merge(named.clone(), json!({"module": "http_2xx"}));
    let enforced = json!({"enforcedNamespaceLabel": "namespace"});
    let http1 = merge(labelled(), json!({"enableHttp2": false}));
    for (golden, spec, name, probe) in [
        ("ProbeIngressSDConfigGeneration", json!({}), "testprobe1", ingress.clone()),
        ("ProbeIngressSDConfigGenerationWithShards", json!({"shards": 2}), "testprobe1", ingress),
        ("ProbeStaticTargetsConfigGenerationWithoutModule", json!({}), "testprobe1", named),
        ("ProbeStaticTargetsConfigGenerationWithJobName", json!({}), "testprobe1", with_module),
        ("ProbeStaticTargetsConfigGenerationWithLabelEnforce", enforced.clone(), "testprobe1", labelled()),
        ("ProbeWithHttp2Disabled", enforced, "defaultProbe", http1),
    ] {
        cases.push(case(golden, spec, [object("Probe", name, probe)]));
    }
    let param = json!({"name": "foo", "values": ["bar"]});
    let module = json!({"name": "module", "values": ["tcp_connect"]});
    let removed = json!({"targetLabel": "foobar", "replacement": "", "action": "replace"});
    let fixed = json!({
        "static": ["prometheus.io", "promcon.io"], "labels": {"static": "label"}, "relabelingConfigs": [added[0], removed],
    });
    for (golden, probe) in [
        ("empty_probe", json!({})),
        ("module_config", json!({"module": "http_2xx"})),
        ("module_config_with_params", json!({"module": "http_2xx", "params": [param]})),
        ("module_config_with_params_skip_module", json!({"module": "http_2xx", "params": [param, module]})),
        ("prober_spec", json!({"prober": merge(prober(), proxy())})),
        ("targets_static_config", json!({"targets": {"staticConfig": fixed}})),
    ] {
        let objects = [object("Probe", "probe1", probe), proxy_secret()];
        cases.push(case(format!("ProbeSpecConfig_{golden}"), json!({}), objects));
    }
}

/// Adds ScrapeConfigs; the names of their files begin with the same words.
fn add_all(cases: &mut Vec<Case>, all: impl IntoIterator<Item = (&'static str, Value, Value)>) {
    for (golden, spec, job) in all {
        let secrets = [
            proxy_secret(),
            secret("secret", json!({"user": "kube-admin", "password": "password"})),
            secret("oauth2", json!({"id": "client-id", "secret": "client-secret"})),
        ];
        let objects = [vec![object("ScrapeConfig", "testscrapeconfig1", job)], secrets.to_vec()].concat();
        cases.push(case(format!("ScrapeConfigSpecConfig_{golden}"), spec, objects));
    }
}

fn add_jobs(cases: &mut Vec<Case>) {
    let fixed = |value: &str| json!({"staticConfigs": [{"targets": ["localhost:9100"], "labels": {"label1": value}}]});
    let hashed = json!([
        {"sourceLabels": ["__address__"], "targetLabel": "__tmp_hash", "modulus": 999, "action": "hashmod"},
        {"sourceLabels": ["__tmp_hash", "__tmp_disable_sharding"], "regex": "$(SHARD);|.+;.+", "action": "keep"},
    ]);
    let address = json!([{
        "sourceLabels": ["__address__"], "regex": "(.+)(?::d+)", "replacement": "$1:9537", "targetLabel": "__address__",
        "action": "Replace",
    }]);
    let noisy = json!([{"regex": "noisy_labels.*", "action": "labeldrop"}]);
    let protocols = ["PrometheusProto", "OpenMetricsText1.0.0", "OpenMetricsText0.0.1", "PrometheusText0.0.4"];
    let dns =
        |kind: &str| json!({"dnsSDConfigs": [{"names": ["node.demo.do.prometheus.io"], "type": kind, "port": 9100}]});
    let url = json!({"url": "http://localhost:9100/sd.json"});
    let http = merge(merge(url.clone(), proxy()), json!({"refreshInterval": "5m"}));
    let with_oauth2 = merge(url, json!({"oauth2": oauth2()}));
    let version = |version: &str| json!({"version": version});
    let named = json!({"jobName": "explicit-test-scrape-config5", "relabelings": address});
    add_all(
        cases,
        [
            ("Empty", json!({}), json!({})),
            ("Static", json!({}), fixed("value1")),
            ("Sharded", json!({"shards": 2}), fixed("value1")),
            ("Already_Sharded", json!({"shards": 2}), merge(fixed("value1_sharded"), json!({"relabelings": hashed}))),
            ("FileSD", json!({}), json!({"fileSDConfigs": [{"files": ["/tmp/myfile.json"], "refreshInterval": "5m"}]})),
            ("HTTPSD", json!({}), json!({"httpSDConfigs": [http]})),
            ("HTTPSD_with_OAuth", json!({}), json!({"httpSDConfigs": [with_oauth2]})),
            ("DNSSD_ARecord", json!({}), dns("A")),
            ("DNSSD_MXRecord", version("2.39.0"), dns("MX")),
            ("DNSSD_NSRecord", version("2.49.0"), dns("NS")),
            ("DNSSD_NSRecord_OldVersion", version("2.28.0"), dns("NS")),
            ("MetricPath", json!({}), json!({"metricsPath": "/metrics"})),
            ("Scheme", json!({}), json!({"scheme": "HTTPS"})),
            ("ScrapeInterval", json!({}), json!({"scrapeInterval": "15s"})),
            ("ScrapeTimeout", json!({}), json!({"scrapeTimeout": "10s"})),
            ("ScrapeProtocols", json!({}), json!({"scrapeProtocols": protocols})),
            ("ScrapeFallbackProtocol_OldVersion", version("2.55.0"), json!({"fallbackScrapeProtocol": protocols[1]})),
            ("NonEmptyRelabelConfig", json!({}), json!({"relabelings": address})),
            ("NonEmptyMetricRelabelConfig", json!({}), json!({"metricRelabelings": noisy})),
            ("WithJobName", json!({}), json!({"jobName": "explicit-test-scrape-config3"})),
            ("WithJobNameAndRelabelConfig", json!({}), named),
        ],
    );
}

fn oauth2() -> Value {
    json!({
        "clientId": {"secret": {"name": "oauth2", "key": "id"}}, "clientSecret": {"name": "oauth2", "key": "secret"},
        "tokenUrl": "http://test.url", "scopes": ["scope 1", "scope 2"],
        "endpointParams": {"param1": "value1", "param2": "value2"},
    })
}

fn add_kubernetes(cases: &mut Vec<Case>) {
    let nodes = |more: Value| {
        let server = json!({"apiServer": "https://kubernetes.default.svc", "role": "Node"});
        json!({"kubernetesSDConfigs": [merge(server, more)]})
    };
    let found = |discovery: Value| json!({"kubernetesSDConfigs": [discovery]});
    let key = |name: &str, key: &str| json!({"name": name, "key": key});
    let basic = json!({"username": key("secret", "user"), "password": key("secret", "password")});
    let tls = json!({
        "ca": {"secret": key("tls", "ca")}, "cert": {"secret": key("tls", "cert")}, "keySecret": key("tls", "private-key"),
    });
    let selectors = json!([{"role": "Node", "label": "component=executor"}]);
    let names = json!(["ns1", "ns2"]);
    let own = json!({"names": names, "ownNamespace": true});
    let unattached = json!({"role": "Service", "attachMetadata": {"node": true}});
    let connection = merge(proxy(), json!({"followRedirects": true, "enableHTTP2": true}));
    add_all(
        cases,
        [
            ("K8SSD", json!({}), nodes(connection)),
            ("K8SSD_with_BasicAuth", json!({}), nodes(json!({"basicAuth": basic}))),
            ("K8SSD_with_OAuth", json!({}), nodes(json!({"oauth2": oauth2()}))),
            ("K8SSD_with_TLSConfig", json!({}), nodes(json!({"tlsConfig": tls}))),
            ("K8SSD_with_NamespaceDiscovery", json!({}), found(json!({"role": "Pod", "namespaces": {"names": names}}))),
            (
                "K8SSD_with_NamespaceDiscovery_and_OwnNamespace",
                json!({}),
                found(json!({"role": "Pod", "namespaces": own})),
            ),
            (
                "K8SSD_with_Selectors",
                json!({"version": "2.18.0"}),
                found(json!({"role": "Node", "selectors": selectors})),
            ),
            ("K8SSD_with_Unsupported_Role_AttachMetadata", json!({}), found(unattached)),
        ],
    );
}

fn add_resources(cases: &mut Vec<Case>) {
    let additional = "
        - {job_name: prometheus, scrape_interval: 15s, static_configs: [{targets: ['localhost:9090']}]}
        - job_name: gce_app_bar
          scrape_interval: 5s
          gce_sd_configs: [{project: foo, zone: us-central1}]
          relabel_configs: [&app {action: keep, source_labels: [__meta_gce_label_app], regex: my_app}]
        - job_name: gce_app_bar_custom_shard_relabeling
          scrape_interval: 5s
          gce_sd_configs: [{project: foo_custom_shard_relabeling, zone: us-central1}]
          relabel_configs:
          - *app
          - {source_labels: [__address__], target_label: __tmp_hash, modulus: 999, action: hashmod}
          - {source_labels: [__tmp_hash, __tmp_disable_sharding], regex: $(SHARD);|.+;.+, action: keep}
    ";
    for (golden, shards) in [("sharded", 3), ("unsharded", 1)] {
        let spec = json!({"shards": shards, "additionalScrapeConfigs": {"name": "additional", "key": "jobs"}});
        let golden = format!("AdditionalScrapeConfigs_{golden}_prometheus");
        cases.push(case(golden, spec, [secret("additional", json!({"jobs": additional}))]));
    }
    for golden in ["Empty", "EndpointSlice", "OtherNamespace"] {
        cases.push(case(format!("AlertmanagerConfig{golden}"), json!({}), []));
    }
    let monitor = pod("defaultPodMonitor", json!({"selector": {"matchLabels": {"group": "group1"}}}), json!({}));
    let agent = case("PromAgentDaemonSetPodMonitorConfig", json!({"mode": "DaemonSet"}), [monitor]);
    cases.push(agent.prometheus("PrometheusAgent", "default", "test"));

    let zones = |name: Value| {
        let topology = merge(json!({"values": ["zone-a", "zone-b"]}), name);
        json!({"shardingStrategy": {"mode": "Topology", "topology": topology}})
    };
    let own = json!({"externalLabels": {"key1": "value1", "key2": "value2"}});
    let reserved = json!({"prometheus": "x", "prometheus_replica": "1", "some-other-key": "some-value"});
    for (golden, spec) in [
        ("external_label_specified", own),
        ("external_label_specified_along_with_reserved_labels", json!({"externalLabels": reserved})),
        ("topology_zone_external_label_address_mode", json!({"shardingStrategy": {"mode": "Address"}})),
        ("topology_zone_external_label_default_name", zones(json!({}))),
        ("topology_zone_external_label_custom_name", zones(json!({"externalLabelName": "topology_zone"}))),
        ("topology_zone_external_label_disabled", zones(json!({"externalLabelName": ""}))),
    ] {
        cases.push(case(golden, spec, []).with(["topology sharding"]).prometheus("Prometheus", "test", "example"));
    }
}
