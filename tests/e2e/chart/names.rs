//! The names of objects, for release names of up to Helm's 53 characters.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::api_server::in_cluster;
use crate::release::{Release, UPGRADE, chart, items};

/// Release names are beginnings of this one. Its 30th and 40th characters are hyphens.
const LONGEST: &str = "prod-eu-central-1-observation-stack-for-a-tenant-0001";

/// Values with which the chart has an object of each of its names.
const EVERYTHING: &str = "
clusterName: home
tls: {provider: cert-manager}
gateway: {enabled: true, rings: [east], autoscaling: {enabled: true}}
scraper: {buffer: {persistentVolume: true}}
metricsApi: {custom: {enabled: true}, resource: {enabled: true}}
networkPolicy: {enabled: true, alertmanager: {enabled: true}}
import: {prometheus: {existingClaim: old}}
grafana: {persistence: {enabled: true}}
alertmanager:
  service: {type: NodePort}
  alertmanagerSpec: {storage: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 1Gi}}}}}}
";

fn render(name: &str, values: &str, arguments: &[&str]) -> Option<Release> {
    Release::with(values, &[arguments, &["--name-template", name]].concat())
}

fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap()
}

/// The objects of a release, as KIND/NAME.
fn names(release: &Release) -> BTreeSet<String> {
    release.objects.iter().map(|object| format!("{}/{}", object["kind"].as_str().unwrap(), name_of(object))).collect()
}

fn stateful_set<'a>(release: &'a Release, component: &str) -> &'a Value {
    let has_component = |set: &&Value| set["metadata"]["labels"]["app.kubernetes.io/component"] == component;
    release.objects.iter().filter(|object| object["kind"] == "StatefulSet").find(has_component).unwrap()
}

#[track_caller]
fn check_dns_label(name: &str, limit: usize) {
    let has_valid_characters = name.chars().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-');
    assert!(name.len() <= limit && has_valid_characters && name.trim_matches('-') == name, "{name}");
}

/// Checks the label values, and the names of ports and volumes, at any depth.
fn check_fields(value: &Value) {
    items(value).for_each(check_fields);
    for (key, field) in value.as_object().into_iter().flatten() {
        let names = items(field).filter_map(|item| item["name"].as_str());
        match key.as_str() {
            "labels" | "matchLabels" => {
                let fits = |label: &Value| label.as_str().is_some_and(|text| text.len() <= 63);
                assert!(field.as_object().unwrap().values().all(fits), "{field}");
            }
            "ports" => names.for_each(|name| check_dns_label(name, 15)),
            "volumes" => names.for_each(|name| check_dns_label(name, 63)),
            _ => check_fields(field),
        }
    }
}

fn check_limits(release: &Release) {
    assert_eq!(names(release).len(), release.objects.len(), "two objects have one name");
    for object in &release.objects {
        let limit = match object["kind"].as_str().unwrap() {
            "StatefulSet" | "CronJob" => 52,
            "Service" | "Job" | "Pod" => 63,
            _ => 253,
        };
        check_dns_label(name_of(object), limit);
        check_fields(object);
    }
}

#[test]
fn every_name_fits_its_limit() {
    let beginnings = [29, 31, 34, 39, 41, 53].map(|length| &LONGEST[..length]);
    for name in beginnings.into_iter().chain(["true", "eu.example.org"]) {
        let Some(release) = render(name, EVERYTHING, &[]) else { return };
        check_limits(&release);
    }
    for length in [39, 40, 41, 100] {
        check_limits(&render("r", &format!("{EVERYTHING}fullnameOverride: {}", "a".repeat(length)), &[]).unwrap());
    }
    for preset in std::fs::read_dir(chart().join("presets")).unwrap() {
        let preset = preset.unwrap().path();
        let is_edge = preset.ends_with("edge.yaml");
        let values = if is_edge { "{clusterName: east, edge: {gateway: 'centre:9095'}}" } else { "" };
        check_limits(&render(&LONGEST[..34], values, &["--values", preset.to_str().unwrap()]).unwrap());
    }
}

