//! The release's Grafana, and the data source for others.

use serde_json::{Value, json};

use crate::release::{Release, UPGRADE, items, parse, with};

fn data_sources(release: &Release) -> Value {
    parse(release.secret_file("-grafana", "provisioning_datasources_ringwood-chart.yaml"))["datasources"].clone()
}

fn shared_data_source(release: &Release) -> Value {
    parse(release.object("ConfigMap", "-datasource")["data"]["ringwood.yaml"].as_str().unwrap())["datasources"][0]
        .clone()
}

#[test]
fn grafana_is_installed_unless_it_is_disabled_or_an_earlier_release_has_no_values_for_it() {
    let off = "grafana: {enabled: false, ingress: {enabled: true}}";
    for (values, arguments, expected) in [
        ("", &[][..], true),
        (off, &[][..], false),
        ("", UPGRADE, false),
        ("grafana: {adminPassword: a}", UPGRADE, true),
        (off, UPGRADE, true),
    ] {
        let Some(release) = Release::with(values, arguments) else { return };
        assert_eq!(release.find("Deployment", "-grafana").is_some(), expected, "{values} {arguments:?}");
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
        ("", true),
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
fn an_earlier_release_keeps_its_data_source_and_its_claim() {
    let values = "grafana: {enabled: true, persistence: {enabled: true, existingClaim: other}, sidecar: {datasources: {uid: new}}}";
    let Some(release) = Release::with(values, UPGRADE) else { return };
    assert_eq!(shared_data_source(&release)["uid"], "prometheus");
    assert_eq!(with(&data_sources(&release), "name", "Ringwood")["uid"], "prometheus");
    release.object("PersistentVolumeClaim", "-grafana");
    assert_eq!(
        release.volume_at("-grafana", "/var/lib/grafana")["persistentVolumeClaim"]["claimName"],
        "r-ringwood-grafana"
    );
    assert!(release.notes.contains("grafana.persistence.existingClaim: Grafana keeps the claim"));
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

    // An earlier release has a labelled ConfigMap with its default data source.
    assert!(Release::with(values, UPGRADE).unwrap().pod("-grafana")["initContainers"].is_null());
}
