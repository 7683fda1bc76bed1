//! Follows the cluster's state through a watch.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use model::{NodeId, ShardId};
use proto::meta::meta_client::MetaClient;
use proto::meta::{self, WatchRoute};
use ring::ShardMap;
use stdx::Classified;
use tokio::sync::watch;
use transport::{Client as Connection, ErrorKind, RpcError, deadline};

use super::{Candidate, Client, MESSAGE_BYTES, Refused, TRY_LIMIT};
use crate::feature::FEATURE_LEVEL;
use crate::scrapers::Scrapers;
use crate::state::{Change, ClusterState, NodeState};
use crate::wire;

/// A watch without a message for this long is closed: the server sends one every second.
const WATCH_SILENCE: Duration = Duration::from_secs(4);
/// How long a client waits for a current state each time before it asks for the last known one. Longer than an election takes.
///
/// A client with a state asks too: a replica that has just started sends its own as current for a moment, however old it is.
pub(super) const LAST_KNOWN_AFTER: Duration = Duration::from_secs(5);
/// How long processes that start together may take to form a cluster, before that is logged as an outage.
const FORMATION: Duration = Duration::from_secs(10);

/// How a stream has ended.
pub(super) enum Ended {
    Broken,
    /// The replica has sent the addresses of relays instead of the state.
    WithRelays(Vec<String>),
}

/// How the first state of a stream relates to that of the client.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Expected {
    /// It continues that, unless the server says otherwise.
    #[default]
    Continuation,
    /// It replaces that.
    Replacement,
}

/// What the earlier messages of one stream had.
#[derive(Default)]
struct Received {
    /// The state of a version whose last message has not arrived yet.
    partial: Option<ClusterState>,
    /// The newest state of an outdated cluster, to which the next changes apply.
    withheld: Option<Arc<ClusterState>>,
    /// The changes that have led to it, unless it arrives as a whole.
    partial_changes: Vec<Change>,
    scrapers: Arc<Scrapers>,
    shard_map: Option<Arc<ShardMap>>,
    /// Whether the state may be of any age.
    is_last_known: bool,
    expected: Expected,
}

impl Received {
    /// Takes the changes out of a message.
    fn changes(&mut self, reply: &mut meta::WatchReply) -> Result<Vec<Change>, RpcError> {
        let malformed = |error: wire::WireError| RpcError::new(ErrorKind::Bug, error.to_string());
        let changes = std::mem::take(&mut reply.changes).into_iter().map(wire::change_from_proto);
        let mut changes = changes.collect::<Result<Vec<_>, _>>().map_err(malformed)?;
        if let Some(changed) = reply.scrapers.take() {
            changes
                .push(Change::Scrapers(Arc::new(wire::changed_scrapers(&self.scrapers, changed).map_err(malformed)?)));
        }
        if let Some(changed) = reply.shard_map.take() {
            let unknown = || RpcError::new(ErrorKind::Bug, "changes of the shard map have arrived before the map");
            let old = self.shard_map.as_ref().ok_or_else(unknown)?;
            changes.push(Change::ShardMap(Arc::new(wire::changed_shard_map(old, &changed).map_err(malformed)?)));
        }
        for change in &changes {
            match change {
                Change::Scrapers(newer) => self.scrapers = newer.clone(),
                Change::ShardMap(newer) => self.shard_map = Some(newer.clone()),
                _ => {}
            }
        }
        Ok(changes)
    }
}

impl Client {
    /// Follows the state, on one connection after another. Never returns.
    pub(super) async fn follow(self, sender: watch::Sender<Arc<ClusterState>>) {
        let mut backoff = self.backoff();
        let mut failures = 0u32;
        let mut last_known_at = self.config.clock.now() + LAST_KNOWN_AFTER;
        let formed_at = self.config.clock.now() + FORMATION;
        loop {
            let mut has_met_other_cluster = false;
            for candidate in self.watch_candidates() {
                let connection = match candidate {
                    // A stream of this node's own services would not end when they stop.
                    Candidate::Node(node) => self.config.nodes.client(node),
                    Candidate::Seed(_) => self.connect(candidate),
                };
                let Some(connection) = connection else { continue };
                let followed = match (self.follow_at(connection, &sender).await, &self.config.gateway) {
                    (Err(error), Some(gateway)) if error.is_misaddressed() => {
                        self.follow_successor_at_gateway(&gateway.address, &sender).await
                    }
                    (followed, _) => followed,
                };
                match followed {
                    Ok(()) => {
                        backoff.reset();
                        failures = 0;
                    }
                    Err(error) if self.config.gateway.is_some() && is_refusal(&error) => {
                        self.note_refusal(Refused::Connection, &error.message);
                    }
                    Err(error) => {
                        failures += 1;
                        has_met_other_cluster |= error.is_misaddressed();
                        let may_be_forming = self.state().version == 0
                            && self.config.clock.now() < formed_at
                            && error.class() != stdx::ErrorClass::Setup;
                        // A rejection is permanent, for example because this binary is too old.
                        if failures >= 20 && !may_be_forming || error.kind == ErrorKind::Rejected {
                            self.log_outage(&error);
                        }
                    }
                }
            }
            if has_met_other_cluster && self.age().is_some_and(|age| age >= LAST_KNOWN_AFTER) {
                self.follow_successor_at_seeds(&sender).await;
            }
            if self.age().is_none_or(|age| age >= LAST_KNOWN_AFTER)
                && self.accepts_last_known.load(Ordering::Relaxed)
                && self.config.clock.now() >= last_known_at
            {
                self.take_last_known(&sender).await;
                last_known_at = self.config.clock.now() + LAST_KNOWN_AFTER;
            }
            self.config.clock.sleep(backoff.next_pause()).await;
        }
    }

