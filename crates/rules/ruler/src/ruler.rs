//! The ruler: the entry point of the crate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterState;
use engine::Engine;
use membership::{Backlog, Backlogs, Cluster, Identity, ItemWork, RingMember, WorkerRing};
use model::{Matcher, TargetId, TenantId, TimeRange};
use notifier::Notifier;
use parking_lot::Mutex;
use receiver::WriteError;
use row_writer::Sink;
use rules::{Context, Group};
use series::{Consistency, Queryable};
use shared_state::SharedState;
use stdx::{ByteSize, Clock, Tasks};
use telemetry::Registry;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::backfill::Backfill;
use crate::backlog::BacklogWait;
use crate::configured::Configured;
use crate::group_loop::{GroupLoop, Order, Shared, Work};
use crate::metrics::{Metrics, of_group};
use crate::outage::{Outage, watch as watch_outage};
use crate::queries::EngineQueries;
use crate::rule_state::group_id;
use crate::status::GroupStatus;

/// How long a ruler that changes its ring waits for others to take its groups over. They change their ring, too.
const CHANGE_LIMIT: Duration = Duration::from_secs(1);
/// How long after its start a ruler does not assume that other rulers have evaluated its groups until then.
const FIRST_MOMENTS: Duration = Duration::from_secs(10);

/// The identity and settings of a ruler.
#[derive(Clone, Debug)]
pub struct Config {
    /// Its name, the same after a restart.
    pub name: String,
    /// A number that is unique among all processes with that name.
    pub incarnation: u64,
    /// The address of its HTTP server.
    pub address: String,
    /// The tenant whose series are read and written.
    pub tenant: TenantId,
    /// How many expressions are evaluated at once.
    pub max_concurrency: usize,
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
}

/// The metrics that a batch of queries is known to select. `None`: each query needs the consistency by itself.
type Batch = Option<BTreeSet<String>>;

/// The storage that rules read.
pub(crate) trait Storage: Send + Sync + 'static {
    /// The engine over the series of the tenant.
    fn queries(&self, consistency: Consistency) -> EngineQueries {
        self.engine_queries(consistency, None)
    }

    /// The same for one evaluation of rules that select these metrics.
    fn queries_for(&self, consistency: Consistency, metrics: BTreeSet<String>) -> EngineQueries {
        self.engine_queries(consistency, Some(metrics))
    }

    /// See [`Environment::storage`].
    fn engine_queries(&self, consistency: Consistency, batch: Batch) -> EngineQueries;
}

/// An engine, and the series of a tenant.
struct EngineStorage<F> {
    engine: Engine,
    memory: ByteSize,
    max_results: usize,
    storage: F,
    outage: Arc<Outage>,
}

impl<F: Fn(Consistency, Batch) -> Arc<dyn Queryable> + Send + Sync + 'static> Storage for EngineStorage<F> {
    fn engine_queries(&self, consistency: Consistency, batch: Batch) -> EngineQueries {
        EngineQueries {
            engine: self.engine.clone(),
            storage: (self.storage)(consistency, batch),
            memory: self.memory,
            max_results: self.max_results,
            outage: self.outage.clone(),
        }
    }
}

/// The services that a ruler uses.
pub struct Environment<F> {
    /// The connection to meta, which has the membership.
    pub cluster: Arc<dyn Cluster>,
    /// The destination of results.
    pub sink: Arc<dyn Sink>,
    /// Has the states of alerts.
    pub state: SharedState,
    /// Evaluates expressions.
    pub engine: Engine,
    /// The memory limit of an expression.
    pub query_memory: ByteSize,
    /// Returns the series of the tenant for a consistency. If the queries are a batch, which needs the consistency only as of its
    /// first query, it also gets the metrics that they are known to select.
    pub storage: F,
    /// Sends alerts.
    pub notifier: Notifier,
    /// The clock.
    pub clock: Clock,
    /// The metrics registry.
    pub registry: Registry,
    /// The tasks of this process.
    pub tasks: Tasks,
}

/// Evaluates the groups that it owns. Rules keep their state when the configuration is reloaded.
pub struct Ruler {
    shared: Arc<Shared>,
    groups: Arc<Mutex<Groups>>,
    changed: Arc<Notify>,
    /// Set to the time limit of the hand-over when the ruler is to leave.
    leaving: watch::Sender<Option<Duration>>,
    /// The task that follows assignments.
    assigning: Tasks,
}

#[derive(Default)]
struct Groups {
    entries: BTreeMap<TargetId, Entry>,
    configured: Arc<Configured>,
}

