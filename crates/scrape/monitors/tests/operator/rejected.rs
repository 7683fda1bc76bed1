//! Why objects, or all of them, are rejected.

use monitors::Options;
use serde_json::{Value, json};

use crate::cluster::Cluster;

fn cluster(prometheus: Value, kind: &str, spec: Value) -> Cluster {
    let metadata = json!({"namespace": "default", "name": "a"});
    let values = json!({"text": "x", "jobs": "{"});
    Cluster::from_objects([
        json!({"kind": "Prometheus", "metadata": metadata, "spec": prometheus}),
        json!({"kind": kind, "metadata": metadata, "spec": spec}),
        json!({"kind": "Secret", "metadata": metadata, "stringData": values}),
    ])
    .unwrap()
}

/// Checks that an object is rejected alone, with this field and reason.
#[track_caller]
fn rejects(kind: &str, spec: Value, message: &str) {
    let prometheus = json!({
        "serviceMonitorSelector": {}, "podMonitorSelector": {}, "probeSelector": {}, "scrapeConfigSelector": {},
        "arbitraryFSAccessThroughSMs": {"deny": true},
    });
    let translation = cluster(prometheus, kind, spec).translate(&Options::default()).unwrap();
    assert_eq!(translation.jobs, []);
    let messages: Vec<_> = translation.rejected.iter().map(|rejected| rejected.invalid.to_string()).collect();
    assert_eq!(messages, [message]);
}

#[track_caller]
fn rejects_endpoint(endpoint: Value, message: &str) {
    let spec = json!({"selector": {}, "endpoints": [{}, endpoint]});
    rejects("ServiceMonitor", spec, &format!("spec.endpoints[1]{message}"));
}

/// Checks that the whole resource is invalid.
#[track_caller]
fn fails(prometheus: Value, message: &str) {
    let cluster = cluster(prometheus, "ServiceMonitor", json!({}));
    assert_eq!(cluster.translate(&Options::default()).unwrap_err().to_string(), message);
}

#[test]
fn selectors_and_classes_must_exist() {
    let selector = json!({"matchExpressions": [{"key": "a", "operator": "Like"}]});
    let message =
        "spec.selector.matchExpressions[0].operator: \"Like\" is not one of In, NotIn, Exists and DoesNotExist";
    rejects("PodMonitor", json!({"selector": selector, "podMetricsEndpoints": [{}]}), message);
    let message = "spec.scrapeClass: the Prometheus resource has no scrape class \"x\"";
    for kind in ["ServiceMonitor", "PodMonitor", "Probe", "ScrapeConfig"] {
        rejects(kind, json!({"scrapeClass": "x"}), message);
    }
}

#[test]
fn intervals_are_not_shorter_than_timeouts() {
    rejects_endpoint(json!({"scrapeTimeout": "1m"}), ".scrapeTimeout: 1m is longer than the interval of 30s");
    let own = json!({"scrapeTimeout": "10s", "interval": "5s"});
    rejects_endpoint(own, ".scrapeTimeout: 10s is longer than the interval of 5s");
}

#[test]
fn relabelling_rules_are_valid() {
    let rule = |rule: Value| json!({"relabelings": [{"targetLabel": "a"}, rule]});
    let in_rule = |message: &str| format!(".relabelings[1]{message}");
    rejects_endpoint(rule(json!({"action": "move"})), &in_rule(".action: unknown relabel action \"move\""));
    let message = in_rule(": error parsing regexp: missing closing ): `^(?s:()$`");
    rejects_endpoint(rule(json!({"action": "keep", "regex": "("})), &message);
    let message = in_rule(": relabel configuration for replace action requires 'target_label' value");
    rejects_endpoint(rule(json!({})), &message);
    let samples = json!({"metricRelabelings": [{"action": "hashmod", "targetLabel": "a"}]});
    let message = ".metricRelabelings[0]: relabel configuration for hashmod requires non-zero modulus";
    rejects_endpoint(samples, message);
}

#[test]
fn references_lead_somewhere() {
    let key = |name: &str, key: &str| json!({"name": name, "key": key});
    let basic = json!({"basicAuth": {"username": key("a", "text"), "password": key("b", "text")}});
    rejects_endpoint(basic, ".basicAuth.password: there is no Secret default/b");
    let token = json!({"authorization": {"credentials": key("a", "token")}});
    rejects_endpoint(token, ".authorization.credentials: the Secret default/a has no key \"token\"");
    let tls = json!({"tlsConfig": {"ca": {"configMap": key("a", "ca")}}});
    rejects_endpoint(tls, ".tlsConfig.ca: there is no ConfigMap default/a");
    let tls = json!({"tlsConfig": {"ca": {"secret": key("a", "text")}}});
    rejects_endpoint(tls, ".tlsConfig.ca: is not in PEM format");
}

#[test]
fn files_are_only_read_if_the_resource_allows_it() {
    let reason = "the Prometheus resource denies access to its files";
    rejects_endpoint(json!({"bearerTokenFile": "/token"}), &format!(".bearerTokenFile: {reason}"));
    rejects_endpoint(json!({"tlsConfig": {"caFile": "/ca"}}), &format!(".tlsConfig: {reason}"));
}

#[test]
fn probes_need_a_host_and_targets() {
    let probe = |url: &str, targets: Value| json!({"prober": {"url": url}, "targets": targets});
    rejects("Probe", probe("a", json!({})), "spec.targets: needs staticConfig or ingress");
    let fixed = json!({"staticConfig": {"static": ["b"]}});
    let message = "spec.prober.url: \"http://a\" is neither a host nor a host with a port";
    rejects("Probe", probe("http://a", fixed), message);
    let labelled = json!({"staticConfig": {"static": ["b"], "labels": {"": "c"}}});
    rejects("Probe", probe("a", labelled), "spec.targets.staticConfig.labels: is no name of a label");
}

