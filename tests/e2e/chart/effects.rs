//! A value is applied, refused, or listed as without effect.

use serde_json::Value;

use crate::release::{Release, chart, items, parse};

/// The part of the notes below a heading.
fn section<'a>(release: &'a Release, heading: &str) -> &'a str {
    let (_, rest) = release.notes.split_once(heading).unwrap_or_else(|| panic!("no {heading:?} in {}", release.notes));
    rest.split("\n\n").nth(1).unwrap()
}

fn paths(section: &str) -> Vec<&str> {
    section.lines().map(|line| line.trim().split(':').next().unwrap()).collect()
}

#[test]
fn values_without_effect_are_listed_at_any_depth() {
    let values = "
additionalPrometheusRulesMap: {mine: {groups: [], additionalLabels: {team: a}}}
defaultRules: {disabled: {PrometheusBadConfig: true, KubeJobFailed: true}}
grafana: {persistence: {enabled: true, inMemory: {enabled: true}}}
ingester: {resources: {limits: {memory: 2Gi}}, persistentVolume: {annotations: {backup: daily}}}
kube-state-metrics: {collectors: [pods, verticalpodautoscalers]}
kubeEtcd: {enabled: false, endpoints: [192.0.2.1]}
thanosRuler: {enabled: false, thanosRulerSpec: {replicas: 3}}
prometheus:
  service: {loadBalancerIP: 192.0.2.7}
  prometheusSpec:
    replicas: 1
    walCompression: false
    query: {timeout: 1m}
    resources: {limits: {memory: 1Gi}}
    storageSpec: {volumeClaimTemplate: {metadata: {name: db}, spec: {storageClassName: fast}}}";
    let Some(release) = Release::new(values) else { return };
    let expected = [
        "additionalPrometheusRulesMap.mine.additionalLabels.team",
        "defaultRules.disabled.PrometheusBadConfig",
        "grafana.persistence.inMemory.enabled",
        "ingester.persistentVolume.annotations.backup",
        "kube-state-metrics.collectors[verticalpodautoscalers]",
        "kubeEtcd.endpoints",
        "prometheus.prometheusSpec.resources.limits.memory",
        "prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.metadata.name",
        "prometheus.prometheusSpec.walCompression",
        "prometheus.service.loadBalancerIP",
    ];
    assert_eq!(paths(section(&release, "These values have no effect here:")), expected);
    assert_eq!(
        section(&release, "These have no effect either").trim(),
        "prometheus.prometheusSpec.replicas, thanosRuler"
    );
}

#[test]
fn names_that_kube_prometheus_stack_ignores_are_listed() {
    let values = "
x-anchor: a
grafana: {ingress: {className: nginx}}
prometheus: {fullnameOverride: a, prometheusSpec: {podAnnotation: b}}";
    let Some(release) = Release::new(values) else { return };
    let expected = [
        "grafana.ingress.className",
        "prometheus.fullnameOverride",
        "prometheus.prometheusSpec.podAnnotation",
        "x-anchor",
    ];
    assert_eq!(paths(section(&release, "These values have no effect here:")), expected);
}

#[test]
fn all_defaults_of_the_chart_are_applied() {
    let Some(release) = Release::new("") else { return };
    assert!(!release.notes.contains("no effect"), "{}", release.notes);
}

/// An empty default, such as `tenants.defaults: {}`, is not listed in the notes even if `known/applied.yaml` lacks it.
#[test]
fn every_value_of_the_chart_is_known_as_applied() {
    fn unknown(path: &str, value: &Value, applied: &[String]) -> Vec<String> {
        let below = if path.is_empty() { String::new() } else { format!("{path}.") };
        match value.as_object() {
            _ if applied.iter().any(|known| known == path) => Vec::new(),
            Some(map) if applied.iter().any(|known| known.starts_with(&below)) => {
                map.iter().flat_map(|(key, value)| unknown(&format!("{below}{key}"), value, applied)).collect()
            }
            _ => vec![path.to_owned()],
        }
    }
    let read = |name| parse(&std::fs::read_to_string(chart().join(name)).unwrap());
    let known = read("known/applied.yaml");
    let sections = ["own", "inherited"].into_iter().flat_map(|section| known[section].as_object().unwrap());
    let lists = sections.map(|(path, names)| (path.as_str(), names));
    let applied: Vec<_> = lists
        .chain([("prometheus.prometheusSpec", &known["resource"])])
        .flat_map(|(path, names)| items(names).map(move |name| format!("{path}.{}", name.as_str().unwrap())))
        .map(|path| path.trim_start_matches('.').to_owned())
        .collect();
    assert_eq!(unknown("", &read("values.yaml"), &applied), [""; 0]);
}

