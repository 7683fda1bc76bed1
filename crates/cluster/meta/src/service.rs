//! The gRPC service of the metadata group.

mod audit;
mod contact;
mod events;
mod filters;
mod joining;
mod leases;
mod relays;
pub(crate) mod shared_state;
mod site_hints;
mod source;
mod watch;
mod watchers;

use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cluster_state::{Client, ClusterState, OLDEST_LIVE_LEVEL, Relay, check_level, level_of, wire};
use consensus::{Group, RaftRole};
use futures::Stream;
use futures::future::BoxFuture;
use join::Authority;
use model::NodeId;
use parking_lot::Mutex;
use proto::meta::command::Command;
use proto::meta::meta_server::{Meta, MetaServer};
use proto::{lifecycle, meta};
use stdx::{Clock, Tasks};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::Routes;
use tonic::{Request, Response, Status};
use transport::{ErrorKind, RpcError, check_writer, is_operator, writable_tenants};

use self::audit::{audit, lifecycle_text, placement_text};
use self::filters::{FilterCache, ReduceForScraper};
use self::shared_state::SettingsFilter;
use crate::bootstrap::{Belonging, Bootstrap, BootstrapError, Formation, identity_to_proto};
use crate::identity::{Founding, Identity};
use crate::leader::{Leader, Lease};
use crate::machine::{MetaMachine, founders_of};
use contact::LastContact;
use source::Source;
use watchers::Watchers;

/// The Meta service of a node.
///
/// It answers from the start of the process: discovery requests before the node belongs to a cluster, and all requests for the
/// node's metadata replica afterwards, if it has one.
#[derive(Clone)]
pub struct MetaService(Arc<Inner>);

struct Inner {
    address: String,
    zone: String,
    bootstrap_expect: u32,
    feature_level: u32,
    incarnation: u64,
    /// Held during a change of the registry of edge clusters, so that rings that join at the same time do not conflict.
    changing_registry: tokio::sync::Mutex<()>,
    identity: OnceLock<Identity>,
    formations: mpsc::Sender<Formation>,
    waiting: Mutex<Option<mpsc::Receiver<Formation>>>,
    replica: OnceLock<Replica>,
    relay: OnceLock<Relay>,
    /// How many watchers that are no ingesters were sent to relays.
    relay_turns: AtomicUsize,
    watchers: Watchers,
    map_changes: watch::MapChanges,
    filters: FilterCache,
    clock: Clock,
    tasks: Tasks,
}

/// The metadata replica of this node.
#[derive(Clone)]
struct Replica {
    group: Group<MetaMachine>,
    leader: Arc<Leader>,
    contact: LastContact,
}

impl MetaService {
    /// The service of a node that will run `bootstrap`.
    pub fn new(bootstrap: &Bootstrap, tasks: Tasks) -> Self {
        let (formations, waiting) = mpsc::channel(8);
        Self(Arc::new(Inner {
            address: bootstrap.address.clone(),
            zone: bootstrap.zone.clone(),
            bootstrap_expect: bootstrap.expect,
            feature_level: bootstrap.feature_level,
            incarnation: bootstrap.incarnation,
            changing_registry: tokio::sync::Mutex::default(),
            identity: OnceLock::new(),
            formations,
            waiting: Mutex::new(Some(waiting)),
            replica: OnceLock::new(),
            relay: OnceLock::new(),
            relay_turns: AtomicUsize::new(0),
            watchers: Watchers::default(),
            map_changes: watch::MapChanges::default(),
            filters: FilterCache::default(),
            clock: bootstrap.clock.clone(),
            tasks,
        }))
    }

    /// The service, to be added to a server.
    pub fn into_server(self) -> MetaServer<Self> {
        MetaServer::new(self)
    }

    /// Adds all services of the metadata group to the routes of a server. Meta does not know the format of the settings of
    /// tenants, so two functions reduce these settings for receivers and for scrapers.
    pub fn add_to(
        &self,
        routes: Routes,
        for_receiver: SettingsFilter,
        for_scraper: ReduceForScraper,
        authority: Option<Authority>,
    ) -> Routes {
        self.0.filters.reduce.get_or_init(|| for_scraper);
        routes
            .add_service(self.clone().into_server())
            .add_service(self.event_server())
            .add_service(self.site_hints_server())
            .add_service(self.shared_state_server(for_receiver))
            .add_service(self.join_server(authority))
    }

