//! Scrape targets.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use model::{Labels, Metadata, TenantId, Timestamp};
use serde::Deserialize;
use series::QueryError;
use stdx::{Classified, ErrorClass};

use super::scope::Scope;

/// What the routes for targets and scrape pools need of a process.
pub trait TargetsBackend {
    /// The targets in the given states, of one scrape pool or of all, sorted by pool.
    fn targets<'a>(
        &'a self,
        tenant: &'a TenantId,
        states: TargetStates,
        scrape_pool: Option<&'a str>,
        scope: Scope,
    ) -> BoxFuture<'a, Result<Targets, QueryError>>;

    /// The metadata that active targets expose for a metric, or for all, in any order.
    fn target_metadata<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _metric: Option<&'a str>,
        _scope: Scope,
    ) -> BoxFuture<'a, Result<Vec<TargetMetadata>, QueryError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// The names of the scrape pools of a tenant in all rings, in any order. Without a tenant: those of the default tenant, and all
    /// pools of this process.
    fn scrape_pools<'a>(&'a self, tenant: Option<&'a TenantId>) -> BoxFuture<'a, Result<Vec<String>, QueryError>>;

    /// The configuration of a scrape pool; `None` if there is no such pool, or if the pool also has targets of another tenant.
    fn scrape_pool<'a>(
        &'a self,
        _tenant: Option<&'a TenantId>,
        _name: &'a str,
        _source: PoolSource<'a>,
    ) -> BoxFuture<'a, Result<Option<ScrapePool>, QueryError>> {
        Box::pin(async { Ok(None) })
    }

    /// The page of a scraper that other processes can't connect to: its status code and body. `key` is the name that this process,
    /// its gateway, has given it, and `path` the path with the query.
    fn scraper_page<'a>(
        &'a self,
        _key: &'a str,
        _path: &'a str,
    ) -> BoxFuture<'a, Result<(u16, Bytes), ScraperPageError>> {
        Box::pin(async { Err(ScraperPageError::NoGateway) })
    }
}

/// Whose configuration has a scrape pool. Different sites may have different pools with one name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PoolSource<'a> {
    /// The configuration of this process.
    Process,
    /// The configuration of the scrapers of the ring with this name. The name of the default ring is empty.
    Ring(&'a str),
    /// The configuration of this process if that has the pool, and otherwise that of the first ring that has the pool.
    Any,
}

/// The configuration of a scrape pool.
#[derive(Clone, Debug)]
pub struct ScrapePool {
    /// All its settings as YAML, without secrets.
    pub yaml: String,
    /// Its `relabel_configs`.
    pub relabel_rules: Vec<relabel::Rule>,
}

/// The targets of a tenant.
#[derive(Clone, Debug, Default)]
pub struct Targets {
    /// The active targets, sorted by pool; empty if they were not requested.
    pub active: Vec<ActiveTarget>,
    /// The dropped targets that are still remembered, sorted by pool; empty if they were not requested.
    pub dropped: Vec<DroppedTarget>,
    /// The number of dropped targets of each pool of the tenant. Scrapers of release 0.6.0 omit it unless dropped targets were
    /// requested.
    pub dropped_counts: BTreeMap<String, u64>,
    /// The number of dropped targets by ring and pool; empty in the reply of a scraper, whose caller knows the ring.
    pub dropped_counts_by_ring: BTreeMap<String, BTreeMap<String, u64>>,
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
    /// The external labels that the ring stores with the series of the target.
    pub ring_labels: Labels,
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
    /// Its scraper, if the answer names it.
    pub owner: Option<TargetOwner>,
    /// The series of its last page that the settings of its tenant have dropped or summed.
    pub drops: Vec<TargetDrop>,
}

/// The series of a target that one entry of `drop_series` drops or sums.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct TargetDrop {
    /// The id of the entry.
    pub entry: String,
    /// The number of series.
    pub series: u64,
    /// What the entry does, and why; empty for a user with matchers.
    pub description: String,
}

/// The scraper of a target.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct TargetOwner {
    /// Its ring.
    pub ring: String,
    /// Its name.
    pub scraper: String,
}

/// A target dropped by relabelling.
#[derive(Clone, Debug)]
pub struct DroppedTarget {
    /// Its labels before relabelling.
    pub discovered_labels: Labels,
    /// The name of its scrape pool.
    pub scrape_pool: String,
    /// The ring whose scrapers have dropped it; `None` in the reply of a scraper, whose caller knows the ring.
    pub ring: Option<String>,
}

/// The result of a target's last scrape.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// The scrape succeeded.
    Up,
    /// The scrape failed.
    Down,
    /// The target was not scraped yet.
    #[default]
    #[serde(other)]
    Unknown,
}

/// The metadata that a target exposes for a metric.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TargetMetadata {
    /// The labels of the target.
    pub target: Labels,
    /// The external labels that the ring stores with the series of the target.
    pub ring_labels: Labels,
    /// The metric name.
    pub metric: Box<str>,
    /// The metadata.
    pub metadata: Metadata,
}

impl Targets {
    /// Adds the numbers of dropped targets that a ring has in its pools.
    pub fn add_dropped_counts(&mut self, ring: &str, counts: BTreeMap<String, u64>) {
        for (pool, count) in counts {
            *self.dropped_counts.entry(pool.clone()).or_default() += count;
            *self.dropped_counts_by_ring.entry(ring.to_owned()).or_default().entry(pool).or_default() += count;
        }
    }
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

/// Why there is no page of a scraper.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScraperPageError {
    /// This process does not have the role `gateway`.
    #[error("this process is no gateway")]
    NoGateway,
    /// The scraper is not connected, or did not answer.
    #[error("{0}")]
    NoAnswer(String),
}

impl Classified for ScraperPageError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::NoGateway => ErrorClass::Setup,
            Self::NoAnswer(_) => ErrorClass::Unavailable,
        }
    }
}
