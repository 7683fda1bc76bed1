//! What is different for Ringwood's own scrapers.

use monitors::{Options, Translation};
use rcgen::{CertificateParams, KeyPair};
use serde_json::{Value, json};

use crate::cluster::{Cluster, json as to_json};

/// The jobs for an object with a Prometheus resource that selects everything.
fn translate(prometheus: Value, objects: impl IntoIterator<Item = Value>) -> Translation {
    let mut spec = json!({
        "serviceMonitorSelector": {}, "podMonitorSelector": {}, "probeSelector": {}, "scrapeConfigSelector": {},
    });
    spec.as_object_mut().unwrap().extend(prometheus.as_object().unwrap().clone());
    let metadata = json!({"namespace": "default", "name": "test"});
    let resource = json!({"kind": "Prometheus", "metadata": metadata, "spec": spec});
    let cluster = Cluster::from_objects(objects.into_iter().chain([resource])).unwrap();
    let translation = cluster.translate(&Options::default()).unwrap();
    assert_eq!(translation.rejected, []);
    let text = translation.to_yaml();
    config::parse(&text, "/x".as_ref(), config::Mode::Server, &config::RealFiles).unwrap();
    assert!(!text.contains("$("), "{text}");
    translation
}

fn object(kind: &str, spec: Value) -> Value {
    json!({"kind": kind, "metadata": {"namespace": "default", "name": "a"}, "spec": spec})
}

#[test]
fn certificates_and_keys_are_inline() {
    let key = KeyPair::generate().unwrap();
    let cert = CertificateParams::default().self_signed(&key).unwrap().pem();
    let metadata = json!({"namespace": "default", "name": "tls"});
    let values = json!({"cert": cert, "key": key.serialize_pem(), "token": "x"});
    let secret = json!({"kind": "Secret", "metadata": metadata, "stringData": values});
    let config_map = json!({"kind": "ConfigMap", "metadata": metadata, "data": {"ca": cert}});
    let reference = |key: &str| json!({"name": "tls", "key": key});
    let endpoint = json!({
        "authorization": {"credentials": reference("token")},
        "tlsConfig": {
            "ca": {"configMap": reference("ca")}, "cert": {"secret": reference("cert")}, "keySecret": reference("key"),
        },
    });
    let monitor = object("ServiceMonitor", json!({"selector": {}, "endpoints": [endpoint]}));
    let job = to_json(&translate(json!({}), [secret, config_map, monitor]).jobs[0].config);
    assert_eq!(job["tls_config"], json!({"ca": cert, "cert": cert, "key": key.serialize_pem()}));
    assert_eq!(job["authorization"], json!({"type": "Bearer", "credentials": "x"}));
}

#[test]
fn there_are_no_shards() {
    let hash = json!({"sourceLabels": ["node"], "targetLabel": "__tmp_hash", "modulus": 2, "action": "hashmod"});
    let shard = json!({"sourceLabels": ["__tmp_hash"], "regex": "$(SHARD)", "action": "keep"});
    let for_all = json!({"targetLabel": "__tmp_disable_sharding", "replacement": "true"});
    let endpoint = json!({"relabelings": [hash, shard, for_all]});
    let monitor = object("PodMonitor", json!({"selector": {}, "podMetricsEndpoints": [endpoint]}));
    let job = object("ScrapeConfig", json!({"relabelings": [hash, shard], "staticConfigs": [{"targets": ["a"]}]}));
    let additional = "[{job_name: b, relabel_configs: [{source_labels: [__tmp_hash], regex: $(SHARD), action: keep}]}]";
    let metadata = json!({"namespace": "default", "name": "jobs"});
    let secret = json!({"kind": "Secret", "metadata": metadata, "stringData": {"k": additional}});
    let classes = json!([{"name": "a", "default": true, "relabelings": [shard]}]);
    let additional = json!({"name": "jobs", "key": "k"});
    let spec = json!({"shards": 3, "additionalScrapeConfigs": additional, "scrapeClasses": classes});
    let translation = translate(spec, [monitor, job, secret]);
    let rules = |index: usize| to_json(&translation.jobs[index].config)["relabel_configs"].as_array().unwrap().clone();
    let last = |index: usize| rules(index).last().unwrap().clone();
    assert_eq!(last(0), json!({"target_label": "__tmp_disable_sharding", "replacement": "true"}));
    assert_eq!(last(1)["action"], "hashmod");
    assert_eq!(rules(2), [] as [Value; 0]);
}