    /// Waits until this node belongs to a cluster. Returns its identity and, if it is a founder, the first members of the
    /// metadata group.
    ///
    /// # Errors
    /// See [`BootstrapError`].
    ///
    /// # Panics
    /// If it is called twice.
    pub fn belong<'a>(
        &'a self,
        bootstrap: &'a Bootstrap,
    ) -> BoxFuture<'a, Result<(Identity, Option<FirstMembers>), BootstrapError>> {
        Box::pin(async move {
            let mut waiting = self.0.waiting.lock().take().expect("a node belongs to a cluster once");
            let Belonging { identity, founding } = bootstrap.run(&mut waiting).await?;
            let set = self.0.identity.set(identity);
            debug_assert!(set.is_ok(), "the identity is set only here");
            Ok((identity, founding.map(FirstMembers)))
        })
    }

    /// Sets the metadata replica of this node.
    ///
    /// # Panics
    /// If it is called twice.
    pub fn serve(&self, group: Group<MetaMachine>, leader: Arc<Leader>) {
        let contact = LastContact::follow(group.clone(), &self.0.clock, &self.0.tasks);
        let set = self.0.replica.set(Replica { group, leader, contact });
        assert!(set.is_ok(), "a node has one meta replica");
    }

    /// Lets other processes watch the state that this node's own client receives.
    pub fn relay(&self, client: &Client) {
        self.0.relay.get_or_init(|| Relay::new(client));
    }

    /// The lowest feature level of the processes that watch the state through this node; `None` if there are none.
    pub fn watchers_level(&self) -> Option<u32> {
        self.0.watchers.lowest()
    }

    fn replica(&self) -> Result<&Replica, RpcError> {
        self.0
            .replica
            .get()
            .ok_or_else(|| RpcError::new(ErrorKind::NotLeader(None), "this node has no metadata replica"))
    }

    /// The state with everything that was committed, if this node is the leader of meta.
    ///
    /// # Errors
    /// [`ErrorKind::NotLeader`] with the leader, if it is known.
    pub async fn leader_state(&self) -> Result<ClusterState, RpcError> {
        Ok(self.leading().await?.group.view().await.1.into_state())
    }

    /// The replica, if it is the leader, once it has applied everything that was committed.
    async fn leading(&self) -> Result<&Replica, RpcError> {
        let replica = self.replica()?;
        let count = replica.group.read_index().await?;
        replica.group.applied(count).await;
        Ok(replica)
    }

    /// The leader's replica for an operator's order. An outdated cluster refuses the order for good, so that the command ends at once.
    async fn leading_for_order(&self) -> Result<&Replica, RpcError> {
        let replica = self.leading().await?;
        let is_live = replica.group.view().await.1.state().check_live();
        is_live.map_err(|outdated| RpcError::new(ErrorKind::Rejected, outdated.to_string()))?;
        Ok(replica)
    }
}

/// The founders of a cluster, who initialize the metadata group.
#[derive(Clone, Debug)]
pub struct FirstMembers(Founding);

impl FirstMembers {
    /// The first voters of the metadata group.
    pub fn meta_nodes(&self) -> Vec<NodeId> {
        let host = |member: meta::Member| ring::Host { node: NodeId(member.node_id), zone: member.zone };
        founders_of(&self.0.members().into_iter().map(host).collect::<Vec<_>>())
    }

    /// Every founder with its address.
    pub fn addresses(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.0.members.iter().map(|member| (NodeId(member.node_id), member.address.as_str()))
    }

