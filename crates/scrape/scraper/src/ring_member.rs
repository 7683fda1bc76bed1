//! Membership in a ring for other work than scraping, such as evaluating rules.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use model::{RingName, TargetId, TenantId};
use stdx::{Clock, Tasks};
use telemetry::Registry;
use tokio::sync::watch;

use crate::acting::Acting;
use crate::membership::{Backlog, Cluster, Member, Membership, Ownership};
use crate::metrics::Metrics;
use crate::outbox::Outbox;
use crate::shipment::Sink;

/// The items of a ring count as the targets of one job.
const JOB: &str = "items";

/// The identity of a member.
#[derive(Clone, Debug)]
pub struct RingMemberConfig {
    /// The ring.
    pub ring: RingName,
    /// Its name, the same after a restart. Decides which items it owns.
    pub name: String,
    /// A number that is unique among all processes with that name.
    pub incarnation: u64,
    /// The address of its HTTP server.
    pub address: String,
}

/// A process that shares items with the other members of its ring, as scrapers share targets: each item has one owner, and a former
/// owner goes on until its successor has begun. While meta is away, each member keeps its items.
pub struct RingMember {
    ownership: watch::Receiver<Ownership>,
    owned: Arc<AtomicU32>,
    acting: Arc<Acting>,
    /// The membership versions in which items were lost.
    lost: HashMap<TargetId, u64>,
    leaving: Leaving,
    outbox: Arc<OnceLock<Outbox>>,
}

/// Ends a membership.
#[derive(Clone)]
pub struct Leaving {
    membership: Tasks,
    work: Tasks,
    clock: Clock,
}

/// What to do with an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemWork {
    /// Work on it: this member owns it.
    Own,
    /// Go on if this member works on it. Another one owns it, but may not have begun.
    HandOver,
    /// Stop.
    Stop,
}

/// The items of a member in one version of the membership.
#[derive(Clone, Debug)]
pub struct Assignment {
    /// The version; 0 without a lease.
    pub epoch: u64,
    /// What to do with each item, in the order in which they were given.
    pub work: Vec<ItemWork>,
}

impl RingMember {
    /// Joins a ring.
    pub fn join(config: RingMemberConfig, cluster: Arc<dyn Cluster>, clock: Clock, tasks: &Tasks) -> Self {
        Self::join_watching(config, cluster, clock, tasks, watch::Sender::default())
    }

    /// Joins a ring, and sends to `backlog` what is known of the backlogs of all processes.
    pub fn join_watching(
        config: RingMemberConfig,
        cluster: Arc<dyn Cluster>,
        clock: Clock,
        tasks: &Tasks,
        backlog: watch::Sender<Backlog>,
    ) -> Self {
        // The metrics of a membership are those of scrapers.
        let metrics = Metrics::register(&Registry::new());
        let (owned, acting) = (Arc::new(AtomicU32::new(0)), Arc::new(Acting::default()));
        let RingMemberConfig { ring, name, incarnation, address } = config;
        let member = Member {
            ring,
            name,
            incarnation,
            address,
            tenant: TenantId::default(),
            is_behind_gateway: false,
            outbox: Arc::default(),
            backlog,
        };
        let outbox = member.outbox.clone();
        let (running, ownership) =
            Membership::new(cluster, member, clock.clone(), metrics, owned.clone(), acting.clone(), None);
        let (membership, work) = (tasks.child(), tasks.child());
        let (stop, loops) = (membership.clone(), work.clone());
        membership.spawn("ring-membership", running.run(async move { stop.stopped().await }, loops));
        let leaving = Leaving { membership, work, clock };
        Self { ownership, owned, acting, lost: HashMap::new(), leaving, outbox }
    }

    /// Reports to meta while a sink has a backlog, so that rules wait for it. A member has one sink: later calls have no effect.
    pub fn report_backlog_of(&self, sink: Arc<dyn Sink>) {
        self.outbox.get_or_init(|| Outbox::new(sink, self.leaving.clock.clone(), None));
    }

    /// The tasks that work on items. The member keeps its lease until they have ended.
    pub fn work(&self) -> &Tasks {
        &self.leaving.work
    }

    /// Waits until the assignment may have changed.
    pub async fn changed(&mut self) {
        if self.ownership.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// What to do with each of these items, which are all items that this member knows.
    pub fn assign(&mut self, items: &[TargetId]) -> Assignment {
        let ownership = self.ownership.borrow_and_update().clone();
        let known: HashSet<&TargetId> = items.iter().collect();
        self.lost.retain(|item, _| known.contains(item));
        let mut work = Vec::with_capacity(items.len());
        for item in items {
            work.push(if !ownership.is_member() {
                ItemWork::Stop
            } else if ownership.owns(*item) {
                self.lost.remove(item);
                ItemWork::Own
            } else {
                let lost = *self.lost.entry(*item).or_insert(ownership.epoch());
                if ownership.is_settled(lost) { ItemWork::Stop } else { ItemWork::HandOver }
            });
        }
        Assignment { epoch: ownership.epoch(), work }
    }

    /// Reports that this member works on all items that it owns by the last assignment. Former owners then stop.
    pub fn begun(&self, items: &[TargetId], assignment: &Assignment) {
        let owned = assignment.work.iter().filter(|work| **work == ItemWork::Own).count();
        self.owned.store(owned as u32, Ordering::Relaxed);
        self.acting.set_jobs([JOB.to_owned()].iter(), String::new());
        self.acting.note(JOB, assignment.epoch, items.into());
    }

    /// The handle that ends the membership.
    pub fn leaving(&self) -> Leaving {
        self.leaving.clone()
    }
}

impl Leaving {
    /// Hands over all items: returns when others work on them and [`RingMember::work`] has ended, but after `limit` at the latest.
    /// Assignments have to be followed meanwhile.
    pub async fn leave(&self, limit: Duration) {
        self.membership.stop();
        if self.clock.timeout(limit, self.membership.wait()).await.is_none() {
            tracing::warn!(?limit, "a member of a ring stops before others have taken over all its items");
        }
        for tasks in [&self.work, &self.membership] {
            tasks.stop();
            tasks.wait().await;
        }
    }
}
