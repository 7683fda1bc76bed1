//! What queries read from a view: [`crate::select`].

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use model::{Exemplar, Labels, Matcher, Metadata, TenantId, TimeRange};
use series::{CountPart, NeededLabels, PairsPart, QueryError, Select, Texts};

use super::view::HeadView;
use crate::select::cancel::IsWanted;
use crate::select::count::count;
use crate::select::labels::{is_small_lookup, is_small_selection, label_names, label_values, select_labels};
use crate::select::pairs::count_pairs;
use crate::select::projection::{Projection, project};
use crate::select::selection::{Selection, select_while};
use crate::store::target::Target;

impl HeadView {
    /// The series of a tenant that pass all matchers and have samples in the range, sorted by labels.
    ///
    /// Only the series and their labels are found at once; samples are read while the [`Selection`] is iterated.
    pub fn select(&self, tenant: &TenantId, matchers: &[Matcher], range: TimeRange) -> Selection {
        let selected = self.select_while(tenant, matchers, range, &|| true);
        selected.expect("the selection is not cancelled")
    }

    /// Like [`Self::select`], but can be cancelled: `is_wanted` is called every few milliseconds. `None` if it returns false.
    pub fn select_while(
        &self,
        tenant: &TenantId,
        matchers: &[Matcher],
        range: TimeRange,
        is_wanted: IsWanted<'_>,
    ) -> Option<Selection> {
        let Some(head) = self.0.tenants.get(tenant) else {
            return Some(Selection::empty());
        };
        select_while(head, &self.0.granules, matchers, range, is_wanted)
    }

    /// The label sets of a tenant that pass all matchers and have samples in the range, sorted. `None` if `is_wanted`, which is
    /// called every few milliseconds, returns false.
    pub fn select_labels(
        &self,
        tenant: &TenantId,
        matchers: &[Matcher],
        range: TimeRange,
        is_wanted: IsWanted<'_>,
    ) -> Option<Vec<Labels>> {
        let Some(head) = self.0.tenants.get(tenant) else { return Some(Vec::new()) };
        select_labels(head, matchers, range, is_wanted)
    }

    /// The names of the labels of series that pass all matchers and have samples in the range, ascending. `None` as in
    /// [`Self::select_labels`].
    pub fn label_names(
        &self,
        tenant: &TenantId,
        matchers: &[Matcher],
        range: TimeRange,
        is_wanted: IsWanted<'_>,
    ) -> Option<Texts> {
        let Some(head) = self.0.tenants.get(tenant) else { return Some(Texts::default()) };
        label_names(head, matchers, range, is_wanted)
    }

    /// The values of a label of series that pass all matchers and have samples in the range, ascending. `None` as in
    /// [`Self::select_labels`].
    pub fn label_values(
        &self,
        tenant: &TenantId,
        name: &str,
        matchers: &[Matcher],
        range: TimeRange,
        is_wanted: IsWanted<'_>,
    ) -> Option<Texts> {
        let Some(head) = self.0.tenants.get(tenant) else { return Some(Texts::default()) };
        label_values(head, name, matchers, range, is_wanted)
    }

    /// False if it is known from a few lookups that no series passes all matchers.
    pub fn may_have_series(&self, tenant: &TenantId, matchers: &[Matcher]) -> bool {
        self.0.tenants.get(tenant).is_some_and(|head| head.store.index.has_all_pairs(matchers))
    }

    /// Whether a selection is known to take less than a millisecond: it has few series, and only recent samples.
    pub fn is_small_selection(&self, tenant: &TenantId, matchers: &[Matcher], range: TimeRange) -> bool {
        self.0.tenants.get(tenant).is_none_or(|head| is_small_selection(&head.store, matchers, range))
    }

    /// Whether [`Self::label_values`] only has to look up a few values.
    pub fn is_small_lookup(name: &str, matchers: &[Matcher], range: TimeRange) -> bool {
        is_small_lookup(name, matchers, range)
    }

    /// The series of a tenant for a count `by` some labels. `None` if `is_wanted`, which is called every few milliseconds, returns false.
    ///
    /// # Errors
    /// If data are damaged.
    pub fn count(
        &self,
        tenant: &TenantId,
        select: &Select,
        by: &[String],
        is_wanted: IsWanted<'_>,
    ) -> Result<Option<CountPart>, QueryError> {
        let Some(head) = self.0.tenants.get(tenant) else { return Ok(Some(CountPart::default())) };
        count(head, &self.0.granules, select, by, is_wanted)
    }

    /// Counts the series of [`Self::select_labels`]: all, or `only` those with these identities, which ascend. `None` if
    /// `is_wanted`, which is called every few milliseconds, returns false.
    pub fn count_pairs(
        &self,
        tenant: &TenantId,
        matchers: &[Matcher],
        range: TimeRange,
        only: Option<&[u64]>,
        is_wanted: IsWanted<'_>,
    ) -> Option<PairsPart> {
        let Some(head) = self.0.tenants.get(tenant) else { return Some(PairsPart::default()) };
        count_pairs(head, matchers, range, only, is_wanted)
    }

    /// The series of a selection with only the `needed` labels. `None` if `is_wanted`, which is called every few milliseconds, returns false.
    pub fn project(
        &self,
        tenant: &TenantId,
        select: &Select,
        needed: &NeededLabels,
        is_wanted: IsWanted<'_>,
    ) -> Option<Projection> {
        let Some(head) = self.0.tenants.get(tenant) else { return Some(Projection::empty()) };
        project(head, &self.0.granules, select, needed, is_wanted)
    }

    /// The distinct metadata of each metric family in the newest scrapes of a tenant's targets, and of its pushed series.
    pub fn metadata(&self, tenant: &TenantId, metric: Option<&str>) -> BTreeMap<Box<str>, BTreeSet<Metadata>> {
        let mut found: BTreeMap<Box<str>, BTreeSet<Metadata>> = BTreeMap::new();
        let Some(head) = self.0.tenants.get(tenant) else { return found };
        // The new owner of a moved slot reports its metadata. The slots of sites and of resized tenants are not known here.
        let has_all_slots = tenant.as_str() == TenantId::DEFAULT;
        let has_moved =
            |target: &Target| has_all_slots && target.site.is_none() && self.0.fences.slots.is_gone(target.key().slot);
        let targets = head.store.targets.iter().flatten().filter(|target| !target.ended && !has_moved(target));
        let mut seen = BTreeSet::new();
        let scraped = targets.filter_map(|target| Some(&target.layouts.last()?.families));
        let scraped = scraped.filter(|families| seen.insert(families.as_ptr())).flat_map(|families| families.iter());
        for (name, metadata) in scraped.chain(head.pushed_families.iter()) {
            if metric.is_none_or(|metric| metric == &**name) {
                found.entry(name.clone()).or_default().insert(metadata.clone());
            }
        }
        found
    }

    /// The exemplars of a tenant at these times (in ms, inclusive) whose series pass all matchers of one of the selectors: by
    /// series, sorted by labels, and each in order of time. Scans all exemplars of the tenant.
    pub fn exemplars(
        &self,
        tenant: &TenantId,
        selectors: &[Vec<Matcher>],
        times_ms: RangeInclusive<i64>,
    ) -> Vec<(Labels, Vec<Exemplar>)> {
        self.0.exemplars.select(tenant, selectors, times_ms)
    }
}
