//! The background work of the metadata group's leader.

mod activities;
mod clones;
mod deliveries;
mod events;
mod extension;
mod heartbeats;
mod level;
mod lifecycle;
mod orders;
mod ownership;
mod pressure;
mod processes;
mod quarantine;
mod reshard;
mod ring_progress;
mod ring_reports;
mod roster;
mod scrapers;
mod shared_state;
mod site_hints;
mod sites;
mod slots;
mod stand_ins;
mod tenants;
mod upgrade;
mod zones;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster_state::{CatalogMend, ClusterState, Node, NodeState, ScraperId, wire};
use consensus::{Group, RaftRole, Step};
use futures::future::BoxFuture;
use model::{BlockId, NodeId, RingName, ShardId, TenantId};
use parking_lot::Mutex;
use prost::Message;
use proto::meta;
use proto::meta::command::Command;
use ring::{Phase, Shard};
use stdx::{Clock, event};
use tokio::time::Instant;
use transport::{ErrorKind, RpcError};

use crate::machine::{MetaMachine, MetaView};
use crate::placement::ids;
use crate::placement::{self, Trend};
use heartbeats::Heartbeat;

pub(crate) use extension::Extension;
pub(crate) use site_hints::HINTS_LEASE;
pub use slots::GiveSlot;
pub use tenants::{GiveTenant, TenantSizing};

/// How long a scraper's lease lasts after its last renewal, unless it is extended. Its targets then get other owners.
pub const LEASE: Duration = Duration::from_secs(2);
/// The interval of checks of leases and replicas.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How often moves are planned while the state stays the same. The loads that they depend on change slowly.
const PLANNING_INTERVAL: Duration = Duration::from_millis(900);
/// How many shards change their replicas at once, so that snapshot transfers leave bandwidth for ingestion: this many, or one for
/// every [`NODES_PER_MOVE`] nodes if that is more.
const MOVES: usize = 4;
const NODES_PER_MOVE: usize = 4;
/// How long the number of series must have been steady before replicas move because of it.
const STEADY_FOR_REPLICAS: Duration = Duration::from_secs(15);
/// How long after its last contact to a quorum a leader renews leases without asking one. Its successor waits that much longer.
pub(crate) const RENEWAL_GRACE: Duration = Duration::from_millis(400);
/// A result for which all members of a group are visited is reused for this long for each of them. All members ask for it, so the
/// work would otherwise grow with the square of their number.
const REUSE_PER_MEMBER: Duration = Duration::from_micros(250);

/// Asks the leader of a shard to take the next step towards the replicas that the shard map has in this version.
pub type ChangeReplicas =
    Arc<dyn Fn(NodeId, ShardId, Vec<NodeId>, u64) -> BoxFuture<'static, Result<Step, RpcError>> + Send + Sync>;

/// Calls the leaders of data shards.
pub struct ShardSteps {
    /// Changes replicas.
    pub change_replicas: ChangeReplicas,
    /// Moves slots.
    pub give_slot: GiveSlot,
    /// Resizes tenants.
    pub give_tenant: GiveTenant,
}

/// How long a condition must last before the leader acts on it.
#[derive(Clone, Copy, Debug, Default)]
pub struct PlacementDelays {
    /// Nodes without a heartbeat for this long are replaced, if other nodes can take their replicas; `None`: never.
    pub replace_after: Option<Duration>,
    /// A shard with a far higher load than others for this long gives a slot to another shard; `None`: never.
    pub move_slots_after: Option<Duration>,
    /// The feature level is raised once all processes have supported the next one for this long, but for at least some seconds.
    pub finalize_after: Duration,
    /// When tenants are resized.
    pub tenants: TenantSizing,
    /// The memory limit of the heads of a node that reports none, near which no slots are spread; `None`: there is none.
    pub memory_limit_bytes: Option<u64>,
    /// How long the certificates of rings that have joined are valid; `None`: this node issues none.
    pub certificate_lifetime: Option<Duration>,
}

