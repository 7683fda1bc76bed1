//! Shares all groups with the other rulers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use membership::{Backlogs, Cluster, Deliveries, Identity, ItemWork, RingMember, WorkerRing};
use model::{TargetId, TenantId};
use parking_lot::Mutex;
use stdx::{Instant, Tasks};
use tokio::sync::{Notify, watch};
use tracing::Instrument;

use super::tenant::{Entry, Tenant};
use crate::group_loop::GroupLoop;
use crate::groups::division::{Division, Subgroup};
use crate::groups::order::{Order, Work};
use crate::lint::OptionalMetrics;
use crate::services::Services;
use crate::sites::Sites;
use crate::status::GroupStatus;

/// How long after its start a ruler does not assume that other rulers have evaluated its groups until then.
const FIRST_MOMENTS: Duration = Duration::from_secs(10);

/// Starts and stops the loops of groups.
pub(super) struct Assigning {
    /// Of the ruler's own tenant.
    pub(super) services: Arc<Services>,
    pub(super) tenants: Arc<Mutex<BTreeMap<TenantId, Tenant>>>,
    pub(super) changed: Arc<Notify>,
    pub(super) started: Instant,
    /// The division of the groups that have none.
    pub(super) undivided: Arc<Division>,
    pub(super) optional: Arc<OptionalMetrics>,
    /// Gets what meta reports of backlogs.
    pub(super) deliveries: Deliveries,
    pub(super) cluster: Arc<dyn Cluster>,
    pub(super) tasks: Tasks,
}

impl Assigning {
    /// Evaluates groups as a member of its tenant's ring until it has left.
    pub(super) async fn run(self, identity: Identity, mut leaving: watch::Receiver<Option<Duration>>) {
        let mut states = self.cluster.watch();
        tokio::select! {
            _ = states.wait_for(|state| state.version > 0) => {}
            _ = leaving.wait_for(Option::is_some) => return,
        }
        let identity = Identity { ring: WorkerRing::Rulers.of_tenant(&self.services.storage.tenant), ..identity };
        let cluster = self.cluster.clone();
        let clock = self.services.clock.clone();
        let tenants = self.tenants.clone();
        let costs = move || tenants.lock().values().flat_map(|it| it.entries.values()).flat_map(Entry::costs).collect();
        let backlogs = Backlogs::Watch(self.deliveries.clone());
        let mut member = RingMember::join(identity, backlogs, cluster, clock, &self.tasks).with_costs(costs);
        let handle = member.leaving();
        let leave = async {
            let limit = leaving.wait_for(Option::is_some).await.ok().and_then(|limit| *limit);
            handle.leave(limit.unwrap_or_default()).await;
        };
        tokio::select! {
            () = leave => {}
            () = self.follow(&mut member) => {}
        }
    }

    /// Never returns.
    async fn follow(&self, member: &mut RingMember) {
        loop {
            self.assign(member);
            tokio::select! {
                () = member.changed() => {}
                () = self.changed.notified() => {}
            }
        }
    }

