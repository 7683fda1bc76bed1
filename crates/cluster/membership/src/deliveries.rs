//! What meta reports about the samples that have not arrived yet.

use std::sync::Arc;

use proto::meta::{AllRingLabels, LateRing};
use tokio::sync::watch;

/// What is known of the backlogs of all scrapers and receivers of the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Backlog {
    /// Nothing, because this process has no lease.
    #[default]
    Unknown,
    /// This process has just regained its lease. Others may not have reported their backlogs yet.
    Returning,
    /// Some process has a backlog, or has not reported lately.
    Pending,
    /// The same, but only in named rings, and meta knows of no outage of its own that has caused it.
    PendingAtSites,
    /// No process that holds a lease has a backlog.
    Delivered,
}

/// The named rings of scrapers, as of the last renewal of the lease.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rings {
    /// All of them.
    pub labels: Arc<AllRingLabels>,
    /// Those whose samples are late.
    pub late: Vec<LateRing>,
}

/// Where a worker publishes these reports. Clones share the receivers.
#[derive(Clone, Debug, Default)]
pub struct Deliveries {
    /// Meta is asked for reports while this has receivers.
    pub backlog: watch::Sender<Backlog>,
    /// `None` until the first report.
    pub rings: watch::Sender<Option<Rings>>,
}

impl Deliveries {
    pub(crate) fn publish_backlog(&self, backlog: Backlog) {
        self.backlog.send_if_modified(|known| std::mem::replace(known, backlog) != backlog);
    }

    /// `labels` are `None` if they have not changed.
    pub(crate) fn publish_rings(&self, labels: Option<AllRingLabels>, late: Vec<LateRing>) {
        self.rings.send_if_modified(|known| {
            let labels = labels.map(Arc::new).or_else(|| Some(known.as_ref()?.labels.clone())).unwrap_or_default();
            let rings = Some(Rings { labels, late });
            std::mem::replace(known, rings) != *known
        });
    }

    pub(crate) fn labels_digest(&self) -> u64 {
        self.rings.borrow().as_ref().map_or(0, |rings| rings.labels.digest)
    }
}
