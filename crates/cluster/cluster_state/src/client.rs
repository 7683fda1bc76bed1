//! Follows the cluster's state and sends requests to the metadata group, for every role.

mod follow;
mod refusals;
mod relay;
mod shards;
mod status;
mod successor;

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use model::{NodeId, RingName, ShardId, Slot};
use parking_lot::RwLock;
use proto::meta::meta_client::MetaClient;
use proto::site::hints_client::HintsClient;
use proto::{meta, site};
use ring::{ShardCount, ShardMap};
use stdx::{Backoff, Clock, Instant, Rng, Tasks};
use tokio::sync::watch;
use tonic::{Response, Status};
use transport::{Client as Connection, ErrorKind, Nodes, RpcError, deadline};

use crate::lifecycle::LifecycleChange;
use crate::mend::CatalogMend;
use crate::outside::{GATEWAY, ThroughGateway};
use crate::runs::Replacement;
use crate::state::ClusterState;
use crate::upgrade::Outdated;
use crate::wire;

pub use refusals::Refused;
pub use relay::{Relay, Relayed};
pub use status::{KnownStatus, status_without_leader};

/// The timeout of one attempt of a call. [`Nodes::delay`] is added to this, and to the limits of all calls.
const TRY_LIMIT: Duration = Duration::from_secs(2);
/// How long a renewal of a lease may wait in the queue of an uplink, which other scrapers of the site fill too.
const QUEUED_LEASE_LIMIT: Duration = Duration::from_secs(8);
/// How often unused connections are looked for. They are closed after 30 to 40 seconds.
const UNUSED_INTERVAL: Duration = Duration::from_secs(10);
/// The largest message from meta.
const MESSAGE_BYTES: usize = 256 << 20;

/// The configuration of a client.
#[derive(Clone)]
pub struct ClientConfig {
    /// The first addresses to contact. Later the client uses the addresses in the shard map.
    pub seeds: Vec<String>,
    /// Whether to follow the catalog too.
    pub catalog: bool,
    /// The gateway, for a scraper in another network. Its address is the only seed.
    pub gateway: Option<ThroughGateway>,
    /// The connections of this process.
    pub nodes: Nodes,
    /// The clock.
    pub clock: Clock,
    /// The random number generator.
    pub rng: Rng,
}

/// Follows the state of the cluster, and sends requests to the leader of the metadata group. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    config: Arc<ClientConfig>,
    state: watch::Receiver<Arc<ClusterState>>,
    leaders: Arc<RwLock<BTreeMap<ShardId, NodeId>>>,
    /// The metadata node that failed to answer last. It is tried after the others.
    unresponsive: Arc<RwLock<Option<NodeId>>>,
    /// When the last message of a watch arrived whose state was current.
    received_at: Arc<RwLock<Option<Instant>>>,
    /// The version of the settings in that message.
    settings_version: Arc<RwLock<Option<u64>>>,
    /// `None` unless this process is a relay.
    relayed: Arc<RwLock<Option<Relayed>>>,
    accepts_last_known: Arc<AtomicBool>,
    /// What was logged since the last current state arrived.
    logged_causes: Arc<RwLock<Vec<stdx::ErrorClass>>>,
    follows_successor: Arc<AtomicBool>,
    former_cluster: Arc<RwLock<Option<u128>>>,
    refusals: Arc<RwLock<BTreeMap<Refused, String>>>,
    outdated: Arc<RwLock<Option<Outdated>>>,
}

/// A node that may lead meta. It gets a connection only when it is asked, since that would keep an unused one open.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Candidate<'a> {
    Node(NodeId),
    Seed(&'a str),
}

impl Client {
    /// Starts to follow the state.
    pub fn start(config: ClientConfig, tasks: &Tasks) -> Self {
        let (sender, state) = watch::channel(Arc::new(ClusterState::default()));
        let client = Self {
            config: Arc::new(config),
            state,
            leaders: Arc::default(),
            unresponsive: Arc::default(),
            received_at: Arc::default(),
            settings_version: Arc::default(),
            relayed: Arc::default(),
            accepts_last_known: Arc::default(),
            logged_causes: Arc::default(),
            follows_successor: Arc::default(),
            former_cluster: Arc::default(),
            refusals: Arc::default(),
            outdated: Arc::default(),
        };
        tasks.spawn_until_stopped("meta-client", client.clone().follow(sender));
        let ClientConfig { nodes, clock, .. } = ClientConfig::clone(&client.config);
        tasks.spawn_until_stopped("unused-connections", async move {
            loop {
                clock.sleep_about(UNUSED_INTERVAL).await;
                nodes.close_unused();
            }
        });
        client
    }

