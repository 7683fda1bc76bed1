//! The status of targets, for users.

use std::sync::Arc;
use std::time::Duration;

use model::Labels;
use parking_lot::Mutex;
use row_writer::Families;

use crate::target::Target;

/// The health of a target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Health {
    /// Not scraped yet, or not by this scraper.
    #[default]
    Unknown,
    /// The last scrape succeeded.
    Up,
    /// The last scrape failed.
    Down,
}

impl Health {
    /// The name in Prometheus' API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Up => "up",
            Self::Down => "down",
        }
    }
}

/// The result of the last scrape of a target by this scraper.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScrapeStatus {
    /// The health.
    pub health: Health,
    /// The error, with Prometheus' message; empty if it succeeded.
    pub last_error: String,
    /// Its start, in ms since the epoch; `None` if there was none.
    pub last_scrape_ms: Option<i64>,
    /// Its duration.
    pub last_duration: Duration,
    /// The metadata of the last valid page.
    pub families: Families,
}

/// An active target.
#[derive(Clone, Debug)]
pub struct ActiveTarget {
    /// The target.
    pub target: Arc<Target>,
    /// Whether this scraper owns it. If not, its owner has the current status.
    pub is_owned: bool,
    /// The status.
    pub status: ScrapeStatus,
}

/// The targets of one job.
#[derive(Clone, Debug)]
pub struct PoolTargets {
    /// The job's name.
    pub scrape_pool: String,
    /// The active targets, scraped by all scrapers together.
    pub active: Vec<ActiveTarget>,
    /// The discovered labels of targets that relabelling dropped, as many as the job keeps.
    pub dropped: Vec<Labels>,
    /// The number of dropped targets.
    pub dropped_count: usize,
}

/// A status that a scrape loop updates and the API reads.
pub(crate) type SharedStatus = Arc<Mutex<ScrapeStatus>>;
