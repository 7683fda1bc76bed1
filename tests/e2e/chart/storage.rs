//! Claims, and the scrapers' buffer.

use serde_json::{Value, json};

use crate::release::{Release, items};

fn claim<'a>(release: &'a Release, ending: &str) -> &'a Value {
    &release.object("StatefulSet", ending)["spec"]["volumeClaimTemplates"][0]["spec"]
}

fn storage_spec(spec: &str) -> String {
    format!("prometheus: {{prometheusSpec: {{storageSpec: {{volumeClaimTemplate: {{spec: {{{spec}}}}}}}}}}}\n")
}

fn spec(size: &str, class: Option<&str>) -> Value {
    let mut spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}});
    if let Some(class) = class {
        spec["storageClassName"] = class.into();
    }
    spec
}

#[test]
fn class_and_size_reach_the_history() {
    let values = storage_spec("storageClassName: safe, resources: {requests: {storage: 200Gi}}");
    let Some(release) = Release::new(&values) else { return };
    assert_eq!(*claim(&release, "-store"), spec("200Gi", Some("safe")));

    let own =
        Release::new(&format!("{values}store: {{persistentVolume: {{size: 1Ti, storageClassName: slow}}}}")).unwrap();
    assert_eq!(*claim(&own, "-store"), spec("1Ti", Some("slow")));

    // This is how the default size is kept, although `storageSpec` has a larger one.
    let kept = Release::new(&format!("{values}store: {{persistentVolume: {{size: 51200Mi}}}}")).unwrap();
    assert_eq!(*claim(&kept, "-store"), spec("51200Mi", Some("safe")));
    assert_eq!(*claim(&kept, "-ingester"), spec("200Gi", Some("safe")));
}

#[test]
fn a_certain_volume_keeps_the_history() {
    let values = storage_spec("storageClassName: '', volumeName: nas, resources: {requests: {storage: 5Gi}}");
    let Some(release) = Release::new(&values) else { return };
    let mut expected = spec("5Gi", Some(""));
    expected["volumeName"] = "nas".into();
    assert_eq!([claim(&release, "-store"), claim(&release, "-ingester")], [&expected, &spec("5Gi", None)]);
}

#[test]
fn a_nominal_size_limits_nothing() {
    for (size, limit) in [("1Mi", Value::Null), ("10Gi", json!("8192MiB"))] {
        let Some(release) = Release::new(&storage_spec(&format!("resources: {{requests: {{storage: {size}}}}}")))
        else {
            return;
        };
        assert_eq!(*release.variable("-ingester", "RINGWOOD_STORAGE_DISK_LIMIT"), limit);
    }
}

#[test]
fn the_claim_of_alertmanager_gets_an_access_mode() {
    let values = "alertmanager: {alertmanagerSpec: {storage: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 1Gi}}}}}}}";
    let Some(release) = Release::new(values) else { return };
    assert_eq!(*claim(&release, "-alertmanager"), spec("1Gi", None));
}

#[test]
fn the_buffer_stays_below_the_limits_of_its_pod() {
    for (values, size) in [("", "1638MiB"), ("scraper: {resources: {limits: {ephemeral-storage: 1Gi}}}", "409MiB")] {
        let Some(release) = Release::new(values) else { return };
        assert!(items(&release.container("-scraper")["args"]).any(|flag| flag == "--scrape.buffer-path=/buffer"));
        assert_eq!(release.volume_at("-scraper", "/buffer")["emptyDir"]["sizeLimit"], "2Gi");
        assert_eq!(release.variable("-scraper", "RINGWOOD_SCRAPE_BUFFER_PATH_SIZE"), size);
        assert!(claim(&release, "-scraper").is_null());
    }
}

#[test]
fn scrapers_with_claims_are_another_stateful_set() {
    let values =
        "scraper: {buffer: {persistentVolume: true, size: 5Gi, storageClassName: fast}, autoscaling: {enabled: true}}";
    let Some(release) = Release::new(values) else { return };
    assert!(release.find("StatefulSet", "-scraper").is_none());
    assert_eq!(*claim(&release, "-pv-scraper"), spec("5Gi", Some("fast")));
    assert_eq!(release.variable("-pv-scraper", "RINGWOOD_SCRAPE_BUFFER_PATH_SIZE"), "4096MiB");
    assert_eq!(
        release.object("HorizontalPodAutoscaler", "-pv-scraper")["spec"]["scaleTargetRef"]["name"],
        "r-ringwood-pv-scraper"
    );

    let edge = Release::new("{mode: edge, clusterName: a, edge: {gateway: 'b:9095'}}").unwrap();
    assert_eq!(*claim(&edge, "-scraper"), spec("10Gi", None));
}

#[test]
fn the_notes_tell_an_empty_class_from_the_default_one() {
    let spec = "{storageClassName: '', resources: {requests: {storage: 1Gi}}}";
    let values = format!("alertmanager: {{alertmanagerSpec: {{storage: {{volumeClaimTemplate: {{spec: {spec}}}}}}}}}");
    let Some(release) = Release::new(&values) else { return };
    for line in ["each alertmanager: 1Gi of no class", "each ingester: 20Gi of the default class"] {
        assert!(release.notes.contains(line), "{}", release.notes);
    }
}

#[test]
fn only_a_store_with_a_real_size_and_no_retention_gets_the_default_size_limit() {
    let nominal = "
prometheus: {prometheusSpec: {storageSpec: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 1Mi}}}}}}}";
    let of_other_class = format!("store: {{persistentVolume: {{storageClassName: disks}}}}{nominal}");
    for (values, size, is_unset) in [
        ("", Some("51200MiB"), true),
        ("store: {persistentVolume: {size: 1Mi}}", None, true),
        ("store: {persistentVolume: {storageClassName: local-path}}", None, true),
        (nominal, None, true),
        (&of_other_class, Some("51200MiB"), true),
        ("objectStorage: {url: 's3://metrics'}", None, true),
        ("prometheus: {prometheusSpec: {retention: 10d}}", None, false),
        ("prometheus: {prometheusSpec: {retentionSize: 0}}", None, true),
    ] {
        let Some(release) = Release::new(values) else { return };
        let variable =
            items(&release.container("-ingester")["env"]).find(|it| it["name"] == "RINGWOOD_BUCKET_VOLUME_SIZE");
        assert_eq!(variable.and_then(|it| it["value"].as_str()), size, "{values}");
        assert_eq!(release.notes.contains("removes the oldest history"), size.is_some(), "{values}");
        assert_eq!(release.notes.contains("No retention is set"), is_unset, "{values}");
    }
}
