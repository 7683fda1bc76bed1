//! The limits for the new series of one record: those of its tenant, and the memory of the heads.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::SeriesHash;
use proto::{entry, quota};

use crate::row::SINGLE_REFUSALS;

/// For how long a late push keeps its series active in a tenant without series limits, in ms: the default idle timeout.
const DEFAULT_IDLE_MS: i64 = 20 * 60_000;

/// From this feature level on, shards refuse a new series whose labels exceed [`MAX_SERIES_BYTES`].
const BOUNDED_SERIES: u32 = 10;
/// The most bytes of all labels of a series, whatever the limits of its tenant are. A series can't be divided, so this bounds the
/// memory for shipping and compacting it. All replicas must apply the same value.
const MAX_SERIES_BYTES: u64 = 2 << 20;

/// From this feature level on, a verdict can refuse the histograms of a stored series.
pub const HISTOGRAM_REFUSALS: u32 = 10;

/// The reason for refusing a series that may fit into its tenant's limits once these are divided among the shards again.
pub const WAITS_FOR_ROOM: &str = "new series wait until the shard has its part of the tenant's series limits";

/// The names of the series that a scraper adds for each target, in the order of their values. They don't count for limits.
pub const REPORT_SERIES: [&str; 8] = [
    "up",
    "scrape_duration_seconds",
    "scrape_samples_scraped",
    "scrape_samples_post_metric_relabeling",
    "scrape_series_added",
    "scrape_timeout_seconds",
    "scrape_sample_limit",
    "scrape_body_size_bytes",
];

/// What the leader of a shard knows of a tenant's series limits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SeriesLimits {
    /// The tenant has none.
    #[default]
    None,
    /// The settings of tenants are not loaded: the limits of the shard's last grant apply.
    Unknown,
    /// The limits have this hash, which is at least 2.
    Hashed(u64),
}

impl SeriesLimits {
    /// The value of [`quota::Limits::series`].
    pub fn to_proto(self) -> u64 {
        match self {
            Self::None => 0,
            Self::Unknown => 1,
            Self::Hashed(hash) => hash,
        }
    }
}

/// The limits for the new series of a record. The default is none.
#[derive(Clone, Debug, Default)]
pub struct RecordLimits {
    /// The limits for the number of series.
    pub series: SeriesLimits,
    /// The most labels; 0: no limit.
    pub max_labels: u64,
    /// The most bytes of a label name; 0: no limit.
    pub max_name_bytes: u64,
    /// The most bytes of a label value; 0: no limit.
    pub max_value_bytes: u64,
    /// The most bytes of all labels together; 0: no limit.
    pub max_series_bytes: u64,
    /// Series that are active in another part of the record's target, and need no room.
    pub continued: BTreeSet<SeriesHash>,
    /// How long a series stays active after a sample has arrived, in ms; 0: unknown.
    pub idle_ms: i64,
    /// The leader's wall clock, in ms.
    pub wall_ms: i64,
    /// The new series for which the heads have no memory: each reason with the ascending positions of its series in the record.
    pub refusals: Vec<(Arc<str>, Vec<u32>)>,
    /// The stored series whose histograms would need more memory than the heads have: each reason with the ascending positions of its
    /// series in the record. In a scrape, the positions are slots.
    pub histogram_refusals: Vec<(Arc<str>, Vec<u32>)>,
    /// When the leader has last got memory for new series after a refusal, in ms; 0: never, or long ago.
    pub room_since_ms: i64,
    /// Whether the shard has reached the feature level [`SINGLE_REFUSALS`]. That also helps the records of older senders.
    pub has_single_refusals: bool,
}

/// The message that refuses the series at some ascending positions of a record.
pub fn encode_refusal(reason: String, positions: &[u32]) -> entry::Refusal {
    let mut last = 0;
    let gaps = positions.iter().map(|position| position - std::mem::replace(&mut last, *position));
    entry::Refusal { reason, positions: gaps.collect() }
}

fn decode_refusal(refusal: &entry::Refusal) -> (Arc<str>, Vec<u32>) {
    let mut last = 0u32;
    let next = |gap: &u32| {
        last = last.saturating_add(*gap);
        last
    };
    (refusal.reason.as_str().into(), refusal.positions.iter().map(next).collect())
}

fn reason_at(refusals: &[(Arc<str>, Vec<u32>)], position: u32) -> Option<&Arc<str>> {
    refusals.iter().find(|(_, positions)| positions.binary_search(&position).is_ok()).map(|(reason, _)| reason)
}

impl RecordLimits {
    /// The limits in the verdict of a record of a batch.
    pub fn of(record: &entry::Record, batch: &entry::Batch) -> Self {
        let verdict = record.verdict.as_ref();
        let of_shard = Self {
            max_series_bytes: if batch.feature_level >= BOUNDED_SERIES { MAX_SERIES_BYTES } else { 0 },
            wall_ms: batch.wall_ms,
            refusals: verdict.iter().flat_map(|verdict| &verdict.refusals).map(decode_refusal).collect(),
            histogram_refusals: verdict.iter().flat_map(|it| &it.histogram_refusals).map(decode_refusal).collect(),
            room_since_ms: batch.room_since_ms,
            has_single_refusals: batch.feature_level >= SINGLE_REFUSALS,
            ..Self::default()
        };
        let Some(limits) = verdict.and_then(|verdict| verdict.limits.as_ref()) else { return of_shard };
        let quota::Limits { series, max_labels, max_name_bytes, max_value_bytes, ref continued, idle_ms } = *limits;
        let series = match series {
            0 => SeriesLimits::None,
            1 => SeriesLimits::Unknown,
            hash => SeriesLimits::Hashed(hash),
        };
        let continued = continued.iter().copied().map(SeriesHash).collect();
        Self { series, max_labels, max_name_bytes, max_value_bytes, continued, idle_ms, ..of_shard }
    }

    /// Why the heads have no memory for the new series at a position of the record; `None` if they have some.
    pub fn refusal_at(&self, position: u32) -> Option<&Arc<str>> {
        reason_at(&self.refusals, position)
    }

    /// Why the heads have no memory for the histograms of the stored series at a position; `None` if they have some.
    pub fn histogram_refusal_at(&self, position: u32) -> Option<&Arc<str>> {
        reason_at(&self.histogram_refusals, position)
    }

    /// How long a pushed series stays active after a sample has arrived, in ms; 0: the shard does not track that. Without series
    /// limits, only early drops depend on it.
    pub fn pushed_idle_ms(&self) -> i64 {
        if self.idle_ms == 0 && self.has_single_refusals { DEFAULT_IDLE_MS } else { self.idle_ms }
    }

    /// Whether a sample is so old that its timestamp does not tell whether its series is active, for an idle timeout in ms.
    pub fn is_late(&self, time_ms: i64, idle_ms: i64) -> bool {
        idle_ms > 0 && time_ms < self.wall_ms.saturating_sub(idle_ms / 10)
    }

    /// Whether any limit for the number of series or for their labels may apply.
    pub fn are_set(&self) -> bool {
        let label_limits = [self.max_labels, self.max_name_bytes, self.max_value_bytes, self.max_series_bytes];
        self.series != SeriesLimits::None || label_limits != [0; 4]
    }
}
