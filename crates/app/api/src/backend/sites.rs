//! What the cluster knows about the senders of sites.

use std::time::Duration;

use futures::future::BoxFuture;
use model::{Labels, TenantId, Timestamp};

use super::error::BackendError;

/// What the route for sites needs of a process.
pub trait SitesBackend {
    /// The label that names the site of a series.
    fn site_label(&self) -> &str {
        "cluster"
    }

    /// The reports about the sites of all tenants. Late pushing sites are looked up only for the given tenants.
    fn site_reports(&self, _tenants: Vec<TenantId>) -> BoxFuture<'_, Result<SiteReports, BackendError>> {
        Box::pin(async { Ok(SiteReports::default()) })
    }
}

/// What the cluster knows about sites.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteReports {
    /// The named rings, and the pushing sites that are late or have stopped.
    pub senders: Vec<SiteSender>,
    /// The series that ingesters are refusing for lack of memory, whether scraped, pushed or recorded.
    pub refused_by_ingesters: Vec<SiteRefusal>,
    /// The series on the last pages of each ring's targets that shards have refused for any reason. Ingesters may report the same
    /// series.
    pub refused_in_rings: Vec<SiteRefusal>,
    /// The rings that were removed lately.
    pub removed: Vec<RemovedRing>,
}

/// A named ring that an operator has removed. Its samples are kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemovedRing {
    /// The tenant of the ring; `None` if the ring has not reported one.
    pub tenant: Option<TenantId>,
    /// The labels that it has added to its series.
    pub labels: Labels,
    /// The time of the removal. Later samples with these labels are from another sender.
    pub removed_at: Timestamp,
}

/// Some refused series of a site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteRefusal {
    /// The tenant of the series; `None` if their ring has not reported one.
    pub tenant: Option<TenantId>,
    /// The labels that all these series have.
    pub labels: Labels,
    /// The number of series.
    pub series: u64,
}

/// A named ring, or a pushing site that is late or has stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteSender {
    /// Its tenant; `None` if it has not reported one.
    pub tenant: Option<TenantId>,
    /// The labels that it adds to its series.
    pub labels: Labels,
    /// Whether its samples arrive.
    pub state: SenderState,
    /// The age of the time up to which it has delivered; `None` if that is not known.
    pub lateness: Option<Duration>,
    /// `None` for a client that pushes.
    pub ring: Option<SiteRing>,
}

/// What a ring has reported at its last contact.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteRing {
    /// Its name.
    pub name: String,
    /// The number of its targets.
    pub targets: u64,
    /// The series on their pages that are not dropped; `None` if its scrapers have not reported them.
    pub series: Option<u64>,
    /// The versions of its scrapers.
    pub versions: Vec<String>,
}

/// Whether the samples of a sender arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SenderState {
    /// They arrive without delay.
    OnTime,
    /// It has contact with the cluster, and is behind.
    Late,
    /// It has no contact with the cluster.
    Silent,
}

impl SenderState {
    /// The name in the HTTP API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OnTime => "onTime",
            Self::Late => "late",
            Self::Silent => "silent",
        }
    }
}