#[test]
fn releases_whose_names_differ_only_at_the_end_share_no_object() {
    let Some(first) = render(LONGEST, EVERYTHING, &[]) else { return };
    let overridden = |end| render("r", &format!("{EVERYTHING}fullnameOverride: {LONGEST}-{end}"), &[]).unwrap();
    let others = [&LONGEST.replace("0001", "0002"), &LONGEST[..41], &LONGEST[..39]];
    let others = others.map(|name| render(name, EVERYTHING, &[]).unwrap());
    let mut taken = names(&first);
    for release in others.into_iter().chain(["a", "b"].map(overridden)) {
        for name in names(&release) {
            assert!(taken.insert(name.clone()), "{name}");
        }
    }
}

#[test]
fn names_of_up_to_40_characters_have_no_hash() {
    for (name, expected) in [
        (&LONGEST[..29], "prod-eu-central-1-observation-ringwood-ingester"),
        (&LONGEST[..35], "prod-eu-central-1-observation-stack-ring-ingester"),
        ("prod-eu-central-1-observation-ringwood-a", "prod-eu-central-1-observation-ringwood-a-ingester"),
    ] {
        let Some(release) = render(name, "", &[]) else { return };
        assert_eq!(name_of(stateful_set(&release, "ingester")), expected);
    }
}

#[test]
fn a_release_keeps_names_that_were_cut_without_a_hash_and_does_not_take_those_of_another() {
    let Some(present) = render(LONGEST, &format!("fullnameOverride: {}", &LONGEST[..39]), &[]) else { return };
    let upgrade = |name| in_cluster(&present.objects, |arguments| render(name, "", &[arguments, UPGRADE].concat()));
    assert_eq!(names(&upgrade(LONGEST).unwrap()), names(&present));
    assert!(names(&upgrade(&LONGEST[..52]).unwrap()).is_disjoint(&names(&present)));
}

#[test]
fn a_release_that_is_installed_again_finds_its_claims_without_a_hash() {
    let cut = &LONGEST[..39];
    let edge = "{mode: edge, clusterName: east, edge: {gateway: 'centre:9095'}}";
    for (values, volume, component) in [("", "data", "ingester"), (edge, "buffer", "scraper")] {
        let set = format!("{cut}-{component}");
        let metadata = json!({"name": format!("{volume}-{set}-0"), "labels": {"app.kubernetes.io/instance": LONGEST}});
        let claims = [json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata})];
        let install = |name| in_cluster(&claims, |arguments| render(name, values, arguments));
        let Some(again) = install(LONGEST) else { return };
        assert_eq!(name_of(stateful_set(&again, component)), set);
        assert_ne!(name_of(stateful_set(&install(&LONGEST[..52]).unwrap(), component)), set);
    }
}

#[test]
fn queriers_peers_and_the_upgrade_job_know_the_name_of_alertmanager() {
    for (length, is_allowed, end) in [(39, false, "alertmanager"), (40, false, "alertmgr"), (40, true, "alertmanager")]
    {
        let full = "a".repeat(length);
        let values = format!("{EVERYTHING}  allowLongName: {is_allowed}\nfullnameOverride: {full}");
        let Some(release) = Release::new(&values) else { return };
        let set = stateful_set(&release, "alertmanager");
        assert_eq!(name_of(set), format!("{full}-{end}"));
        assert_eq!(set["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"], "1Gi");
        let host = format!("{full}-{end}-1.{}.default.svc", set["spec"]["serviceName"].as_str().unwrap());
        for expected in [format!("- {host}:9093"), format!("--cluster.peer={host}:9094"), format!("--claim={end}={{\"")]
        {
            assert!(release.manifest.contains(&expected), "{expected}");
        }
        assert_eq!(release.notes.contains("more than 52 characters"), is_allowed, "{}", release.notes);
    }
}
