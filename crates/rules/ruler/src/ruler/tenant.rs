//! The groups of one tenant in a ruler.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::TargetId;
use parking_lot::Mutex;
use rules::{ClassSettings, Group};
use stdx::Tasks;
use tokio::sync::watch;

use crate::groups::configured::Configured;
use crate::groups::order::Order;
use crate::outage_watch;
use crate::services::Services;
use crate::site_watch::{self, Sources};
use crate::status::GroupStatus;

/// The ruler's own tenant, or one that has groups.
pub(super) struct Tenant {
    pub(super) services: Arc<Services>,
    /// By their ids in the ring.
    pub(super) entries: BTreeMap<TargetId, Entry>,
    pub(super) configured: watch::Sender<Arc<Configured>>,
    /// The tasks that notice outages, and follow the sites.
    pub(super) watching: Tasks,
}

impl Tenant {
    pub(super) fn start(services: Arc<Services>, sources: &Sources, tasks: &Tasks) -> Self {
        let configured = watch::Sender::default();
        let watching = tasks.child();
        watching.spawn_until_stopped("storage-outage", outage_watch::watch(services.clone()));
        watching.spawn_until_stopped(
            "sites",
            site_watch::follow(services.clone(), sources.clone(), configured.subscribe()),
        );
        Self { services, entries: BTreeMap::new(), configured, watching }
    }

    /// Tells the loops and the watch of the sites which groups are configured.
    pub(super) fn publish(&self, groups: &[Arc<Group>]) {
        let Services { sites, storage, .. } = &*self.services;
        let settings = ClassSettings { lookback: storage.lookback(), late_site_limit: sites.late_limit };
        self.configured.send_replace(Arc::new(Configured::new(groups, &sites.label, settings)));
        let divisible = self.current().filter(|(_, entry)| entry.is_divisible());
        let interval = divisible.map(|(_, entry)| entry.group.interval).min();
        sites.interval.send_if_modified(|known| std::mem::replace(known, interval) != interval);
        let shortest = self.current().map(|(_, entry)| entry.group.interval).min();
        sites.interval_of_any_group.send_if_modified(|known| std::mem::replace(known, shortest) != shortest);
    }

    /// The groups that were not removed.
    pub(super) fn current(&self) -> impl Iterator<Item = (&TargetId, &Entry)> {
        self.entries.iter().filter(|(_, entry)| entry.is_configured)
    }
}

pub(super) struct Entry {
    pub(super) group: Arc<Group>,
    pub(super) is_configured: bool,
    pub(super) status: Arc<Mutex<GroupStatus>>,
    pub(super) orders: Option<watch::Sender<Order>>,
    /// The tenant's items in the ring of rulers that this ruler owns.
    pub(super) owned_items: BTreeSet<TargetId>,
}

impl Entry {
    /// Whether some of its rules are evaluated for each site. The rules of a ring see only one site.
    pub(super) fn is_divisible(&self) -> bool {
        self.group.scope.is_empty() && self.group.undivided().is_none()
    }

    /// The cost of each of its owned items, in samples per minute.
    pub(super) fn costs(&self) -> impl Iterator<Item = (TargetId, u64)> {
        let per_minute = self.status.lock().cost as f64 * 60.0 / self.group.interval.as_secs_f64();
        let each = (per_minute / self.owned_items.len().max(1) as f64).min(u32::MAX.into()) as u64;
        self.owned_items.iter().map(move |item| (*item, each))
    }
}
