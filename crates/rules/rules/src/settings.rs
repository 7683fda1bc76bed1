//! The annotations that are settings of an alerting rule. Prometheus treats them as text.

use std::collections::BTreeMap;

/// The annotation with the time for which an alert keeps firing while its series has no samples.
pub(crate) const WITHOUT_DATA: &str = "ringwood_keep_firing_without_data";
/// The annotation that asks for the value at the end of an alert.
pub(crate) const RESOLVED_VALUE: &str = "ringwood_resolved_value";
/// The annotation that sets what an alert does while its site is late.
pub(crate) const CLASS: &str = "ringwood_class";

/// The class that the annotation `ringwood_class` gives an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChosenClass {
    /// The alert waits for the samples of a late site.
    Waits,
    /// The alert is evaluated at the present.
    OnTime,
}

/// The annotation `ringwood_class` has a value that names no class.
#[derive(Debug, thiserror::Error)]
#[error("annotation {CLASS}: {0:?} is neither waits nor on_time")]
pub(crate) struct UnknownClass(String);

impl ChosenClass {
    /// The class that the annotations of an alerting rule choose, if they choose one.
    pub(crate) fn of(annotations: &BTreeMap<String, String>) -> Result<Option<Self>, UnknownClass> {
        match annotations.get(CLASS).map(String::as_str) {
            None => Ok(None),
            Some("waits") => Ok(Some(Self::Waits)),
            Some("on_time") => Ok(Some(Self::OnTime)),
            Some(other) => Err(UnknownClass(other.to_owned())),
        }
    }
}

/// Whether an annotation is a setting. Settings are not sent with alerts, because many receivers print all annotations.
pub(crate) fn is_setting(annotation: &str) -> bool {
    [WITHOUT_DATA, RESOLVED_VALUE, CLASS].contains(&annotation)
}

#[cfg(test)]
mod tests {
    use crate::{FileOptions, read_file};

    #[test]
    fn an_unknown_class_is_refused_with_its_place() {
        let text =
            "groups:\n- name: g\n  rules:\n  - alert: A\n    expr: up\n    annotations: {ringwood_class: late}\n";
        let mistakes = read_file(text, &FileOptions::default()).unwrap_err();
        assert_eq!(
            mistakes[0].to_string(),
            r#"6:18: group "g", rule 1, "A": annotation ringwood_class: "late" is neither waits nor on_time"#
        );
    }
}
