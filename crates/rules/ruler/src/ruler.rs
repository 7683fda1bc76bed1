//! The ruler: the entry point of the crate.

mod assigning;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use frontend::PastDays;
use membership::{Cluster, Deliveries, Identity, WorkerRing};
use model::{Matcher, TargetId, TenantId, TimeRange};
use notifier::Notifiers;
use parking_lot::Mutex;
use receiver::WriteError;
use row_writer::Sink;
use rules::{Context, Group, Undivided};
use shared_state::SharedState;
use stdx::{ByteSize, Clock, Tasks};
use telemetry::Registry;
use tokio::sync::{Notify, Semaphore, watch};

use self::assigning::Assigning;
use crate::backfill::Backfill;
use crate::backlog::BacklogWait;
use crate::configured::{Configured, note_renames};
use crate::group_loop::{Order, Shared};
use crate::metrics::Metrics;
use crate::outage::watch as watch_outage;
use crate::query_log::QueryLog;
use crate::rule_state::{derived_id, group_id};
use crate::sites::{self, RingTenants, Sources};
use crate::status::GroupStatus;
use crate::tenant::{Common, EngineOf, SeriesOf};

/// The identity and settings of a ruler.
#[derive(Clone, Debug)]
pub struct Config {
    /// Its name, the same after a restart.
    pub name: String,
    /// A number that is unique among all processes with that name.
    pub incarnation: u64,
    /// The address of its HTTP server.
    pub address: String,
    /// Its own tenant. The rulers of that tenant share the groups of all tenants that they are given.
    pub tenant: TenantId,
    /// How many expressions of one tenant are evaluated at once.
    pub max_concurrency: usize,
    /// The same for all tenants together, apart from its own.
    pub max_total_concurrency: usize,
    /// Whether it may get the rules of other tenants. Then those of its own must not delay them, or pass for theirs.
    pub has_other_tenants: bool,
    /// The most series in the result of a rule; 0: no limit.
    pub max_results: usize,
    /// How far back missed evaluations are made up for; zero: not at all.
    pub max_catch_up: Duration,
    /// How long an alert that still fires is not sent again.
    pub resend_delay: Duration,
    /// How long an outage may last for alerts to be restored.
    pub outage_tolerance: Duration,
    /// How long restored alerts are pending at least after an outage, if their `for` is longer.
    pub grace_period: Duration,
    /// Matches the names of metrics that rules may select although they have no series.
    pub optional_metrics: Option<Matcher>,
    /// Matches the paths of the files in which that holds for all metrics.
    pub optional_metrics_in: Option<Matcher>,
    /// The label that names the site of a series; empty: groups are not divided, and never wait for a ring.
    pub site_label: String,
    /// How long the rules of a site that delivers nothing wait for its samples.
    pub late_site_limit: Duration,
}

impl Config {
    /// How many expressions are evaluated at once for times that have passed: half as many as for the present, which must not be late.
    pub(crate) fn late_concurrency(&self) -> usize {
        (self.max_concurrency / 2).max(1)
    }
}

/// The services that a ruler uses.
pub struct Environment {
    /// The connection to meta, which has the membership.
    pub cluster: Arc<dyn Cluster>,
    /// The destination of results.
    pub sink: Arc<dyn Sink>,
    /// Has the states of alerts.
    pub state: SharedState,
    /// Evaluates expressions.
    pub engine: EngineOf,
    /// The memory limit of an expression.
    pub query_memory: ByteSize,
    /// Keeps what rules have read of long ranges; `None`: they read all of it each time.
    pub past_days: Option<PastDays>,
    /// The query log, while there is one.
    pub query_log: watch::Receiver<Option<QueryLog>>,
    /// The limit for the labels and annotations of the last results of all rules.
    pub result_memory: ByteSize,
    /// The limits of tenants for their queries, and their accounts.
    pub settings: tenant_settings::Tenants,
    /// Has the series.
    pub storage: SeriesOf,
    /// Send alerts.
    pub notifiers: Notifiers,
    /// The clock.
    pub clock: Clock,
    /// The metrics registry.
    pub registry: Registry,
    /// The tasks of this process.
    pub tasks: Tasks,
}

