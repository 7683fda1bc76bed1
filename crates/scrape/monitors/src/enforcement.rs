//! The label with the namespace that the Prometheus resource may enforce.

use yaml::Output;

use crate::context::Context;
use crate::metadata::ObjectId;
use crate::relabelings::{self, Relabeling};
use crate::rules::set;

const GROUP: &str = "monitoring.coreos.com";

/// The rules of an object, followed by the one that enforces the label, so that no other rule can change it.
pub(crate) fn enforce(rules: &[Relabeling], object: &ObjectId, context: &Context<'_>) -> Vec<Output> {
    let mut written = relabelings::written(rules, context);
    let label = &context.prometheus.spec.enforced_namespace_label;
    if !label.is_empty() && !is_excluded(object, context) {
        written.push(set(label, &object.namespace));
    }
    written
}

fn is_excluded(object: &ObjectId, context: &Context<'_>) -> bool {
    context.prometheus.spec.excluded_from_enforcement.iter().any(|reference| {
        (reference.group.is_empty() || reference.group == GROUP)
            && reference.resource == object.kind.resource()
            && reference.namespace == object.namespace
            && (reference.name.is_empty() || reference.name == object.name)
    })
}
