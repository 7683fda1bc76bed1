//! Selects the replicas of a shard that are asked.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClusterState};
use model::{NodeId, ShardId};
use series::{Consistency, QueryError};
use stdx::{Backoff, Clock, Rng};
use transport::{Client as Connection, Nodes};

use super::error::{Fault, ReplicaError};
use super::site_shards::SiteShards;
use super::slow_nodes::{Delay, SlowNodes};
use super::standing::StandingStreams;
use crate::metrics::Metrics;

/// How long a node has to begin its response for several shards, before each shard is asked by itself.
pub(crate) const GROUPED_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the replicas of a shard are retried: long enough for a leader election.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the replicas of a shard are retried if meta says that the shard has no leader. Meta may be wrong about that.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(2);
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);
/// The maximum size of a shard's response with labels or exemplars.
pub(crate) const MESSAGE_BYTES: usize = 64 << 20;

/// Sends requests to shards. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ShardClient {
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

impl ShardClient {
    /// Tries the replicas of a shard one after the other until one responds.
    pub(crate) async fn ask<T, F: Future<Output = Result<T, ReplicaError>>>(
        &self,
        shard: ShardId,
        consistency: Consistency,
        ask: impl Fn(NodeId, Connection) -> F,
    ) -> Result<T, QueryError> {
        let deadline =
            self.clock.now() + if self.sites.is_leaderless(shard) { LEADERLESS_TIMEOUT } else { RETRY_TIMEOUT };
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
            if self.clock.now() + pause >= deadline || self.sites.is_leaderless(shard) {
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
            // A strong read goes to the leader. Any other read prefers a node that is asked anyway.
            let node = if consistency == Consistency::Strong {
                *first
            } else {
                *candidates.iter().filter(is_as_good).find(|node| grouped.contains_key(node)).unwrap_or(first)
            };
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

    /// Whether a selection for a node may use a standing stream. A traced one needs the headers of its own call.
    pub(crate) fn has_streams_to(&self, node: NodeId) -> bool {
        self.nodes.identity().node() != Some(node) && telemetry::trace_parent().is_none()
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
