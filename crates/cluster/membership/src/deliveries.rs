//! What meta reports about the samples that have not arrived yet.

use std::collections::BTreeMap;
use std::sync::Arc;

use proto::meta::{AllRingLabels, LatePeriod, LateRing, LeaseReply};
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
    /// When rings were late before the first report, by name.
    pub late_before: Arc<BTreeMap<String, LatePeriod>>,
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

    pub(crate) fn publish_rings(&self, reply: LeaseReply) {
        let LeaseReply { ring_labels, late_rings: late, late_periods, .. } = reply;
        self.rings.send_if_modified(|known| {
            // A reply has no labels if they have not changed.
            let labels = ring_labels.map(Arc::new).or_else(|| Some(known.as_ref()?.labels.clone())).unwrap_or_default();
            let of_reply = || Arc::new(late_periods.into_iter().collect());
            let late_before = known.as_ref().map_or_else(of_reply, |known| known.late_before.clone());
            let rings = Some(Rings { labels, late, late_before });
            std::mem::replace(known, rings) != *known
        });
    }

    pub(crate) fn labels_digest(&self) -> u64 {
        self.rings.borrow().as_ref().map_or(0, |rings| rings.labels.digest)
    }
}
