//! The connection to the cluster that a command manages.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use bucket::Bucket;
use cluster_state::{Client, ClientConfig, ClusterState, LifecycleChange, Outdated};
use cluster_status::{ClusterStatus, NodeState};
use http_client::HttpError;
use model::TenantId;
use ownership::Guard;
use peers::{ApiClient, PeerError};
use proto::meta::ReplicaStatus;
use querier::{CacheLimits, Querier, QuerierEnv};
use shared_state::SharedState;
use stdx::CpuPool;
use stdx::{Classified, Clock, ErrorClass, Rng, Tasks};
use telemetry::Registry;
use transport::{Net, Nodes, RequestIdentity, RpcError, Socket, TcpNet};

use crate::flags::{BucketChoice, Place};
use crate::open_bucket::open_at;
use crate::output::with_advice;

/// The timeout of a request to meta.
pub(crate) const ORDER_LIMIT: Duration = Duration::from_secs(10);
/// The default of `--url`.
const DEFAULT_URL: &str = "http://localhost:9090";
/// How long to wait until every shard has a leader.
const LEADERS_LIMIT: Duration = Duration::from_secs(60);
/// The pause between two checks for leaders.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The ingester address of a cluster that is one process. Other processes reach it through its [`Socket`].
const IN_MEMORY_ADDRESS: &str = "self";

/// A connection to a cluster.
pub struct Cluster {
    pub(crate) client: Client,
    /// The connections to the nodes that the client has learned of.
    pub(crate) nodes: Nodes,
    pub(crate) clock: Clock,
    /// Stops the client when dropped.
    _tasks: Tasks,
}

impl Cluster {
    /// # Errors
    /// If no address of an ingester can be found.
    pub(crate) async fn connect(place: &Place) -> Result<Self> {
        Self::follow(place, false).await
    }

    /// Connects, and reads the state with its catalog.
    pub async fn with_catalog(place: &Place) -> Result<Self> {
        Self::follow(place, true).await
    }

    async fn follow(place: &Place, catalog: bool) -> Result<Self> {
        let at_url = if place.peers.is_empty() { Some(status_at_url(place).await?) } else { None };
        let seeds = at_url.as_ref().map_or_else(|| place.peers.clone(), addresses);
        let is_single_process = seeds.iter().all(|address| address == IN_MEMORY_ADDRESS);
        let clock = Clock::system();
        let tasks = Tasks::new();
        let net = match is_single_process {
            false => place.tls.net(Arc::new(TcpNet), &clock)?,
            true if catalog => Arc::new(socket_of(place).await?),
            // The other commands move data between nodes.
            true => {
                bail!("the cluster at {} is a single process, which does not support this command", url_of(place));
            }
        };
        let nodes = Nodes::new(net, RequestIdentity::new());
        let config = ClientConfig {
            seeds,
            catalog,
            gateway: None,
            nodes: nodes.clone(),
            clock: clock.clone(),
            rng: Rng::from_entropy(),
        };
        let cluster = Self { client: Client::start(config, &tasks), nodes, clock, _tasks: tasks };
        // The process at the URL may run on another machine, while a process of this machine has the same `--storage.path`.
        if is_single_process
            && let Some(at_url) = at_url.filter(|status| !status.cluster_id.is_empty())
            && cluster.status().await?.cluster_id != at_url.cluster_id
        {
            bail!("{} (here, its data directory belongs to another process)", run_there(url_of(place)));
        }
        Ok(cluster)
    }

    /// The current state of the cluster; with the catalog, if [`Self::with_catalog`] made the connection.
    ///
    /// # Errors
    /// If no ingester sends it in time.
    pub async fn state(&self) -> Result<Arc<ClusterState>> {
        // The client's state may be stale, so wait for the current version of meta.
        let status = self.client.status(ORDER_LIMIT).await;
        let status = status.map_err(|error| failed("load the catalog from meta", &error))?;
        if status.cluster.is_some() {
            Outdated::check(status.feature_level)?;
        }
        let version = status.version;
        let reached = self.clock.timeout(ORDER_LIMIT, self.client.reached(version)).await;
        reached.with_context(|| {
            format!("no ingester sent version {version} of the cluster's state within {ORDER_LIMIT:?}")
        })
    }

