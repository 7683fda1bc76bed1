//! The defaults that only a new release gets, and how the chart recognizes one.

use serde_json::{Value, json};

use crate::api_server::{in_cluster, upgrade};
use crate::release::{NEW, Release, UPGRADE, chart};

/// The objects by which the chart recognizes a release that 0.3.0 installed.
fn release_of_0_3() -> [Value; 1] {
    let annotations = json!({"ringwood/installed-by-generation": "2", "ringwood/origin": "current"});
    let metadata = json!({"name": "r-ringwood-monitors", "annotations": annotations});
    [json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})]
}

#[test]
fn one_value_gives_the_release_that_helm_installs_and_upgrades() {
    let values = "clusterName: a";
    let Some(installed) = in_cluster(&[], |arguments| Release::with(values, arguments)) else { return };
    assert_eq!(Release::with(values, NEW).unwrap().manifest, installed.manifest);
    assert_eq!(Release::with(values, &[NEW, UPGRADE].concat()).unwrap().manifest, installed.manifest);
    assert_eq!(upgrade(&installed.objects, values).unwrap().objects, installed.objects);
}

#[test]
fn the_value_does_not_make_an_existing_release_new() {
    let Some(release) = upgrade(&release_of_0_3(), "installedWith: 0.4") else { return };
    assert!(release.notes.contains("installedWith: an earlier chart installed this release"), "{}", release.notes);
    assert_eq!(release.manifest, upgrade(&release_of_0_3(), "").unwrap().manifest);
}

#[test]
fn only_new_edge_releases_enforce_their_labels() {
    let values = |more: &str| format!("{{mode: edge, clusterName: a, edge: {{gateway: 'centre:9095', {more}}}}}");
    let enforces = |release: Option<Release>| {
        release.unwrap().variable("-scraper", "RINGWOOD_SCRAPE_ENFORCE_EXTERNAL_LABELS") == "true"
    };
    let Some(new) = in_cluster(&[], |arguments| Release::with(&values(""), arguments)) else { return };
    let earlier = Release::with(&values(""), &["--set", "installedWith=0.4"]).unwrap();
    assert!(enforces(upgrade(&new.objects, &values(""))));
    assert!(!enforces(upgrade(&new.objects, &values("enforceExternalLabels: false"))));
    assert!(!enforces(upgrade(&earlier.objects, &values(""))));
    assert!(enforces(upgrade(&earlier.objects, &values("enforceExternalLabels: true"))));
    assert_eq!([Some(new), Some(earlier), Release::new(&values(""))].map(enforces), [true, false, false]);
}

#[test]
fn only_a_name_that_is_too_long_for_alertmanager_gets_a_warning() {
    for (length, is_too_long) in [(39, false), (40, true)] {
        let Some(release) = Release::new(&format!("fullnameOverride: {}", "a".repeat(length))) else { return };
        assert_eq!(release.notes.contains("more than 52 characters"), is_too_long, "{}", release.notes);
    }
}

fn memory_limits(release: &Release) -> Value {
    let processes = ["-ingester", "-scraper", "", "-compactor", "-gateway"];
    processes.iter().map(|ending| release.container(ending)["resources"]["limits"]["memory"].clone()).collect()
}

#[test]
fn only_new_releases_get_memory_limits() {
    let values = "gateway: {enabled: true}";
    let Some(new) = Release::with(values, NEW) else { return };
    assert_eq!(memory_limits(&new), json!(["2304Mi", "2Gi", "2Gi", "2Gi", "2Gi"]));
    assert!(new.variable("-ingester", "RINGWOOD_STORAGE_MEMORY_LIMIT").is_null(), "it follows a resize");
    for existing in [upgrade(&release_of_0_3(), values), Release::new(values)].map(Option::unwrap) {
        assert_eq!(memory_limits(&existing), json!([null, null, null, null, null]));
        assert!(existing.variable("-ingester", "RINGWOOD_STORAGE_MEMORY_LIMIT").is_null());
    }
}

#[test]
fn memory_limits_follow_the_values() {
    let values = "
prometheus: {prometheusSpec: {resources: {requests: {memory: 8Gi}, limits: {cpu: 2}}}}
scraper: {resources: {limits: {memory: 300Mi}}}
querier: {extraArgs: [--memory.limit=8GiB]}
compactor: {resources: {requests: {memory: 1073741824}}}
gateway: {enabled: true, resources: null}";
    let Some(release) = Release::with(values, NEW) else { return };
    assert_eq!(memory_limits(&release), json!(["24Gi", "300Mi", null, "3Gi", null]));
    assert_eq!(release.container("-ingester")["resources"]["limits"]["cpu"], 2);
    assert!(!release.notes.contains("no effect"), "{}", release.notes);
}

