//! Feature levels of the cluster's binaries: see `docs/internals/levels.md`.
//!
//! New kinds of log entries and messages are used only once all nodes support them: the leader of the metadata group then
//! raises the cluster's feature level. The level is never lowered.

use std::fmt::Display;

use transport::{ErrorKind, RpcError};

use crate::state::ClusterState;

/// The highest feature level that this binary supports.
pub const FEATURE_LEVEL: u32 = 10;
/// The lowest feature level at which this binary stores and serves samples: that of the previous release, 0.6.0.
pub const OLDEST_LIVE_LEVEL: u32 = FEATURE_LEVEL - 1;

// Meta applies the commands in a log as the release did that wrote them, so it still needs these levels.

/// From this level on, meta keeps the state that several processes change.
pub const SHARED_STATE: u32 = 5;
/// From this level on, blocks are merged into runs.
pub const RUNS: u32 = 5;
/// From this level on, series can be deleted, and tenants have retention policies.
pub const LIFECYCLE: u32 = 5;
/// From this level on, the number of shards can change.
pub const RESHARDING: u32 = 5;
/// From this level on, meta keeps one retention with its holds, the claim on the bucket, and the events.
pub const PROTECTED_HISTORY: u32 = 6;
/// From this level on, meta keeps the edge sites that have joined with tokens.
pub const JOIN_TOKENS: u32 = 6;
/// From this level on, a new cluster places series by their sites.
pub const SITES: u32 = 7;
/// From this level on, a new cluster places the elections of HA pairs by their sites.
pub const PUSHING_SITES: u32 = 8;
/// From this level on, a new cluster limits its history to a share of the volume of its bucket.
pub const DEFAULT_SIZE_LIMIT: u32 = 10;
/// From this level on, a shard that has dropped samples early removes the exemplars of deletions.
pub const DELETED_EXEMPLARS: u32 = 10;
/// Scrapers sum over targets, and apply the operations that an entry of `drop_series` chooses.
pub const SUM_OPERATIONS: u32 = 10;

/// The level of binaries and states that have no levels and report 0.
const FIRST: u32 = 1;

/// The feature level for a reported value.
pub fn level_of(reported: u32) -> u32 {
    reported.max(FIRST)
}

/// How to reach the feature level that something needs, for the message that refuses it.
pub fn how_to_raise(state: &ClusterState, needed: u32) -> String {
    let level = level_of(state.feature_level);
    format!(
        "this needs feature level {needed}, and the cluster is at level {level}: upgrade all processes, then run \
         `ringwood ctl finalize` (docs/upgrade.md)"
    )
}

/// Refuses a client or node whose binary is too old for the cluster. `reported` is the level from its request.
///
/// # Errors
/// [`ErrorKind::Rejected`], with both levels.
pub fn check_level(state: &ClusterState, who: impl Display, reported: u32) -> Result<(), RpcError> {
    let supported = level_of(reported);
    let needed = level_of(state.feature_level);
    if supported >= needed {
        return Ok(());
    }
    let message = format!(
        "the binary of {who} supports feature level {supported}, and the cluster is at level {needed}: upgrade it"
    );
    Err(RpcError::new(ErrorKind::Rejected, message))
}