/// The leader's unreplicated observations: heartbeats and leases. Every metadata node has this object, but only the leader uses
/// it.
pub struct Leader {
    group: Group<MetaMachine>,
    clock: Clock,
    steps: ShardSteps,
    delays: PlacementDelays,
    observed: Mutex<LeaderObservations>,
    /// Held while a change of replicas or an operator's order is proposed, so that the first can't undo the second.
    placing: tokio::sync::Mutex<()>,
    /// The last known cluster time, and when it was determined.
    time: Mutex<Option<(Instant, i64)>>,
    unsaved: events::Unsaved,
    keeping_roster: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct LeaderObservations {
    /// What was found about the bucket and the settings of processes.
    findings: proto::ownership::Findings,
    seen: processes::Seen,
    roster: roster::Progress,
    activities: activities::Observed,
    /// The number of ingesters.
    ingesters: usize,
    /// When this node became the leader.
    led_since: Option<Instant>,
    /// The overloaded shards, and since when they are.
    hot_since: BTreeMap<ShardId, Instant>,
    /// The tenants that have too many slots, and since when.
    small_since: BTreeMap<TenantId, Instant>,
    /// The tenants in the shard map that no shard has, and since when.
    idle_since: BTreeMap<TenantId, Instant>,
    /// The delay before `auto` changes the number of shards, and since when it needs another one.
    other_count_since: Option<(Duration, Instant)>,
    /// Whether it was logged that a change of the number of shards waits for memory.
    waits_for_memory: bool,
    heartbeats: BTreeMap<NodeId, Heartbeat>,
    /// The leader of each shard by the heartbeats; `None` if these have changed since.
    leaders: Option<Arc<BTreeMap<ShardId, NodeId>>>,
    /// When this node, as the leader, first saw each ingester.
    known_since: BTreeMap<NodeId, Instant>,
    zone_outages: zones::Outages,
    leases: BTreeMap<ScraperId, Lease>,
    rings: BTreeMap<RingName, scrapers::RingObservations>,
    ring_reports: ring_reports::Observed,
    late_periods: deliveries::LatePeriods,
    /// Since when the number of series is steady, and that number then.
    steady: Option<(Instant, u64)>,
    sites: sites::Observed,
    /// Since when claims tell the elections of an upgraded cluster their sites.
    naming_elections_since: Option<Instant>,
    site_hints: site_hints::Observed,
    /// The feature level that all processes support, and since when.
    supported_by_all: Option<(u32, Instant)>,
}

/// The last lease renewal of a scraper.
#[derive(Clone)]
pub(crate) struct Lease {
    pub(crate) at: Instant,
    /// The first of the renewals that this process has sent without interruption.
    since: Instant,
    pub(crate) request: meta::LeaseRequest,
    /// The targets that it has discovered, if it has sent them.
    known: Option<stand_ins::Known>,
    takeovers: clones::Takeovers,
}

impl Lease {
    /// Whether it lasts until `now`.
    fn is_held(&self, now: Instant) -> bool {
        now.duration_since(self.at) <= LEASE + Extension::of(&self.request).length
    }
}

/// The version of the state with which moves were planned last, and when.
#[derive(Default)]
struct Planning(Option<(u64, Instant)>);

impl Planning {
    /// Whether moves are to be planned now. If so, that is recorded.
    fn begin(&mut self, state: &ClusterState, now: Instant) -> bool {
        let is_due = self.0.is_none_or(|(version, at)| version != state.version || now >= at + PLANNING_INTERVAL);
        if is_due {
            self.0 = Some((state.version, now));
        }
        is_due
    }
}

/// Whether a result that was found `at` some time by visiting these members may be reused.
fn is_reusable(at: Instant, now: Instant, members: usize) -> bool {
    now.duration_since(at) < REUSE_PER_MEMBER.saturating_mul(members as u32)
}

impl Leader {
    /// `steps` calls the leaders of data shards.
    pub fn new(group: Group<MetaMachine>, clock: Clock, steps: ShardSteps, delays: PlacementDelays) -> Self {
        Self {
            group,
            clock,
            steps,
            delays,
            observed: Mutex::default(),
            placing: tokio::sync::Mutex::default(),
            time: Mutex::default(),
            unsaved: events::Unsaved::default(),
            keeping_roster: tokio::sync::Mutex::default(),
        }
    }

