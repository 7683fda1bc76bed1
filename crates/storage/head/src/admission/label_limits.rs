//! The limits for the labels of each series: those of its tenant, and a fixed one for their total size.

use std::borrow::Cow;

use model::{Labels, LabelsRef, METRIC_NAME};
use record::RecordLimits;

/// How many characters of a name or a value a message shows.
const SHOWN_CHARS: usize = 60;
/// How many labels of a series a message shows, apart from the metric name.
const SHOWN_LABELS: usize = 10;
/// The name of the fixed limit in metrics.
const SERIES_SIZE: &str = "series_size";

/// A limit that the labels of a series exceed.
pub(super) struct LabelFault {
    /// The name of the limit.
    pub(super) limit: &'static str,
    /// What exceeds the limit. It does not name the series.
    what: String,
}

impl LabelFault {
    /// The first limit that the labels exceed, if any.
    pub(super) fn find(labels: LabelsRef<'_>, limits: &RecordLimits) -> Option<Self> {
        // The fixed limit comes first, because raising a limit of the tenant would not help.
        let size_bytes = labels.canonical_bytes().len();
        if is_too_large(size_bytes, limits) {
            let (largest, _) = labels.iter().max_by_key(|(name, value)| name.len() + value.len())?;
            let what = format!(
                "the fixed limit for all labels of a series is {} bytes, but {} labels have {size_bytes} bytes, and the largest is {:?}",
                limits.max_series_bytes,
                labels.iter().count(),
                shortened(largest)
            );
            return Some(Self { limit: SERIES_SIZE, what });
        }
        let count = labels.iter().count();
        if exceeds(count, limits.max_labels) {
            let excess = format!("there are {count} labels");
            return Some(Self::of_tenant("max_label_names_per_series", limits.max_labels, &excess));
        }
        for (name, value) in labels.iter() {
            if exceeds(name.len(), limits.max_name_bytes) {
                let excess = format!("the label name {:?} has {} bytes", shortened(name), name.len());
                return Some(Self::of_tenant("max_label_name_length", limits.max_name_bytes, &excess));
            }
            if exceeds(value.len(), limits.max_value_bytes) {
                let excess = format!("the value of the label {:?} has {} bytes", shortened(name), value.len());
                return Some(Self::of_tenant("max_label_value_length", limits.max_value_bytes, &excess));
            }
        }
        None
    }

    /// A message that names the metric of the series.
    pub(super) fn in_metric(&self, labels: LabelsRef<'_>) -> String {
        format!("{} in the metric {:?}", self.what, shortened(labels.get(METRIC_NAME).unwrap_or_default()))
    }

    /// A message that names the series by its first labels.
    pub(super) fn in_series(&self, labels: LabelsRef<'_>) -> String {
        let mut others = labels.iter().filter(|(name, _)| *name != METRIC_NAME);
        let metric = labels.get(METRIC_NAME).map(|metric| (METRIC_NAME, metric));
        let shown = metric.into_iter().chain(others.by_ref().take(SHOWN_LABELS));
        let shown: Vec<_> = shown.map(|(name, value)| (shortened(name), shortened(value))).collect();
        let series = Labels::from_pairs(shown.iter().map(|(name, value)| (&**name, &**value)));
        let ellipsis = if others.next().is_some() { "…" } else { "" };
        format!("{} in the series {series}{ellipsis}", self.what)
    }

    fn of_tenant(setting: &'static str, limit: u64, excess: &str) -> Self {
        let what =
            format!("the tenant's limit {setting} is {limit} (`ringwood ctl tenant set` raises it), but {excess}");
        Self { limit: setting, what }
    }
}

/// Whether labels of this total size exceed the fixed limit.
pub(crate) fn is_too_large(size_bytes: usize, limits: &RecordLimits) -> bool {
    exceeds(size_bytes, limits.max_series_bytes)
}

fn exceeds(amount: usize, limit: u64) -> bool {
    limit > 0 && amount as u64 > limit
}

fn shortened(text: &str) -> Cow<'_, str> {
    match text.char_indices().nth(SHOWN_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]).into(),
        None => text.into(),
    }
}
