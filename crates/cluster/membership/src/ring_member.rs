//! A worker that has all its items in one list.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use model::TargetId;
use parking_lot::Mutex;
use stdx::{Clock, Tasks};
use tokio::sync::watch;

use crate::cluster::Cluster;
use crate::deliveries::Deliveries;
use crate::lease::LeaseKeeper;
use crate::ownership::{ItemWork, Ownership};
use crate::worker::{Identity, ItemDigest, WorkReport, Worker};

/// A process that shares items with the other members of its ring.
///
/// Whenever its items or the membership have [changed](Self::changed), it calls [`Self::assign`], starts and stops its work
/// accordingly, and calls [`Self::begun`].
pub struct RingMember {
    ownership: watch::Receiver<Ownership>,
    worker: Arc<ListWorker>,
    /// The membership versions in which items were lost.
    lost: HashMap<TargetId, u64>,
    leaving: Leaving,
}

/// What a member has to do with backlogs: samples that wait for the shards during an outage.
pub enum Backlogs {
    /// Nothing.
    Ignore,
    /// It reports to meta whether it has one, which this function returns, so that rules wait for it.
    Report(Box<dyn Fn() -> bool + Send + Sync>),
    /// It sends here what is known of the backlogs of all processes.
    Watch(Deliveries),
}

/// Ends a membership.
#[derive(Clone)]
pub struct Leaving {
    membership: Tasks,
    work: Tasks,
    clock: Clock,
}

/// The items of a member in one version of the membership.
#[derive(Clone, Debug)]
pub struct Assignment {
    /// The version; 0 without a lease.
    pub epoch: u64,
    /// What to do with each item, in the order in which they were given.
    pub work: Vec<ItemWork>,
    /// How many different items the member owns. A ruler gives one item for all sites that it evaluates together.
    owned: usize,
}

impl RingMember {
    /// Joins a ring.
    pub fn join(
        identity: Identity,
        backlogs: Backlogs,
        cluster: Arc<dyn Cluster>,
        clock: Clock,
        tasks: &Tasks,
    ) -> Self {
        let worker = Arc::new(ListWorker { begun: Mutex::default(), costs: OnceLock::new(), backlogs });
        let (mut keeper, ownership) = LeaseKeeper::new(identity, worker.clone(), cluster, clock.clone());
        if let Backlogs::Watch(deliveries) = &worker.backlogs {
            keeper.watch_backlogs(deliveries.clone());
        }
        let membership = tasks.child();
        let work = tasks.child();
        let stop = membership.clone();
        membership.spawn("ring-membership", keeper.run(async move { stop.stopped().await }, work.clone()));
        Self { ownership, worker, lost: HashMap::new(), leaving: Leaving { membership, work, clock } }
    }

    /// Spreads the items by the [`Worker::costs`] that a function returns, instead of by their number.
    #[must_use]
    pub fn with_costs(self, costs: impl Fn() -> Vec<(TargetId, u64)> + Send + Sync + 'static) -> Self {
        self.worker.costs.get_or_init(|| Box::new(costs));
        self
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
        let before = std::mem::take(&mut self.lost);
        let mut work = Vec::with_capacity(items.len());
        for item in items {
            let mut lost = before.get(item).copied();
            work.push(ownership.work(*item, &mut lost));
            self.lost.extend(lost.map(|epoch| (*item, epoch)));
        }
        let owned: HashSet<&TargetId> =
            items.iter().zip(&work).filter(|(_, work)| **work == ItemWork::Own).map(|(item, _)| item).collect();
        Assignment { epoch: ownership.epoch(), work, owned: owned.len() }
    }