#[test]
fn the_objects_are_the_same_without_the_values_that_the_notes_list() {
    let own = "
tenants: {defaults: {max_global_series_per_user: 1000}, overrides: {a: {retention_policy: ['raw: 30d']}}}
prometheus: {prometheusSpec: {walCompression: false}}";
    let files = testkit::shared_files("corpus/helm-values", ".yaml");
    for values in files.iter().map(|file| std::fs::read_to_string(file).unwrap()).chain([own.to_owned()]) {
        let mut values = parse(&values);
        let Some(release) = Release::new(&values.to_string()) else { return };
        let heading = "These values have no effect here:";
        if !release.notes.contains(heading) {
            continue;
        }
        for path in paths(section(&release, heading)) {
            remove(&mut values, path);
        }
        let without = Release::new(&values.to_string()).unwrap();
        assert!(without.objects == release.objects, "{}", section(&release, heading));
    }
}

/// Removes the value at a path of the notes. Names may have dots themselves.
fn remove(values: &mut Value, path: &str) {
    let Some(map) = values.as_object_mut() else { return };
    map.remove(path);
    for (key, value) in map {
        if let Some(rest) = path.strip_prefix(&format!("{key}.")) {
            remove(value, rest);
        }
    }
}

#[test]
fn values_that_would_change_targets_alerts_or_rights_are_refused() {
    let refused = [
        "coreDns.serviceMonitor.selector.matchLabels.app=dns",
        "grafana.rbac.namespaced=true",
        "grafana.serviceMonitor.scheme=https",
        "kube-state-metrics.prometheus.monitor.http.bearerTokenSecret.name=a",
        "kubeApiServer.jobNameOverride=api",
        "kubeApiServer.tlsConfig.ca.configMap.name=other",
        "kubelet.serviceMonitor.attachMetadata.node=true",
        "kubelet.serviceMonitor.authorization.credentials.name=other",
        "kubelet.serviceMonitor.scrapeClass=mesh",
        "prometheus.agentMode=true",
        "prometheus.prometheusSpec.prometheusExternalLabelName=cluster",
        "prometheus.prometheusSpec.retentionPercentage=50",
        "prometheus.prometheusSpec.ruleNamespaceSelector.matchLabels.team=a",
        "prometheus.prometheusSpec.rules.alert.forGracePeriod=1m",
        "prometheus.thanosService.enabled=true",
        "prometheusOperator.namespaces.releaseNamespace=true",
        "edge.tenant=a",
    ];
    let Some(rendered) = Release::render("", &["--set", &refused.join(",")], "0.1.0") else { return };
    let error = rendered.err().unwrap();
    for (path, _) in refused.iter().filter_map(|value| value.split_once('=')) {
        assert!(error.contains(&format!("{path} is not supported")), "{path}: {error}");
    }

    // The chart does this anyway, or the part is switched off.
    let harmless = "
alertmanager: {serviceMonitor: {scheme: http}}
grafana: {enabled: false, rbac: {namespaced: true}}
kubeProxy: {serviceMonitor: {enabled: false, port: other}}
prometheus-node-exporter:
  kubeRBACProxy: {enabled: true}
  prometheus: {monitor: {scheme: https, tlsConfig: {insecureSkipVerify: true}}}";
    assert!(Release::new(harmless).unwrap().notes.contains("kubeProxy.serviceMonitor.port"));
}

#[test]
fn each_form_of_an_exclusion_exempts_a_rule_file_from_the_enforced_namespace() {
    for (exclusion, is_restricted) in [
        ("excludedFromEnforcement: [{resource: prometheusrules, namespace: other}]", true),
        ("excludedFromEnforcement: '[{resource: prometheusrules, namespace: {{ .Release.Namespace }}}]'", false),
        ("prometheusRulesExcludedFromEnforce: [{ruleNamespace: '{{ .Release.Namespace }}', ruleName: k-mine}]", false),
    ] {
        let spec = format!("{{enforcedNamespaceLabel: namespace, {exclusion}}}");
        let files = "additionalPrometheusRulesMap: {mine: {groups: []}}";
        let Some(release) = Release::new(&format!("{files}\nprometheus: {{prometheusSpec: {spec}}}")) else { return };
        assert_eq!(release.manifest.contains("enforced_namespace:"), is_restricted, "{exclusion}");
    }
}