    /// The client that follows the cluster.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Opens the bucket of the cluster, [guarded](Self::guarded).
    ///
    /// # Errors
    /// If meta does not tell its URL, or it can't be opened.
    pub async fn bucket(&self, choice: &BucketChoice) -> Result<Bucket> {
        Ok(self.guarded(&self.unguarded_bucket(choice).await?))
    }

    pub(crate) async fn unguarded_bucket(&self, choice: &BucketChoice) -> Result<Bucket> {
        let storage = compactor::storage(&self.client, "");
        if let Some(url) = &choice.url {
            // A given URL also works with a cluster that does not tell its bucket.
            let known = if url.starts_with("s3://") { storage.await.ok() } else { None };
            let same = known.filter(|it| it.bucket_url.trim_end_matches('/') == url.trim_end_matches('/'));
            return open_at(url, &choice.settings, same.map(|it| it.bucket_location).unwrap_or_default());
        }
        let storage = storage.await.map_err(|error| failed("ask for the bucket", &error))?;
        open_at(&storage.bucket_url, &choice.settings, storage.bucket_location).map_err(|error| {
            with_advice(error, "This is the bucket of the ingesters: set --bucket.url if it has another URL here")
        })
    }

    /// The same bucket, in which nothing is written or deleted unless the cluster owns its data there.
    pub fn guarded(&self, bucket: &Bucket) -> Bucket {
        self.guard(bucket).into_bucket()
    }

    pub(crate) fn shared_state(&self) -> SharedState {
        SharedState::new(Arc::new(self.client.clone()), CpuPool::inline(), self.clock.clone()).with_limit(ORDER_LIMIT)
    }

    pub(crate) fn guard(&self, bucket: &Bucket) -> Guard {
        Guard::new(&self.client, bucket, &self.clock)
    }

    /// A querier in this process. [`Self::with_catalog`] must have made the connection.
    ///
    /// # Errors
    /// As [`Self::state`].
    pub async fn querier(&self, bucket: Bucket) -> Result<Querier> {
        self.state().await?;
        Ok(Querier::new(QuerierEnv {
            client: self.client.clone(),
            nodes: self.nodes.clone(),
            local: None,
            bucket,
            cache: CacheLimits::default(),
            clock: self.clock.clone(),
            rng: Rng::from_entropy(),
            registry: Registry::new(),
        }))
    }

    /// Points out a tenant without samples, whose name may be mistyped. [`Self::state`] must have loaded the catalog.
    pub(crate) async fn note_if_empty(&self, tenant: &TenantId) {
        if self.client.state().bytes_by_tenant().get(tenant).is_some_and(|bytes| *bytes > 0) {
            return;
        }
        // The note is optional, so a failure of its request is no failure of the command.
        let Ok(status) = self.client.status(ORDER_LIMIT).await else { return };
        let has_series = |replica: &ReplicaStatus| match tenant.as_str() {
            TenantId::DEFAULT => replica.series_count > replica.tenants.iter().map(|it| it.series_count).sum(),
            name => replica.tenants.iter().any(|it| it.tenant == name && it.series_count > 0),
        };
        if !status.nodes.iter().flat_map(|node| &node.replicas).any(has_series) {
            eprintln!("note: tenant {tenant} has no series at all");
        }
    }

    /// Changes a deletion or a policy. `what` names the change in an error.
    pub(crate) async fn change_lifecycle(&self, what: &str, change: LifecycleChange) -> Result<()> {
        self.client.change_lifecycle(&change, ORDER_LIMIT).await.map(drop).map_err(|error| failed(what, &error))
    }

    /// The state of the cluster, as reported by the leader of meta.
    ///
    /// # Errors
    /// If meta does not answer.
    pub(crate) async fn status(&self) -> Result<ClusterStatus> {
        let status = self.client.status(ORDER_LIMIT).await;
        status
            .map(|status| ClusterStatus::from(&status))
            .map_err(|error| failed("load the cluster status from meta", &error))
    }
}