#[test]
fn the_grace_period_of_new_ingesters_follows_their_volumes() {
    let period = |release: &Release| release.pod("-ingester")["terminationGracePeriodSeconds"].clone();
    for (values, minutes) in [
        ("{}", 22),
        ("{persistentVolume: {size: 200Gi}}", 125),
        ("{persistentVolume: {size: 1Mi}}", 720),
        ("{extraArgs: [--placement.copy-rate-limit=1MB]}", 720),
        ("{terminationGracePeriodSeconds: 0}", 0),
    ] {
        let Some(release) = Release::with(&format!("ingester: {values}"), NEW) else { return };
        assert_eq!(period(&release), minutes * 60, "{values}");
    }
    assert_eq!(period(&upgrade(&release_of_0_3(), "").unwrap()), 43200);
}

#[test]
fn beside_karpenter_an_existing_release_gets_the_shorter_period_and_its_check() {
    let karpenter = &["--api-versions=karpenter.sh/v1"][..];
    for (values, arguments, period, is_checked) in [
        ("{}", karpenter, 1320, true),
        ("{}", NEW, 1320, true),
        ("{}", &[][..], 43200, false),
        ("{terminationGracePeriodSeconds: 43200}", karpenter, 43200, true),
        ("{persistentVolume: {size: 2Ti}}", karpenter, 43200, false),
    ] {
        let Some(release) = Release::with(&format!("ingester: {values}"), arguments) else { return };
        assert_eq!(release.pod("-ingester")["terminationGracePeriodSeconds"], period, "{values} {arguments:?}");
        assert_eq!(release.notes.contains(&format!("less than\n{period} seconds")), arguments == karpenter);
        for job in ["-upgrade", "-rollback"] {
            let flags = release.container(job)["args"].to_string();
            assert_eq!(flags.contains("--drain-seconds"), is_checked, "{values} {arguments:?}");
            assert_eq!(flags.contains("--drain-seconds=1320"), is_checked, "{values} {arguments:?}");
        }
    }
}

#[test]
fn no_more_ingesters_are_removed_than_can_drain_in_time() {
    let Some(short) = Release::with("ingester: {replicas: 9}", NEW) else { return };
    let long = Release::with("ingester: {replicas: 9, terminationGracePeriodSeconds: 7200}", NEW).unwrap();
    for (before, values, is_refused) in [
        (&short, "ingester: {replicas: 6}", false),
        (&short, "ingester: {replicas: 0}", false),
        (&short, "ingester: {replicas: 5, terminationGracePeriodSeconds: 7200}", true),
        (&long, "ingester: {replicas: 3}", false),
    ] {
        let render =
            |arguments: &[&str]| Release::render(values, &[arguments, UPGRADE].concat(), "0.1.0").unwrap().err();
        let error = in_cluster(&before.objects, render);
        assert_eq!(error.map(|said| said.contains("Go from 9 to 6 first")), is_refused.then_some(true), "{values}");
    }
}

#[test]
fn lens_headlamp_and_krr_find_the_queriers() {
    let labels = |release: &Release| {
        let labels = &release.object("Service", "")["metadata"]["labels"];
        json!([labels["operated-prometheus"], labels["headlamp-prometheus"], labels["app"]])
    };
    let (found, hidden) = (json!(["true", "true", "prometheus-prometheus"]), json!([null, null, null]));
    let migrate = chart().join("presets/migrate.yaml");
    for (service, arguments, expected) in [
        ("{}", NEW, &found),
        ("{aliases: [prometheus-operated]}", &[][..], &found),
        ("{discoveryLabels: true}", UPGRADE, &found),
        ("{labels: {app: mine}}", NEW, &json!(["true", "true", "mine"])),
        ("{}", &[NEW, &["--values", migrate.to_str().unwrap()]].concat()[..], &hidden),
    ] {
        let Some(release) = Release::with(&format!("prometheus: {{service: {service}}}"), arguments) else { return };
        assert_eq!(labels(&release), *expected, "{service} {arguments:?}");
    }
    assert_eq!(labels(&upgrade(&release_of_0_3(), "").unwrap()), hidden);
}
