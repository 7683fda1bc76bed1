//! The ruler: the entry point of the crate.

mod assigning;
mod tenant;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use membership::{Deliveries, Identity, Rings, WorkerRing};
use model::{TenantId, TimeRange};
use parking_lot::Mutex;
use receiver::WriteError;
use rules::{Context, Group};
use stdx::Tasks;
use tokio::sync::{Notify, watch};

use self::assigning::Assigning;
use self::tenant::{Entry, Tenant};
use crate::backfill::Backfill;
use crate::config::{Config, Environment};
use crate::groups::configured::note_renames;
use crate::groups::division::Subgroup;
use crate::groups::ids::{derived_id, group_id};
use crate::lint::OptionalMetrics;
use crate::services::{Common, Services};
use crate::site_watch::Sources;
use crate::sites::Recordings;
use crate::sources::ring_tenants::RingTenants;
use crate::status::GroupStatus;
use crate::waits::backlog::BacklogWait;

/// Evaluates the groups that it owns. Rules keep their state when the configuration is reloaded.
pub struct Ruler {
    common: Common,
    /// Of its own tenant.
    own: Arc<Services>,
    tenants: Arc<Mutex<BTreeMap<TenantId, Tenant>>>,
    sources: Sources,
    /// Set to the time limit of the hand-over when the ruler is to leave.
    leaving: watch::Sender<Option<Duration>>,
    /// The task that follows assignments.
    assigning: Tasks,
    tasks: Tasks,
}

impl Ruler {
    /// A ruler without groups, which joins the cluster at once.
    pub fn start(config: Config, environment: Environment) -> Self {
        let cluster = environment.cluster.clone();
        let clock = environment.clock.clone();
        let tasks = environment.tasks.clone();
        let Config { name, incarnation, address, tenant, optional_metrics, optional_metrics_in, .. } = config.clone();
        let identity = Identity { ring: WorkerRing::Rulers.name(), name, incarnation, address };
        let deliveries = Deliveries::default();
        let backlog = BacklogWait::new(deliveries.backlog.subscribe(), clock.clone());
        let common = Common::new(config, environment);
        let own = Arc::new(common.services_of(&tenant, backlog));
        let changed = Arc::<Notify>::default();
        let sources =
            Sources { rings: deliveries.rings.subscribe(), states: cluster.watch(), changed: changed.clone() };
        let tenants = Arc::new(Mutex::new(BTreeMap::from([(tenant, Tenant::start(own.clone(), &sources, &tasks))])));
        let (leaving, left) = watch::channel(None);
        let assigning = Assigning {
            services: own.clone(),
            tenants: tenants.clone(),
            changed,
            started: clock.now(),
            undivided: Arc::default(),
            optional: Arc::new(OptionalMetrics { names: optional_metrics, files: optional_metrics_in }),
            cluster,
            deliveries,
            tasks: tasks.clone(),
        };
        let ruler = Self { common, own, tenants, sources, leaving, assigning: tasks.child(), tasks };
        ruler.assigning.spawn_until_stopped("ruler", assigning.run(identity, left));
        ruler
    }

    /// What meta reports about the named rings.
    pub fn rings(&self) -> watch::Receiver<Option<Rings>> {
        self.sources.rings.clone()
    }