#[test]
fn a_scrape_class_adds_no_second_authentication() {
    let classes = json!([{"name": "a", "default": true, "authorization": {"credentialsFile": "/token"}}]);
    let monitor = |endpoint: Value| object("ServiceMonitor", json!({"selector": {}, "endpoints": [endpoint]}));
    let spec = json!({"scrapeClasses": classes});
    let job = |endpoint: Value| to_json(&translate(spec.clone(), [monitor(endpoint)]).jobs[0].config);
    assert_eq!(job(json!({}))["authorization"]["credentials_file"], "/token");
    assert_eq!(job(json!({"bearerTokenFile": "/own"}))["authorization"], Value::Null);
    // Such references to nothing are in old manifests.
    assert_eq!(job(json!({"bearerTokenSecret": {"key": ""}}))["authorization"]["credentials_file"], "/token");
}

#[test]
fn objects_can_be_rejected_for_their_jobs() {
    let endpoint = |path: &str| json!({"path": path});
    let monitor = |name: &str, paths: &[&str]| {
        let endpoints: Vec<_> = paths.iter().map(|path| endpoint(path)).collect();
        let metadata = json!({"namespace": "default", "name": name});
        json!({"kind": "ServiceMonitor", "metadata": metadata, "spec": {"selector": {}, "endpoints": endpoints}})
    };
    let mut translation = translate(json!({}), [monitor("a", &["/good", "/bad"]), monitor("b", &["/good"])]);
    let check = |document: &str| if document.contains("/bad") { Err("bad".to_owned()) } else { Ok(()) };
    translation.reject(check).unwrap();
    let names: Vec<_> = translation.jobs.iter().map(|job| to_json(&job.config)["job_name"].clone()).collect();
    assert_eq!(names, ["serviceMonitor/default/b/0"]);
    assert_eq!(translation.rejected[0].object.to_string(), "ServiceMonitor default/a");
}

#[test]
fn settings_are_those_of_the_newest_version() {
    let spec = json!({"selector": {}, "endpoints": [{}], "scrapeClassicHistograms": true, "keepDroppedTargets": 5});
    let job = translate(json!({"version": "v2.30.0"}), [object("ServiceMonitor", spec)]);
    let job = to_json(&job.jobs[0].config);
    assert_eq!((&job["always_scrape_classic_histograms"], &job["keep_dropped_targets"]), (&json!(true), &json!(5)));
}

#[test]
fn the_secrets_of_a_resource_are_those_of_its_own_namespace() {
    let secret = |namespace: &str| json!({"kind": "Secret", "metadata": {"namespace": namespace, "name": "a"}, "stringData": {"k": namespace}});
    let monitor = json!({
        "kind": "ServiceMonitor", "metadata": {"namespace": "other", "name": "a"},
        "spec": {"selector": {}, "endpoints": [{}]},
    });
    let namespace = json!({"kind": "Namespace", "metadata": {"name": "other"}});
    let class = json!({"name": "a", "default": true, "authorization": {"credentials": {"name": "a", "key": "k"}}});
    let spec = json!({"scrapeClasses": [class], "serviceMonitorNamespaceSelector": {}});
    let translation = translate(spec, [secret("default"), secret("other"), monitor, namespace]);
    assert_eq!(to_json(&translation.jobs[0].config)["authorization"]["credentials"], "default");
}

#[test]
fn secrets_are_not_shown_by_mistake() {
    let secret =
        json!({"kind": "Secret", "metadata": {"namespace": "default", "name": "a"}, "stringData": {"k": "hidden"}});
    let token = json!({"bearerTokenSecret": {"name": "a", "key": "k"}});
    let monitor = object("ServiceMonitor", json!({"selector": {}, "endpoints": [token]}));
    let translation = translate(json!({}), [secret, monitor]);
    assert!(translation.to_yaml().contains("hidden") && !format!("{translation:?}").contains("hidden"));
}
