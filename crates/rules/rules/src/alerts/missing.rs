//! Firing alerts for which the comparison of their rule has no result any more.

use std::collections::{BTreeMap, BTreeSet};

use go_compat::format_float_json;
use model::Labels;

use super::{AlertState, Alerts, Found, milliseconds};
use crate::comparison::Comparison;

/// The annotation of an alert whose series has no samples.
const NO_DATA: &str = "no_data";
/// The annotation with the value at which an alert has ended.
const RESOLVED_VALUE: &str = "resolved_value";

impl Alerts {
    /// The firing alerts that are not among the results.
    pub(crate) fn missing(&mut self, found: &[Found]) -> Vec<Labels> {
        let present: BTreeSet<&Labels> = found.iter().map(|found| &found.labels).collect();
        let mut missing = Vec::new();
        for (labels, alert) in &mut self.alerts {
            if present.contains(labels) {
                alert.no_data_since_ms = None;
            } else if alert.state == AlertState::Firing && !alert.is_assumed {
                missing.push(labels.clone());
            }
        }
        missing
    }

    /// Annotates missing alerts by the `values` of the left side. Returns results for those that go on without data.
    pub(crate) fn explain(
        &mut self,
        missing: Vec<Labels>,
        values: &BTreeMap<Labels, f64>,
        comparison: &Comparison,
        now_ms: i64,
    ) -> Vec<Found> {
        let mut kept = Vec::new();
        for labels in missing {
            let Some(alert) = self.alerts.get_mut(&labels) else { continue };
            if let Some(value) = values.get(&labels) {
                alert.no_data_since_ms = None;
                alert.annotations.remove(NO_DATA);
                if comparison.adds_resolved_value {
                    alert.annotations.insert(RESOLVED_VALUE.to_owned(), format_float_json(*value));
                }
                continue;
            }
            alert.annotations.insert(NO_DATA.to_owned(), true.to_string());
            if now_ms - *alert.no_data_since_ms.get_or_insert(now_ms) < milliseconds(comparison.keep_without_data) {
                kept.push(Found { labels, annotations: alert.annotations.clone(), value: alert.value });
            }
        }
        kept
    }
}