#[test]
fn values_whose_loss_would_do_harm_are_refused() {
    let values = "
alertmanager:
  configObjects: {enabled: false}
  networkPolicy: {enabled: true}
  alertmanagerSpec: {alertmanagerConfiguration: {name: routes}, useExistingSecret: true}
grafana: {alerting: {rules.yaml: {file: rules.yaml}}}
prometheus:
  service: {targetPort: 8081}
  prometheusSpec:
    additionalAlertManagerConfigsSecret: {name: others, key: all}
    containers: [{name: oauth2-proxy}]
windowsMonitoring: {enabled: true}";
    let refused = [
        "alertmanager.alertmanagerSpec.alertmanagerConfiguration",
        "alertmanager.alertmanagerSpec.useExistingSecret",
        "alertmanager.networkPolicy.enabled",
        "grafana.alerting.rules.yaml",
        "prometheus.prometheusSpec.additionalAlertManagerConfigsSecret.name",
        "prometheus.prometheusSpec.containers",
        "prometheus.service.targetPort",
        "windowsMonitoring.enabled",
    ];
    let Some(rendered) = Release::render(values, &[], "0.1.0") else { return };
    let error = rendered.err().unwrap();
    assert!(refused.iter().all(|path| error.contains(&format!("{path} is not supported"))), "{error}");
}

#[test]
fn keys_are_in_no_config_map() {
    for values in [
        "{objectStorage: {url: 's3://a'}, prometheus: {prometheusSpec: {thanos: {objectStorageConfig: {secret: {key: sesame}}}}}}",
        "prometheus: {prometheusSpec: {additionalScrapeConfigs: [{job_name: a, basic_auth: {username: a, password: sesame}}]}}",
        "prometheus: {prometheusSpec: {remoteWrite: [{url: 'https://a:sesame@example.org'}]}}",
        "prometheus: {prometheusSpec: {remoteWrite: [{url: 'https://example.org', headers: {X-Auth: sesame}}]}}",
        "grafana: {grafana.ini: {smtp: {password: sesame}}, additionalDataSources: [{name: a, basicAuthPassword: sesame}]}",
    ] {
        let Some(release) = Release::new(values) else { return };
        let mut shown = release.objects.iter().filter(|object| object["kind"] != "Secret");
        assert!(
            !shown.any(|object| object.to_string().contains("sesame")) && !release.notes.contains("sesame"),
            "{values}"
        );
        let is_secret = release.volume_at("-scraper", "/etc/ringwood")["secret"].is_object();
        assert_eq!(is_secret, release.find("Secret", "-config").is_some(), "{values}");
    }
}

#[test]
fn mistakes_in_values_are_named() {
    for (values, message) in [
        ("ingester.replica=3", "'replica' not allowed"),
        ("prometheus.prometheusSpec.scrapeIntervall=5s", "scrapeIntervall is misspelled: use scrapeInterval"),
        ("objectstorage.url=s3://a", "objectstorage is misspelled: use objectStorage"),
        ("server.retention=5d", "this is a value of the chart `prometheus`"),
        ("kube-prometheus-stack.grafana.enabled=false", "Move them to the top level"),
        ("access.users[0].matcher=a", "'matcher' not allowed"),
        ("access.oidc.isuer=a", "'isuer' not allowed"),
        ("tenants.defaults.blocked_queries[0].patern=a", "'patern' not allowed"),
        ("ingester.replicas=2", "the loss of one stops the cluster"),
        ("prometheus.prometheusSpec.remoteWrite[0].uri=a", "'uri' not allowed"),
        (
            "prometheus.prometheusSpec.additionalRemoteWrite[0].basicAuth.password=a",
            "[0].basicAuth.password: must have",
        ),
        ("prometheus.prometheusSpec.listenLocal=true", "the API would be open"),
        ("prometheus.prometheusSpec.thanos.objectStorageConfig.name=a", "Set objectStorage.url"),
        ("ingester.resources.limits.memory=4GB", "4GB is not a size"),
        ("scraper.buffer.size=1Mi", "needs at least 64Mi"),
        ("prometheus.service.discoveryLabels=yes", "discoveryLabels"),
        ("prometheus.prometheusSpec.scrapeClasses=a", "scrapeClasses: must be a list"),
        (
            "prometheus.prometheusSpec.scrapeClasses[0].default=true,prometheus.prometheusSpec.scrapeClasses[1].default=true",
            "only one class may be the default",
        ),
        ("mode=edge", "mode: edge needs edge.gateway"),
        ("edge.joinToken=abc", "joinToken"),
        ("edge.joinTokenSecret=a", "a join token needs mode: edge"),
        ("edge.joinTokenSecret=a,edge.tlsSecret=b", "set only one of"),
        ("gateway.joinTokens=true,tls.provider=none", "gateway.joinTokens needs certificates"),
        ("prometheus.prometheusSpec.additionalScrapeConfigs=a: [", "not valid YAML"),
    ] {
        let Some(rendered) = Release::render("", &["--set", values], "0.1.0") else { return };
        let said = rendered.err().unwrap_or_default();
        assert!(said.contains(message), "{values}: {said}");
    }
}