    /// Initializes the group and proposes its bootstrap command until that is applied.
    ///
    /// # Errors
    /// If the group has stopped.
    pub async fn bootstrap_meta(
        &self,
        identity: Identity,
        group: &Group<MetaMachine>,
        leader: &Leader,
        clock: &Clock,
    ) -> Result<(), consensus::GroupError> {
        group.initialize(self.meta_nodes()).await?;
        let bootstrap = meta::ClusterBootstrap {
            cluster: Some(meta::Cluster {
                cluster_id: wire::id_to_proto(identity.cluster_id),
                params: Some(self.0.params()),
                founders: Vec::new(),
            }),
            members: self.0.members(),
            site_label: self.0.site_label.clone(),
            feature_level: self.0.feature_level,
        };
        while group.view().await.1.state().params.is_none() {
            if group.status().role == RaftRole::Leader
                && let Err(error) = leader.propose(Command::Bootstrap(bootstrap.clone())).await
            {
                tracing::debug!(%error, "the bootstrap command is not committed yet");
            }
            clock.sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }
}

type Stream_<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Meta for MetaService {
    type WatchStream = Stream_<meta::WatchReply>;

    async fn discover(&self, _: Request<meta::DiscoverRequest>) -> Result<Response<meta::DiscoverReply>, Status> {
        Ok(Response::new(meta::DiscoverReply {
            identity: self.0.identity.get().copied().map(identity_to_proto),
            address: self.0.address.clone(),
            zone: self.0.zone.clone(),
            bootstrap_expect: self.0.bootstrap_expect,
            feature_level: self.0.feature_level,
        }))
    }

    async fn form(&self, request: Request<meta::FormRequest>) -> Result<Response<meta::FormReply>, Status> {
        let request = request.into_inner();
        if let Some(identity) = self.0.identity.get() {
            let same = request.identity == Some(identity_to_proto(*identity));
            let message = format!("this is node {} of cluster {:032x} already", identity.node, identity.cluster_id);
            let refused = || RpcError::new(ErrorKind::Rejected, message);
            return if same { Ok(Response::new(meta::FormReply {})) } else { Err(refused().into()) };
        }
        let busy = || RpcError::new(ErrorKind::Unavailable, "this node can't join a new cluster at the moment");
        let (answer, answered) = oneshot::channel();
        self.0.formations.send(Formation { request, answer }).await.map_err(|_| busy())?;
        answered.await.map_err(|_| busy())??;
        Ok(Response::new(meta::FormReply {}))
    }

    async fn register(&self, request: Request<meta::RegisterRequest>) -> Result<Response<meta::RegisterReply>, Status> {
        let replica = self.leading().await?;
        if replica.group.view().await.1.state().params.is_none() && !stdx::bug_injected("refuse before the bootstrap") {
            // The bootstrap command is under way. A final refusal would make the node give up its identity.
            return Err(RpcError::new(ErrorKind::Unavailable, "the cluster is not formed yet").into());
        }
        let request = request.into_inner();
        let who = format!("the node at {}", request.address);
        check_level(replica.group.view().await.1.state(), who, request.feature_level)?;
        let registered = meta::RegisterRequest { feature_level: 0, ..request };
        let answer = replica.leader.propose(Command::Register(registered)).await?;
        let cluster_id = replica.group.view().await.1.state().cluster_id;
        let identity = Identity { cluster_id, node: NodeId(answer.node_id) };
        let wall_ms = replica.leader.wall_ms();
        Ok(Response::new(meta::RegisterReply { identity: Some(identity_to_proto(identity)), wall_ms }))
    }

    async fn beat(&self, request: Request<meta::HeartbeatRequest>) -> Result<Response<meta::HeartbeatReply>, Status> {
        let replica = self.replica()?;
        let status = replica.group.status();
        if status.role != RaftRole::Leader {
            return Err(RpcError::new(
                ErrorKind::NotLeader(status.leader),
                "this node is not the leader of the metadata group",
            )
            .into());
        }
        let request = request.into_inner();
        let who = format!("node {}", request.node_id);
        let state = replica.group.view().await.1.into_state();
        check_level(&state, who, request.feature_level)?;
        let neighbours = replica.leader.pressure_of_neighbours(&request);
        replica.leader.heartbeat(request)?;
        Ok(Response::new(meta::HeartbeatReply { wall_ms: replica.leader.wall_ms(), neighbours }))
    }

    async fn lease(&self, request: Request<meta::LeaseRequest>) -> Result<Response<meta::LeaseReply>, Status> {
        check_writer(request.extensions(), &request.get_ref().ring, "")?;
        let (_, sender, mut request) = request.into_parts();
        // A gateway may write all tenants, and has set the field by the certificate of its scraper.
        if let Some(tenants) = writable_tenants(&sender, &request.ring) {
            request.writable_tenants = tenants;
        }
        Ok(Response::new(self.renew_lease(request).await?))
    }

    async fn renew_leases(
        &self,
        request: Request<meta::RenewLeasesRequest>,
    ) -> Result<Response<meta::RenewLeasesReply>, Status> {
        Ok(Response::new(self.renew_all(request.into_inner().leases).await?))
    }

    async fn leave(&self, request: Request<meta::LeaveRequest>) -> Result<Response<meta::LeaveReply>, Status> {
        check_writer(request.extensions(), &request.get_ref().ring, "")?;
        let replica = self.leading().await?;
        let request = request.into_inner();
        let id = leases::scraper_id(&request.ring, &request.name)?;
        replica.leader.propose(Command::ScraperLeave(request)).await?;
        replica.leader.forget(&id);
        Ok(Response::new(meta::LeaveReply {}))
    }

    async fn finalize(&self, request: Request<meta::FinalizeRequest>) -> Result<Response<meta::FinalizeReply>, Status> {
        let replica = self.leading().await?;
        let state = replica.group.view().await.1.into_state();
        audit(request.extensions(), "raise the feature level");
        Ok(Response::new(meta::FinalizeReply { feature_level: replica.leader.finalize(&state).await? }))
    }

    async fn remove_ring(
        &self,
        request: Request<meta::RemoveRingRequest>,
    ) -> Result<Response<meta::RemoveRingReply>, Status> {
        let replica = self.leading_for_order().await?;
        let state = replica.group.view().await.1.into_state();
        let (_, client, meta::RemoveRingRequest { ring }) = request.into_parts();
        audit(&client, &format!("remove ring {ring}"));
        let has_joined = state.edge_rings.joined.contains_key(&ring);
        if !has_joined || state.scrapers.rings().any(|(name, _)| name.as_str() == ring) {
            replica.leader.propose(Command::RemoveRing(ring.clone())).await?;
        }
        if has_joined {
            self.set_retired(&ring, true).await?;
        }
        Ok(Response::new(meta::RemoveRingReply {}))
    }

    async fn watch(&self, request: Request<meta::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let mut request = request.into_inner();
        let watcher = (request.node_id != 0).then_some(NodeId(request.node_id));
        let own = self.0.identity.get().map(|identity| identity.node);
        let mut source = match (request.route(), self.0.relay.get()) {
            // This node may have the former address of the one that the watcher was sent to.
            (meta::WatchRoute::Relay, _) if watcher.is_some() && watcher <= own => {
                let message = "an ingester is a relay only for those with higher ids";
                return Err(RpcError::new(ErrorKind::Unavailable, message).into());
            }
            (meta::WatchRoute::Relay, Some(relay)) => Source::of_relay(relay),
            (meta::WatchRoute::Relay, None) => {
                return Err(RpcError::new(ErrorKind::Unavailable, "this node does not follow the state yet").into());
            }
            (_, Some(relay)) if source::stands_in_for_replica(relay, own, &request) => {
                // The watch ends after one state, from which the watcher learns where the replicas are.
                request.takes_last_known = true;
                Source::of_relay(relay)
            }
            _ => Source::of_replica(self.replica()?),
        };
        let state = source.current(request.version, request.takes_last_known).await?.state;
        check_level(&state, "a client that watches the cluster's state", request.feature_level)?;
        if request.feature_level < OLDEST_LIVE_LEVEL {
            // The watcher runs a release before 0.6.0, which only the nodes of such a release serve.
            state.check_live().map_err(RpcError::from)?;
        }
        let start = watch::Start::of(&request, self.0.incarnation, &state)?;
        if request.route() == meta::WatchRoute::ReplicaOrRelay && self.0.watchers.len() >= relays::DIRECT_WATCHERS {
            let relays = relays::relays_for(&state, watcher, || self.0.relay_turns.fetch_add(1, Ordering::Relaxed));
            if !relays.is_empty() {
                let reply = meta::WatchReply { relays, ..meta::WatchReply::default() };
                return Ok(Response::new(Box::pin(tokio_stream::once(Ok(reply)))));
            }
        }
        let (sender, replies) = mpsc::channel(4);
        let clock = self.0.clock.clone();
        let watchers = self.0.watchers.clone();
        let map_changes = self.0.map_changes.clone();
        let counted = watchers.count(level_of(request.feature_level));
        self.0.tasks.spawn_until_stopped("meta-watch", async move {
            let _counted = counted;
            watch::send_changes(source, map_changes, request, start, &watchers, clock, sender).await;
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(replies))))
    }

