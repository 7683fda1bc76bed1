//! The shared connections and watches of a process.

use std::any::TypeId;
use std::collections::HashMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use http_client::HttpClientConfig;
use parking_lot::Mutex;
use stdx::{Clock, Rng, Tasks};
use telemetry::{Counter, Registry};

use crate::address::{ApiServer, ServiceAccount};
use crate::connection::{ConnectError, Connection};
use crate::kind::Kind;
use crate::kubeconfig::Kubeconfig;
use crate::object::AnyKind;
use crate::reflector::Reflector;
use crate::requests::Requests;
use crate::store::Store;
use crate::watch::{Running, Selectors, Watch, path};

/// How many watches share a connection. API servers limit the requests at the same time on an HTTP/2 connection, usually to 100 or
/// 250, and a watch is a request that takes minutes. Further requests would wait for it.
const WATCHES_PER_CONNECTION: usize = 50;

/// Watches objects of API servers. A process has one handle, whose clones share watches and connections.
#[derive(Clone)]
pub struct Kubernetes(Arc<Inner>);

/// The services of the process that watches use.
#[derive(Clone, Debug)]
pub struct Environment {
    /// The clock.
    pub clock: Clock,
    /// The random number generator.
    pub rng: Rng,
    /// The task group in which watches run.
    pub tasks: Tasks,
    /// The service account for [`ApiServer::InCluster`].
    pub service_account: Option<ServiceAccount>,
}

struct Inner {
    environment: Environment,
    /// The file that stands in for the service account outside a cluster.
    kubeconfig: Option<PathBuf>,
    failures: Counter,
    servers: Mutex<Vec<Server>>,
}

/// What is in use for one API server.
struct Server {
    address: ApiServer,
    connections: Vec<Weak<Connection>>,
    watches: HashMap<WatchKey, Weak<Running>>,
}

#[derive(PartialEq, Eq, Hash)]
struct WatchKey {
    kind: TypeId,
    namespace: Option<String>,
    selectors: Selectors,
}

impl Kubernetes {
    /// A handle. Nothing is requested before the first watch.
    pub fn new(environment: Environment, registry: &Registry) -> Self {
        Self::with_kubeconfig(environment, None, registry)
    }

    /// A handle for a process outside a cluster: [`ApiServer::InCluster`] is the server of this kubeconfig file, if there is one.
    pub fn with_kubeconfig(environment: Environment, kubeconfig: Option<PathBuf>, registry: &Registry) -> Self {
        let failures = registry.register(
            "sd_kubernetes_failures",
            "The number of failed WATCH/LIST requests.",
            Counter::default(),
        );
        Self(Arc::new(Inner { environment, kubeconfig, failures, servers: Mutex::default() }))
    }

    /// The service account for [`ApiServer::InCluster`].
    pub fn service_account(&self) -> Option<&ServiceAccount> {
        self.0.environment.service_account.as_ref()
    }

    /// Watches the objects of a kind, in one namespace or in all. Users of the same objects share one watch, which ends when the last
    /// of them has dropped it.
    ///
    /// An unreachable server, an unknown kind or missing permissions are no errors: [`Watch::status`] reports them, and the watch tries
    /// again.
    ///
    /// # Errors
    /// If the settings can never work.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub fn watch<T: Kind>(
        &self,
        server: &ApiServer,
        namespace: Option<&str>,
        selectors: &Selectors,
    ) -> Result<Watch<T>, ConnectError> {
        let namespace = namespace.filter(|_| T::IS_NAMESPACED);
        let key =
            WatchKey { kind: TypeId::of::<T>(), namespace: namespace.map(str::to_owned), selectors: selectors.clone() };
        self.running(&self.resolve(server), key, AnyKind::of::<T>(), path::<T>(namespace, selectors)).map(Watch::new)
    }

    /// The watch with this key, which is started if nobody uses it yet.
    fn running(
        &self,
        server: &ApiServer,
        key: WatchKey,
        kind: AnyKind,
        path: String,
    ) -> Result<Arc<Running>, ConnectError> {
        let mut servers = self.0.servers.lock();
        for known in &mut *servers {
            known.connections.retain(|connection| connection.strong_count() > 0);
            known.watches.retain(|_, watch| watch.strong_count() > 0);
        }
        servers.retain(|known| known.address == *server || !known.watches.is_empty());
        let at = servers.iter().position(|known| known.address == *server).unwrap_or_else(|| {
            servers.push(Server { address: server.clone(), connections: Vec::new(), watches: HashMap::new() });
            servers.len() - 1
        });
        let known = &mut servers[at];
        if let Some(running) = known.watches.get(&key).and_then(Weak::upgrade) {
            return Ok(running);
        }
        let connection = self.connection(known)?;
        let running = Arc::new(self.start(kind, connection, path));
        known.watches.insert(key, Arc::downgrade(&running));
        Ok(running)
    }

    /// A connection for single requests.
    ///
    /// # Errors
    /// If the settings can never work.
    pub fn requests(&self, server: &ApiServer) -> Result<Requests, ConnectError> {
        Ok(Requests { connection: self.connect(&self.resolve(server))?, clock: self.0.environment.clock.clone() })
    }

    fn resolve(&self, server: &ApiServer) -> ApiServer {
        match (server, &self.0.kubeconfig) {
            (ApiServer::InCluster, Some(path)) => ApiServer::Kubeconfig(path.clone()),
            _ => server.clone(),
        }
    }

    /// A connection that has room for one more watch.
    fn connection(&self, server: &mut Server) -> Result<Arc<Connection>, ConnectError> {
        let usable = server.connections.iter().filter(|connection| connection.strong_count() < WATCHES_PER_CONNECTION);
        if let Some(connection) = usable.filter_map(Weak::upgrade).next() {
            return Ok(connection);
        }
        let connection = self.connect(&server.address)?;
        server.connections.push(Arc::downgrade(&connection));
        Ok(connection)
    }

    fn connect(&self, server: &ApiServer) -> Result<Arc<Connection>, ConnectError> {
        let clock = self.0.environment.clock.clone();
        Ok(Arc::new(match server {
            ApiServer::InCluster => {
                let account = self.service_account().ok_or(ConnectError::NotInCluster)?;
                Connection::http(&account.url(), account.client(), clock)?
            }
            ApiServer::Kubeconfig(path) => Connection::Kubeconfig(Kubeconfig::new(path.clone())),
            ApiServer::Url { url, client } => Connection::http(url, HttpClientConfig::clone(client), clock)?,
        }))
    }

    fn start(&self, kind: AnyKind, connection: Arc<Connection>, path: String) -> Running {
        let Environment { clock, rng, tasks, .. } = &self.0.environment;
        let store = Arc::new(Store::new());
        let tasks = tasks.child();
        let reflector =
            Reflector::new(kind, connection, path, store.clone(), clock.clone(), rng.fork(), self.0.failures.clone());
        tasks.spawn_until_stopped("kubernetes watch", reflector.run());
        Running { store, tasks }
    }
}

impl fmt::Debug for Kubernetes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Kubernetes").finish_non_exhaustive()
    }
}