/// Evaluates the groups that it owns. Rules keep their state when the configuration is reloaded.
pub struct Ruler {
    common: Common,
    /// Of its own tenant.
    own: Arc<Shared>,
    tenants: Arc<Mutex<BTreeMap<TenantId, Tenant>>>,
    sources: Sources,
    /// Set to the time limit of the hand-over when the ruler is to leave.
    leaving: watch::Sender<Option<Duration>>,
    /// The task that follows assignments.
    assigning: Tasks,
    tasks: Tasks,
}

/// The ruler's own tenant, or one that has groups.
struct Tenant {
    shared: Arc<Shared>,
    /// By their ids in the ring.
    entries: BTreeMap<TargetId, Entry>,
    configured: Arc<Configured>,
    /// The tasks that notice outages, and follow the sites.
    watching: Tasks,
}

impl Tenant {
    fn start(shared: Arc<Shared>, sources: &Sources, tasks: &Tasks) -> Self {
        let watching = tasks.child();
        watching.spawn_until_stopped("storage-outage", watch_outage(shared.clone()));
        watching.spawn_until_stopped("sites", sites::follow(shared.clone(), sources.clone()));
        Self { shared, entries: BTreeMap::new(), configured: Arc::default(), watching }
    }

    /// The groups that were not removed.
    fn current(&self) -> impl Iterator<Item = (&TargetId, &Entry)> {
        self.entries.iter().filter(|(_, entry)| entry.is_configured)
    }
}

struct Entry {
    group: Arc<Group>,
    /// Why the results for one site may depend on another; `None` if they do not.
    undivided: Option<Undivided>,
    is_configured: bool,
    status: Arc<Mutex<GroupStatus>>,
    orders: Option<watch::Sender<Order>>,
}

impl Entry {
    /// The rules of a ring see only one site.
    fn is_divisible(&self) -> bool {
        self.group.scope.is_empty() && self.undivided.is_none()
    }
}

impl Ruler {
    /// A ruler without groups, which joins the cluster at once.
    pub fn start(config: Config, environment: Environment) -> Self {
        let Environment {
            cluster,
            sink,
            state,
            engine,
            query_memory,
            past_days,
            query_log,
            result_memory,
            settings,
            storage,
            notifiers,
            clock,
            registry,
            tasks,
        } = environment;
        let ring = WorkerRing::Rulers.name();
        let Config { name, incarnation, address, tenant, .. } = config.clone();
        let identity = Identity { ring: ring.clone(), name, incarnation, address };
        let deliveries = Deliveries::default();
        let reported = deliveries.backlog.subscribe();
        let common = Common {
            ring,
            sink,
            state,
            engine,
            query_memory,
            past_days,
            query_log,
            results: series::Budget::new(result_memory.bytes()),
            settings,
            series: storage,
            notifiers,
            metrics: Metrics::register(&registry, &clock),
            clock: clock.clone(),
            permits: Arc::new(Semaphore::new(config.max_total_concurrency.clamp(1, Semaphore::MAX_PERMITS))),
            late_permits: Arc::new(Semaphore::new(config.late_concurrency())),
            config,
        };
        let own = Arc::new(common.shared_of(&tenant, BacklogWait::new(reported, clock.clone())));
        let changed = Arc::<Notify>::default();
        let sources =
            Sources { rings: deliveries.rings.subscribe(), states: cluster.watch(), changed: changed.clone() };
        let tenants = Arc::new(Mutex::new(BTreeMap::from([(tenant, Tenant::start(own.clone(), &sources, &tasks))])));
        let (leaving, left) = watch::channel(None);
        let assigning = Assigning {
            shared: own.clone(),
            tenants: tenants.clone(),
            changed,
            started: clock.now(),
            undivided: Arc::default(),
            cluster,
            deliveries,
            tasks: tasks.clone(),
        };
        let ruler = Self { common, own, tenants, sources, leaving, assigning: tasks.child(), tasks };
        ruler.assigning.spawn_until_stopped("ruler", assigning.run(identity, left));
        ruler
    }

