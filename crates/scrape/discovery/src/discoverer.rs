//! The mechanisms of one scrape pool.

use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cloud_auth::{Environment, Variables};
use futures::FutureExt;
use futures::future::BoxFuture;
use http_client::rest::CloudClient;
use http_client::{HttpClient, HttpClientConfig, HttpError, Transport};
use kubernetes::Kubernetes;
use simd::xxhash::xxh3_64;
use stdx::{Clock, Tasks};
use tokio::sync::watch;

use crate::config::MechanismConfig;
use crate::group::TargetGroup;
use crate::metrics::{Metrics, pool_labels};
use crate::sharing::Sharing;
use crate::updates::{Board, MechanismId, Updates};

/// How long to wait for further changes after the first: at the start, and after a reload, many come together.
const SETTLE_TIME: Duration = Duration::from_millis(100);
/// The minimum time between two updates of a pool, as in Prometheus: pools need not follow every step of a roll-out.
const MIN_INTERVAL: Duration = Duration::from_secs(5);

/// All groups of a scrape pool, in a stable order.
pub type Groups = Arc<[Arc<TargetGroup>]>;

/// The result of all mechanisms of a scrape pool.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Discovered {
    /// The target groups found so far.
    pub groups: Groups,
    /// Whether each mechanism has reported at least once, even if it found nothing. Until then, targets may be missing.
    pub is_complete: bool,
}

/// A service discovery mechanism.
pub trait Mechanism: Send {
    /// Finds targets until it is dropped, or until the targets cannot change.
    fn run(self: Box<Self>, updates: Updates) -> BoxFuture<'static, ()>;
}

/// Static targets: sent once, then the mechanism ends.
impl Mechanism for Vec<TargetGroup> {
    fn run(self: Box<Self>, updates: Updates) -> BoxFuture<'static, ()> {
        async move { updates.send(*self) }.boxed()
    }
}

/// The services of the node that discoverers use.
#[derive(Clone)]
pub struct Context {
    /// The node's clock.
    pub clock: Clock,
    /// The task group in which mechanisms run.
    pub tasks: Tasks,
    /// The metrics.
    pub metrics: Metrics,
    /// The transport for HTTP requests; `None` for the network.
    pub transport: Option<Arc<dyn Transport>>,
    /// The watches of Kubernetes objects.
    pub kubernetes: Kubernetes,
    /// The environment variables.
    pub variables: Variables,
    /// The polls of clouds that a ring shares.
    pub sharing: Sharing,
}

impl Context {
    pub(crate) fn environment(&self) -> Environment {
        Environment { clock: self.clock.clone(), variables: self.variables.clone(), transport: self.transport.clone() }
    }

    pub(crate) fn cloud_client(&self, config: &HttpClientConfig) -> Result<CloudClient, HttpError> {
        Ok(CloudClient::new(self.client(config)?, self.clock.clone()))
    }

    pub(crate) fn client(&self, config: &HttpClientConfig) -> Result<HttpClient, HttpError> {
        match &self.transport {
            Some(transport) => Ok(HttpClient::with_transport(config.clone(), self.clock.clone(), transport.clone())),
            None => HttpClient::new(config.clone(), self.clock.clone()),
        }
    }
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context").field("clock", &self.clock).finish_non_exhaustive()
    }
}

/// Runs the mechanisms of one scrape pool and passes their target groups to the pool.
///
/// Dropping it stops everything; [`Discoverer::stop`] also waits for it.
#[derive(Debug)]
pub struct Discoverer {
    pool: String,
    context: Context,
    /// The task that publishes the target groups.
    tasks: Tasks,
    board: Arc<Board>,
    running: Vec<Running>,
    /// Whether some mechanism could not be started.
    has_invalid: bool,
    next_id: u64,
    discovered: watch::Receiver<Discovered>,
}

/// A running mechanism and its settings.
#[derive(Debug)]
struct Running {
    id: MechanismId,
    config: MechanismConfig,
    key: u64,
    tasks: Tasks,
}

impl Discoverer {
    /// Starts the mechanisms of a pool. One with invalid settings is logged and counted; the others run.
    pub fn start(pool: &str, configs: Vec<MechanismConfig>, context: Context) -> Self {
        let board = Arc::new(Board::default());
        let tasks = context.tasks.child();
        let (sender, discovered) = watch::channel(Discovered::default());
        let publisher = Publisher {
            pool: pool.to_owned(),
            board: board.clone(),
            clock: context.clock.clone(),
            metrics: context.metrics.clone(),
            sender,
        };
        tasks.spawn_until_stopped("discoverer", publisher.run());
        let pool = pool.to_owned();
        let mut discoverer =
            Self { pool, context, tasks, board, running: Vec::new(), has_invalid: false, next_id: 0, discovered };
        discoverer.reload(configs);
        discoverer
    }

