//! Objects of a cluster, read from YAML or JSON.

use std::sync::Arc;

use monitors::{
    Flavour, Invalid, KnownReferences, Objects, Options, PodMonitor, Probe, Prometheus, ScrapeConfig, Selection,
    ServiceMonitor, Translation, translate,
};
use serde_json::Value;
use yaml::Output;

/// A Prometheus resource with all that it may select and refer to.
#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) prometheus: Prometheus,
    pub(crate) objects: Objects,
    pub(crate) references: KnownReferences,
}

impl Cluster {
    /// Reads the documents of a YAML file.
    pub(crate) fn from_yaml(text: &str) -> Result<Self, Invalid> {
        let documents = text.split("\n---\n").filter_map(|document| yaml::parse(document).unwrap());
        Self::from_objects(documents.map(|node| json(&Output::from_node(&node))))
    }

    /// Sorts objects by their kinds. Kinds that have no meaning here are ignored.
    pub(crate) fn from_objects(objects: impl IntoIterator<Item = Value>) -> Result<Self, Invalid> {
        let mut cluster = Self::default();
        for object in objects {
            let found = &mut cluster.objects;
            match object["kind"].as_str().unwrap_or_default() {
                "Prometheus" | "PrometheusAgent" => cluster.prometheus = Prometheus::from_json(&object)?,
                "ServiceMonitor" => found.service_monitors.push(Arc::new(ServiceMonitor::from_json(&object)?)),
                "PodMonitor" => found.pod_monitors.push(Arc::new(PodMonitor::from_json(&object)?)),
                "Probe" => found.probes.push(Arc::new(Probe::from_json(&object)?)),
                "ScrapeConfig" => found.scrape_configs.push(Arc::new(ScrapeConfig::from_json(&object)?)),
                "Secret" => cluster.references.add_secret(&object)?,
                "ConfigMap" => cluster.references.add_config_map(&object)?,
                "Namespace" => {
                    let labels = serde_json::from_value(object["metadata"]["labels"].clone()).unwrap_or_default();
                    let name = object["metadata"]["name"].as_str().unwrap_or_default();
                    found.namespaces.insert(name.to_owned(), labels);
                }
                _ => {}
            }
        }
        Ok(cluster)
    }

    pub(crate) fn translate(&self, options: &Options) -> Result<Translation, Invalid> {
        translate(&self.prometheus, &self.objects, &self.references, options)
    }
}

/// All objects, as the operator writes them.
pub(crate) fn unselected() -> Options {
    Options { flavour: Flavour::Operator, selection: Selection::All, ..Options::default() }
}

/// The JSON for a YAML value.
pub(crate) fn json(value: &Output) -> Value {
    match value {
        Output::Plain(text) => serde_json::from_str(text).unwrap_or_else(|_| text.as_str().into()),
        Output::Text(text) => text.as_str().into(),
        Output::List(items) | Output::FlowList(items) => items.iter().map(json).collect(),
        Output::Map(entries) => entries.iter().map(|(key, value)| (key.to_string(), json(value))).collect(),
    }
}

/// The parts of a configuration that are about scraping, comparable with those of another one.
pub(crate) fn scraping(config: &str) -> Value {
    let root = yaml::parse(config).unwrap().unwrap();
    ["global", "scrape_configs"]
        .map(|key| root.get(key).map(|node| json(&Output::from_node(node))))
        .into_iter()
        .collect()
}

/// The first difference between two values, with its path.
pub(crate) fn difference(ours: &Value, theirs: &Value) -> Option<String> {
    let missing = &Value::Null;
    match (ours, theirs) {
        (Value::Object(a), Value::Object(b)) => {
            let keys = a.keys().chain(b.keys().filter(|key| !a.contains_key(*key)));
            keys.filter_map(|key| {
                Some((key, difference(a.get(key).unwrap_or(missing), b.get(key).unwrap_or(missing))?))
            })
            .map(|(key, rest)| format!(".{key}{rest}"))
            .next()
        }
        (Value::Array(a), Value::Array(b)) => (0..a.len().max(b.len())).find_map(|index| {
            let found = difference(a.get(index).unwrap_or(missing), b.get(index).unwrap_or(missing))?;
            Some(format!("[{index}]{found}"))
        }),
        _ if ours == theirs => None,
        _ => Some(format!(": {ours} instead of {theirs}")),
    }
}
