//! Raises the cluster's feature level.

use std::time::Duration;

use cluster_state::{ClusterState, FEATURE_LEVEL, NodeState, level_of};
use proto::meta;
use proto::meta::command::Command;
use stdx::event;
use transport::{ErrorKind, RpcError};

use super::{LEASE, Leader};

/// How long all processes must have supported a level before it is raised, whatever the operator's delay: an older process that
/// just ended may be restarted.
const SHORTEST_DELAY: Duration = Duration::from_secs(10);

/// A process that does not support the highest level, by which the operator recognizes it.
type Older = (String, u32);

impl Leader {
    /// Raises the level to the highest one that all processes have supported for long enough.
    pub(super) async fn raise_level(&self, state: &ClusterState) {
        if state.feature_level >= FEATURE_LEVEL {
            return;
        }
        let now = self.clock.now();
        let known = self.supported_by_all(state).0;
        {
            let mut observed = self.observed.lock();
            if observed.supported_by_all.is_none_or(|(level, _)| level != known) {
                observed.supported_by_all = Some((known, now));
            }
        }
        if self.raised_in(state).is_some_and(|left| left.is_zero()) {
            self.raise_to(known).await;
        }
    }

    pub(super) async fn raise_to(&self, level: u32) {
        if self.try_propose(Command::RaiseFeatureLevel(level)).await {
            tracing::info!(name: event::CHANGE, level, "raised the cluster's feature level");
        }
    }

    /// Raises the level at once, by order of an operator. Returns the new level.
    ///
    /// # Errors
    /// [`ErrorKind::Rejected`] if some process does not support a higher level. The message names it.
    pub(crate) async fn finalize(&self, state: &ClusterState) -> Result<u32, RpcError> {
        let (known, older) = self.supported_by_all(state);
        let level = level_of(state.feature_level);
        if let Some((process, supported)) = older.filter(|_| level < FEATURE_LEVEL) {
            let message = format!(
                "the cluster can't be raised to feature level {FEATURE_LEVEL}: {process} supports level {supported} only"
            );
            return Err(RpcError::new(ErrorKind::Rejected, message));
        }
        if known > level {
            self.propose(Command::RaiseFeatureLevel(known)).await?;
            tracing::info!(level = known, "raised the cluster's feature level by order of an operator");
        }
        Ok(known.max(level))
    }

    /// The highest level that all processes support, for operators.
    pub(crate) fn supported_level(&self, state: &ClusterState) -> u32 {
        self.supported_by_all(state).0
    }

    /// The time until the level is raised; `None` if not all processes support a higher one.
    pub(crate) fn raised_in(&self, state: &ClusterState) -> Option<Duration> {
        let (level, since) = self.observed.lock().supported_by_all?;
        let delay = self.delays.finalize_after.max(SHORTEST_DELAY);
        (level > level_of(state.feature_level)).then(|| (since + delay).saturating_duration_since(self.clock.now()))
    }

    /// The highest level that all members, all watchers of the state, and all scrapers except those behind gateways support, and the
    /// process that supports no higher one. A node without a recent heartbeat may come back with any binary, so it counts as the
    /// lowest level.
    fn supported_by_all(&self, state: &ClusterState) -> (u32, Option<Older>) {
        let heartbeats = self.heartbeats();
        let leases = self.leases();
        let now = self.clock.now();
        let members = state.nodes.iter().filter(|(_, node)| node.state != NodeState::Gone);
        let nodes = members.map(|(id, _)| {
            let heartbeat = heartbeats.get(id).filter(|heartbeat| now.duration_since(heartbeat.at) < LEASE);
            match heartbeat.map(|heartbeat| supported_by(&heartbeat.request)) {
                Some((level, true)) => (format!("node {id}"), level),
                Some((level, false)) => {
                    (format!("a process that is connected to node {id}, such as a querier,"), level)
                }
                None => (format!("node {id}, which is unreachable,"), 0),
            }
        });
        let scrapers = state.scrapers.iter().filter_map(|(id, member)| {
            let lease = leases.get(&id).filter(|lease| lease.request.incarnation == member.incarnation);
            let is_behind_gateway = lease.is_some_and(|lease| lease.request.behind_gateway);
            let level = lease.map_or(0, |lease| lease.request.feature_level);
            (!is_behind_gateway).then(|| (format!("scraper {id}"), level))
        });
        let levels = nodes.chain(scrapers).map(|(process, level)| (process, level_of(level)));
        let lowest = levels.min_by_key(|(_, level)| *level).filter(|(_, level)| *level < FEATURE_LEVEL);
        (lowest.as_ref().map_or(FEATURE_LEVEL, |(_, level)| *level), lowest)
    }
}

/// The highest level that a node and all processes that watch the state through it support, and whether that is the node's own.
fn supported_by(heartbeat: &meta::HeartbeatRequest) -> (u32, bool) {
    let own = level_of(heartbeat.feature_level);
    let watchers = heartbeat.watchers_level.unwrap_or(u32::MAX);
    (own.min(watchers), own <= watchers)
}
