//! Which samples are imported, and with which labels.

use model::{Labels, Matcher, TenantId, TimeRange};

/// Which samples are imported, and with which labels.
#[derive(Clone, Debug)]
pub struct Options {
    /// The time range.
    pub range: TimeRange,
    /// A series is imported if it matches one of these selectors, or if there are none. They see its external labels.
    pub selectors: Vec<Vec<Matcher>>,
    /// Labels that every series gets, in place of its own with these names.
    pub added_labels: Labels,
    /// The names of labels that are removed.
    pub dropped_labels: Vec<String>,
    /// The tenant that gets the samples. `None`: the tenants of the source, or else the default one.
    pub tenant: Option<TenantId>,
    /// The tenants of the source that are read. Empty: all.
    pub source_tenants: Vec<TenantId>,
    /// The external labels that tell the replicas of an HA pair apart.
    pub replica_labels: Vec<String>,
}

impl Options {
    /// The usual names of replica labels.
    pub const REPLICA_LABELS: [&str; 4] = ["replica", "prometheus_replica", "rule_replica", "__replica__"];

    /// The labels with which a series is stored; `None` if it is not selected.
    pub(crate) fn labels_of(&self, own: Labels, external: &Labels) -> Option<Labels> {
        let with =
            |labels: Labels, more: &Labels| if more.is_empty() { labels } else { labels.iter().chain(more).collect() };
        let mut labels = with(own, external);
        let matches = |selector: &Vec<Matcher>| selector.iter().all(|matcher| matcher.matches_labels(&labels));
        if !self.selectors.is_empty() && !self.selectors.iter().any(matches) {
            return None;
        }
        if !self.dropped_labels.is_empty() {
            labels =
                labels.iter().filter(|(name, _)| !self.dropped_labels.iter().any(|dropped| dropped == name)).collect();
        }
        Some(with(labels, &self.added_labels))
    }

    /// A text that differs for options that select or label series differently.
    pub(crate) fn fingerprint(&self) -> String {
        let mut selectors: Vec<String> = self.selectors.iter().map(|selector| selector_text(selector)).collect();
        let mut dropped = self.dropped_labels.clone();
        selectors.sort();
        dropped.sort();
        format!("{}\n{}\n{}\n", selectors.join(" or "), self.added_labels, dropped.join("\0"))
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            range: TimeRange::ALL,
            selectors: Vec::new(),
            added_labels: Labels::empty(),
            dropped_labels: Vec::new(),
            tenant: None,
            source_tenants: Vec::new(),
            replica_labels: Self::REPLICA_LABELS.map(str::to_owned).to_vec(),
        }
    }
}

/// A selector in PromQL.
pub(crate) fn selector_text(selector: &[Matcher]) -> String {
    model::Selector(selector.into()).to_string()
}