    fn assign(&self, member: &mut RingMember) {
        let mut tenants = self.tenants.lock();
        let known: Vec<Option<Arc<Sites>>> = tenants.values().map(|tenant| tenant.services.sites.get()).collect();
        let division_of = |entry: &Entry, sites: &Option<Arc<Sites>>| match sites {
            Some(sites) if entry.is_divisible() => sites.division.clone(),
            _ => self.undivided.clone(),
        };
        let mut items = Vec::new();
        // Only its owner still knows a removed group, which is no difference between the rules of rulers.
        let mut configured_items = Vec::new();
        for (tenant, sites) in tenants.values().zip(&known) {
            for (id, entry) in &tenant.entries {
                let division = division_of(entry, sites);
                let group_items: Vec<TargetId> =
                    division.subgroups().map(|subgroup| division.item_of(&subgroup, *id)).collect();
                if entry.is_configured {
                    configured_items.extend(BTreeSet::from_iter(&group_items));
                }
                items.extend(group_items);
            }
        }
        let assignment = member.assign(&items);
        let mut works = items.iter().zip(&assignment.work);
        let takes_over = self.services.clock.now().duration_since(self.started) > FIRST_MOMENTS;
        for (Tenant { services, entries, configured, .. }, sites) in tenants.values_mut().zip(&known) {
            for entry in entries.values_mut() {
                entry.orders.take_if(|orders| orders.is_closed());
                let running = entry.orders.as_ref().map(|orders| orders.borrow().subgroups.clone()).unwrap_or_default();
                let division = division_of(entry, sites);
                let is_kept = |(subgroup, work): &(Subgroup, &ItemWork)| match work {
                    ItemWork::Own => true,
                    ItemWork::HandOver => running.contains(subgroup),
                    ItemWork::Stop => false,
                };
                let of_subgroups: Vec<(Subgroup, (&TargetId, &ItemWork))> =
                    division.subgroups().zip(&mut works).collect();
                let owned = of_subgroups.iter().filter(|(_, (_, work))| **work == ItemWork::Own);
                entry.owned_items = owned.map(|(_, (item, _))| **item).collect();
                let kept: Vec<(Subgroup, &ItemWork)> =
                    of_subgroups.into_iter().map(|(subgroup, (_, work))| (subgroup, work)).filter(is_kept).collect();
                let handed_over = kept.iter().filter(|(_, work)| **work == ItemWork::HandOver);
                let handed_over = handed_over.map(|(subgroup, _)| subgroup.clone()).collect();
                let subgroups: BTreeSet<Subgroup> = kept.into_iter().map(|(subgroup, _)| subgroup).collect();
                let work = match entry.is_configured {
                    _ if subgroups.is_empty() => Work::Stop,
                    true => Work::Evaluate,
                    false => Work::End,
                };
                let order = Order {
                    work,
                    owner_epoch: assignment.epoch,
                    group: entry.group.clone(),
                    configured: configured.borrow().clone(),
                    is_divisible: entry.is_divisible(),
                    division,
                    subgroups: Arc::new(subgroups),
                    handed_over: Arc::new(handed_over),
                    takes_over,
                };
                match &entry.orders {
                    Some(orders) => drop(orders.send_replace(order)),
                    // Otherwise the rest would take the alerts of the sites for new ones.
                    None if work == Work::Evaluate && sites.is_some() => {
                        entry.orders = Some(self.start(services, order, entry.status.clone(), member.work()))
                    }
                    None => {}
                }
            }
            for (_, removed) in entries.extract_if(.., |_, entry| !entry.is_configured && entry.orders.is_none()) {
                services.metrics.remove(&services.metrics.labels_of(&removed.group));
            }
        }
        for (id, removed) in
            tenants.extract_if(.., |id, tenant| *id != self.services.storage.tenant && tenant.entries.is_empty())
        {
            removed.watching.stop();
            self.services.notifications.notifiers.remove(&id);
        }
        if known.iter().all(Option::is_some) {
            member.begun(&configured_items, &assignment);
        }
    }

    fn start(
        &self,
        services: &Arc<Services>,
        order: Order,
        status: Arc<Mutex<GroupStatus>>,
        work: &Tasks,
    ) -> watch::Sender<Order> {
        let (sender, orders) = watch::channel(order);
        let span = tracing::warn_span!("rules", tenant = %services.storage.tenant);
        let span = if services.storage.tenant == self.services.storage.tenant { tracing::Span::none() } else { span };
        let group_loop = GroupLoop { services: services.clone(), orders, status };
        let optional = self.optional.clone();
        let tasks = work.clone();
        let changed = self.changed.clone();
        work.spawn("rule-group", async move {
            tokio::select! {
                () = group_loop.run(optional).instrument(span) => changed.notify_one(),
                () = tasks.stopped() => {}
            }
        });
        sender
    }
}