    /// Replaces the groups of a tenant, and the URLs of its own Alertmanagers. Must be called within a runtime.
    pub fn apply(&self, tenant: &TenantId, mut groups: Vec<Group>, context: Context, alertmanagers: &[String]) {
        let mut tenants = self.tenants.lock();
        if groups.is_empty() && !tenants.contains_key(tenant) {
            return;
        }
        self.common.environment.notifiers.set_urls(tenant, alertmanagers);
        let state = tenants.entry(tenant.clone()).or_insert_with(|| {
            let services = self.common.services_of(tenant, self.own.storage.outage.backlog.sibling());
            Tenant::start(Arc::new(services), &self.sources, &self.tasks)
        });
        *state.services.notifications.context.lock() = context;
        note_renames(&mut groups, state.current().map(|(_, entry)| &*entry.group));
        let site_label = &self.common.config.site_label;
        let groups: Vec<Arc<Group>> = groups.into_iter().map(|group| Arc::new(group.divided(site_label))).collect();
        let labeled = rules::SiteLabeled::new(groups.iter().flat_map(|group| &group.rules), site_label);
        *state.services.storage.site_labeled.lock() = Arc::new(labeled);
        state.services.sites.recordings.send_replace(Arc::new(Recordings::new(&groups, site_label)));
        self.common.metrics.groups.inc_by(groups.len() as i64 - state.current().count() as i64);
        state.entries.values_mut().for_each(|entry| entry.is_configured = false);
        for group in &groups {
            let id = group_id(group);
            // Tenants may have groups with the same file and name.
            let item = if *tenant == self.common.config.tenant { id } else { derived_id(id, tenant.as_str()) };
            let status = || Arc::new(Mutex::new(GroupStatus::new(group.clone())));
            let entry = state.entries.entry(item).or_insert_with(|| Entry {
                group: group.clone(),
                is_configured: true,
                status: status(),
                orders: None,
                owned_items: BTreeSet::new(),
            });
            entry.group = group.clone();
            entry.is_configured = true;
        }
        state.services.import.set_groups(&groups);
        state.publish(&groups);
        let metrics = state.configured.borrow().recorded_centrally();
        let recorded = series::PartlyLabeled { label: site_label.clone(), metrics };
        *state.services.storage.recorded_centrally.lock() = Arc::new(recorded);
        self.sources.changed.notify_one();
    }

    /// The status of all groups of a tenant, sorted by file and name. Groups of other rulers have no last evaluation.
    pub fn groups(&self, tenant: &TenantId) -> Vec<GroupStatus> {
        let tenants = self.tenants.lock();
        let configured = tenants.get(tenant).into_iter().flat_map(Tenant::current).map(|(_, entry)| entry);
        let sites = tenants.get(tenant).and_then(|tenant| tenant.services.sites.get());
        let has_sites = sites.is_some_and(|sites| !sites.division.sites.is_empty());
        let mut groups: Vec<GroupStatus> = configured
            .map(|entry| {
                let status = entry.status.lock().clone();
                // After a reload, the status is that of the former rules until the next evaluation.
                let is_current = status.group.rules.len() == entry.group.rules.len();
                let status = if is_current { status } else { GroupStatus::new(entry.group.clone()) };
                let undivided = if has_sites { entry.group.undivided().cloned() } else { None };
                GroupStatus { group: entry.group.clone(), undivided, ..status }
            })
            .collect();
        let Some(all_rules) = tenants.get(tenant).map(|tenant| tenant.configured.borrow().clone()) else {
            return groups;
        };
        // The first call after a reload analyses all rules, which must not hold up the assignment of groups.
        drop(tenants);
        for status in &mut groups {
            status.classes = all_rules.rules_beside(&status.group, &Subgroup::Rest).reasons(&status.group);
        }
        groups.sort_by(|a, b| (&a.group.file, &a.group.name).cmp(&(&b.group.file, &b.group.name)));
        groups
    }

    /// Prepares to evaluate the rules that record a metric over a range that has passed. With the matchers of a user, only
    /// the groups that are bound to them count.
    ///
    /// # Errors
    /// If there are no such rules, or they need their own results.
    pub fn backfill(
        &self,
        tenant: &TenantId,
        user: &rules::Restriction,
        metric: &str,
        range: TimeRange,
    ) -> Result<Backfill, WriteError> {
        let (services, groups): (_, Vec<Arc<Group>>) = {
            let tenants = self.tenants.lock();
            let state = tenants.get(tenant);
            let state = state.ok_or_else(|| WriteError::Invalid(format!("tenant {tenant} has no rules")))?;
            (state.services.clone(), state.current().map(|(_, entry)| entry.group.clone()).collect())
        };
        let is_own = |group: &&Arc<Group>| user.is_empty() || group.restriction == *user;
        Backfill::new(services, groups.iter().filter(is_own), metric, range)
    }

    /// Whether a tenant is its own one, or has groups.
    pub fn has_tenant(&self, tenant: &TenantId) -> bool {
        self.tenants.lock().contains_key(tenant)
    }

    /// The tenants that have named rings.
    pub fn ring_tenants(&self) -> RingTenants {
        RingTenants::new(self.sources.rings.clone())
    }

    /// Hands over all groups to other rulers, for at most `limit`, and sends the queued alerts.
    pub async fn drain(&self, limit: Duration) {
        self.leaving.send_replace(Some(limit));
        self.assigning.wait().await;
        self.common.environment.notifiers.drain(limit).await;
    }
}
