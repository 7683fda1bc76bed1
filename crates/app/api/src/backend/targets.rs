//! Scrape targets.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Labels, Metadata, Timestamp};

/// The targets of a tenant.
#[derive(Clone, Debug, Default)]
pub struct Targets {
    /// The active targets, sorted by pool; empty if they were not requested.
    pub active: Vec<ActiveTarget>,
    /// The dropped targets that are still remembered, sorted by pool; empty if they were not requested.
    pub dropped: Vec<DroppedTarget>,
    /// The number of dropped targets by pool; empty if they were not requested.
    pub dropped_counts: BTreeMap<String, u64>,
    /// Why some targets of the tenant may be missing.
    pub warnings: Vec<String>,
    /// Which scrapers and rings did not answer. They may be those of other tenants, so only operators see this.
    pub silent_scrapers: Vec<String>,
}

/// The states of the requested targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TargetStates {
    /// Active targets.
    Active,
    /// Targets dropped by relabelling.
    Dropped,
    /// Both.
    Any,
}

/// An active target.
#[derive(Clone, Debug, Default)]
pub struct ActiveTarget {
    /// Its labels before relabelling.
    pub discovered_labels: Labels,
    /// The labels after relabelling, which are added to its series.
    pub labels: Labels,
    /// The name of its scrape pool, which is that of the job in the configuration.
    pub scrape_pool: String,
    /// The scrape URL.
    pub scrape_url: String,
    /// The scrape URL for use on other hosts.
    pub global_url: String,
    /// The error of the last scrape; empty if it succeeded.
    pub last_error: String,
    /// The start of the last scrape; `None` before the first.
    pub last_scrape: Option<Timestamp>,
    /// The duration of the last scrape.
    pub last_scrape_duration: Duration,
    /// The result of the last scrape.
    pub health: Health,
    /// The scrape interval, such as `15s`.
    pub scrape_interval: String,
    /// The scrape timeout, such as `10s`.
    pub scrape_timeout: String,
    /// The ring and the name of its scraper; `None` if that has an older version.
    pub owner: Option<(String, String)>,
}

/// A target dropped by relabelling.
#[derive(Clone, Debug)]
pub struct DroppedTarget {
    /// Its labels before relabelling.
    pub discovered_labels: Labels,
    /// The name of its scrape pool.
    pub scrape_pool: String,
}

/// The result of a target's last scrape.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Health {
    /// The target was not scraped yet.
    #[default]
    Unknown,
    /// The scrape succeeded.
    Up,
    /// The scrape failed.
    Down,
}

/// The metadata that a target exposes for a metric.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TargetMetadata {
    /// The labels of the target.
    pub target: Labels,
    /// The metric name.
    pub metric: Box<str>,
    /// The metadata.
    pub metadata: Metadata,
}

impl TargetStates {
    /// Whether active targets are included.
    pub fn has_active(self) -> bool {
        self != Self::Dropped
    }

    /// Whether dropped targets are included.
    pub fn has_dropped(self) -> bool {
        self != Self::Active
    }
}

impl Health {
    /// The name in the HTTP API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Up => "up",
            Self::Down => "down",
        }
    }
}
