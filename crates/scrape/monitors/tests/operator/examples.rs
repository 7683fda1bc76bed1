//! Real manifests.

use std::fs;

use monitors::Options;
use serde_json::{Value, json};
use yaml::Output;

use crate::cluster::{Cluster, json as to_json};

/// The objects of the examples, in a namespace if they name none.
fn examples() -> Vec<Value> {
    let mut objects = Vec::new();
    for path in testkit::shared_files("corpus/crds/examples", ".yaml") {
        let text = fs::read_to_string(path).unwrap();
        let documents = text.split("\n---\n").filter_map(|document| yaml::parse(document).unwrap());
        objects.extend(documents.map(|node| to_json(&Output::from_node(&node))).filter(Value::is_object).map(
            |mut object| {
                if object["metadata"]["namespace"].is_null() {
                    object["metadata"]["namespace"] = json!("default");
                }
                object
            },
        ));
    }
    objects
}

#[test]
fn examples_are_translated_for_every_prometheus() {
    let objects = examples();
    let is = |object: &&Value, kind: &str| object["kind"] == kind;
    let namespaces = ["default", "monitoring"].map(|name| json!({"kind": "Namespace", "metadata": {"name": name}}));
    let monitors = objects.iter().filter(|object| is(object, "ServiceMonitor") || is(object, "PodMonitor"));
    let monitors: Vec<_> = monitors.cloned().chain(namespaces).collect();
    let resources: Vec<_> = objects.iter().filter(|object| is(object, "Prometheus")).cloned().collect();
    testkit::check_cases("Prometheus resources", &resources, |resource| {
        let cluster = Cluster::from_objects([monitors.clone(), vec![resource.clone()]].concat()).unwrap();
        let translation = cluster.translate(&Options::default()).map_err(|error| error.to_string())?;
        let text = translation.to_yaml();
        config::parse(&text, "/x".as_ref(), config::Mode::Server, &config::RealFiles)
            .map_err(|error| error.to_string())?;
        // That of kube-prometheus takes all monitors but one, which names a scrape class of another resource.
        let is_for_all = resource["spec"]["serviceMonitorSelector"] == json!({});
        let numbers = (translation.jobs.len(), translation.rejected.len());
        if is_for_all && (numbers.0 < monitors.len() - 3 || numbers.1 != 1) {
            return Err(format!("{numbers:?} jobs and rejected objects: {:?}", translation.rejected));
        }
        Ok(())
    });
}