#[test]
fn service_discovery_is_checked() {
    let dns = json!({"dnsSDConfigs": [{"names": ["a"], "type": "A"}]});
    rejects("ScrapeConfig", dns, "spec.dnsSDConfigs[0].port: is needed for this type of records");
    let pods = json!({"kubernetesSDConfigs": [{"role": "Pod", "selectors": [{"role": "Node"}]}]});
    let message = "spec.kubernetesSDConfigs[0].selectors[0].role: targets of the role pod can't be selected by node";
    rejects("ScrapeConfig", pods, message);
    let proxy = json!({"httpSDConfigs": [{"url": "http://a", "noProxy": "b"}]});
    rejects("ScrapeConfig", proxy, "spec.httpSDConfigs[0].noProxy: needs proxyUrl");
}

#[test]
fn a_wrong_resource_fails_as_a_whole() {
    let selector = json!({"podMonitorSelector": {"matchLabels": {"a b": "c"}}});
    fails(selector, "spec.podMonitorSelector.matchLabels.a b: \"a b\" is no name of a label");
    fails(json!({"scrapeTimeout": "1m"}), "spec.scrapeTimeout: 1m is longer than the interval of 30s");
    let classes = json!([{"name": "a", "default": true}, {"name": "b", "default": true}]);
    fails(json!({"scrapeClasses": classes}), "spec.scrapeClasses: only one class may be the default");
    let additional = |name: &str, key: &str| json!({"serviceMonitorSelector": {}, "additionalScrapeConfigs": {"name": name, "key": key}});
    fails(additional("b", "jobs"), "spec.additionalScrapeConfigs: there is no Secret default/b");
    fails(additional("a", "text"), "spec.additionalScrapeConfigs: is no list of scrape configurations");
}

#[test]
fn fields_of_wrong_types_are_named_with_their_object() {
    let monitor = |endpoint: Value| {
        let metadata = json!({"namespace": "default", "name": "a"});
        json!({"metadata": metadata, "spec": {"endpoints": [{}, endpoint]}})
    };
    for (endpoint, message) in [
        (json!({"interval": "often"}), "interval: not a valid duration string: \"often\""),
        (json!({"interval": 5}), "interval: must be a string, is a number"),
        (json!({"params": {"a": ["b", true]}}), "params.a[1]: must be a string, is a boolean"),
        (json!({"tlsConfig": []}), "tlsConfig: must be an object, is a list"),
        (json!({"targetPort": 1.5}), "targetPort: must be an integer or a string, is a number"),
    ] {
        let error = serde_json::from_value::<monitors::ServiceMonitor>(monitor(endpoint)).unwrap_err();
        assert_eq!(error.to_string(), format!("ServiceMonitor default/a: spec.endpoints[1].{message}"));
    }
}

#[test]
fn nothing_is_translated_if_nothing_is_selected() {
    let cluster = cluster(json!({}), "ServiceMonitor", json!({"endpoints": [{}]}));
    let translation = cluster.translate(&Options::default()).unwrap();
    assert!(translation.jobs.is_empty() && translation.rejected.is_empty());
}

#[test]
fn objects_name_only_the_files_of_allowed_directories() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().to_str().unwrap();
    std::fs::create_dir_all(format!("{root}/shared/..data")).unwrap();
    for file in ["key", "shared/..data/token"] {
        std::fs::write(format!("{root}/{file}"), "secret").unwrap();
    }
    for (link, target) in [("token", "..data/token"), ("escape", "../key"), ("up", "..")] {
        std::os::unix::fs::symlink(target, format!("{root}/shared/{link}")).unwrap();
    }
    let options = Options { file_directories: Some(vec![folder.path().join("shared")]), ..Options::default() };
    let allowed = ["shared/token", "shared/later", "shared/*.json"].map(|file| (format!("{root}/{file}"), true));
    let denied = ["key", "shared/../key", "shared/escape", "shared/up/key", "shared/up/*.json", "shared-2/token"];
    let denied = denied.map(|file| format!("{root}/{file}")).into_iter();
    let denied = denied.chain([format!("/proc/self/root{root}/key"), "key".to_owned()]);
    for (file, is_allowed) in allowed.into_iter().chain(denied.map(|file| (file, false))) {
        let token = format!("{root}/shared/token");
        let monitor = |endpoint: Value| ("ServiceMonitor", json!({"selector": {}, "endpoints": [endpoint]}));
        for (field, (kind, spec)) in [
            ("bearerTokenFile", monitor(json!({"bearerTokenFile": file}))),
            ("tlsConfig.caFile", monitor(json!({"tlsConfig": {"caFile": file}}))),
            ("tlsConfig.certFile", monitor(json!({"tlsConfig": {"certFile": file, "keyFile": token}}))),
            ("tlsConfig.keyFile", monitor(json!({"tlsConfig": {"certFile": token, "keyFile": file}}))),
            ("files[0]", ("ScrapeConfig", json!({"fileSDConfigs": [{"files": [file]}]}))),
        ] {
            let selectors = json!({"serviceMonitorSelector": {}, "scrapeConfigSelector": {}});
            let translation = cluster(selectors, kind, spec).translate(&options).unwrap();
            assert_eq!(translation.jobs.len(), usize::from(is_allowed), "{field}: {file}");
            for rejected in translation.rejected {
                let message = rejected.invalid.to_string();
                assert!(message.contains(&format!("{field}: monitors may not name the file {file}.")), "{message}");
            }
        }
    }
}
