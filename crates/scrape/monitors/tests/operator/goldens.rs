//! The operator's own configurations for objects that are described here.
//!
//! The names of the files say what each of them is about. The objects have what is needed for that.

mod classes;
mod endpoints;
mod limits;
mod objects;

use anyhow::{Context, anyhow};
use serde_json::{Value, json};

use crate::cluster::{Cluster, difference, scraping, unselected};

/// A golden file with its objects.
pub(crate) struct Case {
    golden: String,
    /// Features of the operator and of the cluster.
    features: Vec<&'static str>,
    objects: Vec<Value>,
}

/// Objects with a Prometheus resource that has these settings.
fn case(golden: impl Into<String>, prometheus: Value, objects: impl Into<Vec<Value>>) -> Case {
    let metadata = json!({"namespace": "default", "name": "test"});
    let mut objects = objects.into();
    objects.push(json!({"kind": "Prometheus", "metadata": metadata, "spec": prometheus}));
    Case { golden: golden.into(), features: Vec::new(), objects }
}

impl Case {
    fn with(mut self, features: impl Into<Vec<&'static str>>) -> Self {
        self.features = features.into();
        self
    }

    /// Changes the identity of the Prometheus resource, or what it is.
    fn prometheus(mut self, kind: &str, namespace: &str, name: &str) -> Self {
        let resource = self.objects.last_mut().unwrap();
        resource["kind"] = json!(kind);
        resource["metadata"] = json!({"namespace": namespace, "name": name});
        self
    }
}

/// An object; `id` is its namespace and name.
fn object(kind: &str, id: &str, spec: Value) -> Value {
    let (namespace, name) = id.split_once('/').unwrap_or(("default", id));
    json!({"kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec})
}

/// A Secret in the namespace `default`.
fn secret(name: &str, values: Value) -> Value {
    json!({"kind": "Secret", "metadata": {"namespace": "default", "name": name}, "stringData": values})
}

/// All fields of both objects.
fn merge(mut fields: Value, more: Value) -> Value {
    fields.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    fields
}

/// A ServiceMonitor with one endpoint.
fn service(id: &str, spec: Value, endpoint: Value) -> Value {
    let endpoint = merge(json!({"port": "web", "interval": "30s"}), endpoint);
    object("ServiceMonitor", id, merge(json!({"endpoints": [endpoint]}), spec))
}

/// A PodMonitor with one endpoint.
fn pod(id: &str, spec: Value, endpoint: Value) -> Value {
    let endpoint = merge(json!({"port": "web", "interval": "30s"}), endpoint);
    object("PodMonitor", id, merge(json!({"podMetricsEndpoints": [endpoint]}), spec))
}

#[test]
fn goldens_are_what_is_written_for_such_objects() {
    let files = testkit::shared_files("corpus/crds/golden", ".golden.yaml");
    if files.is_empty() {
        return;
    }
    let mut cases = limits::cases();
    cases.extend(endpoints::cases());
    cases.extend(objects::cases());
    cases.extend(classes::cases());
    testkit::check_cases("goldens of prometheus-operator", &cases, |case| {
        let path = format!("corpus/crds/golden/{}.golden.yaml", case.golden);
        check(case, &testkit::read_shared(&path).unwrap()).with_context(|| case.golden.to_owned())
    });
    let is_covered = |name: &str| cases.iter().any(|case| name == format!("{}.golden.yaml", case.golden));
    let missing: Vec<_> = files.iter().map(|path| path.file_name().unwrap().to_string_lossy().into_owned()).collect();
    let missing: Vec<_> =
        missing.into_iter().filter(|name| !is_covered(name) && !EMPTY.contains(&name.as_str())).collect();
    assert!(missing.is_empty(), "there are no objects for {missing:?}");
}

/// Goldens without content.
const EMPTY: [&str; 2] =
    ["AdditionalAlertRelabelConfigs.golden.yaml", "TestAdditionalScrapeConfigsAdditionalScrapeConfig.golden.yaml"];

fn check(case: &Case, golden: &str) -> anyhow::Result<()> {
    let has = |feature| case.features.contains(&feature);
    let options = monitors::Options {
        endpoint_slices: has("endpoint slices"),
        zones_of_pods: has("zones of pods"),
        topology_sharding: has("topology sharding"),
        shard_retention: has("shard retention"),
        ..unselected()
    };
    let cluster = Cluster::from_objects(case.objects.clone())?;
    let ours = cluster.translate(&options)?;
    let mut ours = scraping(&ours.to_yaml());
    let mut theirs = scraping(golden);
    // Some goldens have nothing but the service discovery of a job.
    if theirs[1][0]["job_name"] == "k8s-sd-test" {
        ours = ours[1][0]["kubernetes_sd_configs"].take();
        theirs = theirs[1][0]["kubernetes_sd_configs"].take();
    }
    difference(&ours, &theirs).map_or(Ok(()), |difference| Err(anyhow!(difference)))
}