    /// Does the leader's work whenever this node is the leader. Never returns.
    pub fn run(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // Moving slots waits for shard leaders, which must not delay anything else.
            tokio::join!(self.run_nodes(), self.run_slots());
        })
    }

    async fn run_slots(&self) {
        let mut planning = Planning::default();
        loop {
            self.clock.sleep_about(CHECK_INTERVAL).await;
            if self.group.role() == RaftRole::Leader {
                let state = self.group.view().await.1.into_state();
                if state.check_live().is_err() {
                    continue;
                }
                if planning.begin(&state, self.clock.now()) {
                    self.send_hot_slots(&state).await;
                    self.begin_resize(&state).await;
                    self.begin_site_change(&state).await;
                    self.reshard(&state).await;
                }
                self.step_slots(&state).await;
            }
        }
    }

    async fn run_nodes(&self) {
        let mut planning = Planning::default();
        loop {
            self.clock.sleep_about(CHECK_INTERVAL).await;
            let leads = self.group.role() == RaftRole::Leader;
            let since = {
                let mut observed = self.observed.lock();
                if !leads {
                    *observed = LeaderObservations::default();
                    continue;
                }
                *observed.led_since.get_or_insert_with(|| self.clock.now())
            };
            let state = self.group.view().await.1.into_state();
            self.drop_gone_nodes(&state);
            if state.check_live().is_err() {
                self.lead_outdated(&state).await;
                // Processes get the usual time to report and to renew their leases after the level has risen.
                self.observed.lock().led_since = None;
                continue;
            }
            self.observe_for_queriers(&state);
            self.log_changes(&state).await;
            self.observed.lock().ingesters = state.nodes.values().filter(|node| node.state != NodeState::Gone).count();
            self.keep_ring_reports().await;
            self.expire_leases(&state, since).await;
            self.observed.lock().drop_former_scrapers(&state, self.clock.now());
            self.remove_dead_nodes(&state).await;
            let is_moving = state.shard_map.as_ref().is_some_and(|map| !map.shards.values().all(Shard::is_stable));
            if planning.begin(&state, self.clock.now()) || is_moving {
                self.place_replicas(&state).await;
            }
            self.raise_level(&state).await;
            self.keep_roster(&state, since).await;
        }
    }

    /// Proposes a command and returns its answer.
    pub(crate) async fn propose(&self, command: Command) -> Result<meta::CommandAnswer, RpcError> {
        if !upgrade::is_of_membership(&command) {
            self.group.view().await.1.state().check_live()?;
        }
        let command = meta::Command { command: Some(command) };
        let proposed = self.group.propose(Bytes::from(command.encode_to_vec())).await?;
        let answer = meta::CommandAnswer::decode(proposed.answer);
        let answer = answer
            .map_err(|error| RpcError::new(ErrorKind::Bug, format!("decode the state machine's answer: {error}")))?;
        if answer.refused.is_empty() { Ok(answer) } else { Err(RpcError::new(ErrorKind::Rejected, answer.refused)) }
    }

    /// The newest state and the cluster's time in ms, if this node is the leader and knows the time.
    pub async fn leading(&self) -> Option<(ClusterState, i64)> {
        let wall_ms = self.wall_ms();
        if wall_ms == 0 {
            return None;
        }
        Some((self.live_view().await?.into_state(), wall_ms))
    }

    /// The newest view, if this node leads a cluster that is not outdated. All work with the bucket begins here.
    async fn live_view(&self) -> Option<MetaView> {
        if self.group.role() != RaftRole::Leader {
            return None;
        }
        Some(self.group.view().await.1).filter(|view| view.state().check_live().is_ok())
    }

    /// Removes blocks from the catalog.
    ///
    /// # Errors
    /// If this node is not the leader, or the group has no majority.
    pub async fn remove_blocks(&self, removed: Vec<BlockId>) -> Result<(), RpcError> {
        let change = CatalogMend { removed, ..CatalogMend::default() };
        self.propose(Command::MendCatalog(change.to_proto())).await.map(drop)
    }

    /// Replaces blocks and manifests, and returns the version with these changes.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] if the catalog is not as expected; other kinds if this node is not the leader, or the group has no
    /// majority.
    pub async fn replace(&self, request: meta::ReplaceRequest) -> Result<u64, RpcError> {
        Ok(self.propose(Command::Replace(request)).await?.version)
    }

    pub(crate) fn now(&self) -> Instant {
        self.clock.now()
    }

    /// Ends the identities of nodes without a heartbeat for too long, if other nodes can take their replicas. Otherwise it is
    /// better to wait for the node: its data are still needed, and a node whose identity has ended can't use them. Several nodes
    /// that are all of a zone are waited for, too: their disks are probably whole.
    async fn remove_dead_nodes(&self, state: &ClusterState) {
        let Some(limit) = self.delays.replace_after else { return };
        let silences = self.silences(state);
        let silence = |node: &NodeId| silences.get(node).copied().unwrap_or_default();
        let observed: BTreeSet<NodeId> =
            state.nodes_in_service().map(|(node, _)| node).filter(|node| silence(node) < LEASE).collect();
        let takes_part = |node: &Node| node.state != NodeState::Gone;
        let members = state.nodes.iter().filter(|(_, node)| takes_part(node));
        let members: Vec<_> = members.map(|(id, node)| (node.zone.as_str(), silence(id))).collect();
        let awaited = self.observed.lock().zone_outages.awaited(&members, self.clock.now(), limit);
        for (lost, node) in state.nodes.iter().filter(|(id, node)| takes_part(node) && silence(id) > limit) {
            if !awaited.contains(&node.zone) && placement::can_do_without(state, *lost, &observed) {
                let silent = silence(lost);
                if self.try_propose(Command::NodeGone(lost.0)).await {
                    tracing::warn!(name: event::NODE, node = %lost, address = node.address, ?silent, "a node is unreachable; replacing its replicas");
                }
            }
        }
    }

    /// Begins moves of replicas, and takes the next step of those under way.
    async fn place_replicas(&self, state: &ClusterState) {
        let Some(map) = &state.shard_map else { return };
        let moving = map.shards.values().filter(|shard| !shard.is_stable()).count();
        let room = MOVES.max(state.nodes_in_service().count() / NODES_PER_MOVE).saturating_sub(moving);
        let leaders = self.shard_leaders();
        let trend = if self.steady_for() < STEADY_FOR_REPLICAS { Trend::Growing } else { Trend::Steady };
        let free_series = self.free_series(&self.observed.lock());
        let mut changes = placement::changes(state, &self.series_with_even_sites(), &free_series, trend, room);
        // Only its first voters can initialize a shard, so one that never had a leader must not move.
        changes.retain(|id, _| *id == ShardId::META || leaders.contains_key(id) || !map.shards[id].is_stable());
        for (id, shard) in &changes {
            let is_move = !shard.is_stable() || !map.shards[id].is_stable();
            // The new replicas must see the map before the leader contacts them, so the first step is taken at the next check.
            if self.set_replicas(*id, &map.shards[id], shard).await && is_move {
                tracing::info!(name: event::MOVE, shard = %id, from = ?ids(&shard.replicas), to = ?ids(&shard.wanted()), "moving the replicas of a shard");
            }
        }
        for (id, shard) in map.shards.iter().filter(|(id, _)| !changes.contains_key(id)) {
            // A step takes time. If this node was deposed meanwhile, the new leader continues.
            if self.group.role() != RaftRole::Leader {
                return;
            }
            match shard.phase() {
                Phase::Recovering => self.end_recovery(*id, shard).await,
                Phase::Rebuilding => self.readd_rebuilt(*id, shard).await,
                Phase::Moving => {
                    if !self.rebuild_damaged_joiner(*id, shard).await {
                        self.step(*id, shard, leaders.get(id), map.epoch).await;
                    }
                }
                Phase::Stable if self.membership_differs(*id, shard, leaders.get(id)) => {
                    self.step(*id, shard, leaders.get(id), map.epoch).await;
                }
                Phase::Stable => {}
            }
        }
        self.rebuild_unreliable(state, room.saturating_sub(changes.len())).await;
    }

    /// Whether the members of a shard's group differ from the map, by its leader's last heartbeat. A delayed step of an earlier
    /// map version can cause that.
    fn membership_differs(&self, id: ShardId, shard: &Shard, leader: Option<&NodeId>) -> bool {
        let wanted: BTreeSet<u64> = shard.replicas.iter().map(|node| node.0).collect();
        if id == ShardId::META {
            let status = self.group.status();
            let voters: BTreeSet<u64> = status.voters.iter().map(|node| node.0).collect();
            return status.is_joint || !status.learners.is_empty() || voters != wanted;
        }
        let heartbeat = leader.and_then(|leader| self.heartbeat_of(*leader));
        heartbeat.as_ref().and_then(|it| it.report(id)).filter(|report| report.is_leader).is_some_and(|report| {
            let voters: BTreeSet<u64> = report.voters.iter().copied().collect();
            report.is_joint || !report.learners.is_empty() || voters != wanted
        })
    }

    /// Takes the next step of a move, or of the way back to the members in the map.
    async fn step(&self, id: ShardId, shard: &Shard, leader: Option<&NodeId>, map_epoch: u64) {
        let wanted = shard.wanted();
        let stepped = match (id, leader) {
            (ShardId::META, _) => {
                self.group.step_towards(&wanted.iter().copied().collect()).await.map_err(RpcError::from)
            }
            (_, Some(leader)) => (self.steps.change_replicas)(*leader, id, wanted.clone(), map_epoch).await,
            (_, None) => return,
        };
        match stepped {
            Ok(Step::Done) if shard.is_stable() => {}
            Ok(Step::Done) => {
                let done = Shard { replicas: wanted, joining: Vec::new(), leaving: Vec::new(), ..shard.clone() };
                if self.set_replicas(id, shard, &done).await {
                    tracing::info!(name: event::MOVE, shard = %id, replicas = ?ids(&done.replicas), "replicas have changed");
                }
            }
            Ok(Step::Waiting(what)) => tracing::debug!(shard = %id, what, "replicas are changing"),
            Err(error) => tracing::info!(shard = %id, %error, "a step of a membership change failed"),
        }
    }

    /// Ends the recovery of a shard from a single replica once that replica leads alone.
    async fn end_recovery(&self, id: ShardId, shard: &Shard) {
        let leads = shard.replicas.first().is_some_and(|node| {
            let heartbeat = self.heartbeat_of(*node);
            heartbeat.as_ref().and_then(|it| it.report(id)).is_some_and(|it| it.is_leader && it.voters == [node.0])
        });
        if leads && self.set_replicas(id, shard, &Shard { forced: false, ..shard.clone() }).await {
            tracing::warn!(name: event::MOVE, shard = %id, "a shard was recovered from one of its replicas");
        }
    }

    /// Adds nodes again that had to drop their replicas and report that they did.
    async fn readd_rebuilt(&self, id: ShardId, shard: &Shard) {
        let dropped = |node: &&NodeId| self.heartbeat_of(**node).is_some_and(|it| it.request.dropped.contains(&id.0));
        let joining: Vec<NodeId> = shard.rebuilding.iter().filter(dropped).copied().collect();
        if joining.is_empty() {
            return;
        }
        let rebuilding = shard.rebuilding.iter().copied().filter(|node| !joining.contains(node)).collect();
        let back = Shard { joining, rebuilding, ..shard.clone() };
        if self.set_replicas(id, shard, &back).await {
            tracing::info!(name: event::MOVE, shard = %id, nodes = ?ids(&back.joining), "rebuilding replicas");
        }
    }

    /// Replaces a shard, unless it is no longer as it was `before`. A check may take seconds, in which operators give orders.
    async fn set_replicas(&self, id: ShardId, before: &Shard, next: &Shard) -> bool {
        let _placing = self.placing.lock().await;
        let state = self.group.view().await.1.into_state();
        let is_unchanged = state.shard_map.as_ref().and_then(|map| map.shards.get(&id)) == Some(before);
        is_unchanged && self.try_propose(Command::SetReplicas(wire::shard_to_proto(id, next))).await
    }

    /// Proposes a command that the next check would propose again. Returns whether it was committed, which callers log only
    /// then: an isolated leader keeps proposing.
    async fn try_propose(&self, command: Command) -> bool {
        let proposed = self.propose(command).await;
        if let Err(error) = &proposed {
            tracing::debug!(%error, "a command was not committed");
        }
        proposed.is_ok()
    }
}