    /// Replaces the groups of a tenant, and the URLs of its own Alertmanagers. Must be called within a runtime.
    pub fn apply(&self, tenant: &TenantId, mut groups: Vec<Group>, context: Context, alertmanagers: &[String]) {
        let mut tenants = self.tenants.lock();
        if groups.is_empty() && !tenants.contains_key(tenant) {
            return;
        }
        self.common.notifiers.set_urls(tenant, alertmanagers);
        let state = tenants.entry(tenant.clone()).or_insert_with(|| {
            let shared = self.common.shared_of(tenant, self.own.outage.backlog.sibling());
            Tenant::start(Arc::new(shared), &self.sources, &self.tasks)
        });
        *state.shared.context.lock() = context;
        note_renames(&mut groups, state.current().map(|(_, entry)| &*entry.group));
        let groups: Vec<Arc<Group>> = groups.into_iter().map(Arc::new).collect();
        state.configured = Arc::new(Configured::new(&groups));
        let recorded = series::PartlyLabeled {
            label: state.shared.site_label.clone(),
            metrics: state.configured.recorded_centrally(),
        };
        *state.shared.storage.recorded_centrally.lock() = Arc::new(recorded);
        let labeled = rules::SiteLabeled::new(groups.iter().flat_map(|group| &group.rules), &state.shared.site_label);
        *state.shared.storage.site_labeled.lock() = Arc::new(labeled);
        self.common.metrics.groups.inc_by(groups.len() as i64 - state.current().count() as i64);
        state.entries.values_mut().for_each(|entry| entry.is_configured = false);
        for group in groups {
            let id = group_id(&group);
            // Tenants may have groups with the same file and name.
            let item = if *tenant == self.own.tenant { id } else { derived_id(id, tenant.as_str()) };
            let status = || Arc::new(Mutex::new(GroupStatus::new(group.clone())));
            let entry = state.entries.entry(item).or_insert_with(|| Entry {
                group: group.clone(),
                undivided: None,
                is_configured: true,
                status: status(),
                orders: None,
            });
            entry.undivided = group.check_divisible(&self.own.site_label).err().filter(|_| group.scope.is_empty());
            entry.group = group;
            entry.is_configured = true;
        }
        let divisible = state.current().filter(|(_, entry)| entry.is_divisible());
        let interval = divisible.map(|(_, entry)| entry.group.interval).min();
        state.shared.sites.interval.send_if_modified(|known| std::mem::replace(known, interval) != interval);
        self.sources.changed.notify_one();
    }

    /// The status of all groups of a tenant, sorted by file and name. Groups of other rulers have no last evaluation.
    pub fn groups(&self, tenant: &TenantId) -> Vec<GroupStatus> {
        let tenants = self.tenants.lock();
        let configured = tenants.get(tenant).into_iter().flat_map(Tenant::current).map(|(_, entry)| entry);
        let sites = tenants.get(tenant).and_then(|tenant| tenant.shared.sites.get());
        let has_sites = sites.is_some_and(|sites| !sites.division.sites.is_empty());
        let mut groups: Vec<GroupStatus> = configured
            .map(|entry| {
                let status = entry.status.lock().clone();
                // After a reload, the status is that of the former rules until the next evaluation.
                let is_current = status.group.rules.len() == entry.group.rules.len();
                let status = if is_current { status } else { GroupStatus::new(entry.group.clone()) };
                let undivided = entry.undivided.clone().filter(|_| has_sites);
                GroupStatus { group: entry.group.clone(), undivided, ..status }
            })
            .collect();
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
        let (shared, groups): (_, Vec<Arc<Group>>) = {
            let tenants = self.tenants.lock();
            let state = tenants.get(tenant);
            let state = state.ok_or_else(|| WriteError::Invalid(format!("tenant {tenant} has no rules")))?;
            (state.shared.clone(), state.current().map(|(_, entry)| entry.group.clone()).collect())
        };
        let is_own = |group: &&Arc<Group>| user.is_empty() || group.restriction == *user;
        Backfill::new(shared, groups.iter().filter(is_own), metric, range)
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
        self.common.notifiers.drain(limit).await;
    }
}