    async fn add_blocks(
        &self,
        request: Request<meta::AddBlocksRequest>,
    ) -> Result<Response<meta::AddBlocksReply>, Status> {
        let replica = self.leading().await?;
        let answer = replica.leader.propose(Command::AddBlocks(request.into_inner())).await?;
        Ok(Response::new(meta::AddBlocksReply { version: answer.version }))
    }

    async fn mend_catalog(
        &self,
        request: Request<meta::MendCatalogRequest>,
    ) -> Result<Response<meta::MendCatalogReply>, Status> {
        let replica = self.leading().await?;
        let answer = replica.leader.propose(Command::MendCatalog(request.into_inner())).await?;
        Ok(Response::new(meta::MendCatalogReply { version: answer.version }))
    }

    async fn replace(&self, request: Request<meta::ReplaceRequest>) -> Result<Response<meta::ReplaceReply>, Status> {
        let version = self.leading().await?.leader.replace(request.into_inner()).await?;
        Ok(Response::new(meta::ReplaceReply { version }))
    }

    async fn change_lifecycle(
        &self,
        request: Request<lifecycle::Change>,
    ) -> Result<Response<lifecycle::ChangeReply>, Status> {
        let (_, client, change) = request.into_parts();
        let leader = &self.leading().await?.leader;
        // The leader refuses an invalid change.
        if let Some(text) = cluster_state::wire::lifecycle_change_from_proto(&change).ok().and_then(lifecycle_text) {
            audit(&client, &text);
        }
        let deletions_version = leader.request_lifecycle(change, is_operator(&client)).await?;
        Ok(Response::new(lifecycle::ChangeReply { deletions_version }))
    }

