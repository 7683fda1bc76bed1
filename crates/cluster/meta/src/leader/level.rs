//! Raises the cluster's feature level.

use std::time::Duration;

use cluster_state::{ClusterState, FEATURE_LEVEL, NodeState, OLDEST_LIVE_LEVEL, ScraperId, level_of};
use model::NodeId;
use proto::meta::command::Command;
use stdx::event;
use transport::{ErrorKind, RpcError};

use super::{LEASE, Leader};

/// How long all processes must have supported a level before it is raised, whatever the operator's delay: an older process that
/// just ended may be restarted.
const SHORTEST_DELAY: Duration = Duration::from_secs(10);

/// A process that keeps the level from rising, with the level that it supports.
#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("node {0} supports level {1} only")]
    Node(NodeId, u32),
    #[error("a process that is connected to node {0}, such as a querier, supports level {1} only")]
    Watcher(NodeId, u32),
    #[error("scraper {0} supports level {1} only")]
    Scraper(ScraperId, u32),
    #[error("node {0} is unreachable, and may come back with any binary")]
    UnreachableNode(NodeId),
    #[error("scraper {0} has not renewed its lease with this leader of meta")]
    SilentScraper(ScraperId),
}

impl Obstacle {
    fn supported_level(&self) -> u32 {
        match self {
            Self::Node(_, level) | Self::Watcher(_, level) | Self::Scraper(_, level) => *level,
            Self::UnreachableNode(_) | Self::SilentScraper(_) => level_of(0),
        }
    }
}

impl Leader {
    /// Raises the level to the highest one that all processes have supported for long enough.
    pub(super) async fn raise_level(&self, state: &ClusterState) {
        if state.feature_level >= FEATURE_LEVEL {
            return;
        }
        let now = self.clock.now();
        let known = self.supported_level(state);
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
        let (level, obstacle) = match state.check_live() {
            Ok(()) => (FEATURE_LEVEL, self.obstacle(state)),
            Err(_) => (OLDEST_LIVE_LEVEL, self.awaited_node(state)),
        };
        if state.feature_level >= level {
            return Ok(level);
        }
        if let Some(obstacle) = obstacle {
            let how =
                if level == OLDEST_LIVE_LEVEL { " until every ingester runs the binary of meta's leader" } else { "" };
            let message = format!("the cluster can't be raised to feature level {level}{how}: {obstacle}");
            return Err(RpcError::new(ErrorKind::Rejected, message));
        }
        self.propose(Command::RaiseFeatureLevel(level)).await?;
        tracing::info!(level, "raised the cluster's feature level by order of an operator");
        Ok(level)
    }

    /// The highest level that all processes support.
    pub(crate) fn supported_level(&self, state: &ClusterState) -> u32 {
        self.obstacle(state).map_or(FEATURE_LEVEL, |obstacle| obstacle.supported_level())
    }

    /// The time until the level is raised; `None` if not all processes support a higher one.
    pub(crate) fn raised_in(&self, state: &ClusterState) -> Option<Duration> {
        let (level, since) = self.observed.lock().supported_by_all?;
        let delay = self.delays.finalize_after.max(SHORTEST_DELAY);
        (level > level_of(state.feature_level)).then(|| (since + delay).saturating_duration_since(self.clock.now()))
    }

    /// The process with the lowest level, unless all support [`FEATURE_LEVEL`]. All members, all watchers of the state, and all
    /// scrapers except those behind gateways count.
    fn obstacle(&self, state: &ClusterState) -> Option<Obstacle> {
        let heartbeats = self.heartbeats();
        let leases = self.leases();
        let now = self.clock.now();
        let members = state.nodes.iter().filter(|(_, node)| node.state != NodeState::Gone);
        let nodes = members.map(|(id, _)| {
            let heartbeat = heartbeats.get(id).filter(|heartbeat| now.duration_since(heartbeat.at) < LEASE);
            let Some(heartbeat) = heartbeat else { return Obstacle::UnreachableNode(*id) };
            let own = level_of(heartbeat.request.feature_level);
            match heartbeat.request.watchers_level {
                Some(level) if level < own => Obstacle::Watcher(*id, level),
                _ => Obstacle::Node(*id, own),
            }
        });
        let scrapers = state.scrapers.iter().filter_map(|(id, member)| {
            match leases.get(&id).filter(|lease| lease.request.incarnation == member.incarnation) {
                None => Some(Obstacle::SilentScraper(id)),
                Some(lease) if lease.request.behind_gateway => None,
                Some(lease) => Some(Obstacle::Scraper(id, level_of(lease.request.feature_level))),
            }
        });
        let lowest = nodes.chain(scrapers).min_by_key(Obstacle::supported_level);
        lowest.filter(|obstacle| obstacle.supported_level() < FEATURE_LEVEL)
    }
}
