//! The head of a shard: the state of all tenants and jobs, and the public methods.
//!
//! This is the top layer, and the only one that sees the fields of [`Head`]. Each child module has the methods of one subject. They
//! find the tenant, and give each job the state that it needs.

mod append;
mod elections;
mod legacy;
mod moves;
mod queries;
mod quotas;
mod save;
mod surveys;
pub(crate) mod view;
mod windows;

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use model::{Labels, Matcher, TenantId, TimeRange};

use crate::cuts::Cuts;
use crate::encoding::granules::{Closed, Granules};
use crate::exemplars::Exemplars;
use crate::fences::Fences;
use crate::limits::HeadLimits;
use crate::store::writes::LogPosition;
use crate::tenant::TenantHead;

/// Statistics of a head.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeadStats {
    /// Series that have samples in the head.
    pub series: u64,
    /// Label pairs.
    pub label_pairs: u64,
    /// Granules of encoded rows.
    pub granules: u64,
    /// The newest time of any sample, in ms.
    pub newest_ms: Option<i64>,
    /// Cuts that are not shipped yet.
    pub unshipped_cuts: u64,
    /// Exemplars.
    pub exemplars: u64,
}

/// The recent window of one shard: every tenant's series, targets and samples.
#[derive(Clone, Debug, Default)]
pub struct Head {
    limits: HeadLimits,
    tenants: OrdMap<TenantId, Arc<TenantHead>>,
    granules: Granules,
    cuts: Cuts,
    /// Samples before this time, in ms, may have been dropped from the head.
    held_from_ms: i64,
    /// From this version on, the catalog has the blocks of the dropped samples.
    held_version: u64,
    /// Data before this time, in ms, were dropped at the end of their local retention. Only early drops raise `held_from_ms` above it.
    /// Which samples are accepted, and which state is forgotten, depends on this time alone.
    retained_from_ms: i64,
    /// Readers must know the deletions of this version of the catalog.
    deletions_version: u64,
    exemplars: Exemplars,
    fences: Fences,
    /// How many series were dropped since this head was created or loaded. It is not saved, so only metrics may depend on it.
    removed_series: u64,
    /// See [`Self::charges_version`]. It is not saved.
    charges_version: u64,
    position: LogPosition,
}

impl Head {
    /// An empty head.
    pub fn new(limits: HeadLimits) -> Self {
        Self { limits, held_from_ms: i64::MIN, retained_from_ms: i64::MIN, ..Self::default() }
    }

    /// The limits.
    pub fn limits(&self) -> HeadLimits {
        self.limits
    }

    /// Sets the limits. Excess exemplars are dropped at once.
    pub fn set_limits(&mut self, limits: HeadLimits) {
        self.limits = limits;
        self.exemplars.shrink(usize::try_from(limits.max_exemplars).unwrap_or(usize::MAX));
    }

    /// Statistics of a head.
    pub fn stats(&self) -> HeadStats {
        let granules = |tenant: &Arc<TenantHead>| {
            let targets = tenant.store.targets.iter().flatten().map(|target| target.all_granules().count() as u64);
            let standalone = tenant.store.standalone.iter().map(|standalone| standalone.granule_count() as u64);
            targets.chain(standalone).sum::<u64>()
        };
        HeadStats {
            series: self.tenants.values().map(|tenant| tenant.store.index.len()).sum(),
            label_pairs: self.tenants.values().map(|tenant| tenant.store.index.pair_count() as u64).sum(),
            granules: self.tenants.values().map(granules).sum(),
            newest_ms: self.tenants.values().filter_map(|tenant| tenant.store.newest_sample_ms()).max(),
            unshipped_cuts: self.cuts.unshipped.len() as u64,
            exemplars: self.exemplars.len() as u64,
        }
    }

    /// The number of series. Cheap.
    pub fn series_count(&self) -> u64 {
        self.tenants.values().map(|tenant| tenant.store.index.len()).sum()
    }

    /// What the series count against the limit of the heads, in units of [`capacity::SERIES_BYTES`]. Visits each tenant.
    pub fn charged_units(&self) -> u64 {
        self.tenants.values().map(|tenant| tenant.store.index.len() + tenant.store.charges.extra_units()).sum()
    }

    /// A number that changes when an append raises the charge of a series, as a histogram with more buckets does. Cheap.
    pub fn charges_version(&self) -> u64 {
        self.charges_version
    }

    /// Announces the log entry that is applied next. It `only_appends` if it changes samples in no other way.
    pub fn begin_entry(&mut self, log_index: u64, only_appends: bool) {
        self.position.advance_to(log_index, only_appends);
    }

    /// Raises the version of the catalog whose deletions readers must know. Returns whether it was lower.
    pub fn note_deletions(&mut self, version: u64) -> bool {
        let is_later = version > self.deletions_version;
        self.deletions_version = self.deletions_version.max(version);
        is_later
    }

    /// Removes the exemplars of a tenant in a range whose series pass all matchers of one of the selectors. Returns whether there were
    /// any. Scans all exemplars of the tenant.
    pub fn delete_exemplars(&mut self, tenant: &TenantId, selectors: &[Vec<Matcher>], range: TimeRange) -> bool {
        if range.is_empty() {
            return false;
        }
        let found = self.exemplars.select(tenant, selectors, range.start().as_ms()..=range.end().as_ms() - 1);
        let deleted: BTreeSet<Labels> = found.into_iter().map(|(series, _)| series).collect();
        if deleted.is_empty() {
            return false;
        }
        self.exemplars
            .retain(|owner, series, time| !(owner == tenant && range.contains(time) && deleted.contains(series)));
        true
    }

    /// Changes a tenant, which is added if it is new, and lists the granules that the change closes for the next cut.
    fn with_tenant<R>(&mut self, tenant: &TenantId, change: impl FnOnce(&mut TenantHead, &mut Closed<'_>) -> R) -> R {
        let mut closed = Closed::new(&mut self.granules, tenant);
        let head = Arc::make_mut(self.tenants.entry(tenant.clone()).or_default());
        let extra_units = head.store.charges.extra_units();
        let result = change(head, &mut closed);
        self.charges_version += u64::from(head.store.charges.extra_units() != extra_units);
        head.store.uncut.extend(closed.into_added());
        head.store.writes.finish(self.position.applied);
        result
    }
}
