//! Immutable views of a head.

use std::sync::Arc;

use model::{TenantId, TimeRange};
use record::Fingerprint;

use super::{Head, HeadStats};
use crate::encoding::granule::Granule;
use crate::encoding::segment::Segment;
use crate::limits::HeadLimits;
use crate::store::memory::MemoryUse;

/// An immutable view of a head at one moment. Later appends do not change it.
#[derive(Clone, Debug)]
pub struct HeadView(pub(super) Head);

impl Head {
    /// An immutable view of the current state.
    pub fn view(&self) -> HeadView {
        HeadView(self.clone())
    }
}

impl HeadView {
    /// The limits of the head.
    pub fn limits(&self) -> HeadLimits {
        self.0.limits
    }

    /// Statistics of the head.
    pub fn stats(&self) -> HeadStats {
        self.0.stats()
    }

    /// The number of series. Cheap.
    pub fn series_count(&self) -> u64 {
        self.0.series_count()
    }

    /// See [`Head::charged_units`].
    pub fn charged_units(&self) -> u64 {
        self.0.charged_units()
    }

    /// Adds the memory use of the head. Walks over the whole head, so it should not be called for every append.
    pub fn add_memory(&self, used: &mut MemoryUse) {
        let Head { granules, cuts, exemplars, tenants, .. } = &self.0;
        let (unsaved, tables) = granules.memory_bytes();
        let in_cuts: usize =
            cuts.unshipped.values().flat_map(|cut| &cut.tenants).map(|(_, granules)| granules.len()).sum();
        used.unsaved_granules += unsaved;
        used.granule_lists += tables + in_cuts * size_of::<Granule>();
        used.exemplars += exemplars.size_bytes();
        tenants.values().for_each(|tenant| tenant.add_memory(used));
    }

    /// The number of series of each tenant. Cheap.
    pub fn series_by_tenant(&self) -> impl Iterator<Item = (&TenantId, u64)> {
        self.0.tenants.iter().map(|(name, tenant)| (name, tenant.store.index.len()))
    }

    /// The number of chunks of each tenant, including open ones. Walks over the whole head.
    pub fn chunks_by_tenant(&self) -> impl Iterator<Item = (&TenantId, u64)> {
        self.0.tenants.iter().map(|(name, tenant)| (name, tenant.store.chunk_count(&self.0.granules)))
    }

    /// How many series were dropped since the head was created or loaded.
    pub fn removed_series(&self) -> u64 {
        self.0.removed_series
    }

    /// The tenants that have data.
    pub fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.0.tenants.keys()
    }

    /// The version of the catalog whose deletions readers must know.
    pub fn deletions_version(&self) -> u64 {
        self.0.deletions_version
    }

    /// The time in ms before which the head has no sample of a tenant; `None` if it has none at all. Cheap.
    pub fn oldest_ms(&self, tenant: &TenantId) -> Option<i64> {
        self.0.tenants.get(tenant)?.store.oldest
    }

    /// The time in ms of the newest sample of a tenant; `None` if it has none. Cheap.
    pub fn newest_ms(&self, tenant: &TenantId) -> Option<i64> {
        self.0.tenants.get(tenant)?.store.newest_sample_ms()
    }

    /// The size of the segments that are only in memory, until the next snapshot.
    pub fn unsaved_segment_bytes(&self) -> u64 {
        self.segments().map(|segment| segment.unsaved_bytes() as u64).sum()
    }

    /// The segments, ascending.
    pub fn segments(&self) -> impl Iterator<Item = &Arc<Segment>> {
        self.0.granules.segments().iter()
    }

    /// The time range that the samples of this view can have. Cheap, and possibly wider than the actual range.
    pub fn time_range(&self) -> TimeRange {
        let newest = self.0.tenants.values().filter_map(|tenant| tenant.store.newest_sample_ms()).max();
        newest.map_or(TimeRange::new(model::Timestamp(0), model::Timestamp(0)), |newest| {
            // A backlog may be older than the time from which on the head has everything.
            TimeRange::inclusive(model::Timestamp(i64::MIN), model::Timestamp(newest))
        })
    }

    /// The time in ms before which the samples of a tenant are those that the first `applied` entries have left.
    pub fn unchanged_before_ms(&self, tenant: &TenantId, applied: u64) -> i64 {
        if !self.0.position.has_only_appends_after(applied) {
            return i64::MIN;
        }
        self.0.tenants.get(tenant).map_or(i64::MAX, |head| head.store.writes.oldest_after(applied))
    }

    /// The places of pushed series.
    pub fn find_pushed(&self, tenant: &TenantId, fingerprints: &[Fingerprint]) -> Vec<Option<u32>> {
        let head = self.0.tenants.get(tenant);
        head.map_or_else(|| vec![None; fingerprints.len()], |head| head.store.find_all_pushed(fingerprints))
    }
}
