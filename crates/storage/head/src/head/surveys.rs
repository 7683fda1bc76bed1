//! What the leader of a shard reads from a view to decide on limits, early drops and the places of sites.

use std::collections::BTreeMap;

use model::{Labels, SeriesHash, TargetId, TenantId};
use record::{PushedBatch, References, ScrapeRow, StartUse};
use ring::{SiteId, SiteLabel};

use super::view::HeadView;
use crate::admission::candidate::NewSeries;
use crate::admission::growing_series::{growing_pushed_series, growing_scraped_series};
use crate::admission::new_series::{new_pushed_series, new_scraped_series};
use crate::encoding::error::SegmentError;
use crate::select::census::{
    Census, Departed, IsOwn, Moves, active_series, continued_series, counted_series, departed_series,
};
use crate::select::ended::{Endings, SampledSeries, ended_series, sample_series};
use crate::select::newness::{first_series_with, labels_with_new_values};
use crate::select::sites::{largest_pushed_targets, series_by_site, series_by_site_name};

impl HeadView {
    /// The series of a tenant that count for its limits. Cheap.
    pub fn counted_series(&self, tenant: &TenantId) -> Census {
        counted_series(self.0.tenants.get(tenant).cloned().unwrap_or_default())
    }

    /// The counted series with a sample since a time, in ms, that have not moved away and are no report series.
    /// Without `moves`, none has moved. Walks over all series.
    ///
    /// # Errors
    /// If data are damaged.
    pub fn active_series(
        &self,
        tenant: &TenantId,
        since_ms: i64,
        moves: Option<Moves<'_>>,
    ) -> Result<Census, SegmentError> {
        active_series(self.counted_series(tenant), &self.0.granules, since_ms, moves)
    }

    /// The pushed series of a tenant that belong to other shards. Builds the labels of all pushed series.
    pub fn departed_series(&self, tenant: &TenantId, is_own: IsOwn<'_>) -> Departed {
        let Some(head) = self.0.tenants.get(tenant) else { return Departed::default() };
        departed_series(head, is_own)
    }

    /// Whether the head has a part of a target.
    pub fn has_part(&self, tenant: &TenantId, id: TargetId, part: u32) -> bool {
        self.0.tenants.get(tenant).is_some_and(|head| head.store.by_target.contains_key(&(id, part)))
    }

    /// The series that the part `part` of `parts` continues from the part `parent` of a target. If the parent has moved since the
    /// split, the series of its other new parts are among them.
    pub fn continued_series(
        &self,
        tenant: &TenantId,
        id: TargetId,
        parent: u32,
        part: u32,
        parts: u32,
    ) -> Vec<SeriesHash> {
        let Some(head) = self.0.tenants.get(tenant) else { return Vec::new() };
        continued_series(head, id, parent, part, parts)
    }

    /// The series that a scrape would add to the head if no limit refused them, in the order of the scrape's definition.
    pub fn new_scraped_series(&self, tenant: &TenantId, row: &ScrapeRow<'_>) -> Vec<NewSeries> {
        new_scraped_series(self.0.tenants.get(tenant).map(|head| &head.store), row)
    }

    /// The series that pushed samples would add to the head if no limit refused them, in their order.
    pub fn new_pushed_series(&self, tenant: &TenantId, pushed: &PushedBatch, start_use: StartUse) -> Vec<NewSeries> {
        new_pushed_series(self.0.tenants.get(tenant).map(|head| &head.store), pushed, start_use)
    }

    /// The stored series whose charges the histograms of a scrape would raise, in the order of their slots.
    pub fn growing_scraped_series(&self, tenant: &TenantId, row: &ScrapeRow<'_>) -> Vec<NewSeries> {
        self.0.tenants.get(tenant).map_or_else(Vec::new, |head| growing_scraped_series(&head.store, row))
    }

    /// The stored series whose charges some pushed histograms would raise, in their order.
    pub fn growing_pushed_series(
        &self,
        tenant: &TenantId,
        pushed: &PushedBatch,
        references: Option<&References>,
    ) -> Vec<NewSeries> {
        self.0.tenants.get(tenant).map_or_else(Vec::new, |head| growing_pushed_series(&head.store, pushed, references))
    }

