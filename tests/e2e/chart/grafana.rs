//! The release's Grafana, and the data source for others.

use serde_json::{Value, json};

use crate::release::{Release, items, parse, with};

fn data_sources(release: &Release) -> Value {
    parse(release.secret_file("-grafana", "provisioning_datasources_ringwood-chart.yaml"))["datasources"].clone()
}

fn shared_data_source(release: &Release) -> Value {
    parse(release.object("ConfigMap", "-datasource")["data"]["ringwood.yaml"].as_str().unwrap())["datasources"][0]
        .clone()
}

#[test]
fn grafana_is_installed_unless_it_is_disabled() {
    for (values, expected) in [("", true), ("grafana: {enabled: false, ingress: {enabled: true}}", false)] {
        let Some(release) = Release::new(values) else { return };
        assert_eq!(release.find("Deployment", "-grafana").is_some(), expected, "{values}");
    }
}

#[test]
fn settings_and_data_sources_are_applied() {
    let values = "
grafana:
  defaultDashboardsEnabled: false
  persistence: {enabled: true, existingClaim: kept}
  grafana.ini: {auth.anonymous: {enabled: true}, server: {root_url: 'https://{{ .Release.Name }}.example.org'}, quota: {org_user: 2000000}}
  additionalDataSources: [{name: Loki, type: loki, url: 'http://loki', isDefault: true}]
  env: {GF_DATABASE_WAL: true}";
    let Some(release) = Release::new(values) else { return };
    let ini = release.secret_file("-grafana", "grafana.ini");
    for line in ["[auth.anonymous]\nenabled = true\n", "root_url = https://r.example.org\n", "org_user = 2000000\n"] {
        assert!(ini.contains(line), "{ini}");
    }
    let sources = data_sources(&release);
    assert_eq!(with(&sources, "uid", "prometheus")["url"], "http://r-ringwood.default.svc:9090");
    let defaults: Vec<_> =
        items(&sources).filter(|source| source["isDefault"] == true).map(|source| &source["name"]).collect();
    assert_eq!(defaults, ["Loki"]);
    assert_eq!(release.variable("-grafana", "GF_DATABASE_WAL"), "true");
    assert_eq!(release.volume_at("-grafana", "/var/lib/grafana")["persistentVolumeClaim"]["claimName"], "kept");
    assert!(release.find("PersistentVolumeClaim", "-grafana").is_none());
}

#[test]
fn the_notes_say_that_labelled_data_sources_are_not_loaded() {
    for (values, expected) in [
        ("", false),
        ("grafana: {forceDeployDatasources: true}", true),
        ("grafana: {sidecar: {datasources: {enabled: false}}}", false),
        ("grafana: {enabled: false}", false),
    ] {
        let Some(release) = Release::new(values) else { return };
        assert_eq!(release.notes.contains("Grafana does not load the data sources"), expected, "{values}");
    }
}

#[test]
fn the_data_source_for_other_grafanas_does_not_collide() {
    let Some(release) = Release::new("grafana: {enabled: false}") else { return };
    let source = shared_data_source(&release);
    assert_eq!(json!([source["uid"], source["isDefault"]]), json!(["r-ringwood", false]));
    assert!(Release::new("").unwrap().find("ConfigMap", "-datasource").is_none());
}

#[test]
fn values_give_both_data_sources_a_name_and_a_uid() {
    let values = "
grafana: {forceDeployDatasources: true, sidecar: {datasources: {name: Ringwood, uid: prometheus, isDefaultDatasource: true}}}";
    let Some(release) = Release::new(values) else { return };
    for source in [&shared_data_source(&release), with(&data_sources(&release), "name", "Ringwood")] {
        assert_eq!(
            json!([source["name"], source["uid"], source["isDefault"]]),
            json!(["Ringwood", "prometheus", true])
        );
    }
    assert!(release.pod("-grafana")["initContainers"].is_null(), "a sidecar would load that data source again");
}

#[test]
fn values_may_use_the_templates_of_the_chart_of_grafana() {
    let values = r#"grafana: {env: {A: '{{ include "grafana.fullname" . }}.{{ template "grafana.namespace" $ }}'}}"#;
    let Some(release) = Release::with(values, &["--namespace", "a"]) else { return };
    assert_eq!(release.variable("-grafana", "A"), "r-ringwood-grafana.a");
}

#[test]
fn a_sidecar_loads_labelled_data_sources() {
    let values = "grafana: {admin: {existingSecret: login}, sidecar: {datasources: {enabled: true, resource: both, label: mine}}}";
    let Some(release) = Release::new(values) else { return };
    let sidecar = with(&release.pod("-grafana")["containers"], "name", "watch-datasources");
    let variable = |name| with(&sidecar["env"], "name", name);
    assert_eq!(variable("LABEL")["value"], "mine");
    assert_eq!(variable("REQ_PASSWORD")["valueFrom"]["secretKeyRef"]["name"], "login");
    let folder = variable("FOLDER")["value"].as_str().unwrap();
    assert_eq!(
        release.volume_at("-grafana", folder)["name"],
        with(&sidecar["volumeMounts"], "mountPath", folder)["name"]
    );
    assert_eq!(release.object("Role", "-grafana")["rules"][0]["resources"][0], "secrets");
    assert!(!release.notes.contains("no effect"), "{}", release.notes);
}
