//! The default size limit, which keeps the history of all tenants within 80 % of the volume of the bucket.
//!
//! A cluster gets the limit only with the first retention that it stores in meta, and loses the limit for good with the first
//! setting of retention. So the limit itself, [`Limits::total`](cluster_state::Limits::total), is the only mark of a new cluster.

use cluster_state::{ClusterState, Configured, DAY_MS, DEFAULT_SIZE_LIMIT};
use model::{TimeRange, Timestamp};
use stdx::ByteSize;

/// How to turn the limit off, for the messages that name the limit.
pub const DEFAULT_LIMIT_ADVICE: &str =
    "any setting of retention turns this limit off, such as `ringwood ctl retention set 'raw: forever'`";

/// The share of the volume for history. The rest is for the output of compaction, for replaced files, and for an ingester's own files.
const VOLUME_PERCENT: u64 = 80;
/// No volume is this large. File systems without a size report such figures, as Amazon's EFS does with 8 EiB.
const NOMINAL_SIZE: ByteSize = ByteSize::gib(1 << 20);
/// The limit follows its volume only if it would change by more than this. The size that ZFS reports changes with each write.
const TOLERANCE_PERCENT: u64 = 1;
/// The limit is near if the history would reach it within this many days, at the growth of the last day.
const WARNING_DAYS: u64 = 7;
/// The limit is also near above this share of it, because the estimate of the growth follows a sudden rise only slowly.
const WARNING_PERCENT: u64 = 90;

/// The default size limit for a volume, in whole MiB; `None` if the size of the volume is nominal.
pub fn default_limit(volume: ByteSize) -> Option<ByteSize> {
    let limit_mib = volume.bytes().saturating_mul(VOLUME_PERCENT) / 100 / ByteSize::mib(1).bytes();
    (limit_mib > 0 && volume.bytes() < NOMINAL_SIZE.bytes()).then(|| ByteSize::mib(limit_mib))
}

/// The retention that a node wants to store in meta. That is the node's `own` retention, without the default size limit unless the
/// limit applies to this cluster.
pub fn wanted_retention(state: &ClusterState, mut own: Configured) -> Configured {
    let has_setting = own.limits.is_set() || !own.policies.is_empty() || !state.lifecycle.policies.is_empty();
    let measured = own.limits.total.filter(|_| !has_setting);
    own.limits.total = match &state.lifecycle.retention {
        None => measured.filter(|_| is_new(state)),
        Some(stored) if stored.configured.limits.total.is_none() => None,
        Some(stored) => measured.map(|measured| {
            let mut known = [&stored.configured].into_iter().chain(&stored.waiting).filter_map(|it| it.limits.total);
            let is_close =
                |it: &ByteSize| it.bytes().abs_diff(measured.bytes()) <= it.bytes() / 100 * TOLERANCE_PERCENT;
            known.find(is_close).unwrap_or(measured)
        }),
    };
    own
}

/// The size of all blocks, runs and aggregates of all tenants.
pub(crate) fn history_bytes(state: &ClusterState) -> u64 {
    parts_of(state).map(|(_, size_bytes)| size_bytes).sum()
}

/// Whether the history will soon exceed `limit`, or exceeds it already.
pub(crate) fn is_near(state: &ClusterState, limit: ByteSize, now_ms: i64) -> bool {
    let last_day = TimeRange::new(Timestamp(now_ms.saturating_sub(DAY_MS)), Timestamp(now_ms));
    let length_ms = |range: TimeRange| u128::from(range.end().as_ms().abs_diff(range.start().as_ms()));
    let recent = parts_of(state).filter(|(range, _)| !range.is_empty() && range.overlaps(last_day));
    let shares =
        recent.map(|(range, bytes)| u128::from(bytes) * length_ms(range.intersection(last_day)) / length_ms(range));
    let daily_bytes = u64::try_from(shares.sum::<u128>()).unwrap_or(u64::MAX);
    let history_bytes = history_bytes(state);
    history_bytes.saturating_add(daily_bytes.saturating_mul(WARNING_DAYS)) > limit.bytes()
        || history_bytes > limit.bytes().saturating_mul(WARNING_PERCENT) / 100
}

/// Whether a cluster that has not stored a retention yet was just formed. An upgraded cluster has a lower level, or history.
fn is_new(state: &ClusterState) -> bool {
    let has_history = parts_of(state).next().is_some() || state.adopted_before_ms.is_some();
    state.feature_level >= DEFAULT_SIZE_LIMIT && state.upgrade_step().is_none() && !has_history
}

/// The time range and the size of each block and of each manifest.
fn parts_of(state: &ClusterState) -> impl Iterator<Item = (TimeRange, u64)> {
    let manifests = state.runs.manifests().map(|manifest| (manifest.range, manifest.size_bytes));
    manifests.chain(state.blocks.values().map(|block| (block.range, block.size_bytes)))
}
