//! The labels of a target, from the fields of JSON objects.

use std::fmt::Display;

use http_client::rest::Json;
use model::{Labels, LabelsBuilder};
use serde_json::Value;

use crate::text::{host_and_port, sanitized};

/// Collects the meta labels of a target. Names are given without `__meta_<mechanism>_`. An empty value sets no label.
#[derive(Clone)]
pub(crate) struct Target {
    mechanism: &'static str,
    labels: LabelsBuilder,
}

impl Target {
    pub(crate) fn new(mechanism: &'static str) -> Self {
        Self { mechanism, labels: LabelsBuilder::new() }
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) -> &mut Self {
        self.labels.set(&format!("__meta_{}_{name}", self.mechanism), value);
        self
    }

    /// Sets the label for a key that users have chosen, such as that of a tag.
    pub(crate) fn set_keyed(&mut self, prefix: &str, key: &str, value: &str) -> &mut Self {
        self.set(&format!("{prefix}_{}", sanitized(key)), value)
    }

    /// Sets labels to strings or numbers of an object. Each pair has the name of a label and the path of its field.
    pub(crate) fn copy(&mut self, object: &Value, fields: &[(&str, &str)]) -> &mut Self {
        for (name, path) in fields {
            match object.at(path) {
                Value::String(text) => self.set(name, text),
                Value::Number(number) => self.set(name, &number.to_string()),
                _ => continue,
            };
        }
        self
    }

    /// Sets a label for each entry of a map of strings.
    pub(crate) fn copy_map(&mut self, prefix: &str, map: &Value) -> &mut Self {
        for (key, value) in map.as_object().into_iter().flatten() {
            self.set_keyed(prefix, key, value.as_str().unwrap_or_default());
        }
        self
    }

    /// The labels so far, with this address.
    pub(crate) fn build(&self, host: &str, port: impl Display) -> Labels {
        let mut labels = self.labels.clone();
        labels.set("__address__", &host_and_port(host, port));
        labels.build()
    }

    /// The labels of a target whose address relabeling has to set.
    pub(crate) fn build_without_address(&self) -> Labels {
        self.labels.clone().build()
    }
}
