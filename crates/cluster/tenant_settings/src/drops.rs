//! The settings that drop, relabel and sum the series of a tenant, as users write them.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{NameScheme, TenantId, Timestamp};
use series_filter::{Entry, EntryId, Relabelling, SeriesFilter, UNREMOVABLE_LABELS, matches_everything};
use yaml::At;

use crate::document::{Document, Layer};
use crate::settings::Settings;
use crate::store::{Source, Stored};
use crate::values::{OperationName, SelectorKey, Time};

/// The most entries that the file, or `ringwood ctl drop`, may have for one tenant or for the defaults. Each scraper gets all
/// entries of its tenants, and reports a number for each.
pub const MAX_DROP_ENTRIES: usize = 200;
/// The most bytes of an entry's selector, and of the metrics in its operations. Metric names of 40 characters fit 400 times.
const MAX_SELECTOR_BYTES: usize = 16 << 10;
/// The most characters of the reason for an entry, and of the name of its author.
const MAX_TEXT_CHARS: usize = 200;
/// The label of sites, for settings that are checked without a cluster that could name its own.
pub const USUAL_SITE_LABEL: &str = "cluster";

/// The key of the entries.
pub const DROP_SERIES: &str = "drop_series";
/// The keys of all settings that make a [`SeriesFilter`].
pub(crate) const FILTER_KEYS: [&str; 4] =
    [DROP_SERIES, "drop_labels", "metric_relabel_configs", "metric_relabeling_enabled"];

yaml::record! {
    /// An entry of `drop_series`.
    pub struct DropEntry: "entry of drop_series", check = check_entry {
        /// The series to which the entry applies.
        pub selector: SelectorKey,
        /// The labels to sum away. If there are none, the series are dropped.
        pub without: Vec<String> => flow,
        /// How the series of a metric are combined, by its name. Otherwise the type of the metric decides.
        pub operations: BTreeMap<String, OperationName>,
        /// Whether the selector may match all series.
        pub all_series: bool,
        /// When the entry expires.
        pub until: Option<Time>,
        /// Why the entry was added.
        pub reason: String,
        /// Who has added the entry.
        pub added_by: String,
        /// When the entry was added.
        pub added_at: Option<Time>,
    }
}

/// An entry with the place at which it is stored.
#[derive(Clone, Debug)]
pub struct StoredEntry {
    /// The file or the command.
    pub source: Source,
    /// The tenant; `None`: the entry is among the defaults, and applies to all tenants.
    pub tenant: Option<TenantId>,
    /// The entry.
    pub written: DropEntry,
}

impl DropEntry {
    /// The entry as a filter applies it, if it is stored for a tenant or else among the defaults.
    pub fn compile(&self, tenant: Option<&TenantId>) -> Entry {
        Entry {
            id: EntryId::new(tenant, &self.selector.parsed, &self.without),
            selector: self.selector.parsed.clone(),
            without: self.without.clone(),
            operations: self.operations.iter().filter_map(|(metric, it)| Some((metric.clone(), it.0?))).collect(),
            reason: self.reason.clone(),
            until: self.until.map(|Time(time)| time),
        }
    }

    /// Whether the entry has expired at a time.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.until.is_some_and(|Time(until)| until <= now)
    }

    /// The key that makes the entry invalid, and why. `site_label` is the label that names sites.
    pub fn mistake(&self, site_label: &str) -> Option<(&'static str, String)> {
        let SelectorKey { text, parsed } = &self.selector;
        if parsed.0.is_empty() {
            return Some(("selector", "an entry needs a selector, such as {__name__=\"logins_total\"}".to_owned()));
        }
        if text.len() > MAX_SELECTOR_BYTES {
            return Some(("selector", format!("the selector is longer than {MAX_SELECTOR_BYTES} bytes")));
        }
        if !self.all_series && [site_label, USUAL_SITE_LABEL].into_iter().any(|label| matches_everything(parsed, label))
        {
            let how = "set all_series: true, or pass --all-series to `ringwood ctl drop add`";
            return Some(("selector", format!("the selector {text} may match all series. If that is meant, {how}")));
        }
        if let Some(label) = self.without.iter().find(|it| it.is_empty() || UNREMOVABLE_LABELS.contains(&it.as_str())) {
            return Some(("without", format!("the label {label:?} can't be summed away")));
        }
        if let Some((metric, _)) = self.operations.iter().find(|(_, operation)| operation.0.is_none()) {
            return Some(("operations", format!("the metric {metric:?} needs one of counter, gauge, max and min")));
        }
        if !self.operations.is_empty() && self.without.is_empty() {
            return Some(("operations", "only an entry that sums labels away has operations".to_owned()));
        }
        if self.operations.keys().map(String::len).sum::<usize>() > MAX_SELECTOR_BYTES {
            return Some(("operations", format!("the metrics with operations exceed {MAX_SELECTOR_BYTES} bytes")));
        }
        let is_unfit = |text: &str| text.chars().count() > MAX_TEXT_CHARS || text.contains(char::is_control);
        let (key, _) =
            [("reason", &self.reason), ("added_by", &self.added_by)].into_iter().find(|(_, it)| is_unfit(it))?;
        Some((key, format!("the {key} of an entry must be one line of at most {MAX_TEXT_CHARS} characters")))
    }

    fn check_entry(&mut self, at: &mut At<'_>) {
        // A selector that can't be parsed has been reported already.
        if let Some((key, why)) = self.mistake(USUAL_SITE_LABEL).filter(|_| at.is_clean()) {
            at.invalid_key(key, why);
        }
    }
}

