//! The relabelling rules that the operator adds.

use yaml::Output;

use crate::output::{Section, Shown};
use crate::selector::{LabelSelector, Operator};

/// The name of a label as Prometheus' service discovery has it: other characters become underscores.
pub(crate) fn sanitize(name: &str) -> String {
    name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect()
}

/// A rule with these settings, in this order.
pub(crate) fn rule(settings: &[(&'static str, &dyn Shown)]) -> Output {
    let mut rule = Section::default();
    for (key, value) in settings {
        rule.put(key, value.output());
    }
    rule.output()
}

/// Keeps a target if its labels match.
pub(crate) fn keep(labels: &[&str], regex: impl Shown) -> Output {
    rule(&[("action", &"keep"), ("source_labels", &labels), ("regex", &regex)])
}

/// Drops a target if its labels match.
pub(crate) fn drop(labels: &[&str], regex: impl Shown) -> Output {
    rule(&[("action", &"drop"), ("source_labels", &labels), ("regex", &regex)])
}

/// Copies a label. If it is empty, the other one is removed.
pub(crate) fn copy(from: &str, to: &str) -> Output {
    rule(&[("source_labels", &[from]), ("target_label", &to)])
}

/// Copies a label unless it is empty.
pub(crate) fn copy_if_present(from: &str, to: &str) -> Output {
    rule(&[("source_labels", &[from]), ("target_label", &to), ("regex", &"(.+)"), ("replacement", &"${1}")])
}

/// Sets a label.
pub(crate) fn set(label: &str, value: &str) -> Output {
    rule(&[("target_label", &label), ("replacement", &value)])
}

/// The first rule of each job, which keeps its name for users' own rules.
pub(crate) fn job_name() -> Output {
    copy("job", "__tmp_prometheus_job_name")
}

/// Drops pods that have ended.
pub(crate) fn running() -> Output {
    drop(&["__meta_kubernetes_pod_phase"], "(Failed|Succeeded)")
}

/// Keeps the targets of objects of a `role`, such as `service`, that the selector matches.
pub(crate) fn selected(role: &str, selector: &LabelSelector) -> Vec<Output> {
    let value = |key: &str| format!("__meta_kubernetes_{role}_label_{}", sanitize(key));
    let is_present = |key: &str| format!("__meta_kubernetes_{role}_labelpresent_{}", sanitize(key));
    let one_of = |values: &str| format!("({values});true");
    let mut rules = Vec::new();
    for (key, wanted) in &selector.match_labels {
        rules.push(keep(&[&value(key), &is_present(key)], one_of(wanted)));
    }
    for expression in &selector.match_expressions {
        let key = &expression.key;
        let values = one_of(&expression.values.join("|"));
        rules.extend(expression.operator().map(|operator| match operator {
            Operator::In => keep(&[&value(key), &is_present(key)], values),
            Operator::NotIn => drop(&[&value(key), &is_present(key)], values),
            Operator::Exists => keep(&[&is_present(key)], "true"),
            Operator::DoesNotExist => drop(&[&is_present(key)], "true"),
        }));
    }
    rules
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_labels_are_sanitized() {
        assert_eq!(sanitize("app.kubernetes.io/my-name_1"), "app_kubernetes_io_my_name_1");
    }
}