/// The state of a cluster, from the ingesters of `--cluster.peers` or else over HTTP. It may be stale.
///
/// # Errors
/// If no process answers.
pub(crate) async fn status(place: &Place) -> Result<ClusterStatus> {
    if !place.peers.is_empty() {
        let cluster = Cluster::connect(place).await?;
        let status = ClusterStatus::load(&cluster.client, ORDER_LIMIT).await;
        return status.map_err(|error| failed("load the cluster status from meta", &error));
    }
    status_at_url(place).await
}

/// The state of a cluster once every shard has a leader, or after a timeout.
///
/// # Errors
/// If no process answers within the timeout.
pub(crate) async fn status_with_leaders(place: &Place) -> Result<ClusterStatus> {
    let clock = Clock::system();
    let end = clock.now() + LEADERS_LIMIT;
    // The processes of a cluster that starts do not answer at once.
    let mut report_at = Some(clock.now() + ORDER_LIMIT);
    loop {
        let status = status(place).await;
        let has_leaders = status.as_ref().is_ok_and(|status| status.leaderless().is_empty());
        if has_leaders || clock.now() >= end {
            return status;
        }
        if let Err(error) = status
            && report_at.take_if(|at| clock.now() >= *at).is_some()
        {
            eprintln!("still waiting: {}", stdx::error_chain(error.as_ref()));
        }
        clock.sleep(POLL_INTERVAL).await;
    }
}

async fn status_at_url(place: &Place) -> Result<ClusterStatus> {
    let url = url_of(place).trim_end_matches('/');
    let api = ApiClient::new(place.http_config.as_deref(), Clock::system())?;
    api.cluster_status(url).await.map_err(|error| match error {
        PeerError::Status(..) => anyhow!("{url}: {error}"),
        PeerError::Http(_) if error.class() == ErrorClass::Setup => {
            anyhow!("{url}: {error}. Check the scheme of --url, and set tls_config in --http.config.file")
        }
        PeerError::Http(HttpError::Exchange { .. }) if !url.starts_with("https://") => {
            anyhow!("{url}: {error}. Is that an HTTP port? If it has TLS, begin --url with https://")
        }
        _ => anyhow!("{url}: {error}. Is a process of the cluster running there? Set --url or --cluster.peers"),
    })
}

pub(crate) fn url_of(place: &Place) -> &str {
    place.url.as_deref().unwrap_or(DEFAULT_URL)
}

/// The addresses of the ingesters.
fn addresses(status: &ClusterStatus) -> Vec<String> {
    let nodes = status.nodes.iter().filter(|node| node.state != NodeState::Gone);
    nodes.map(|node| node.address.clone()).collect()
}

/// The socket in the data directory of a cluster that is one process.
async fn socket_of(place: &Place) -> Result<Socket> {
    let url = url_of(place).trim_end_matches('/');
    let api = ApiClient::new(place.http_config.as_deref(), Clock::system())?;
    let socket = Socket(api.data_directory(url).await.with_context(|| url.to_owned())?);
    let connected = socket.connect(IN_MEMORY_ADDRESS).await;
    connected
        .map_err(|error| anyhow!("{} (connect to the socket in {}: {error})", run_there(url), socket.0.display()))?;
    Ok(socket)
}

fn run_there(url: &str) -> String {
    format!(
        "the cluster at {url} is a single process: run this command on its machine or in its container, as its user"
    )
}

/// The error of a failed request to meta, with what to do about it.
pub(crate) fn failed(what: &str, error: &RpcError) -> anyhow::Error {
    match error.kind {
        transport::ErrorKind::Rejected => anyhow!("{what}: {error}"),
        _ if error.class() == ErrorClass::Setup => anyhow!(
            "{what}: {error}. Set --cluster.tls-cert and --cluster.tls-key to a valid certificate for an operator, and \
             --cluster.tls-ca to the authority of the cluster. If they are right, renew the certificate of the ingester"
        ),
        _ => anyhow!(
            "{what}: {error}. Meta answers as long as most of its nodes run and reach each other: see shard 0 in \
             docs/runbooks/RingwoodShardWithoutLeader.md; --cluster.peers sets the ingesters to connect to"
        ),
    }
}
