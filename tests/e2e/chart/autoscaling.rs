//! The metrics APIs of Kubernetes.

use serde_json::json;

use crate::release::{Release, items, parse, with};

const VALUES: &str = r#"
clusterName: home
networkPolicy: {enabled: true}
metricsApi:
  custom: {enabled: true}
  resource: {enabled: true}
  rules:
    custom: [{seriesQuery: up, resources: {template: <<.Resource>>}, metricsQuery: "<<.Series>>{<<.LabelMatchers>>}"}]
"#;

#[test]
fn nothing_is_served_or_registered_by_default() {
    let Some(release) = Release::new("networkPolicy: {enabled: true}") else { return };
    assert!(!release.manifest.contains("metrics-api") && !release.manifest.contains("apiservices"));
}

#[test]
fn only_enabled_apis_can_be_registered_and_the_manifest_is_stable() {
    let Some(release) = Release::new(VALUES) else { return };
    assert_eq!(release.manifest, Release::new(VALUES).unwrap().manifest);
    assert!(release.objects.iter().all(|object| object["kind"] != "APIService"));
    assert!(!release.manifest.contains("external.metrics.k8s.io"));
    assert!(!release.notes.contains("metricsApi"), "{}", release.notes);

    let querier = release.container("");
    for flag in ["--metrics-api.apis=custom,resource", "--metrics-api.ring=home", "--metrics-api.listen-address=:6443"]
    {
        assert!(items(&querier["args"]).any(|own| own == flag), "{flag}");
    }
    assert_eq!(with(&querier["ports"], "name", "metrics-api")["containerPort"], 6443);
    assert_eq!(release.volume_at("", "/etc/metrics-api/tls")["secret"]["secretName"], "r-ringwood-metrics-api-tls");
    let open = json!({"ports": [{"port": "metrics-api"}]});
    assert!(items(&release.object("NetworkPolicy", "")["spec"]["ingress"]).any(|rule| *rule == open));
    let rules = parse(release.object("ConfigMap", "-metrics-api")["data"]["rules.yaml"].as_str().unwrap());
    assert_eq!(rules, json!({"rules": parse(VALUES)["metricsApi"]["rules"]["custom"]}));
}

#[test]
fn a_release_without_queriers_is_refused() {
    let values = format!("{VALUES}mode: edge\nedge: {{gateway: 'a:1'}}");
    let Some(rendered) = Release::render(&values, &[], "0.1.0") else { return };
    assert!(rendered.err().unwrap().contains("metricsApi: queriers serve"));
}
