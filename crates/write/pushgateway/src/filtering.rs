//! Applies the filter of a tenant to the series of a group.

use std::collections::HashSet;

use cluster_state::Client;
use model::{Labels, TenantId, Timestamp};
use series_filter::{Context, Verdict};
use stdx::Clock;
use tenant_settings::Tenants;

/// Drops and relabels the series of groups before they are stored. The groups themselves stay as they were pushed, so their
/// series return when an entry is removed.
#[derive(Clone)]
pub(crate) struct Filtering {
    pub(crate) tenants: Tenants,
    pub(crate) client: Client,
    pub(crate) clock: Clock,
}

impl Filtering {
    /// The series that are stored, each with the value that it came with.
    pub(crate) fn apply<T>(&self, tenant: &TenantId, series: Vec<(Labels, T)>) -> Vec<(Labels, T)> {
        let Some(filter) = self.tenants.filter(tenant) else { return series };
        let site_label = self.client.state().site_label();
        let now = Timestamp(self.clock.wall_ms());
        let context = Context { tenant, site_label: site_label.as_str(), pair_labels: None, now };
        let mut kept = Vec::new();
        let mut dropped = Vec::new();
        for (labels, value) in series {
            match filter.decide(labels.borrowed(), &context) {
                Verdict::Keep => kept.push((labels, value)),
                Verdict::Relabel(labels) => kept.push((labels, value)),
                Verdict::Drop(entry) => dropped.push((entry, labels.series_hash())),
            }
        }
        self.tenants.dropped_pushes().note(&dropped, now);
        // Of the series that have equal labels now, the first one is stored, as in a scrape.
        let mut seen = HashSet::new();
        kept.retain(|(labels, _)| seen.insert(labels.clone()));
        kept
    }
}