    async fn drain(&self, request: Request<meta::DrainRequest>) -> Result<Response<meta::DrainReply>, Status> {
        let leader = &self.leading_for_order().await?.leader;
        let what = if request.get_ref().cancel { "stop draining" } else { "drain" };
        audit(request.extensions(), &format!("{what} node {}", request.get_ref().node_id));
        leader.propose(Command::Drain(request.into_inner())).await?;
        Ok(Response::new(meta::DrainReply {}))
    }

    async fn remove(&self, request: Request<meta::RemoveRequest>) -> Result<Response<meta::RemoveReply>, Status> {
        let replica = self.leading().await?;
        let (_, client, request) = request.into_parts();
        let state = replica.group.view().await.1.into_state();
        let node = NodeId(request.node_id);
        let held = state.replicas_on(node);
        if held > 0 && !request.force {
            let advice = if state.check_live().is_ok() { "drain it first" } else { "add --force if it is lost" };
            let message = format!("node {node} holds {held} replicas: {advice}");
            return Err(RpcError::new(ErrorKind::Rejected, message).into());
        }
        audit(&client, &format!("remove node {node}"));
        replica.leader.propose(Command::NodeGone(request.node_id)).await?;
        Ok(Response::new(meta::RemoveReply {}))
    }

    async fn place(&self, request: Request<meta::PlaceRequest>) -> Result<Response<meta::PlaceReply>, Status> {
        let replica = self.leading_for_order().await?;
        let state = replica.group.view().await.1.into_state();
        audit(request.extensions(), &placement_text(request.get_ref()));
        Ok(Response::new(replica.leader.place(&state, request.into_inner()).await?))
    }

    async fn move_slot(
        &self,
        request: Request<meta::MoveSlotRequest>,
    ) -> Result<Response<meta::MoveSlotReply>, Status> {
        let replica = self.leading_for_order().await?;
        let state = replica.group.view().await.1.into_state();
        audit(request.extensions(), &format!("move slot {} to shard {}", request.get_ref().slot, request.get_ref().to));
        Ok(Response::new(replica.leader.move_slot(&state, request.into_inner()).await?))
    }