    /// Visits about one in `stride` series of a tenant.
    pub fn sample_series(
        &self,
        tenant: &TenantId,
        endings: &Endings<'_>,
        site_label: &SiteLabel,
        stride: u32,
        visit: &mut dyn FnMut(SampledSeries<'_>),
    ) {
        let Some(head) = self.0.tenants.get(tenant) else { return };
        sample_series(head, tenant, endings, site_label, stride, visit);
    }

    /// The ids for [`proto::entry::EndedSeries`]: the series of a tenant that are idle, deleted or moved, or whose own timestamps
    /// have ended. Walks over all series.
    pub fn ended_series(&self, tenant: &TenantId, endings: &Endings<'_>) -> Vec<u32> {
        let Some(head) = self.0.tenants.get(tenant) else { return Vec::new() };
        ended_series(head, endings)
    }

    /// The lowest id among the series of a tenant that have a label pair; `None` if there are none. Ids are given in ascending order
    /// unless series have been dropped, so a pair with a higher id has usually appeared later.
    pub fn first_series_with(&self, tenant: &TenantId, name: &str, value: &str) -> Option<u32> {
        first_series_with(&self.0.tenants.get(tenant)?.store, name, value)
    }

    /// The names of the labels of a new series whose values are new to the head.
    pub fn labels_with_new_values<'a>(&self, tenant: &TenantId, labels: &'a Labels) -> Vec<&'a str> {
        match self.0.tenants.get(tenant) {
            Some(head) => labels_with_new_values(&head.store, labels),
            None => labels.iter().map(|(name, _)| name).collect(),
        }
    }

    /// The number of series of a tenant that have a label pair. Cheap.
    pub fn series_count_with(&self, tenant: &TenantId, name: &str, value: &str) -> u64 {
        self.0.tenants.get(tenant).map_or(0, |head| head.store.index.series_with(name, value).len())
    }

    /// The number of series of a tenant. Cheap.
    pub fn series_count_of(&self, tenant: &TenantId) -> u64 {
        self.0.tenants.get(tenant).map_or(0, |head| head.store.index.len())
    }

    /// The value that all series of a tenant have for a label, which is empty if none has the label; `None` if they differ.
    pub fn only_value(&self, tenant: &TenantId, label: &str) -> Option<&str> {
        let store = &self.0.tenants.get(tenant)?.store;
        match store.postings_of(label).next() {
            Some((value, series)) => (series.len() == store.index.len()).then_some(value),
            None => Some(""),
        }
    }

    /// The values of the site's label among the series of a tenant, ascending.
    pub fn site_names<'a>(&'a self, tenant: &TenantId, label: &'a SiteLabel) -> impl Iterator<Item = &'a str> {
        self.0
            .tenants
            .get(tenant)
            .into_iter()
            .flat_map(|head| series_by_site_name(&head.store, label))
            .map(|(name, _)| name)
    }

    /// Whether a tenant has a series with this value of the site's label.
    pub fn has_site(&self, tenant: &TenantId, label: &SiteLabel, name: &str) -> bool {
        self.0.tenants.get(tenant).is_some_and(|head| !head.store.index.series_with(label.as_str(), name).is_empty())
    }

    /// About how many series each site of a tenant has. Walks over the targets.
    pub fn series_by_site(&self, tenant: &TenantId, label: &SiteLabel) -> BTreeMap<SiteId, u64> {
        let Some(head) = self.0.tenants.get(tenant) else { return BTreeMap::new() };
        series_by_site(head, tenant, label)
    }

    /// For the sites of a tenant whose series are mostly pushed: about the most that share a value of `instance`, and at least 1. Walks
    /// over the values of that label.
    pub fn largest_pushed_targets(&self, tenant: &TenantId, label: &SiteLabel) -> BTreeMap<SiteId, u64> {
        let Some(head) = self.0.tenants.get(tenant).filter(|head| !head.store.pushed.is_empty()) else {
            return BTreeMap::new();
        };
        largest_pushed_targets(head, tenant, label)
    }
}
