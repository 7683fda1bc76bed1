//! The limits of a tenant, as they apply to one record.

use std::collections::BTreeSet;

use model::SeriesHash;
use proto::{entry, quota};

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
    /// Series that are active in another part of the record's target, and need no room.
    pub continued: BTreeSet<SeriesHash>,
    /// How long a series stays active after a sample has arrived, in ms; 0: unknown.
    pub idle_ms: i64,
    /// The leader's wall clock, in ms.
    pub wall_ms: i64,
}

impl RecordLimits {
    /// The limits in the verdict of a record.
    pub fn of(record: &entry::Record, wall_ms: i64) -> Self {
        let Some(limits) = record.verdict.as_ref().and_then(|verdict| verdict.limits.as_ref()) else {
            return Self::default();
        };
        let quota::Limits { series, max_labels, max_name_bytes, max_value_bytes, ref continued, idle_ms } = *limits;
        let series = match series {
            0 => SeriesLimits::None,
            1 => SeriesLimits::Unknown,
            hash => SeriesLimits::Hashed(hash),
        };
        let continued = continued.iter().copied().map(SeriesHash).collect();
        Self { series, max_labels, max_name_bytes, max_value_bytes, continued, idle_ms, wall_ms }
    }

    /// Whether a sample is so old that its timestamp does not tell for how long its series is active.
    pub fn is_late(&self, time_ms: i64) -> bool {
        self.idle_ms > 0 && time_ms < self.wall_ms.saturating_sub(self.idle_ms / 10)
    }

    /// Whether any limit may apply.
    pub fn are_set(&self) -> bool {
        self.series != SeriesLimits::None || self.max_labels | self.max_name_bytes | self.max_value_bytes != 0
    }
}
