//! Rules and Alertmanager.

use serde_json::{Value, json};

use crate::accepted::check;
use crate::default_rules::loaded;
use crate::release::{Release, items, parse, with};

fn config(release: &Release) -> Value {
    parse(release.secret_file("-alertmanager", "alertmanager.yaml"))
}

#[test]
fn alertmanager_gets_its_secrets() {
    let values = "
alertmanager:
  configObjects: {enabled: false}
  alertmanagerSpec: {secrets: [chat], configMaps: [texts], configSecret: routing, useExistingSecret: true}";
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
alertmanager:
  templateFiles: {chat.tmpl: '{{ define \"title\" }}a{{ end }}'}
  config:
    route: {routes: [{receiver: chat, matchers: [alertname=PodCrashLooping]}]}
    receivers: [{name: chat, webhook_configs: [{url: 'http://chat'}]}]";
    let Some(release) = Release::new(values) else { return };
    let config = config(&release);
    assert_eq!(config["templates"], json!(["/etc/alertmanager/config/*.tmpl"]));
    assert_eq!(config["inhibit_rules"][0]["source_matchers"], json!(["severity=\"critical\""]));
    with(&config["receivers"], "name", "null");
    assert!(release.secret_file("-alertmanager", "chat.tmpl").contains("{{ define"));
    assert!(release.notes.contains("routes name PodCrashLooping") && !release.notes.contains("no notification"));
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
additionalPrometheusRulesMap: {ringwood: {groups: [{name: a, rules: [{alert: OfMap, expr: up}]}]}}
additionalPrometheusRules: [{name: ringwood, groups: [{name: a, rules: [{alert: OfList, expr: up}]}]}]";
    let Some(release) = Release::new(values) else { return };
    for (file, alert) in [("ringwood", "OfMap"), ("ringwood-2", "OfList"), ("ringwood-3", "RingwoodDown")] {
        assert!(release.file(&format!("rules-{file}.yml")).contains(alert), "{file}");
    }
}

#[test]
fn settings_for_groups_of_default_rules_reach_their_alerts() {
    let values =
        "defaultRules: {rules: {kubernetesStorage: false}, additionalRuleGroupLabels: {kubernetesApps: {team: apps}}}";
    let Some(release) = Release::new(values) else { return };
    let rules = &loaded(&release);
    assert_eq!(with(rules, "alert", "KubePodNotReady")["labels"], json!({"severity": "warning", "team": "apps"}));
    assert!(with(rules, "alert", "KubeNodeNotReady")["labels"]["team"].is_null());
    assert!(items(rules).all(|rule| rule["alert"] != "KubePersistentVolumeFillingUp"));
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

    // Without such values, the sidecar runs unless the release may not read Secrets.
    for (values, runs) in [("", true), ("scraper: {readSecrets: false}", false)] {
        assert_eq!(Release::new(values).unwrap().pod("-alertmanager")["initContainers"].is_array(), runs, "{values}");
    }
}

const FOR_ONE_CLUSTER: &str = r#"{
route: {receiver: "null", group_by: [job], routes: [{routes: [{group_by: []}]}, {group_by: ["..."]}, {receiver: "null"}]},
inhibit_rules: [
  {source_matchers: [severity = critical], target_matchers: [severity = warning], equal: [namespace]},
  {source_match: {alertname: KubeAPIDown}, target_match: {team: cluster}},
  {source_matchers: [alertname = Uplink, cluster = hub], target_matchers: [alertname = TargetDown]},
  {source_matchers: [alertname = RingwoodRingSilent], target_matchers: [severity = warning], equal: [ring]},
  {target_matchers: [alertname = InfoInhibitor]}]}"#;

#[test]
fn a_central_release_neither_groups_nor_inhibits_across_sites() {
    let Some(plain) = Release::new("gateway: {enabled: true}") else { return };
    assert_eq!(config(&plain)["route"]["group_by"], json!(["namespace", "cluster", "__tenant_id__"]));

    let release = Release::new(&format!("alertmanager: {{separateSites: true, config: {FOR_ONE_CLUSTER}}}")).unwrap();
    assert!(!release.notes.contains("separateSites"), "{}", release.notes);
    let config = config(&release);
    let added = json!(["cluster", "__tenant_id__"]);
    let routes = &config["route"]["routes"];
    assert_eq!(config["route"]["group_by"], json!(["job", "cluster", "__tenant_id__"]));
    assert_eq!(routes[0]["routes"][0]["group_by"], added);
    assert_eq!([&routes[1]["group_by"], &routes[2]["group_by"]], [&json!(["..."]), &Value::Null]);
    let equal: Value = items(&config["inhibit_rules"]).map(|rule| rule["equal"].clone()).collect();
    assert_eq!(equal, json!([["namespace", "cluster", "__tenant_id__"], added, null, ["ring"], null]));
}

#[test]
fn groups_stay_in_a_single_cluster_and_on_request() {
    for (gateway, separate) in [(false, "null"), (true, "false")] {
        let alertmanager = format!("{{separateSites: {separate}, config: {FOR_ONE_CLUSTER}}}");
        let values = format!("{{gateway: {{enabled: {gateway}}}, alertmanager: {alertmanager}}}");
        let Some(release) = Release::new(&values) else { return };
        assert_eq!(config(&release)["route"]["group_by"], json!(["job"]));
        assert_eq!(config(&release)["inhibit_rules"], parse(FOR_ONE_CLUSTER)["inhibit_rules"]);
        assert!(!release.notes.contains("separateSites"), "{}", release.notes);
    }
}

#[test]
fn notes_name_what_mixes_sites_and_can_not_be_changed() {
    let values = json!({
        "gateway": {"enabled": true},
        "alertmanager": {"stringConfig": FOR_ONE_CLUSTER},
        "additionalPrometheusRulesMap": {"a": {"groups": [{"name": "b", "rules": [{"alert": "C", "expr": "up", "labels": {"cluster": "old"}}]}]}},
        "prometheus": {"prometheusSpec": {"additionalAlertRelabelConfigs": [{"target_label": "cluster", "replacement": "old"}]}},
    });
    let Some(release) = Release::new(&values.to_string()) else { return };
    for part in ["`equal` of inhibit_rules and each group_by", "RulesMap, group b", "AlertRelabelConfigs[0]"] {
        assert!(release.notes.contains(part), "{part}: {}", release.notes);
    }
    let secret =
        Release::new("{gateway: {enabled: true}, alertmanager: {alertmanagerSpec: {configSecret: a}}}").unwrap();
    assert!(secret.notes.contains("can't see Alertmanager's configuration"), "{}", secret.notes);
}
