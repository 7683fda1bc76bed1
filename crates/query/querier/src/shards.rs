//! Selects the replicas of a shard that are asked.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClusterState};
use model::{NodeId, ShardId};
use proto::select as wire;
use proto::select::shard_error::Kind;
use series::{Consistency, QueryError};
use stdx::{Backoff, Clock, Rng};
use transport::{Client as Connection, ErrorKind, Nodes, RpcError};

use crate::metrics::Metrics;
use crate::site_shards::SiteShards;
use crate::slow_nodes::{Delay, SlowNodes};
use crate::standing::StandingStreams;

/// The read consistency in wire format.
pub(crate) fn to_wire(consistency: Consistency) -> wire::Consistency {
    match consistency {
        Consistency::Bounded => wire::Consistency::Bounded,
        Consistency::Strong => wire::Consistency::Strong,
        Consistency::StaleOk => wire::Consistency::StaleOk,
    }
}

/// How long a node has to begin its response for several shards, before each shard is asked by itself.
pub(crate) const GROUPED_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the replicas of a shard are retried: long enough for a leader election.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// The same for a shard that is known to have no leader. Meta may be wrong about that.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(2);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// Sends requests to shards. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Shards {
    pub(crate) client: Client,
    pub(crate) nodes: Nodes,
    pub(crate) clock: Clock,
    pub(crate) rng: Rng,
    pub(crate) metrics: Metrics,
    /// The availability zone of this process; empty if it has none.
    pub(crate) zone: Arc<str>,
    /// Chooses the first replica for all requests of a query, so that concurrent ones share packets. `None`: each is random.
    pub(crate) turn: Option<u64>,
    pub(crate) sites: SiteShards,
    pub(crate) streams: StandingStreams,
    pub(crate) slow_nodes: SlowNodes,
}

/// Why a replica did not respond successfully.
#[derive(Clone, Debug)]
pub(crate) enum ReplicaError {
    /// Another replica may succeed.
    Replica(Fault),
    /// All replicas would fail alike.
    Query(QueryError),
}

/// A failure of one replica.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum Fault {
    #[error(transparent)]
    Call(RpcError),
    #[error("{}", .0.message)]
    Reported(wire::ShardError),
    #[error(transparent)]
    Local(QueryError),
    #[error("the request timed out")]
    RequestTimeout,
    #[error("the response timed out")]
    ResponseTimeout,
    #[error("the response ended early")]
    EndedEarly,
    #[error("the response is malformed")]
    Malformed,
    #[error("the response has two headers")]
    TwoHeaders,
    #[error("the response is for another request")]
    OtherRequest,
}

impl From<Fault> for ReplicaError {
    fn from(fault: Fault) -> Self {
        Self::Replica(fault)
    }
}

impl From<RpcError> for ReplicaError {
    fn from(error: RpcError) -> Self {
        match error.kind {
            ErrorKind::Rejected => Self::Query(QueryError::Execution(error.message)),
            _ => Self::Replica(Fault::Call(error)),
        }
    }
}

impl From<tonic::Status> for ReplicaError {
    fn from(status: tonic::Status) -> Self {
        RpcError::from(status).into()
    }
}

impl ReplicaError {
    pub(crate) fn of_shard(error: &wire::ShardError, limit_bytes: u64, what: impl FnOnce() -> String) -> Self {
        match error.kind() {
            Kind::Unavailable | Kind::Corrupt => Self::Replica(Fault::Reported(error.clone())),
            Kind::TooLarge => Self::Query(QueryError::OverBudget { limit_bytes, what: what() }),
            Kind::Invalid => Self::Query(QueryError::Execution(error.message.clone())),
        }
    }
}

