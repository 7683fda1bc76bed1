//! What remains to be done when a cluster was last run by an older release: docs/upgrade.md.
//!
//! For example, a cluster of 0.4.0 is at feature level 7. This binary treats that cluster as [`Outdated`], and runs only meta's
//! Raft group and its list of nodes. Once every node runs this binary, the leader of meta raises the level to
//! [`OLDEST_LIVE_LEVEL`] in one step. The [`UpgradeStep`]s then follow from the state, and never from the level.

use transport::{ErrorKind, RpcError};

use crate::feature::{OLDEST_LIVE_LEVEL, level_of};
use crate::state::ClusterState;

/// The cluster's feature level is below [`OLDEST_LIVE_LEVEL`], so this binary neither stores nor serves its samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster is at feature level {level}, and this binary needs level {OLDEST_LIVE_LEVEL}, which release 0.6.0 has. Stop all \
     processes, and start them with this binary: the level rises as soon as every ingester runs it, and `ringwood ctl remove \
     --force NODE` removes an ingester that is lost. To upgrade process by process instead, return to the previous binary, \
     upgrade to 0.6.0, and run `ringwood ctl finalize` first (docs/upgrade.md)"
)]
pub struct Outdated {
    level: u32,
}

impl Outdated {
    /// Checks the feature level of a cluster that is formed.
    ///
    /// # Errors
    /// If this binary does not work at that level.
    pub fn check(feature_level: u32) -> Result<(), Self> {
        if feature_level >= OLDEST_LIVE_LEVEL { Ok(()) } else { Err(Self { level: level_of(feature_level) }) }
    }
}

/// The refusal is not final, so that processes of older releases keep what they could not deliver.
impl From<Outdated> for RpcError {
    fn from(outdated: Outdated) -> Self {
        Self::new(ErrorKind::Unavailable, outdated.to_string())
    }
}

/// The steps that finish the upgrade of a cluster that an older release has formed, in their order.
///
/// Values that older releases kept in the bucket are taken over beside these steps, while `shared_state::Table` lists their
/// spaces as pending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeStep {
    /// The leader of meta checks its clock, and stores the retention that was in effect.
    StoreRetention,
    /// The shard map begins to place series by site.
    PlaceSites,
    /// The elections of HA pairs move to the slots of their sites.
    MoveElections,
}

impl ClusterState {
    /// Checks that this binary works at the cluster's feature level. A cluster that is not formed yet has no level, and passes.
    ///
    /// # Errors
    /// If the level is below [`OLDEST_LIVE_LEVEL`].
    pub fn check_live(&self) -> Result<(), Outdated> {
        if self.params.is_none() { Ok(()) } else { Outdated::check(self.feature_level) }
    }

    /// The next step of an upgrade; `None` if no step is left.
    pub fn upgrade_step(&self) -> Option<UpgradeStep> {
        let sites = &self.shard_map.as_ref()?.sites;
        match sites.version {
            None if self.lifecycle.retention.is_none() => Some(UpgradeStep::StoreRetention),
            None => Some(UpgradeStep::PlaceSites),
            Some(_) if !sites.places_elections => Some(UpgradeStep::MoveElections),
            Some(_) => None,
        }
    }
}