impl Settings {
    pub(crate) fn check_filter(&self, at: &mut At<'_>) {
        let rules = &self.metric_relabel_configs;
        relabel_config::validate_rules(rules, "metric_relabel_configs", NameScheme::Utf8, "a rule is empty", at);
        if self.drop_series.len() > MAX_DROP_ENTRIES {
            at.invalid_key(DROP_SERIES, format!("there are more than {MAX_DROP_ENTRIES} entries"));
        }
        if self.drop_labels.iter().any(|label| label == model::METRIC_NAME) {
            at.invalid_key("drop_labels", "the name of the metric can't be dropped");
        }
    }

    fn relabelling(&self) -> Relabelling {
        let written =
            if self.metric_relabeling_enabled == Some(false) { &[] } else { &self.metric_relabel_configs[..] };
        // Earlier releases stored these rules unchecked. Mistakes were reported when the document was read, and applying only the
        // other rules could drop series that a mistaken one was meant to save.
        let rules = relabel_config::compile(written, NameScheme::Utf8).unwrap_or_default();
        Relabelling { rules, dropped_labels: self.drop_labels.clone() }
    }
}

impl Layer {
    /// The valid entries of `drop_series`.
    pub fn drop_entries(&self) -> Vec<DropEntry> {
        let mut entries = self.only(&[DROP_SERIES]).settings().drop_series;
        entries.retain(|entry| entry.mistake(USUAL_SITE_LABEL).is_none());
        entries
    }

    /// Replaces the entries of `drop_series`.
    pub fn set_drop_entries(&mut self, entries: &[DropEntry]) {
        self.remove(DROP_SERIES);
        if !entries.is_empty() {
            self.set_yaml(DROP_SERIES, &yaml::to_text(&entries.to_vec()));
        }
    }
}

impl Document {
    /// Removes the entries that choose operations. A scraper that ignores the choice would add up a maximum.
    pub(crate) fn remove_entries_with_operations(&mut self) {
        for tenant in Vec::from_iter(self.tenants().cloned().map(Some).chain([None])) {
            self.edit(tenant.as_ref(), |layer| {
                let mut entries = layer.drop_entries();
                if entries.extract_if(.., |entry| !entry.operations.is_empty()).count() > 0 {
                    layer.set_drop_entries(&entries);
                }
            });
        }
    }
}

impl Stored {
    /// Whether any entry is left out as invalid, as one of a later release can be.
    pub fn has_invalid_entries(&self) -> bool {
        let tenants = self.file.tenants().chain(self.command.tenants()).map(Some).chain([None]);
        let written_count = |layer: &Layer| layer.only(&[DROP_SERIES]).settings().drop_series.len();
        tenants.flat_map(|it| self.layers(it)).any(|(.., layer)| layer.drop_entries().len() < written_count(layer))
    }

    /// The entries that apply to a tenant; for `None`, those of the defaults. Unlike other settings, they add up over all layers.
    pub fn drop_entries(&self, tenant: Option<&TenantId>) -> Vec<StoredEntry> {
        let mut entries = Vec::new();
        for (source, is_default, layer) in self.layers(tenant) {
            let tenant = if is_default { None } else { tenant };
            let stored = |written| StoredEntry { source, tenant: tenant.cloned(), written };
            entries.extend(layer.drop_entries().into_iter().map(stored));
        }
        entries
    }

    /// Whether the filter of a tenant can differ from the filter of the defaults.
    pub(crate) fn overrides_filter(&self, tenant: &TenantId) -> bool {
        self.layers(Some(tenant))
            .any(|(_, is_default, layer)| !is_default && layer.only(&FILTER_KEYS) != Layer::default())
    }

    /// The filter of a tenant with these settings; for `None`, the filter of the defaults.
    pub(crate) fn filter(&self, tenant: Option<&TenantId>, settings: &Settings) -> Option<Arc<SeriesFilter>> {
        let entries = self.drop_entries(tenant).iter().map(|it| it.written.compile(it.tenant.as_ref())).collect();
        SeriesFilter::new(settings.relabelling(), entries).map(Arc::new)
    }
}