    async fn set_shard_count(
        &self,
        request: Request<meta::ShardCount>,
    ) -> Result<Response<meta::SetShardCountReply>, Status> {
        let replica = self.leading_for_order().await?;
        if let Ok(count) = cluster_state::wire::shard_count_from_proto(request.get_ref()) {
            audit(request.extensions(), &format!("the number of shards: {count}"));
        }
        let version = replica.leader.set_shard_count(request.into_inner()).await?;
        Ok(Response::new(meta::SetShardCountReply { version }))
    }

    async fn status(&self, request: Request<meta::StatusRequest>) -> Result<Response<meta::StatusReply>, Status> {
        let replica = self.replica()?;
        if request.get_ref().stale_ok && !contact::leads(&replica.group).await {
            let state = replica.group.view().await.1.into_state();
            let own = self.0.identity.get().map(|identity| identity.node);
            let received =
                self.0.relay.get().and_then(|relay| source::state_without_replica(relay, own, Duration::MAX));
            if let Some(newer) = received.filter(|received| received.version > state.version) {
                return Ok(Response::new(cluster_state::status_without_leader(&newer, None)));
            }
            let status = cluster_state::status_without_leader(&state, replica.contact.age());
            return Ok(Response::new(meta::StatusReply {
                findings: Some(replica.leader.last_findings().await),
                ..status
            }));
        }
        let replica = self.leading().await?;
        let findings = Some(replica.leader.findings().await);
        let view = replica.group.view().await.1;
        let status = status(view.state(), replica, self.0.identity.get().map_or(0, |identity| identity.node.0));
        Ok(Response::new(meta::StatusReply {
            findings,
            ring_reports: Some(replica.leader.shown_ring_reports(&view)),
            ..status
        }))
    }
}

fn status(state: &ClusterState, replica: &Replica, own: u64) -> meta::StatusReply {
    let heartbeats = replica.leader.heartbeats();
    let leases = replica.leader.leases();
    let now = replica.leader.now();
    let silences = replica.leader.silences(state);
    let silence = |at: tokio::time::Instant| now.duration_since(at).as_millis() as i64;
    let nodes = state.nodes.iter().map(|(id, node)| {
        let heartbeat = heartbeats.get(id);
        meta::NodeStatus {
            node: Some(wire::node_to_proto(*id, node)),
            silent_ms: silences.get(id).map_or(0, |silence| silence.as_millis() as i64),
            replicas: heartbeat.map_or_else(Vec::new, |heartbeat| heartbeat.request.replicas.clone()),
            memory_bytes: heartbeat.map_or(0, |heartbeat| heartbeat.request.memory_bytes),
            received_bytes: heartbeat.map_or(0, |heartbeat| heartbeat.request.received_bytes),
            receives_bytes_per_second: heartbeat.map_or(0, |heartbeat| heartbeat.request.receives_bytes_per_second),
            bucket: heartbeat.map_or_else(String::new, |heartbeat| heartbeat.request.bucket.clone()),
            is_bucket_usable: heartbeat.and_then(|heartbeat| heartbeat.request.is_bucket_usable),
            feature_level: heartbeat.map_or(0, |heartbeat| level_of(heartbeat.request.feature_level)),
            pressure: heartbeat.and_then(|heartbeat| heartbeat.request.pressure.clone()),
        }
    });
    let scrapers = leases.iter().map(|(id, Lease { at, request, .. })| meta::ScraperStatus {
        name: id.name.clone(),
        targets: request.targets,
        silent_ms: silence(*at),
        ring: id.ring.as_str().to_owned(),
        tenant: request.tenant.clone(),
        external_labels: request.external_labels.clone(),
        discovered: request.discovered,
        discovered_hash: request.discovered_hash,
        feature_level: level_of(request.feature_level),
    });
    meta::StatusReply {
        leader: own,
        nodes: nodes.collect(),
        scraper_status: scrapers.collect(),

        supported_level: replica.leader.supported_level(state),
        raised_in_ms: replica.leader.raised_in(state).map(|left| left.as_millis() as i64),
        ..cluster_state::status_without_leader(state, None)
    }
}