struct Entry {
    group: Arc<Group>,
    is_configured: bool,
    status: Arc<Mutex<GroupStatus>>,
    orders: Option<watch::Sender<Order>>,
}

impl Ruler {
    /// A ruler without groups, which joins the cluster at once.
    pub fn start<F>(config: Config, environment: Environment<F>) -> Self
    where
        F: Fn(Consistency, Batch) -> Arc<dyn Queryable> + Send + Sync + 'static,
    {
        let Environment { cluster, sink, state, engine, query_memory, storage, notifier, clock, registry, tasks } =
            environment;
        let ring = WorkerRing::Rulers.name();
        let Config { name, incarnation, address, .. } = config.clone();
        let identity = Identity { ring: ring.clone(), name: name.clone(), incarnation, address };
        let (backlog, reported) = watch::channel(Backlog::Unknown);
        let outage = Arc::new(Outage::new(BacklogWait::new(reported, clock.clone())));
        let shared = Arc::new(Shared {
            writer: xxh3_64_with_seed(name.as_bytes(), incarnation).max(1),
            name,
            ring,
            tenant: config.tenant,
            sink,
            state,
            storage: Arc::new(EngineStorage {
                engine,
                memory: query_memory,
                max_results: config.max_results,
                storage,
                outage: outage.clone(),
            }),
            outage,
            notifier,
            metrics: Metrics::register(&registry, &clock),
            permits: Semaphore::new(config.max_concurrency.max(1)),
            max_concurrency: config.max_concurrency.max(1),
            // At most half as many as for the present, which must not be late.
            late_permits: Semaphore::new((config.max_concurrency / 2).max(1)),
            backfill_permit: Semaphore::new(1),
            max_catch_up: config.max_catch_up,
            resend_delay: config.resend_delay,
            outage_tolerance: config.outage_tolerance,
            grace_period: config.grace_period,
            optional_metrics: config.optional_metrics,
            context: Mutex::default(),
            clock,
        });
        tasks.spawn_until_stopped("storage-outage", watch_outage(shared.clone()));
        let (leaving, left) = watch::channel(None);
        let ruler = Self { shared, groups: Arc::default(), changed: Arc::default(), leaving, assigning: tasks.child() };
        let assigning = Assigning {
            shared: ruler.shared.clone(),
            groups: ruler.groups.clone(),
            changed: ruler.changed.clone(),
            started: ruler.shared.clock.now(),
            cluster,
            backlog,
            tasks,
        };
        ruler.assigning.spawn_until_stopped("ruler", assigning.run(identity, left));
        ruler
    }

    /// Replaces the groups.
    pub fn apply(&self, groups: Vec<Group>, context: Context) {
        *self.shared.context.lock() = context;
        let mut state = self.groups.lock();
        state.configured = Arc::new(Configured::new(&groups));
        self.shared.metrics.groups.set(groups.len() as i64);
        state.entries.values_mut().for_each(|entry| entry.is_configured = false);
        for group in groups.into_iter().map(Arc::new) {
            let status = || Arc::new(Mutex::new(GroupStatus::new(group.clone())));
            let entry = state.entries.entry(group_id(&group)).or_insert_with(|| Entry {
                group: group.clone(),
                is_configured: true,
                status: status(),
                orders: None,
            });
            (entry.group, entry.is_configured) = (group, true);
        }
        self.changed.notify_one();
    }

    /// The status of all groups, sorted by file and name. Groups of other rulers have no last evaluation.
    pub fn groups(&self) -> Vec<GroupStatus> {
        let state = self.groups.lock();
        let configured = state.entries.values().filter(|entry| entry.is_configured);
        let mut groups: Vec<GroupStatus> = configured
            .map(|entry| {
                let status = entry.status.lock().clone();
                // After a reload, the status is that of the former rules until the next evaluation.
                let is_current = status.group.rules.len() == entry.group.rules.len();
                if is_current {
                    GroupStatus { group: entry.group.clone(), ..status }
                } else {
                    GroupStatus::new(entry.group.clone())
                }
            })
            .collect();
        groups.sort_by(|a, b| (&a.group.file, &a.group.name).cmp(&(&b.group.file, &b.group.name)));
        groups
    }

    /// Prepares to evaluate the rules that record a metric over a range that has passed.
    ///
    /// # Errors
    /// If there are no such rules, or they need their own results.
    pub fn backfill(&self, metric: &str, range: TimeRange) -> Result<Backfill, WriteError> {
        let state = self.groups.lock();
        let groups = state.entries.values().filter(|entry| entry.is_configured).map(|entry| &entry.group);
        Backfill::new(self.shared.clone(), groups, metric, range)
    }

