//! The entry point of the crate.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use membership::{Backlogs, Cluster, Identity, Leaving, RingMember, WorkerRing};
use model::TenantId;
use receiver::{GroupChange, GroupLabels, PushedGroup};
use row_writer::Sink;
use shared_state::{Listing, SharedState, StateError};
use stdx::{Clock, CpuPool, Rng, Tasks};
use telemetry::{Counter, Gauge, Registry};
use tenant_settings::Tenants;
use tokio::sync::watch;

use crate::filtering::Filtering;
use crate::repeating::{Repeating, whole_ms};
use crate::reserving::Reserving;
use crate::store::Store;

/// How long before each tick the changes of other receivers are read, at most.
const READ_AHEAD_MS: i64 = 500;

/// The identity and settings of a receiver.
#[derive(Clone, Debug)]
pub struct Config {
    /// Its name, the same after a restart.
    pub name: String,
    /// A number that is unique among all processes with that name.
    pub incarnation: u64,
    /// The address of its HTTP server.
    pub address: String,
    /// How often the last values are stored. A reload may change it.
    pub interval: watch::Receiver<Duration>,
}

/// The services that a receiver uses.
pub struct Environment {
    /// The connection to meta, which has the membership.
    pub cluster: Arc<dyn Cluster>,
    /// Has the label that names sites.
    pub client: Client,
    /// Has the settings that drop and relabel series.
    pub tenants: Tenants,
    /// The destination of samples.
    pub sink: Arc<dyn Sink>,
    /// Has the groups.
    pub state: SharedState,
    /// Encodes and decodes groups.
    pub cpu: CpuPool,
    /// The source of randomness.
    pub rng: Rng,
    /// The clock.
    pub clock: Clock,
    /// The metrics registry.
    pub registry: Registry,
    /// The tasks of this process.
    pub tasks: Tasks,
}

/// Takes pushes, and stores the last values of the groups that it owns.
pub struct Pushgateway {
    store: Arc<Store>,
    reserving: Reserving,
    leaving: Leaving,
    /// The task that stores the last values.
    repeating: Tasks,
}

impl Pushgateway {
    /// Joins the other receivers at once.
    pub fn start(config: Config, environment: Environment) -> Self {
        let Environment { cluster, client, tenants, sink, state, cpu, rng, clock, registry, tasks } = environment;
        let ring = WorkerRing::Receivers.name();
        let Config { name, incarnation, address, interval } = config;
        let identity = Identity { ring: ring.clone(), name, incarnation, address };
        let reported = sink.clone();
        let backlogs = Backlogs::Report(Box::new(move || reported.has_backlog()));
        let member = RingMember::join(identity, backlogs, cluster, clock.clone(), &tasks);
        let leaving = member.leaving();
        let store = Arc::new(Store::new(state, cpu, clock.clone(), rng));
        let help = "Groups of pushed metrics, of all receivers.";
        let groups = registry.register("pushgateway_groups", help, Gauge::default());
        let running = tasks.child();
        running.spawn_until_stopped("pushed-groups", follow(store.clone(), interval.clone(), clock.clone(), groups));
        let filtering = Filtering { tenants, client, clock: clock.clone() };
        let reserving = Reserving {
            filtering: filtering.clone(),
            ring: ring.clone(),
            known: store.known.clone(),
            sink: sink.clone(),
            clock: clock.clone(),
        };
        let repeating = Repeating {
            filtering,
            ring,
            interval_ms: whole_ms(&interval),
            known: store.known.clone(),
            sink,
            clock,
            failures: registry.register(
                "pushgateway_failures",
                "Failed attempts to store the last values of a group.",
                Counter::default(),
            ),
        };
        running.spawn_until_stopped("pushgateway", repeating.run(member, interval));
        Self { store, reserving, leaving, repeating: running }
    }

    /// Changes a group.
    ///
    /// # Errors
    /// [`StateError::Refused`] if the change can't be stored, or a limit refuses pushed series. After other errors it may be stored nevertheless.
    pub async fn change(&self, tenant: &TenantId, labels: &GroupLabels, change: GroupChange) -> Result<(), StateError> {
        let is_push = matches!(change, GroupChange::Replace(_) | GroupChange::Merge(_));
        let reserved = match &change {
            GroupChange::Replace(pushed) | GroupChange::Merge(pushed) => {
                self.reserving.reserve(tenant, labels, pushed).await
            }
            GroupChange::Fail | GroupChange::Delete => Ok(()),
        };
        let outcome = match reserved {
            Ok(()) => self.store.change(tenant, labels, change).await,
            Err(error) => Err(error),
        };
        // The group shows when a push failed last. A tenant at its limit has no room for that either.
        if is_push
            && matches!(outcome, Err(StateError::Refused(_)))
            && let Err(error) = self.store.change(tenant, labels, GroupChange::Fail).await
        {
            tracing::debug!(%error, "can't record a failed push");
        }
        outcome
    }

    /// The groups of a tenant. Changes by other receivers are known after an interval.
    pub fn groups(&self, tenant: &TenantId) -> Vec<Arc<PushedGroup>> {
        let known = self.store.known.groups.lock();
        let of_tenant = known.values().filter(|known| known.tenant == *tenant && known.group.deleted_ms.is_none());
        of_tenant.map(|known| known.group.clone()).collect()
    }

    /// Hands over all groups to other receivers, for at most `limit`.
    pub async fn drain(&self, limit: Duration) {
        self.leaving.leave(limit).await;
        self.repeating.stop();
        self.repeating.wait().await;
    }
}

/// Reads the changes of other receivers shortly before each tick. Ticks do not wait for that: they go on while meta is away.
async fn follow(store: Arc<Store>, mut interval: watch::Receiver<Duration>, clock: Clock, groups: Gauge) {
    let mut listing = Listing::default();
    let mut has_failed = false;
    loop {
        let refreshed = store.refresh(&mut listing).await;
        if let (Err(error), false) = (&refreshed, has_failed) {
            tracing::warn!(%error, "can't read the groups of pushed metrics; the known ones are stored");
        }
        has_failed = refreshed.is_err();
        groups.set(store.known.groups.lock().values().filter(|known| known.group.deleted_ms.is_none()).count() as i64);
        let interval_ms = whole_ms(&interval);
        let phase_ms = (clock.wall_ms() + READ_AHEAD_MS.min(interval_ms / 4)).rem_euclid(interval_ms);
        let pause_ms = if has_failed { interval_ms.min(1_000) } else { interval_ms - phase_ms };
        tokio::select! {
            biased;
            () = clock.sleep(Duration::from_millis(pause_ms.unsigned_abs())) => {}
            Ok(()) = interval.changed() => {}
        }
    }
}
