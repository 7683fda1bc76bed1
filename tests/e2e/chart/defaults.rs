//! The defaults, which are the same for every release.

use serde_json::{Value, json};

use crate::api_server::{in_cluster, upgrade};
use crate::release::{Release, UPGRADE, chart};

#[test]
fn a_release_is_the_same_with_and_without_a_look_at_the_cluster() {
    let values = "clusterName: a";
    let Some(installed) = in_cluster(&[], |arguments| Release::with(values, arguments)) else { return };
    assert_eq!(Release::new(values).unwrap().manifest, installed.manifest);
    assert_eq!(Release::with(values, UPGRADE).unwrap().manifest, installed.manifest);
    assert_eq!(upgrade(&installed.objects, values).unwrap().objects, installed.objects);
}

#[test]
fn the_former_defaults_of_removed_values_change_nothing() {
    let Some(plain) = Release::new("") else { return };
    for alerts in ["''", "standard"] {
        let values =
            format!("{{installedWith: '', earlierRelease: false, ipFamily: IPv4, defaultRules: {{alerts: {alerts}}}}}");
        let reused = Release::new(&values).unwrap();
        assert_eq!([&reused.manifest, &reused.notes], [&plain.manifest, &plain.notes]);
    }
}

#[test]
fn removed_values_are_refused_with_the_upgrade_step() {
    for (values, message) in [
        ("installedWith: '0.5'", "installedWith was removed"),
        ("earlierRelease: true", "earlierRelease was removed"),
        ("ipFamily: IPv6", "ipFamily was removed"),
        ("defaultRules: {alerts: legacy}", "defaultRules.alerts was removed"),
        (
            "defaultRules: {disabled: {JobFailed: true}}",
            "disabled.JobFailed names an alert that was removed. Use KubeJobFailed",
        ),
        (
            "customRules: {ObjectsReportedTwice: {for: 1h}}",
            "ObjectsReportedTwice names an alert that was removed. Remove it",
        ),
        ("{import: null, compactor: null}", "Use --reset-then-reuse-values"),
    ] {
        let Some(rendered) = Release::render(values, UPGRADE, "0.1.0") else { return };
        let said = rendered.err().unwrap_or_default();
        assert!(said.contains(message) && said.contains("CHANGELOG.md#upgrade-the-chart"), "{values}: {said}");
    }
}

#[test]
fn edge_releases_enforce_their_labels() {
    for (more, expected) in
        [("", "true"), ("enforceExternalLabels: null", "true"), ("enforceExternalLabels: false", "false")]
    {
        let values = format!("{{mode: edge, clusterName: a, edge: {{gateway: 'centre:9095', {more}}}}}");
        let Some(release) = Release::new(&values) else { return };
        assert_eq!(release.variable("-scraper", "RINGWOOD_SCRAPE_ENFORCE_EXTERNAL_LABELS"), expected, "{more}");
    }
}

fn memory_limits(release: &Release) -> Value {
    let processes = ["-ingester", "-scraper", "", "-compactor", "-gateway"];
    processes.iter().map(|ending| release.container(ending)["resources"]["limits"]["memory"].clone()).collect()
}

#[test]
fn processes_get_memory_limits() {
    let values = "gateway: {enabled: true}";
    let Some(new) = Release::new(values) else { return };
    assert_eq!(memory_limits(&new), json!(["2304Mi", "2Gi", "2Gi", "2Gi", "2Gi"]));
    assert!(new.variable("-ingester", "RINGWOOD_STORAGE_MEMORY_LIMIT").is_null(), "it follows a resize");
}

#[test]
fn memory_limits_follow_the_values() {
    let values = "
prometheus: {prometheusSpec: {resources: {requests: {memory: 8Gi}, limits: {cpu: 2}}}}
scraper: {resources: {limits: {memory: 300Mi}}}
querier: {extraArgs: [--memory.limit=8GiB]}
compactor: {resources: {requests: {memory: 1073741824}}}
gateway: {enabled: true, resources: null}";
    let Some(release) = Release::new(values) else { return };
    assert_eq!(memory_limits(&release), json!(["24Gi", "300Mi", null, "3Gi", null]));
    assert_eq!(release.container("-ingester")["resources"]["limits"]["cpu"], 2);
    assert!(!release.notes.contains("no effect"), "{}", release.notes);
}

#[test]
fn the_grace_period_of_ingesters_follows_their_volumes() {
    let period = |release: &Release| release.pod("-ingester")["terminationGracePeriodSeconds"].clone();
    for (values, minutes) in [
        ("{}", 22),
        ("{persistentVolume: {size: 200Gi}}", 125),
        ("{persistentVolume: {size: 1Mi}}", 720),
        ("{extraArgs: [--placement.copy-rate-limit=1MB]}", 720),
        ("{terminationGracePeriodSeconds: 0}", 0),
    ] {
        let Some(release) = Release::new(&format!("ingester: {values}")) else { return };
        assert_eq!(period(&release), minutes * 60, "{values}");
    }
}

#[test]
fn the_job_checks_a_short_period_and_karpenter_gets_a_warning() {
    let karpenter = &["--api-versions=karpenter.sh/v1"][..];
    for (values, arguments, period, is_checked) in [
        ("{}", karpenter, 1320, true),
        ("{}", &[][..], 1320, true),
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
    let Some(short) = Release::new("ingester: {replicas: 9}") else { return };
    let long = Release::new("ingester: {replicas: 9, terminationGracePeriodSeconds: 7200}").unwrap();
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
        ("{}", &[][..], &found),
        ("{discoveryLabels: false}", &[][..], &hidden),
        ("{labels: {app: mine}}", &[][..], &json!(["true", "true", "mine"])),
        ("{}", &["--values", migrate.to_str().unwrap()][..], &hidden),
    ] {
        let Some(release) = Release::with(&format!("prometheus: {{service: {service}}}"), arguments) else { return };
        assert_eq!(labels(&release), *expected, "{service} {arguments:?}");
    }
}
