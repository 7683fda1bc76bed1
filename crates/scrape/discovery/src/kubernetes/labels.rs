//! Labels from metadata.

use std::fmt::Display;

use ::kubernetes::Metadata;
use model::Labels;

use crate::text::sanitized;

const PREFIX: &str = "__meta_kubernetes_";
const ADDRESS: &str = "__address__";

/// Collects labels. Of equal names, the last one wins.
#[derive(Clone, Default)]
pub(super) struct LabelList(Vec<(String, String)>);

impl LabelList {
    /// The labels of a target with this address.
    pub(super) fn with_address(address: String) -> Self {
        Self(vec![(ADDRESS.to_owned(), address)])
    }

    /// Adds a label with a complete name.
    pub(super) fn set_plain(&mut self, name: &str, value: &str) {
        self.0.push((name.to_owned(), value.to_owned()));
    }

    /// Adds the label `__meta_kubernetes_<name>`.
    pub(super) fn set(&mut self, name: &str, value: impl Display) {
        self.0.push((format!("{PREFIX}{name}"), value.to_string()));
    }

    /// Adds the label `__meta_kubernetes_<name>` if it has a value.
    pub(super) fn set_some(&mut self, name: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.set(name, value);
        }
    }

    /// Adds the name, labels and annotations of an object.
    pub(super) fn set_metadata(&mut self, kind: &str, metadata: &Metadata) {
        self.set(&format!("{kind}_name"), &metadata.name);
        self.set_maps(kind, metadata);
    }

    /// Adds the labels and annotations of an object.
    pub(super) fn set_maps(&mut self, kind: &str, metadata: &Metadata) {
        for (map, pairs) in [("label", &metadata.labels), ("annotation", &metadata.annotations)] {
            for (name, value) in pairs {
                let name = sanitized(name);
                self.set(&format!("{kind}_{map}_{name}"), value);
                self.set(&format!("{kind}_{map}present_{name}"), true);
            }
        }
    }

    pub(super) fn extend(&mut self, other: &Self) {
        self.0.extend_from_slice(&other.0);
    }

    pub(super) fn build(&self) -> Labels {
        Labels::from_pairs(self.0.iter().map(|(name, value)| (name.as_str(), value.as_str())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_become_labels() {
        let mut labels = LabelList::default();
        let metadata = Metadata {
            name: "a".into(),
            labels: [("app.kubernetes.io/name".into(), "x".into()), ("empty".into(), String::new())].into(),
            annotations: [("caf\u{e9}-1".into(), "y".into())].into(),
            ..Metadata::default()
        };
        labels.set_metadata("pod", &metadata);
        let labels = labels.build().to_string().replace(PREFIX, "");
        let expected = "{pod_annotation_caf__1=\"y\", pod_annotationpresent_caf__1=\"true\", \
            pod_label_app_kubernetes_io_name=\"x\", pod_labelpresent_app_kubernetes_io_name=\"true\", \
            pod_labelpresent_empty=\"true\", pod_name=\"a\"}";
        assert_eq!(labels, expected);
    }
}
