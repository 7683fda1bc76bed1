//! The numbers of shards and of scrapers, and the limits of tenants in the shards.

use serde_json::Value;

use crate::release::Release;

#[test]
fn the_number_of_shards_changes_without_a_restart() {
    let Some(default) = Release::new("{}") else { return };
    let default = default.object("StatefulSet", "-ingester");
    assert_eq!(default["metadata"]["annotations"], Value::Null);
    for count in ["32", "auto"] {
        let release = Release::new(&format!("ingester: {{shards: {count}}}")).unwrap();
        let ingesters = release.object("StatefulSet", "-ingester");
        assert_eq!(ingesters["metadata"]["annotations"]["ringwood/shards"], count);
        assert_eq!(ingesters["spec"]["template"]["spec"], default["spec"]["template"]["spec"]);
    }
}

#[test]
fn the_shards_of_prometheus_are_the_default_number_of_scrapers() {
    for (values, replicas) in [
        ("prometheus: {prometheusSpec: {shards: 1}}", 2),
        ("prometheus: {prometheusSpec: {shards: 5}}", 5),
        ("{prometheus: {prometheusSpec: {shards: 5}}, scraper: {replicas: 1}}", 1),
    ] {
        let Some(release) = Release::new(values) else { return };
        assert_eq!(release.object("StatefulSet", "-scraper")["spec"]["replicas"], replicas, "{values}");
    }
}

#[test]
fn the_limits_of_tenants_change_without_a_restart() {
    let Some(default) = Release::new("{}") else { return };
    let release = Release::new("tenants: {overrides: {a: {max_global_series_per_user: 5000000}}}").unwrap();
    let [before, after] = [&default, &release].map(|it| &it.object("StatefulSet", "-ingester")["spec"]["template"]);
    assert_eq!(before, after);
    assert!(after.to_string().contains("/etc/tenants/tenants.yml"), "{after}");
    let [before, after] = [&default, &release].map(|it| &it.object("Secret", "-tenants")["data"]["tenants.yml"]);
    assert_ne!(before, after);
}
