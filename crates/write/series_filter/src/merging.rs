//! Finds the relabelling rules that would merge the series of different sites.

use model::{Labels, LabelsBuilder, METRIC_NAME};
use relabel::{Keep, Rule};

use crate::filter::TENANT_LABEL;

/// Two unrelated values, which a rule for some particular sites does not match.
const PROBES: [&str; 2] = ["q", "zq_x9"];

/// The value that a rule gives to a label whatever value the label had, as `{target_label: cluster, replacement: prod}` does. The
/// value is empty if the rule removes the label. `None`: series that differ only in that label stay different.
pub fn common_value(rule: &Rule, label: &str) -> Option<String> {
    let [first, second] = PROBES.map(|value| {
        // Rules find these two labels in every series, and their values are the same at all sites.
        let mut labels = LabelsBuilder::from(Labels::from_pairs([(METRIC_NAME, "zm"), (TENANT_LABEL, "zt")]));
        labels.set(label, value);
        (rule.apply(&mut labels) == Keep::Yes).then(|| labels.get(label).unwrap_or_default().to_owned())
    });
    first.filter(|value| second.as_ref() == Some(value))
}