    /// Lets the state come from nodes without contact to a leader of meta, if no current one has arrived for some seconds.
    pub fn accept_last_known_state(&self) {
        self.accepts_last_known.store(true, Ordering::Relaxed);
    }

    /// The latest known state; version 0 until the first one is received.
    ///
    /// The state of an [outdated](Self::outdated) cluster is withheld. So every role waits for that cluster as it does for one that
    /// it can't reach, and no other code has to consider older feature levels.
    pub fn state(&self) -> Arc<ClusterState> {
        self.state.borrow().clone()
    }

    /// Why the state that has arrived is withheld, with the steps that end this.
    pub fn outdated(&self) -> Option<Outdated> {
        *self.outdated.read()
    }

    /// A number that changes with the settings in shared state; `None` without a current message that has it.
    pub fn settings_version(&self) -> Option<u64> {
        self.settings_version.read().filter(|_| self.is_current())
    }

    /// The clock of this process.
    pub fn clock(&self) -> &Clock {
        &self.config.clock
    }

    /// A watch on the state.
    pub fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.state.clone()
    }

    /// Waits until the state has at least this version.
    pub async fn reached(&self, version: u64) -> Arc<ClusterState> {
        let mut state = self.state.clone();
        let reached = state.wait_for(|state| state.version >= version).await.map(|state| state.clone());
        match reached {
            Ok(state) => state,
            // The follower has stopped because the process is stopping.
            Err(_) => std::future::pending().await,
        }
    }

    /// The last known leader of a shard.
    pub fn leader_hint(&self, shard: ShardId) -> Option<NodeId> {
        if self.config.gateway.is_some() {
            return Some(GATEWAY);
        }
        self.leaders.read().get(&shard).copied()
    }

    /// Sets the last known leader of a shard; `None` if it turned out to be wrong.
    pub fn set_leader_hint(&self, shard: ShardId, leader: Option<NodeId>) {
        let mut leaders = self.leaders.write();
        match leader {
            Some(leader) => leaders.insert(shard, leader),
            None => leaders.remove(&shard),
        };
    }

    /// Registers an ingester with its address.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] if its identity has ended or its binary is too old; other kinds when no leader answered within `limit`.
    pub async fn register(
        &self,
        request: meta::RegisterRequest,
        limit: Duration,
    ) -> Result<meta::RegisterReply, RpcError> {
        self.ask(limit, |mut client| {
            let request = request.clone();
            async move { client.register(request).await }
        })
        .await
    }

    /// Changes or reads the sites that a shard may hold.
    ///
    /// # Errors
    /// When no leader answered within `limit`.
    pub async fn register_sites(
        &self,
        request: site::RegisterRequest,
        limit: Duration,
    ) -> Result<site::RegisterReply, RpcError> {
        let request = &request;
        let register = |leader| async move {
            HintsClient::new(leader).max_decoding_message_size(MESSAGE_BYTES).register(request.clone()).await
        };
        self.ask_leader(limit, register).await
    }

    /// Takes a lease on the sites of all shards.
    ///
    /// # Errors
    /// When no leader answered within `limit`.
    pub async fn lease_sites(
        &self,
        request: site::LeaseRequest,
        limit: Duration,
    ) -> Result<site::LeaseReply, RpcError> {
        let lease = |leader| async move {
            HintsClient::new(leader).max_decoding_message_size(MESSAGE_BYTES).lease(request).await
        };
        self.ask_leader(limit, lease).await
    }

    /// Sends the heartbeat of an ingester.
    ///
    /// # Errors
    /// When no leader answered within `limit`.
    pub async fn heartbeat(
        &self,
        request: meta::HeartbeatRequest,
        limit: Duration,
    ) -> Result<meta::HeartbeatReply, RpcError> {
        self.ask(limit, |mut client| {
            let request = request.clone();
            async move { client.beat(request).await }
        })
        .await
    }

    /// Takes or renews a scraper's lease. Through a gateway, there is one attempt with a longer limit: renewals overlap there, so a
    /// repetition could arrive after a newer request.
    ///
    /// # Errors
    /// When no leader answered within `limit`.
    pub async fn lease(&self, request: meta::LeaseRequest, limit: Duration) -> Result<meta::LeaseReply, RpcError> {
        // A member without the state would own targets that it does not scrape.
        if self.config.clock.timeout(limit, self.reached(1)).await.is_none() {
            return Err(RpcError::new(ErrorKind::Unavailable, "the state of the cluster is not loaded yet"));
        }
        if self.config.gateway.is_some()
            && let Some(gateway) = self.candidates().pop().and_then(|gateway| self.connect(gateway))
        {
            if let Some(uplink) = self.config.nodes.net().uplink() {
                uplink.set_extension(Duration::from_millis(request.longest_extension_ms.into()));
            }
            let mut client = MetaClient::new(gateway).max_decoding_message_size(MESSAGE_BYTES);
            let limit = QUEUED_LEASE_LIMIT + self.config.nodes.delay();
            let reply = deadline(&self.config.clock, limit, client.lease(request)).await;
            match &reply {
                Ok(_) => {
                    self.note_accepted(Refused::Lease);
                    *self.received_at.write() = Some(self.config.clock.now());
                }
                Err(error) if error.kind == ErrorKind::Rejected => self.note_refusal(Refused::Lease, &error.message),
                Err(_) => {}
            }
            return reply;
        }
        self.ask(limit, |mut client| {
            let request = request.clone();
            async move { client.lease(request).await }
        })
        .await
    }

    /// Renews the leases of many scrapers, for a gateway.
    ///
    /// # Errors
    /// When no leader answered within `limit`.
    pub async fn renew_leases(
        &self,
        request: meta::RenewLeasesRequest,
        limit: Duration,
    ) -> Result<meta::RenewLeasesReply, RpcError> {
        self.ask(limit, |mut client| {
            let request = request.clone();
            async move { client.renew_leases(request).await }
        })
        .await
    }

    /// Releases a scraper's lease.
    ///
    /// # Errors
    /// When no leader answered within `limit`. The lease then expires.
    pub async fn leave(&self, request: meta::LeaveRequest, limit: Duration) -> Result<(), RpcError> {
        let left = self.ask(limit, |mut client| {
            let request = request.clone();
            async move { client.leave(request).await }
        });
        left.await.map(drop)
    }

    /// Adds the blocks of a cut to the catalog, and returns the version of the state that has them.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] if the cut is out of order; other kinds when no leader answered within `limit`.
    pub async fn add_blocks(&self, request: meta::AddBlocksRequest, limit: Duration) -> Result<u64, RpcError> {
        let added = self.ask(limit, |mut client| {
            let request = request.clone();
            async move { client.add_blocks(request).await }
        });
        Ok(added.await?.version)
    }

    /// Adds blocks to the catalog and removes others, and returns the version of the state with these changes.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] if a block is invalid; other kinds when no leader answered within `limit`.
    pub async fn mend_catalog(&self, mend: &CatalogMend, limit: Duration) -> Result<u64, RpcError> {
        let request = mend.to_proto();
        let repaired = self.ask(limit, |mut client| {
            let request = request.clone();
            async move { client.mend_catalog(request).await }
        });
        Ok(repaired.await?.version)
    }

    /// Replaces blocks and manifests, and returns the version of the state with these changes.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] if the catalog is not as expected, which an attempt whose answer was lost may have caused; other kinds
    /// when no leader answered within `limit`.
    pub fn replace<'a>(
        &'a self,
        replacement: &'a Replacement,
        limit: Duration,
    ) -> BoxFuture<'a, Result<u64, RpcError>> {
        Box::pin(async move {
            let request = wire::replacement_to_proto(replacement);
            let replaced = self.ask(limit, |mut client| {
                let request = request.clone();
                async move { client.replace(request).await }
            });
            Ok(replaced.await?.version)
        })
    }

    /// Changes a deletion or a policy, and returns [`Lifecycle::deletions_version`](crate::Lifecycle::deletions_version).
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] with the reason; other kinds when no leader answered within `limit`.
    pub fn change_lifecycle<'a>(
        &'a self,
        change: &'a LifecycleChange,
        limit: Duration,
    ) -> BoxFuture<'a, Result<u64, RpcError>> {
        Box::pin(async move {
            let request = wire::lifecycle_change_to_proto(change);
            let changed = self.ask(limit, |mut client| {
                let request = request.clone();
                async move { client.change_lifecycle(request).await }
            });
            Ok(changed.await?.deletions_version)
        })
    }

    /// The state with everything that was committed before this call.
    ///
    /// # Errors
    /// If no leader answers, or the state does not arrive, within `limit` each.
    pub fn newest_state(&self, limit: Duration) -> BoxFuture<'_, Result<Arc<ClusterState>, RpcError>> {
        Box::pin(async move {
            let version = self.status(limit).await?.version;
            let late = || format!("no ingester sent version {version} of the cluster's state within {limit:?}");
            let reached = self.config.clock.timeout(limit, self.reached(version)).await;
            reached.ok_or_else(|| RpcError::new(ErrorKind::Unavailable, late()))
        })
    }

    /// The current shard map of the leader, which may be newer than that in [`Self::state`].
    ///
    /// # Errors
    /// When no leader answered within `limit`, or the cluster is not formed yet.
    pub async fn newest_shard_map(&self, limit: Duration) -> Result<ShardMap, RpcError> {
        let not_formed = || RpcError::new(ErrorKind::Unavailable, "the cluster is not formed yet");
        let map = self.status(limit).await?.shard_map.ok_or_else(not_formed)?;
        wire::shard_map_from_proto(&map).map_err(|error| RpcError::new(ErrorKind::Bug, error.to_string()))
    }

    /// Drains a node, or with `cancel` stops draining it. The state shows the progress.
    ///
    /// # Errors
    /// If the request is rejected, or has no answer within `limit`.
    pub async fn drain(&self, node: NodeId, cancel: bool, limit: Duration) -> Result<(), RpcError> {
        let request = meta::DrainRequest { node_id: node.0, cancel };
        self.ask(limit, |mut client| async move { client.drain(request).await }).await.map(drop)
    }

    /// Removes a node for good and ends its identity. Without `force` it must have no replicas.
    ///
    /// # Errors
    /// If the request is rejected, or has no answer within `limit`.
    pub async fn remove(&self, node: NodeId, force: bool, limit: Duration) -> Result<(), RpcError> {
        let request = meta::RemoveRequest { node_id: node.0, force };
        self.ask(limit, |mut client| async move { client.remove(request).await }).await.map(drop)
    }

    /// Orders that a replica is moved or rebuilt, or leadership transferred; returns the version of the state that has the
    /// order. The state shows the progress.
    ///
    /// # Errors
    /// If the request is rejected, or has no answer within `limit`.
    pub async fn place(
        &self,
        shard: ShardId,
        order: meta::place_request::Order,
        limit: Duration,
    ) -> Result<u64, RpcError> {
        let request = meta::PlaceRequest { shard: shard.0, order: Some(order) };
        let placed = self.ask(limit, |mut client| async move { client.place(request).await });
        Ok(placed.await?.version)
    }

    /// Orders that a slot is moved to another shard; returns the version of the state that has the order. The shard map shows
    /// when the move is done.
    ///
    /// # Errors
    /// If the request is rejected, or has no answer within `limit`.
    pub async fn move_slot(&self, slot: Slot, to: ShardId, limit: Duration) -> Result<u64, RpcError> {
        let request = meta::MoveSlotRequest { slot: u32::from(slot.0), to: to.0 };
        let ordered = self.ask(limit, |mut client| async move { client.move_slot(request).await });
        Ok(ordered.await?.version)
    }

    /// Sets the wanted number of shards, and returns the version of the state that has it.
    ///
    /// # Errors
    /// If the request is rejected, or has no answer within `limit`.
    pub async fn set_shard_count(&self, count: ShardCount, limit: Duration) -> Result<u64, RpcError> {
        let request = wire::shard_count_to_proto(count);
        Ok(self.ask(limit, |mut client| async move { client.set_shard_count(request).await }).await?.version)
    }

    /// Raises the feature level at once, and returns the cluster's level.
    ///
    /// # Errors
    /// If the request is rejected because a process does not support the next level, or has no answer within `limit`.
    pub async fn finalize(&self, limit: Duration) -> Result<u32, RpcError> {
        let raised = self.ask(limit, |mut client| async move { client.finalize(meta::FinalizeRequest {}).await });
        Ok(raised.await?.feature_level)
    }

    /// Removes a ring without scrapers.
    ///
    /// # Errors
    /// If the request is rejected, or has no answer within `limit`.
    pub async fn remove_ring(&self, ring: &RingName, limit: Duration) -> Result<(), RpcError> {
        let request = meta::RemoveRingRequest { ring: ring.as_str().to_owned() };
        let removed = self.ask(limit, |mut client| {
            let request = request.clone();
            async move { client.remove_ring(request).await }
        });
        removed.await.map(drop)
    }

    /// The status for operators.
    ///
    /// # Errors
    /// When no leader answered within `limit`.
    pub fn status(&self, limit: Duration) -> BoxFuture<'_, Result<meta::StatusReply, RpcError>> {
        Box::pin(async move {
            self.ask(limit, |mut client| async move { client.status(meta::StatusRequest::default()).await }).await
        })
    }

    async fn ask<T, F>(&self, limit: Duration, call: impl Fn(MetaClient<Connection>) -> F) -> Result<T, RpcError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask_leader(limit, |leader| call(MetaClient::new(leader).max_decoding_message_size(MESSAGE_BYTES))).await
    }

    /// Sends a request to the leader of the metadata group. It must be idempotent: it is retried if its outcome is unknown.
    ///
    /// # Errors
    /// If the request is rejected, or has no answer within `limit`.
    pub async fn ask_leader<T, F>(&self, limit: Duration, call: impl Fn(Connection) -> F) -> Result<T, RpcError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let clock = &self.config.clock;
        let delay = self.config.nodes.delay();
        let until = clock.now() + limit + delay;
        let mut backoff = self.backoff();
        let mut failed = RpcError::new(ErrorKind::Unavailable, "no meta node is known");
        loop {
            let mut candidates = self.candidates();
            while let Some(candidate) = candidates.pop() {
                let Some(connection) = self.connect(candidate) else { continue };
                let left = until.saturating_duration_since(clock.now());
                if left.is_zero() {
                    return Err(failed);
                }
                match deadline(clock, (TRY_LIMIT + delay).min(left), call(connection)).await {
                    Ok(reply) => return Ok(reply),
                    Err(error @ RpcError { kind: ErrorKind::Rejected | ErrorKind::Bug, .. }) => return Err(error),
                    Err(error) => {
                        if let ErrorKind::NotLeader(leader) = error.kind {
                            self.set_leader_hint(ShardId::META, leader);
                            // A node that names itself is asked again after the pause. A call of this process would not yield.
                            candidates.extend(leader.map(Candidate::Node).filter(|next| *next != candidate));
                        } else {
                            self.deprioritize(candidate);
                        }
                        // A timeout or a closed connection would hide the cause.
                        if !failed.is_mismatch() || error.kind != ErrorKind::Unknown {
                            failed = error;
                        }
                    }
                }
            }
            self.set_leader_hint(ShardId::META, None);
            clock.sleep(backoff.next_pause()).await;
        }
    }

    /// Moves a node to the end of the order. An isolated leader uses up the whole time limit, so it must not be the first one
    /// to be tried next time.
    fn deprioritize(&self, candidate: Candidate<'_>) {
        let node = if let Candidate::Node(node) = candidate { Some(node) } else { None };
        *self.unresponsive.write() = node;
        if node.is_some() && self.leader_hint(ShardId::META) == node {
            self.set_leader_hint(ShardId::META, None);
        }
    }

    fn connect(&self, candidate: Candidate<'_>) -> Option<Connection> {
        match candidate {
            Candidate::Node(node) => self.config.nodes.short_client(node),
            Candidate::Seed(address) => Some(self.config.nodes.client_at(address)),
        }
    }

    /// The nodes that may be the leader, the most likely one last.
    fn candidates(&self) -> Vec<Candidate<'_>> {
        let state = self.state();
        let Some(map) = &state.shard_map else {
            return self.config.seeds.iter().map(|seed| Candidate::Seed(seed)).collect();
        };
        let unresponsive = *self.unresponsive.read();
        let mut nodes = map.replicas(ShardId::META).to_vec();
        nodes.sort_by_key(|node| Some(*node) != unresponsive);
        nodes.extend(self.leader_hint(ShardId::META));
        nodes.into_iter().map(Candidate::Node).collect()
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(Duration::from_millis(20), Duration::from_secs(1), self.config.rng.fork())
    }
}
