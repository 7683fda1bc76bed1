//! Explains how the relabelling of a tenant merges series, and how to sum them instead.

use model::{Labels, METRIC_NAME};
use series_filter::Relabelling;

/// A series whose `instance` the relabelling of its tenant has changed. If two targets have the same such series, their samples
/// alternate in it, and its rate is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Merging {
    /// The labels after the relabelling.
    pub series: Labels,
    /// Names the setting, and the command that sums.
    pub advice: String,
}

impl Merging {
    pub(crate) fn new(relabelling: &Relabelling, before: &Labels, after: &Labels) -> Self {
        let changed = before.iter().filter(|(name, value)| *name != METRIC_NAME && after.get(name) != Some(value));
        let changed = Vec::from_iter(changed.map(|(name, _)| name.to_owned()));
        Self { series: after.clone(), advice: advice(relabelling, after.metric(), &changed) }
    }
}

/// The advice for a metric whose series lose the labels that tell them apart. `labels` is empty if those are unknown.
pub(super) fn advice(relabelling: &Relabelling, metric: &str, labels: &[String]) -> String {
    let is_dropped = !labels.is_empty() && labels.iter().all(|label| relabelling.dropped_labels.contains(label));
    let setting = if is_dropped { "drop_labels" } else { "metric_relabel_configs" };
    let labels = if labels.is_empty() { "LABELS".to_owned() } else { labels.join(",") };
    format!("replace the tenant's {setting} by `ringwood ctl drop add {metric} --without={labels}`")
}
