//! The label with the namespace that the Prometheus resource may enforce.

use yaml::Output;

use crate::context::Context;
use crate::metadata::ObjectId;
use crate::prometheus::Prometheus;
use crate::relabelings::{self, Relabeling};
use crate::rules::set;

const GROUP: &str = "monitoring.coreos.com";

/// The rules of an object, followed by the one that enforces the label, so that no other rule can change it.
pub(crate) fn enforce(rules: &[Relabeling], object: &ObjectId, context: &Context<'_>) -> Vec<Output> {
    let mut written = relabelings::written(rules, context);
    if let Some(label) = context.prometheus.enforced_label(object.kind.resource(), &object.namespace, &object.name) {
        written.push(set(label, &object.namespace));
    }
    written
}

impl Prometheus {
    /// The label by which the rules of a PrometheusRule are restricted to its namespace; `None` if they are not.
    pub fn enforced_label_of_rules(&self, namespace: &str, name: &str) -> Option<&str> {
        let is_excluded = self.spec.excluded_rules.iter().any(|rule| rule.namespace == namespace && rule.name == name);
        self.enforced_label("prometheusrules", namespace, name).filter(|_| !is_excluded)
    }

    fn enforced_label(&self, resource: &str, namespace: &str, name: &str) -> Option<&str> {
        let is_excluded = self.spec.excluded_from_enforcement.iter().any(|reference| {
            (reference.group.is_empty() || reference.group == GROUP)
                && reference.resource == resource
                && reference.namespace == namespace
                && (reference.name.is_empty() || reference.name == name)
        });
        let label = &self.spec.enforced_namespace_label;
        (!label.is_empty() && !is_excluded).then_some(label)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rules_are_restricted_unless_they_are_excluded() {
        let spec = json!({
            "enforcedNamespaceLabel": "ns",
            "excludedFromEnforcement": [
                {"resource": "prometheusrules", "namespace": "all"},
                {"group": GROUP, "resource": "prometheusrules", "namespace": "one", "name": "a"},
                {"resource": "servicemonitors", "namespace": "monitors"},
            ],
            "prometheusRulesExcludedFromEnforce": [{"ruleNamespace": "old", "ruleName": "a"}],
        });
        let prometheus = Prometheus::from_json(&json!({"spec": spec})).unwrap();
        for (namespace, name) in [("all", "b"), ("one", "a"), ("old", "a")] {
            assert_eq!(prometheus.enforced_label_of_rules(namespace, name), None, "{namespace}/{name}");
        }
        for (namespace, name) in [("shop", "a"), ("one", "b"), ("old", "b"), ("monitors", "a")] {
            assert_eq!(prometheus.enforced_label_of_rules(namespace, name), Some("ns"), "{namespace}/{name}");
        }
        assert_eq!(Prometheus::default().enforced_label_of_rules("shop", "a"), None);
    }
}