    /// Logs each class of cause once during an outage.
    fn log_outage(&self, error: &RpcError) {
        let mut logged = self.logged_causes.write();
        if !logged.contains(&error.class()) {
            logged.push(error.class());
            tracing::warn!(%error, peers = self.config.seeds.join(","), "can't follow the cluster's state");
        }
    }

    /// Takes the newest state that a known node has. That of the seeds can be much older, if meta has moved away from them.
    async fn take_last_known(&self, sender: &watch::Sender<Arc<ClusterState>>) {
        for (version, address) in self.survey().await.versions.into_iter().rev() {
            if version <= self.state().version {
                return;
            }
            let request = meta::WatchRequest { takes_last_known: true, ..self.watch_request(WatchRoute::Replica) };
            let node = self.config.nodes.client_at(&address);
            if let Err(error) = self.follow_one(node, request, Expected::Continuation, sender).await {
                tracing::debug!(%error, address, "can't read the last known state of the cluster");
            }
        }
    }

    /// Like [`Self::candidates`], followed by the seeds, since the address of every known node may have changed.
    fn watch_candidates(&self) -> Vec<Candidate<'_>> {
        let mut candidates = self.candidates();
        candidates.reverse();
        if self.state().shard_map.is_some() {
            candidates.extend(self.config.seeds.iter().map(|seed| Candidate::Seed(seed)));
        }
        candidates
    }

    /// Follows the state at a replica of meta, or at one of the relays that it names, until the stream breaks. Fails only if nothing
    /// was received.
    async fn follow_at(&self, replica: Connection, sender: &watch::Sender<Arc<ClusterState>>) -> Result<(), RpcError> {
        let follow =
            |connection, route| self.follow_one(connection, self.watch_request(route), Expected::Continuation, sender);
        let Ended::WithRelays(relays) = follow(replica.clone(), WatchRoute::ReplicaOrRelay).await? else {
            return Ok(());
        };
        for relay in relays {
            match follow(self.config.nodes.client_at(&relay), WatchRoute::Relay).await {
                Ok(_) => return Ok(()),
                Err(error) => tracing::debug!(%error, relay, "can't follow the cluster's state at a relay"),
            }
        }
        follow(replica, WatchRoute::Replica).await.map(drop)
    }

    pub(super) fn watch_request(&self, route: WatchRoute) -> meta::WatchRequest {
        let state = self.state();
        let version = state.version;
        let node = self.config.nodes.identity().node();
        // An ingester is restored together with the state.
        let others = state.nodes.values().filter(|other| node.is_none() && other.state != NodeState::Gone);
        let catalog = self.config.catalog;
        let ring = self.config.gateway.as_ref().map_or_else(String::new, |gateway| gateway.ring.as_str().to_owned());
        meta::WatchRequest {
            version,
            catalog,
            ring,
            // Ingesters of 0.6.0 read the next three fields.
            takes_parts: true,
            takes_scraper_changes: true,
            takes_map_changes: true,
            route: route.into(),
            node_id: node.map_or(0, |node| node.0),
            takes_last_known: false,
            known_incarnations: others.map(|other| other.incarnation).collect(),
            is_of_other_cluster: false,
            needs_no_heartbeats: self.config.gateway.is_some(),
            feature_level: FEATURE_LEVEL,
        }
    }

    /// Follows the state on one connection until it breaks. Fails only if nothing was received.
    pub(super) async fn follow_one(
        &self,
        connection: Connection,
        request: meta::WatchRequest,
        expected: Expected,
        sender: &watch::Sender<Arc<ClusterState>>,
    ) -> Result<Ended, RpcError> {
        let mut client = MetaClient::new(connection).max_decoding_message_size(MESSAGE_BYTES);
        let mut earlier = Received { is_last_known: request.takes_last_known, expected, ..Received::default() };
        let has_heartbeats = !request.needs_no_heartbeats;
        let limit = TRY_LIMIT + self.config.nodes.delay();
        let mut replies = deadline(&self.config.clock, limit, client.watch(request)).await?;
        let mut received = false;
        loop {
            let reply = match has_heartbeats || !received {
                true => self.config.clock.timeout(WATCH_SILENCE, replies.message()).await,
                // The uplink closes a silent connection.
                false => Some(replies.message().await),
            };
            match reply {
                Some(Ok(Some(reply))) if !reply.relays.is_empty() => return Ok(Ended::WithRelays(reply.relays)),
                Some(Ok(Some(reply))) => self.take(reply, &mut earlier, sender)?,
                Some(Err(status)) if !received => return Err(status.into()),
                None if !received => {
                    return Err(RpcError::new(ErrorKind::Unavailable, "the watch sent no message in time"));
                }
                _ => return Ok(Ended::Broken),
            }
            received = true;
        }
    }

    /// Applies a message.
    fn take(
        &self,
        mut reply: meta::WatchReply,
        earlier: &mut Received,
        sender: &watch::Sender<Arc<ClusterState>>,
    ) -> Result<(), RpcError> {
        let changes = earlier.changes(&mut reply)?;
        let replaces = reply.replaces || earlier.expected == Expected::Replacement;
        if replaces && earlier.partial.is_none() {
            self.leaders.write().clear();
        }
        self.note_accepted(Refused::Connection);
        if let Some(relayed) = &mut *self.relayed.write() {
            relayed.take_leaders(&reply.leaders, self.config.clock.now());
        }
        for hint in reply.leaders {
            self.set_leader_hint(ShardId(hint.shard), Some(NodeId(hint.node_id)));
        }
        if !earlier.is_last_known {
            *self.settings_version.write() = reply.settings_version;
            *self.received_at.write() = Some(self.config.clock.now());
            if !std::mem::take(&mut *self.logged_causes.write()).is_empty() {
                tracing::info!("following the cluster's state again");
            }
        }
        let old = earlier.withheld.clone().unwrap_or_else(|| self.state());
        if reply.version < old.version && !replaces {
            // This replica lags behind the one before, so its state is already known.
            return Ok(());
        }
        if reply.version == old.version && !reply.whole {
            return Ok(());
        }
        let begin = || if reply.whole { ClusterState::default() } else { ClusterState::clone(&old) };
        let mut state = earlier.partial.take().unwrap_or_else(begin);
        if !reply.whole {
            earlier.partial_changes.extend(changes.iter().cloned());
        }
        state.apply(reply.version, changes);
        if reply.has_more {
            earlier.partial = Some(state);
            return Ok(());
        }
        // Only a replacement changes the cluster that requests name, so it must have the id.
        if earlier.expected == Expected::Replacement && state.cluster_id == 0 {
            return Err(RpcError::new(ErrorKind::Unavailable, "the other cluster is still forming"));
        }
        earlier.expected = Expected::Continuation;
        state.generation = old.generation + u64::from(replaces);
        if replaces {
            self.leave_behind(&old, &state);
        }
        if !Arc::ptr_eq(&state.nodes, &old.nodes) {
            self.learn_addresses(&state);
        }
        let state = Arc::new(state);
        let changes = std::mem::take(&mut earlier.partial_changes);
        if let Err(outdated) = state.check_live() {
            if self.outdated.write().replace(outdated).is_none() {
                tracing::warn!(why = %outdated, "this process waits for the upgrade of the cluster");
            }
            earlier.withheld = Some(state);
            return Ok(());
        }
        *self.outdated.write() = None;
        let continues_published = earlier.withheld.take().is_none() && !reply.whole;
        // The lock is held until the state is published, so that a new relay begins either before this version or after it.
        let mut relayed = self.relayed.write();
        if let Some(relayed) = &mut *relayed {
            relayed.take_state(state.clone(), continues_published.then_some(changes));
        }
        sender.send_replace(state);
        Ok(())
    }

    /// Forgets what holds only for a state that was replaced.
    fn leave_behind(&self, old: &ClusterState, new: &ClusterState) {
        let nodes = &self.config.nodes;
        old.nodes.keys().filter(|id| !new.nodes.contains_key(id)).for_each(|id| nodes.remove(*id));
        if new.cluster_id != old.cluster_id && new.cluster_id != 0 {
            nodes.identity().set(new.cluster_id, None);
            *self.former_cluster.write() = Some(old.cluster_id).filter(|id| *id != 0);
            let [from, to] = [old, new].map(|state| format!("{:032x}", state.cluster_id));
            tracing::warn!(from, to, "another cluster has replaced the former one; following it");
        } else if new.version < old.version {
            tracing::warn!(from = old.version, to = new.version, "the cluster has an earlier state; following it");
        }
    }

    fn learn_addresses(&self, state: &ClusterState) {
        let nodes = &self.config.nodes;
        if nodes.identity().cluster().is_none() && state.cluster_id != 0 {
            nodes.identity().set(state.cluster_id, None);
        }
        for (id, node) in state.nodes.iter() {
            if let Some(gateway) = &self.config.gateway {
                nodes.set_address(*id, &gateway.address);
                continue;
            }
            match node.state {
                NodeState::Up | NodeState::Draining => nodes.set_address(*id, &node.address),
                NodeState::Gone => nodes.remove(*id),
            }
        }
    }
}

/// Whether trying again does not help until an operator changes a setting, a certificate or a binary.
fn is_refusal(error: &RpcError) -> bool {
    error.kind == ErrorKind::Rejected || error.class() == stdx::ErrorClass::Setup
}
