//! What the leader does for a cluster that an older release has run. [`cluster_state::UpgradeStep`] has the order of the steps.

use cluster_state::{ClusterState, FEATURE_LEVEL, NodeState, OLDEST_LIVE_LEVEL, UpgradeStep, level_of};
use model::NodeId;
use proto::meta::command::Command;
use ring::{SiteChange, SiteSlots};

use super::level::Obstacle;
use super::{LEASE, Leader};
use crate::placement::Fleet;

/// Whether a command may be proposed in an outdated cluster. The replicas of all releases apply these commands alike.
pub(super) fn is_of_membership(command: &Command) -> bool {
    matches!(
        command,
        Command::Bootstrap(_) | Command::Register(_) | Command::NodeGone(_) | Command::RaiseFeatureLevel(_)
    )
}

impl Leader {
    /// Raises the level of an outdated cluster once every node runs this binary.
    ///
    /// If a voter still runs an older release, the operator has begun a rolling upgrade by mistake. That voter gets the leadership,
    /// because it grants the leases and takes the blocks that this binary refuses.
    pub(super) async fn lead_outdated(&self, state: &ClusterState) {
        // The status shows a lost node by its silence, which is counted from the first call.
        self.silences(state);
        if self.awaited_node(state).is_none() {
            return self.raise_to(OLDEST_LIVE_LEVEL).await;
        }
        let voters = self.group.status().voters;
        let older =
            voters.into_iter().find(|node| self.level_of_running(*node).is_some_and(|level| level < FEATURE_LEVEL));
        if let Some(node) = older
            && let Err(error) = self.group.transfer_leader(node).await
        {
            tracing::debug!(%node, %error, "can't transfer the leadership of meta to a node of an older release");
        }
    }

    /// The first node for which the level of an outdated cluster waits.
    pub(super) fn awaited_node(&self, state: &ClusterState) -> Option<Obstacle> {
        let mut members = state.nodes.iter().filter(|(_, node)| node.state != NodeState::Gone);
        members.find_map(|(node, _)| match self.level_of_running(*node) {
            None => Some(Obstacle::UnreachableNode(*node)),
            Some(level) if level < FEATURE_LEVEL => Some(Obstacle::Node(*node, level)),
            Some(_) => None,
        })
    }

    /// The feature level that the binary of a node supports; `None` without a recent heartbeat.
    fn level_of_running(&self, node: NodeId) -> Option<u32> {
        let heartbeat = self.heartbeat_of(node)?;
        (self.clock.now().duration_since(heartbeat.at) < LEASE).then_some(level_of(heartbeat.request.feature_level))
    }

    /// The change of sites that carries out a step, if the step is due.
    pub(super) fn site_change_of(&self, step: UpgradeStep, fleet: &Fleet<'_>) -> Option<SiteChange> {
        if !fleet.leaderless.is_empty() {
            return None;
        }
        match step {
            // The work on retention takes this step.
            UpgradeStep::StoreRetention => None,
            // Shards first learn the sites of their targets. The sites stay where they are, so only the buckets of histograms move.
            UpgradeStep::PlaceSites => self.is_steady_for_sites().then(|| SiteChange {
                id: 0,
                sites: fleet.sites.keys().map(|site| (*site, SiteSlots::ALL)).collect(),
                places_elections: false,
            }),
            // Each election learns its site from its next claim, and an election without a claim begins again at its site.
            UpgradeStep::MoveElections => {
                let now = self.clock.now();
                let since = *self.observed.lock().naming_elections_since.get_or_insert(now);
                let is_due = now.duration_since(since) >= self.delays.tenants.shrink_after;
                is_due.then(|| SiteChange { id: 0, sites: Vec::new(), places_elections: true })
            }
        }
    }
}