impl Shards {
    /// Tries the replicas of a shard one after the other until one responds.
    pub(crate) async fn ask<T, F: Future<Output = Result<T, ReplicaError>>>(
        &self,
        shard: ShardId,
        consistency: Consistency,
        ask: impl Fn(NodeId, Connection) -> F,
    ) -> Result<T, QueryError> {
        let deadline = self.clock.now() + if self.is_leaderless(shard) { LEADERLESS_TIMEOUT } else { RETRY_TIMEOUT };
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE, self.rng.fork());
        let mut failures = Failures::default();
        loop {
            if self.is_removed(shard) {
                return Err(QueryError::Unavailable(format!(
                    "shard {shard} was removed while it was read: retry the query"
                )));
            }
            // The node whose turn it is may just have failed.
            for node in self.candidates(&self.client.state(), shard, consistency, None) {
                let Some(connection) = self.nodes.short_client(node) else { continue };
                // A replica that hangs must leave time for others, and for a newer shard map.
                let limit = deadline.saturating_duration_since(self.clock.now()) / 2;
                let refused = match self.within(limit, node, ask(node, connection)).await {
                    Some(Ok(answer)) => return Ok(answer),
                    Some(Err(ReplicaError::Query(error))) => return Err(error),
                    Some(Err(ReplicaError::Replica(why))) => why,
                    None => Fault::RequestTimeout,
                };
                self.metrics.failovers.inc();
                failures.note(node, refused);
            }
            let pause = backoff.next_pause();
            if self.clock.now() + pause >= deadline || self.is_leaderless(shard) {
                self.metrics.failures.inc();
                return Err(QueryError::Unavailable(format!("shard {shard} can't be read: {failures}")));
            }
            self.clock.sleep(pause).await;
        }
    }

    /// Waits for the response of a node, and remembers whether it was slow.
    pub(crate) async fn within<T, E>(
        &self,
        limit: Duration,
        node: NodeId,
        response: impl Future<Output = Result<T, E>>,
    ) -> Option<Result<T, E>> {
        let began = self.clock.now();
        let response = self.clock.timeout(limit, response).await;
        let now = self.clock.now();
        let took = now - began;
        match response {
            Some(Ok(_)) if took < GROUPED_TIMEOUT / 2 => self.slow_nodes.note_quick(node),
            Some(Err(_)) if took < GROUPED_TIMEOUT / 2 => self.slow_nodes.note_error(node, now),
            Some(_) if took < GROUPED_TIMEOUT => self.slow_nodes.note_slow(node, Delay::Late(now)),
            _ => self.slow_nodes.note_slow(node, Delay::TimedOut(now)),
        }
        response
    }

    pub(crate) fn is_removed(&self, shard: ShardId) -> bool {
        self.client.state().shard_map.as_ref().is_some_and(|map| map.has_removed(shard))
    }

    /// Groups shards by the node to ask first, with as few nodes as the consistency and the zone allow.
    pub(crate) fn by_node(&self, shards: &[ShardId], consistency: Consistency) -> BTreeMap<NodeId, Vec<ShardId>> {
        let state = self.client.state();
        let mut grouped = BTreeMap::<NodeId, Vec<ShardId>>::new();
        for shard in shards {
            let candidates = self.candidates(&state, *shard, consistency, self.turn);
            let Some(first) = candidates.first() else { continue };
            let is_as_good = |node: &&NodeId| self.rank(&state, **node) == self.rank(&state, *first);
            let mut alike = candidates.iter().filter(|_| consistency != Consistency::Strong).filter(is_as_good);
            let node = *alike.find(|node| grouped.contains_key(node)).unwrap_or(first);
            grouped.entry(node).or_default().push(*shard);
        }
        grouped
    }

    /// Sorts nodes that were slow last, and otherwise those in the zone of this process first.
    fn rank(&self, state: &ClusterState, node: NodeId) -> (Option<Delay>, bool) {
        (self.slow_nodes.delay_of(node, self.clock.now()), !self.is_in_zone(state, node))
    }

    fn is_in_zone(&self, state: &ClusterState, node: NodeId) -> bool {
        !self.zone.is_empty() && state.nodes.get(&node).is_some_and(|node| node.zone == *self.zone)
    }

    /// The replicas of a shard in the order in which they are tried: by their [rank](Self::rank); for strong
    /// reads then the leader, which needs no other replica to respond; otherwise in random order, to spread the load.
    fn candidates(
        &self,
        state: &ClusterState,
        shard: ShardId,
        consistency: Consistency,
        turn: Option<u64>,
    ) -> Vec<NodeId> {
        let mut replicas = state.shard_map.as_ref().map_or_else(Vec::new, |map| map.replicas(shard).to_vec());
        if !replicas.is_empty() {
            let first = (turn.unwrap_or_else(|| self.rng.u64()) % replicas.len() as u64) as usize;
            replicas.sort_unstable();
            replicas.rotate_left(first);
        }
        if consistency == Consistency::Strong
            && let Some(leader) = self.client.leader_hint(shard)
        {
            replicas.sort_by_key(|node| *node != leader);
        }
        replicas.sort_by_cached_key(|node| self.rank(state, *node));
        replicas
    }
}

/// The last error of each replica.
#[derive(Debug, Default)]
struct Failures(Vec<(NodeId, Fault)>);

impl Failures {
    fn note(&mut self, node: NodeId, why: Fault) {
        self.0.retain(|(other, _)| *other != node);
        self.0.push((node, why));
    }
}

impl fmt::Display for Failures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("the addresses of its replicas are unknown");
        }
        for (at, (node, why)) in self.0.iter().enumerate() {
            write!(f, "{}node {node}: {why}", if at == 0 { "" } else { "; " })?;
        }
        Ok(())
    }
}
