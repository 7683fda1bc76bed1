//! What the catalog knows about runs: references to the manifests that list them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::OrdMap;
use model::{BlockId, ShardId, TenantId, TimeRange, Timestamp};

/// The length of a UTC day. No run has samples of two days.
pub const DAY_MS: i64 = 86_400_000;
/// The number of days whose runs share a manifest.
pub const PERIOD_DAYS: i64 = 32;

/// The number of the UTC day of a time.
pub fn day_of(time: Timestamp) -> i64 {
    time.as_ms().div_euclid(DAY_MS)
}

/// The times of a UTC day.
pub fn day_range(day: i64) -> TimeRange {
    TimeRange::new(Timestamp(day.saturating_mul(DAY_MS)), Timestamp(day.saturating_add(1).saturating_mul(DAY_MS)))
}

/// The number of the period whose manifest lists the runs with samples at this time.
pub fn period_of(time: Timestamp) -> i64 {
    day_of(time).div_euclid(PERIOD_DAYS)
}

/// The reference to the manifest of a tenant and period, with a summary of its runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestRef {
    /// The tenant of its runs.
    pub tenant: TenantId,
    /// The key of the manifest in the bucket.
    pub key: String,
    /// From the first sample of its runs to just after the last one.
    pub range: TimeRange,
    /// Where its runs may have samples that no shard has.
    pub backfilled: Option<TimeRange>,
    /// The number of days that have runs.
    pub day_count: u64,
    /// The number of runs.
    pub run_count: u64,
    /// The number of their files, and of those of the aggregates.
    pub file_count: u64,
    /// The size of these files.
    pub size_bytes: u64,
    /// From the first to the last day that has aggregates.
    pub aggregated: Option<TimeRange>,
    /// From the first to the last day whose floats are kept only as aggregates.
    pub raw_gone: Option<TimeRange>,
}

impl ManifestRef {
    /// The number of its period.
    pub fn period(&self) -> i64 {
        period_of(self.range.start())
    }
}

/// What remains known of past replacements.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunHistory {
    /// Increases with each [`Replacement`], and with each change of the [`Lifecycle`](crate::Lifecycle). It names the versions of the catalog that are saved in the bucket.
    pub sequence: u64,
    /// The time just after the newest sample of each shard that was merged into a run, in ms.
    pub merged_until_ms: BTreeMap<ShardId, i64>,
    /// The clusters whose runs were adopted. Their saved catalogs are outdated.
    pub adopted_clusters: BTreeSet<u128>,
}

/// The references to all manifests. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Runs {
    pub(crate) manifests: OrdMap<(TenantId, i64), Arc<ManifestRef>>,
    /// What remains known of past replacements.
    pub history: Arc<RunHistory>,
}

impl Runs {
    /// The manifest of a tenant and period.
    pub fn manifest(&self, tenant: &TenantId, period: i64) -> Option<&Arc<ManifestRef>> {
        self.manifests.get(&(tenant.clone(), period))
    }

    /// All manifests, by tenant and time.
    pub fn manifests(&self) -> impl Iterator<Item = &Arc<ManifestRef>> {
        self.manifests.values()
    }

    /// The manifests of a tenant whose runs may have samples in a range, oldest first.
    pub fn overlapping(&self, tenant: &TenantId, range: TimeRange) -> impl Iterator<Item = &Arc<ManifestRef>> {
        let periods = (tenant.clone(), period_of(range.start()))..=(tenant.clone(), period_of(range.end()));
        self.manifests.range(periods).map(|(_, manifest)| manifest).filter(move |it| it.range.overlaps(range))
    }

    /// The time of the first sample in the runs of a tenant that is from a shard. Backfilled samples before it are skipped.
    pub fn first_shipped(&self, tenant: &TenantId) -> Option<Timestamp> {
        self.overlapping(tenant, TimeRange::ALL).find_map(|manifest| {
            let backfilled = manifest.backfilled.filter(|backfilled| backfilled.start() <= manifest.range.start());
            let first = backfilled.map_or(manifest.range.start(), TimeRange::end);
            manifest.range.contains(first).then_some(first)
        })
    }

    /// The number of the files of all runs.
    pub fn file_count(&self) -> u64 {
        self.manifests().map(|manifest| manifest.file_count).sum()
    }

    /// The size of all runs.
    pub fn size_bytes(&self) -> u64 {
        self.manifests().map(|manifest| manifest.size_bytes).sum()
    }
}

/// A change of the catalog that replaces blocks and manifests at once. Meta refuses it if any of them is not as expected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replacement {
    /// The blocks whose samples are in the new runs.
    pub merged_blocks: Vec<BlockId>,
    /// The manifests that change.
    pub manifests: Vec<ManifestChange>,
    /// The history of a saved catalog whose runs are taken over.
    pub adopted: Option<RunHistory>,
}

/// The change of one manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestChange {
    /// The tenant.
    pub tenant: TenantId,
    /// The number of the period.
    pub period: i64,
    /// The key of the current manifest; `None`: the period has none.
    pub expected_key: Option<String>,
    /// The new manifest; `None`: no run is left.
    pub new: Option<ManifestRef>,
}