    /// A watch on all groups, updated soon after any change. Initially empty.
    pub fn discovered(&self) -> watch::Receiver<Discovered> {
        self.discovered.clone()
    }

    /// Whether all mechanisms work, so that a pool without targets really has none.
    pub fn succeeds(&self) -> bool {
        !self.has_invalid && self.board.succeeds()
    }

    /// Replaces the mechanisms. Those with unchanged settings keep running; the groups of removed ones are dropped.
    pub fn reload(&mut self, configs: Vec<MechanismConfig>) {
        let mut before = std::mem::take(&mut self.running);
        let mut failed_count = 0;
        let mut fresh = Vec::new();
        let mut keys = HashSet::new();
        for config in configs {
            let key = self.key_of(&config, &mut keys);
            if let Some(at) = before.iter().position(|running| running.config == config && running.key == key) {
                self.running.push(before.swap_remove(at));
                continue;
            }
            let mut context = self.context.clone();
            context.sharing.key = key;
            match config.build(&context) {
                Ok(mechanism) => {
                    let id = MechanismId(self.next_id);
                    self.next_id += 1;
                    fresh.push((id, mechanism));
                    self.running.push(Running { id, config, key, tasks: self.context.tasks.child() });
                }
                Err(error) => {
                    failed_count += 1;
                    tracing::error!(
                        pool = self.pool,
                        mechanism = config.name(),
                        error = error.to_string(),
                        "cannot create service discovery"
                    );
                }
            }
        }
        self.has_invalid = failed_count > 0;
        before.iter().for_each(|running| running.tasks.stop());
        self.context.metrics.failed_configs.get_or_create(&pool_labels(&self.pool)).set(failed_count);
        let ids: Vec<_> = self.running.iter().map(|running| running.id).collect();
        self.board.set_mechanisms(&ids);
        // Started last, because updates of unregistered mechanisms are dropped.
        for (id, mechanism) in fresh {
            let Some(running) = self.running.iter().find(|running| running.id == id) else { continue };
            let updates = Updates::new(self.board.clone(), id, self.context.metrics.received_updates.clone());
            running.tasks.spawn_until_stopped(running.config.name(), mechanism.run(updates));
        }
    }

    /// The key under which the polls of a mechanism are shared. It has no secrets, so mechanisms that differ only in these are counted.
    fn key_of(&self, config: &MechanismConfig, taken: &mut HashSet<u64>) -> u64 {
        let MechanismConfig::Provider(provider) = config else { return 0 };
        let mut key = xxh3_64(format!("{:?} {provider:?}", self.pool).as_bytes());
        while !taken.insert(key) {
            key = key.wrapping_add(1);
        }
        key
    }

    /// Stops all mechanisms and waits until they have ended.
    pub async fn stop(mut self) {
        self.stop_now();
        self.tasks.wait().await;
        for running in std::mem::take(&mut self.running) {
            running.tasks.wait().await;
        }
    }

    fn stop_now(&self) {
        self.tasks.stop();
        self.running.iter().for_each(|running| running.tasks.stop());
        self.context.metrics.discovered_targets.remove(&pool_labels(&self.pool));
        self.context.metrics.failed_configs.remove(&pool_labels(&self.pool));
    }
}

impl Drop for Discoverer {
    fn drop(&mut self) {
        self.stop_now();
    }
}

/// Publishes the target groups, at a limited rate.
struct Publisher {
    pool: String,
    board: Arc<Board>,
    clock: Clock,
    metrics: Metrics,
    sender: watch::Sender<Discovered>,
}

impl Publisher {
    async fn run(self) {
        loop {
            self.board.changed.notified().await;
            self.clock.sleep(SETTLE_TIME).await;
            let discovered = self.board.discovered();
            let target_count = discovered.groups.iter().map(|group| group.targets.len() as i64).sum();
            self.metrics.discovered_targets.get_or_create(&pool_labels(&self.pool)).set(target_count);
            // Changes that were reverted during the wait are not published.
            if discovered == *self.sender.borrow() {
                continue;
            }
            self.metrics.updates.inc();
            self.sender.send_replace(discovered);
            self.clock.sleep(MIN_INTERVAL - SETTLE_TIME).await;
        }
    }
}
