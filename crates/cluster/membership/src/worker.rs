//! What a worker reports with its lease, and what it is told about it.

use std::time::Duration;

use futures::future::BoxFuture;
use model::{RingName, TargetId, TenantId};
use proto::meta::Shortfall;

/// The identity of a worker.
#[derive(Clone, Debug)]
pub struct Identity {
    /// Its ring.
    pub ring: RingName,
    /// Its name, the same after a restart. Decides which items it owns.
    pub name: String,
    /// A number that is unique among all processes with that name.
    pub incarnation: u64,
    /// The address of its HTTP server.
    pub address: String,
}

/// The process for which a [`LeaseKeeper`](crate::LeaseKeeper) holds a lease.
pub trait Worker: Send + Sync + 'static {
    /// The state of its work, for the next renewal.
    fn report(&self) -> WorkReport;

    /// All items that it knows, whichever worker owns them. Meta asks for them while the digests of a ring's workers differ.
    fn known_items(&self) -> Vec<TargetId>;

    /// The costs of the items that it has worked on, in samples per minute. Without any, items are spread by their number.
    fn costs(&self) -> Vec<(TargetId, u64)> {
        Vec::new()
    }

    /// The number of series of the items that it `owns`; `None` unless it is a scraper.
    fn series_count(&self, _owns: &dyn Fn(TargetId) -> bool) -> Option<u64> {
        None
    }

    /// Waits until a [`ScraperReport::idle`] that was reported may no longer hold.
    fn plans_changed(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }

    /// Is called for each event of the lease, so that the worker can keep metrics.
    fn observe(&self, _: LeaseEvent) {}
}

/// The state of a worker's work.
#[derive(Clone, Debug, Default)]
pub struct WorkReport {
    /// The number of items that it owns.
    pub owned: u32,
    /// The membership version up to which it has begun to work on all its items: their former owners then stop. 0 if there is none
    /// yet; `u64::MAX` if it has no work that a version could change.
    pub applied_epoch: u64,
    /// The digest of [`Worker::known_items`].
    pub known: ItemDigest,
    /// Whether it has samples that the shards have not accepted in time. Rules wait for them.
    pub has_backlog: bool,
    /// `None` unless it is a scraper.
    pub scraper: Option<ScraperReport>,
}

/// What only scrapers report.
#[derive(Clone, Debug, Default)]
pub struct ScraperReport {
    /// The tenant of targets that name none.
    pub tenant: TenantId,
    /// The external labels of its configuration, as text.
    pub external_labels: String,
    /// Whether it reaches the cluster through a gateway.
    pub is_behind_gateway: bool,
    /// How many series on the last pages of its targets are not stored, because shards have refused them.
    pub refused_series: u64,
    /// The age of the oldest scrape of its backlog.
    pub backlog_age: Option<Duration>,
    /// Its rates, if it falls behind.
    pub shortfall: Option<Shortfall>,
    /// The shortest interval of all its jobs and targets; zero until they are known.
    pub shortest_interval: Duration,
    /// The time until its next planned scrape; zero while a scrape is under way or not acknowledged.
    pub idle: Duration,
}

/// A digest of items. Workers with the same items, in any order, have the same digest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ItemDigest {
    /// The number of items.
    pub count: u32,
    /// The sum of their hashes.
    pub hash: u64,
}

impl ItemDigest {
    /// The digest of these items.
    pub fn of<'a>(items: impl IntoIterator<Item = &'a TargetId>) -> Self {
        items.into_iter().fold(Self::default(), |sum, item| Self {
            count: sum.count.saturating_add(1),
            hash: sum.hash.wrapping_add(item.0 as u64),
        })
    }
}

/// An event of a lease. Those that carry a state may repeat it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseEvent {
    /// Meta has granted or renewed the lease.
    Renewed,
    /// A request for the lease has failed.
    RenewalFailed,
    /// Whether the worker holds a lease and has a clock that allows it to work.
    Held(bool),
    /// The current membership version of the ring.
    Epoch(u64),
    /// The cluster's time minus the local wall clock, in ms.
    ClockSkew(i64),
    /// The number of items that the worker has in place of their owners, which do not know them.
    StandIn(usize),
}
