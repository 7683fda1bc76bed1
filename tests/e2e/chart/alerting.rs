//! Rules and Alertmanager.

use serde_json::{Value, json};

use crate::accepted::check;
use crate::release::{Release, items, parse, with};

fn config(release: &Release) -> Value {
    parse(release.secret_file("-alertmanager", "alertmanager.yaml"))
}

#[test]
fn alertmanager_gets_its_secrets() {
    let values = "alertmanager: {alertmanagerSpec: {secrets: [chat], configMaps: [texts], configSecret: routing, useExistingSecret: true}}";
    let Some(release) = Release::new(values) else { return };
    let volume = |path| release.volume_at("-alertmanager", path);
    assert_eq!(volume("/etc/alertmanager/secrets/chat")["secret"]["secretName"], "chat");
    assert_eq!(volume("/etc/alertmanager/configmaps/texts")["configMap"]["name"], "texts");
    assert_eq!(volume("/etc/alertmanager/config")["secret"]["secretName"], "routing");
    with(&release.pod("-alertmanager")["containers"], "name", "reloader");
}

#[test]
fn a_configuration_inherits_templates_inhibit_rules_and_the_null_receiver() {
    let values = "
defaultRules: {alerts: legacy}
alertmanager:
  templateFiles: {chat.tmpl: '{{ define \"title\" }}a{{ end }}'}
  config:
    route: {routes: [{receiver: chat, matchers: [alertname=KubePodCrashLooping]}]}
    receivers: [{name: chat, webhook_configs: [{url: 'http://chat'}]}]";
    let Some(release) = Release::new(values) else { return };
    let config = config(&release);
    assert_eq!(config["templates"], json!(["/etc/alertmanager/config/*.tmpl"]));
    assert_eq!(config["inhibit_rules"][0]["source_matchers"], json!(["severity=\"critical\""]));
    with(&config["receivers"], "name", "null");
    assert!(release.secret_file("-alertmanager", "chat.tmpl").contains("{{ define"));
    assert!(release.notes.contains("routes name KubePodCrashLooping") && !release.notes.contains("no notification"));
}

#[test]
fn alertmanager_has_a_route_if_the_configuration_is_removed() {
    let Some(release) = Release::new("alertmanager: {config: null}") else { return };
    let config = config(&release);
    assert_eq!(config["route"]["receiver"], "null");
    with(&config["receivers"], "name", "null");
    assert!(release.notes.contains("no notification is sent"));
}

#[test]
fn links_lead_to_the_host_of_the_ingress_or_route() {
    let values = "
prometheus: {ingress: {enabled: true, hosts: [a.example.org], tls: [{secretName: a}]}, prometheusSpec: {routePrefix: /b}}
alertmanager: {route: {main: {enabled: true, hostnames: [c.example.org]}}}";
    let Some(release) = Release::new(values) else { return };
    assert_eq!(release.variable("", "RINGWOOD_WEB_EXTERNAL_URL"), "https://a.example.org/b");
    let arguments = &release.container("-alertmanager")["args"];
    assert!(items(arguments).any(|argument| argument == "--web.external-url=http://c.example.org"), "{arguments}");
}

#[test]
fn a_configuration_may_be_a_template() {
    let values = "alertmanager: {tplConfig: true, stringConfig: 'route: {receiver: {{ .Release.Name }}}'}";
    let Some(release) = Release::new(values) else { return };
    assert_eq!(config(&release), json!({"route": {"receiver": "r"}}));
}

#[test]
fn other_alertmanagers_get_their_credentials() {
    let values = "
prometheus:
  prometheusSpec:
    alertingEndpoints:
      - {name: main, port: 9093, scheme: https, authorization: {credentials: {name: main, key: token}}, tlsConfig: {serverName: a}}";
    let Some(release) = Release::new(values) else { return };
    check(&release);
    let config = parse(&release.file("querier.yml"));
    let other = &config["alerting"]["alertmanagers"][1];
    assert_eq!(other["authorization"]["credentials_file"], "/etc/prometheus/secrets/main/token");
    assert_eq!(release.volume_at("", "/etc/prometheus/secrets/main")["secret"]["secretName"], "main");
}

#[test]
fn rule_files_of_one_name_are_all_kept() {
    let values = "
additionalPrometheusRulesMap: {kubernetes: {groups: [{name: a, rules: [{alert: OfMap, expr: up}]}]}}
additionalPrometheusRules: [{name: kubernetes, groups: [{name: a, rules: [{alert: OfList, expr: up}]}]}]";
    let Some(release) = Release::new(values) else { return };
    for (file, alert) in [("kubernetes", "OfMap"), ("kubernetes-2", "OfList"), ("kubernetes-3", "PodCrashLooping")] {
        assert!(release.file(&format!("rules-{file}.yml")).contains(alert), "{file}");
    }
}

#[test]
fn settings_for_groups_of_default_rules_reach_their_alerts() {
    let values =
        "defaultRules: {rules: {kubernetesStorage: false}, additionalRuleGroupLabels: {kubernetesApps: {team: apps}}}";
    let Some(release) = Release::new(values) else { return };
    let file = parse(&release.file("rules-kubernetes.yml"));
    let rules = &with(&file["groups"], "name", "kubernetes-alerts")["rules"];
    assert_eq!(with(rules, "alert", "PodNotReady")["labels"], json!({"severity": "warning", "team": "apps"}));
    assert!(with(rules, "alert", "NodeNotReady")["labels"]["team"].is_null());
    assert!(items(rules).all(|rule| rule["alert"] != "VolumeFilling"));
}

#[test]
fn values_for_alertmanager_configs_start_the_sidecar() {
    let values = "
clusterName: home
alertmanager:
  configObjects: {clusters: {ops: .*}}
  alertmanagerSpec:
    routePrefix: /alerts
    alertmanagerConfigSelector: {matchExpressions: [{key: team, operator: In, values: [a, b]}]}
    alertmanagerConfigNamespaceSelector: null
    alertmanagerConfigMatcherStrategy: {type: None}
    alertmanagerConfiguration: {name: '{{ .Release.Name }}'}";
    let Some(release) = Release::new(values) else { return };
    let arguments = &with(&release.pod("-alertmanager")["containers"], "name", "config-objects")["args"];
    let flag = |name| items(arguments).find_map(|argument| argument.as_str().unwrap().strip_prefix(name)).unwrap();
    assert_eq!(flag("--reload-url="), "http://127.0.0.1:9093/alerts/-/reload");
    let expected = json!({
        "namespace": "default", "selector": "team in (a,b)", "namespaceSelector": "kubernetes.io/metadata.name=default",
        "strategy": "None", "root": {"name": "r"}, "cluster": "home", "clusters": {"ops": ".*"},
        "tenant": "anonymous", "tenants": {}, "namespaceTenants": [],
    });
    assert_eq!(parse(flag("--settings=")), expected);
    assert!(items(&release.container("-alertmanager")["volumeMounts"]).all(|mount| mount["name"] != "kube-api-access"));

    // Without the cluster, the release may be an existing one.
    assert!(Release::new("").unwrap().pod("-alertmanager")["initContainers"].is_null());
}
