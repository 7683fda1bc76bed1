//! What a ruler knows about an outage of storage.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::backlog::BacklogWait;

/// Whether storage is unavailable.
#[derive(Debug)]
pub(crate) struct Outage {
    /// The wait that follows an outage.
    pub(crate) backlog: Arc<BacklogWait>,
    cause: Mutex<Option<Arc<str>>>,
    /// The sites that can't be read, if all others can.
    only_sites: Mutex<Option<BTreeSet<String>>>,
    suspected: Notify,
}

impl Outage {
    pub(crate) fn new(backlog: BacklogWait) -> Self {
        Self {
            backlog: Arc::new(backlog),
            cause: Mutex::default(),
            only_sites: Mutex::default(),
            suspected: Notify::new(),
        }
    }

    /// Why storage is unavailable; `None` if it is not. Evaluations then fail at once, instead of each waiting for the storage.
    pub(crate) fn cause(&self) -> Option<Arc<str>> {
        self.cause.lock().clone()
    }

    /// Whether a site can be read although storage is unavailable, because its shards have leaders.
    pub(crate) fn spares(&self, site: Option<&str>) -> bool {
        self.only_sites.lock().as_ref().zip(site).is_some_and(|(unreadable, site)| !unreadable.contains(site))
    }

    /// The sites that can't be read while all others can. Otherwise there are none.
    pub(crate) fn unreadable_sites(&self) -> BTreeSet<String> {
        self.only_sites.lock().clone().unwrap_or_default()
    }

    /// Reports that storage has failed once.
    pub(crate) fn suspect(&self) {
        self.suspected.notify_one();
    }

    /// Waits for such a report.
    pub(crate) async fn suspected(&self) {
        self.suspected.notified().await;
    }

    /// Notes that storage is unavailable, for all sites or only for some.
    pub(crate) fn set(&self, cause: Arc<str>, only_sites: Option<BTreeSet<String>>) {
        *self.only_sites.lock() = only_sites;
        *self.cause.lock() = Some(cause);
    }

    pub(crate) fn end(&self) {
        self.backlog.begin();
        *self.cause.lock() = None;
        *self.only_sites.lock() = None;
    }
}