    /// Reports that this member works on all items that it owns by the last assignment. Former owners then stop.
    pub fn begun(&self, items: &[TargetId], assignment: &Assignment) {
        let Assignment { epoch, owned, .. } = *assignment;
        *self.worker.begun.lock() = Begun { epoch, owned: owned as u32, items: items.to_vec() };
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

/// What a member reports with its lease.
struct ListWorker {
    begun: Mutex<Begun>,
    costs: OnceLock<Costs>,
    backlogs: Backlogs,
}

type Costs = Box<dyn Fn() -> Vec<(TargetId, u64)> + Send + Sync>;

/// The last assignment on which a member has begun to work.
#[derive(Default)]
struct Begun {
    epoch: u64,
    owned: u32,
    /// All items, whichever member owns them.
    items: Vec<TargetId>,
}

impl Worker for ListWorker {
    fn report(&self) -> WorkReport {
        let has_backlog = matches!(&self.backlogs, Backlogs::Report(has_backlog) if has_backlog());
        let Begun { epoch, owned, items } = &*self.begun.lock();
        WorkReport { owned: *owned, applied_epoch: *epoch, known: ItemDigest::of(items), has_backlog, scraper: None }
    }

    fn known_items(&self) -> Vec<TargetId> {
        self.begun.lock().items.clone()
    }

    fn costs(&self) -> Vec<(TargetId, u64)> {
        self.costs.get().map(|costs| costs()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use cluster_state::FEATURE_LEVEL;
    use proto::meta::LeaseRequest;

    use super::*;
    use crate::deliveries::Backlog;
    use crate::test_cluster::{TestCluster, identity};

    /// The only member of a ring, once it has its lease.
    async fn join(backlogs: Backlogs, tasks: &Tasks) -> (Arc<TestCluster>, RingMember) {
        let cluster = TestCluster::new();
        cluster.join(&identity("a"));
        let mut member = RingMember::join(identity("a"), backlogs, cluster.clone(), Clock::system(), tasks);
        member.changed().await;
        (cluster, member)
    }

    async fn next_request(cluster: &TestCluster) -> LeaseRequest {
        let mut requests = cluster.request.subscribe();
        requests.changed().await.unwrap();
        requests.borrow().clone()
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_reports_a_version_once_it_has_begun() {
        let tasks = Tasks::new();
        let (cluster, mut member) = join(Backlogs::Report(Box::new(|| true)), &tasks).await;
        let items = [TargetId(3), TargetId(1 << 64 | 4)];
        let assignment = member.assign(&[items, items].concat());
        assert_eq!(next_request(&cluster).await.acting_epoch, Some(0));
        member.begun(&items, &assignment);
        let expected = LeaseRequest {
            load: Some(0),
            name: "a".to_owned(),
            incarnation: 7,
            address: "a:80".to_owned(),
            targets: 2,
            acting_epoch: Some(1),
            ring: "_rulers".to_owned(),
            tenant: "anonymous".to_owned(),
            discovered: 2,
            discovered_hash: 7,
            has_backlog: true,
            feature_level: FEATURE_LEVEL,
            ..LeaseRequest::default()
        };
        assert_eq!(next_request(&cluster).await, expected);
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_that_watches_backlogs_asks_meta_for_them() {
        let tasks = Tasks::new();
        let deliveries = Deliveries::default();
        let backlog = deliveries.backlog.subscribe();
        let (cluster, _member) = join(Backlogs::Watch(deliveries), &tasks).await;
        let request = next_request(&cluster).await;
        assert!(request.asks_for_backlog && !request.has_backlog);
        assert_eq!(*backlog.borrow(), Backlog::Delivered);
    }

    #[tokio::test(start_paused = true)]
    async fn lost_items_are_handed_over_until_the_membership_is_settled() {
        let tasks = Tasks::new();
        let (cluster, mut member) = join(Backlogs::Ignore, &tasks).await;
        let items: Vec<TargetId> = (0..100).map(|number| TargetId(number << 64 | number)).collect();
        let count = |member: &mut RingMember| {
            let work = member.assign(&items).work;
            [ItemWork::Own, ItemWork::HandOver, ItemWork::Stop]
                .map(|kind| work.iter().filter(|it| **it == kind).count())
        };
        assert_eq!(count(&mut member), [100, 0, 0]);
        cluster.join(&identity("b"));
        member.changed().await;
        let [own, lost, stopped] = count(&mut member);
        assert!(own > 0 && lost > 0 && stopped == 0, "{own} {lost} {stopped}");
        cluster.settled.store(2, Ordering::Relaxed);
        member.changed().await;
        assert_eq!(count(&mut member), [own, 0, lost]);
    }
}
