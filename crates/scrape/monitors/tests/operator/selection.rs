//! Which objects a Prometheus resource selects, and their order.

use monitors::Options;
use serde_json::{Value, json};

use crate::cluster::{Cluster, json as to_json};

/// The names of the jobs, without their kind and index.
#[track_caller]
fn check(prometheus: Value, expected: &[&str]) {
    let mut objects = vec![json!({
        "kind": "Prometheus", "metadata": {"namespace": "a", "name": "p"}, "spec": prometheus,
    })];
    for (namespace, name, team) in [("a", "x", "one"), ("a-b", "x", "one"), ("a", "y", "two"), ("b", "x", "two")] {
        let metadata = json!({"namespace": namespace, "name": name, "labels": {"team": team}});
        objects.push(json!({"kind": "PodMonitor", "metadata": metadata, "spec": {"podMetricsEndpoints": [{}]}}));
    }
    for (name, stage) in [("a", "test"), ("a-b", "test"), ("b", "live")] {
        objects.push(json!({"kind": "Namespace", "metadata": {"name": name, "labels": {"stage": stage}}}));
    }
    let translation = Cluster::from_objects(objects).unwrap().translate(&Options::default()).unwrap();
    let names = translation.jobs.iter().map(|job| to_json(&job.config)["job_name"].as_str().unwrap().to_owned());
    let names: Vec<_> = names.collect();
    let names: Vec<_> = names.iter().map(|name| &name["podMonitor/".len()..name.len() - 2]).collect();
    assert_eq!(names, expected);
}

#[test]
fn labels_of_objects_and_namespaces_select() {
    check(json!({"podMonitorSelector": {}}), &["a/x", "a/y"]);
    check(json!({"podMonitorSelector": {}, "podMonitorNamespaceSelector": {}}), &["a-b/x", "a/x", "a/y", "b/x"]);
    let live = json!({"matchExpressions": [{"key": "stage", "operator": "In", "values": ["live"]}]});
    check(json!({"podMonitorSelector": {}, "podMonitorNamespaceSelector": live}), &["b/x"]);
    let team = json!({"matchLabels": {"team": "two"}});
    check(json!({"podMonitorSelector": team, "podMonitorNamespaceSelector": {}}), &["a/y", "b/x"]);
    check(json!({"serviceMonitorSelector": {}, "podMonitorNamespaceSelector": {}}), &[]);
}
