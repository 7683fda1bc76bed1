//! The entry point of the crate.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use membership::{Backlogs, Cluster, Identity, ItemWork, RingMember, WorkerRing};
use model::{Labels, TargetId, TenantId};
use series::{QueryError, Queryable};
use shared_state::SharedState;
use stdx::{Clock, CpuPool, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::watch;

use crate::endpoint::{Endpoint, Settings};
use crate::error::EndpointError;
use crate::metadata::Families;
use crate::metrics::Metrics;
use crate::partition::{self, RELEASE_LIMIT};
use crate::selection::PARTITIONS;

/// The identity and settings of a sender.
#[derive(Clone, Debug)]
pub struct Config {
    /// Its name, the same after a restart.
    pub name: String,
    /// The address of its HTTP server.
    pub address: String,
    /// The tenant of endpoints that name none. The senders of that tenant share all endpoints.
    pub tenant: TenantId,
    /// For how long the sender knows what it has sent of each series. Samples that are stored later are sent with duplicates.
    pub late_window: Duration,
}

/// The stored data of tenants.
pub trait Storage: Send + Sync {
    /// The series of a tenant. A read must see everything that an earlier one has seen.
    fn series(&self, tenant: &TenantId) -> Arc<dyn Queryable>;

    /// The metadata of a tenant's metric families.
    fn metadata<'a>(&'a self, tenant: &'a TenantId) -> BoxFuture<'a, Result<Families, QueryError>>;

    /// The id of the cluster, once it is known.
    fn cluster_id(&self) -> Option<u128>;
}

/// The services that a sender uses.
pub struct Environment {
    /// Has the samples.
    pub storage: Arc<dyn Storage>,
    /// Has the progress.
    pub state: SharedState,
    /// Decodes samples, and encodes requests.
    pub cpu: CpuPool,
    /// The clock.
    pub clock: Clock,
    /// The source of randomness.
    pub rng: Rng,
}

/// What the endpoints of a sender share.
pub(crate) struct Shared {
    pub(crate) config: Config,
    pub(crate) env: Environment,
    pub(crate) metrics: Metrics,
}

/// The endpoints of a configuration.
#[derive(Clone, Default)]
pub struct Endpoints(Vec<Arc<Endpoint>>);

/// Sends the partitions that it owns.
pub struct Sender {
    shared: Arc<Shared>,
    endpoints: watch::Sender<Endpoints>,
    assigning: Tasks,
}

impl Sender {
    /// A sender without endpoints. It is a member of the ring of senders only while it has some.
    pub fn start(
        config: Config,
        env: Environment,
        cluster: Arc<dyn Cluster>,
        registry: &Registry,
        tasks: &Tasks,
    ) -> Self {
        let shared = Arc::new(Shared { metrics: Metrics::register(registry, &env.clock), config, env });
        let (endpoints, configured) = watch::channel(Endpoints::default());
        let stop = tasks.child();
        let assigning = Assigning { shared: shared.clone(), configured, running: BTreeMap::new(), stop: stop.clone() };
        stop.spawn("remote-write", assigning.run(cluster, tasks.clone()));
        Self { shared, endpoints, assigning: stop }
    }

    /// The endpoints of a configuration, for [`Self::apply`]. Those whose settings have not changed are not interrupted.
    ///
    /// # Errors
    /// The endpoint whose settings can't be used, and why.
    pub fn prepare(&self, config: &config::Config, external_labels: &Labels) -> Result<Endpoints, EndpointError> {
        let current = self.endpoints.borrow().clone();
        let mut endpoints = Vec::new();
        for (index, settings) in Settings::all(config, external_labels, &self.shared.config.tenant) {
            endpoints.push(match current.0.iter().find(|endpoint| endpoint.settings == settings) {
                Some(unchanged) => unchanged.clone(),
                None => {
                    let endpoint = Endpoint::new(settings, self.shared.clone());
                    Arc::new(endpoint.map_err(|source| EndpointError { index, source })?)
                }
            });
        }
        Ok(Endpoints(endpoints))
    }

    /// Replaces the endpoints. The progress of those that are removed is deleted.
    pub fn apply(&self, endpoints: Endpoints) {
        for former in self.endpoints.borrow().0.iter() {
            if endpoints.0.iter().all(|endpoint| !endpoint.settings.continues(&former.settings)) {
                former.set_removed();
            }
            if endpoints.0.iter().all(|endpoint| endpoint.labels != former.labels) {
                self.shared.metrics.remove(&former.labels);
            }
        }
        self.endpoints.send_replace(endpoints);
    }

    /// What has failed recently, a sentence for each endpoint.
    pub fn problems(&self) -> Vec<String> {
        self.endpoints.borrow().0.iter().filter_map(|endpoint| endpoint.problem()).collect()
    }

    /// Finishes the current requests, saves the progress, and hands all partitions over, for at most `limit`.
    pub async fn drain(&self, limit: Duration) {
        self.assigning.stop();
        if self.shared.env.clock.timeout(limit, self.assigning.wait()).await.is_none() {
            tracing::warn!(?limit, "remote write has not stopped in time; some samples may be sent again");
        }
    }
}

/// Starts and stops the tasks of partitions.
struct Assigning {
    shared: Arc<Shared>,
    configured: watch::Receiver<Endpoints>,
    running: BTreeMap<TargetId, (Arc<Endpoint>, Tasks)>,
    stop: Tasks,
}

impl Assigning {
    async fn run(mut self, cluster: Arc<dyn Cluster>, tasks: Tasks) {
        let mut states = cluster.watch();
        let ring = WorkerRing::Senders.of_tenant(&self.shared.config.tenant);
        while !self.stop.is_stopped() {
            let is_ready = async {
                let is_known = states.wait_for(|state| state.version > 0).await.is_ok();
                is_known && self.configured.wait_for(|endpoints| !endpoints.0.is_empty()).await.is_ok()
            };
            tokio::select! {
                is_ready = is_ready => if !is_ready { return },
                () = self.stop.stopped() => return,
            }
            let Config { name, address, .. } = self.shared.config.clone();
            let identity = Identity { ring: ring.clone(), name, incarnation: self.shared.env.rng.u64(), address };
            let mut member =
                RingMember::join(identity, Backlogs::Ignore, cluster.clone(), self.shared.env.clock.clone(), &tasks);
            while !self.stop.is_stopped() && self.assign(&mut member) {
                tokio::select! {
                    () = member.changed() => {}
                    changed = self.configured.changed() => if changed.is_err() { self.stop.stop() },
                    () = self.stop.stopped() => {}
                }
            }
            std::mem::take(&mut self.running).into_values().for_each(|(_, stop)| stop.stop());
            member.leaving().leave(RELEASE_LIMIT).await;
        }
    }

    /// Returns whether there are endpoints.
    fn assign(&mut self, member: &mut RingMember) -> bool {
        let endpoints = self.configured.borrow_and_update().0.clone();
        let partitions: Vec<_> =
            endpoints.iter().flat_map(|endpoint| (0..PARTITIONS).map(move |number| (endpoint, number))).collect();
        let items: Vec<TargetId> = partitions.iter().map(|(endpoint, number)| endpoint.item(*number)).collect();
        let assignment = member.assign(&items);
        let mut before = std::mem::take(&mut self.running);
        for (((endpoint, number), item), work) in partitions.into_iter().zip(&items).zip(&assignment.work) {
            // A former owner stops at once: a pause loses nothing, but two owners would repeat samples.
            if *work != ItemWork::Own {
                continue;
            }
            if before.get(item).is_some_and(|(running, _)| Arc::ptr_eq(running, endpoint)) {
                self.running.extend(before.remove_entry(item));
                continue;
            }
            let stop = self.stop.child();
            member.work().spawn("remote-write-partition", partition::run(endpoint.clone(), number, stop.clone()));
            self.running.insert(*item, (endpoint.clone(), stop));
        }
        before.values().for_each(|(_, stop)| stop.stop());
        member.begun(&items, &assignment);
        !items.is_empty()
    }
}