    /// Hands over all groups to other rulers, for at most `limit`, and sends the queued alerts.
    pub async fn drain(&self, limit: Duration) {
        self.leaving.send_replace(Some(limit));
        self.assigning.wait().await;
        self.shared.notifier.drain(limit).await;
    }
}

/// Starts and stops the loops of groups.
struct Assigning {
    shared: Arc<Shared>,
    groups: Arc<Mutex<Groups>>,
    changed: Arc<Notify>,
    started: Instant,
    /// Gets what meta reports of backlogs, in whichever ring this ruler is.
    backlog: watch::Sender<Backlog>,
    cluster: Arc<dyn Cluster>,
    tasks: Tasks,
}

impl Assigning {
    /// Evaluates groups as a member of its tenant's ring until it has left. That ring changes with the feature level.
    async fn run(self, identity: Identity, mut leaving: watch::Receiver<Option<Duration>>) {
        let mut states = self.cluster.watch();
        let ring_in = |state: &ClusterState| WorkerRing::Rulers.of_tenant(&self.shared.tenant, state.feature_level);
        let mut is_leaving = tokio::select! {
            _ = states.wait_for(|state| state.version > 0 || state.feature_level > 0) => false,
            _ = leaving.wait_for(Option::is_some) => true,
        };
        while !is_leaving {
            let ring = ring_in(&states.borrow());
            let identity = Identity { ring: ring.clone(), ..identity.clone() };
            let (cluster, clock) = (self.cluster.clone(), self.shared.clock.clone());
            let mut member =
                RingMember::join(identity, Backlogs::Watch(self.backlog.clone()), cluster, clock, &self.tasks);
            let handle = member.leaving();
            let leave = async {
                let limit = tokio::select! {
                    limit = leaving.wait_for(Option::is_some) => limit.map_or(Some(Duration::ZERO), |limit| *limit),
                    Ok(_) = states.wait_for(|state| ring_in(state) != ring) => None,
                };
                handle.leave(limit.unwrap_or(CHANGE_LIMIT)).await;
                limit.is_some()
            };
            is_leaving = tokio::select! {
                is_leaving = leave => is_leaving,
                () = self.follow(&mut member) => true,
            };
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
        let mut state = self.groups.lock();
        let Groups { entries, configured } = &mut *state;
        let items: Vec<TargetId> = entries.keys().copied().collect();
        let assignment = member.assign(&items);
        for (entry, work) in entries.values_mut().zip(&assignment.work) {
            if entry.orders.as_ref().is_some_and(watch::Sender::is_closed) {
                entry.orders = None;
            }
            let work = match work {
                ItemWork::Own | ItemWork::HandOver if !entry.is_configured => Work::End,
                ItemWork::Own => Work::Evaluate,
                ItemWork::HandOver if entry.orders.is_some() => Work::Evaluate,
                ItemWork::HandOver | ItemWork::Stop => Work::Stop,
            };
            let order = Order {
                work,
                owner_epoch: assignment.epoch,
                group: entry.group.clone(),
                configured: configured.clone(),
            };
            match &entry.orders {
                Some(orders) => drop(orders.send_replace(order)),
                None if work == Work::Evaluate => {
                    entry.orders = Some(self.start(order, entry.status.clone(), member.work()))
                }
                None => {}
            }
        }
        for (_, removed) in entries.extract_if(.., |_, entry| !entry.is_configured && entry.orders.is_none()) {
            self.shared.metrics.remove(&of_group(&removed.group.file, &removed.group.name));
        }
        // Only its owner still knows a removed group, which is no difference between the rules of rulers.
        let configured: Vec<TargetId> = entries.iter().filter(|(_, it)| it.is_configured).map(|(id, _)| *id).collect();
        member.begun(&configured, &assignment);
    }

    fn start(&self, order: Order, status: Arc<Mutex<GroupStatus>>, work: &Tasks) -> watch::Sender<Order> {
        let (sender, orders) = watch::channel(order);
        let takes_over = self.shared.clock.now().duration_since(self.started) > FIRST_MOMENTS;
        let group_loop = GroupLoop { shared: self.shared.clone(), orders, status, takes_over };
        let (tasks, changed) = (work.clone(), self.changed.clone());
        work.spawn("rule-group", async move {
            tokio::select! {
                () = group_loop.run() => changed.notify_one(),
                () = tasks.stopped() => {}
            }
        });
        sender
    }
}
