//! Feature levels of the cluster's binaries: see `docs/upgrade.md`.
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
/// Since this level scrapers announce a shutdown, and stay members until others have taken over their targets.
pub const LEAVING_SCRAPERS: u32 = 2;
/// Since this level slots move: older binaries would skip the entries that move them, and report refused samples as stored.
pub const MOVING_SLOTS: u32 = 2;
/// Since this level scrapers belong to rings with names, and records name their ring.
pub const NAMED_RINGS: u32 = 3;
/// Since this level small tenants have few slots, and their blocks share objects in the bucket.
pub const SMALL_TENANTS: u32 = 4;
/// Since this level meta keeps the state that several processes change, and rulers and senders have a ring for each tenant.
pub const SHARED_STATE: u32 = 5;
/// Since this level the shard map and the shards forget tenants that have no series.
pub const FORGOTTEN_TENANTS: u32 = 5;
/// Since this level blocks are merged into runs.
pub const RUNS: u32 = 5;
/// Since this level series can be deleted, and tenants have retention policies.
pub const LIFECYCLE: u32 = 5;
/// Since this level queriers have a ring, in which they share the slices of queries.
pub const SHARED_SLICES: u32 = 5;
/// Since this level the number of shards can change.
pub const RESHARDING: u32 = 5;
/// The level from which shards apply the limits of tenants.
pub const TENANT_LIMITS: u32 = 5;
/// Since this level meta keeps the settings that processes must agree on, one retention and its holds, and the history of adopted
/// clusters. Manifests, imports and shards may use the fields that protect history.
pub const PROTECTED_HISTORY: u32 = 6;
/// The level from which a scraper with more than its share of the load releases tokens of the hash ring.
pub const RELEASED_TOKENS: u32 = 6;
/// The level from which stored rule groups have owners.
pub const RULE_OWNERS: u32 = 6;
/// The level from which the alerts of a large rule are saved without their labels.
pub const BRIEF_ALERTS: u32 = 6;
/// The level from which a shard that adopts a slot also takes over the fences of resized tenants.
pub const INHERITED_FENCES: u32 = 6;
/// The level from which edge clusters join with tokens, and meta keeps revoked rings and the last report of each ring.
pub const JOIN_TOKENS: u32 = 6;
/// The level from which meta keeps retired rings, replaced keys and what rings have delivered, and rules are evaluated by site.
/// Sites have slots of their own, and shards register the sites that they hold.
pub const SITES: u32 = 7;
/// The level from which ingesters answer one selection after the other on a stream.
pub const STANDING_STREAMS: u32 = 7;
/// The level from which shards aggregate series in any order, with only the labels that the query needs.
pub const UNORDERED_GROUPS: u32 = 7;
/// The level from which the elections of HA pairs, and the groups of batch jobs, are in the slots of their sites, and sites keep
/// their pushed targets whole.
pub const PUSHING_SITES: u32 = 8;
/// The level from which a round of series limits lowers rooms before it raises any.
pub const LOWERED_ROOMS: u32 = 8;
/// The level from which shards evaluate whole queries for their sites.
pub const SITE_QUERIES: u32 = 8;
/// The level from which a ruler owns a group for many sites together.
pub const WHOLE_GROUPS: u32 = 8;
/// The level from which the leases of edge scrapers are extended, and gateways renew them together.
pub const EXTENDED_LEASES: u32 = 8;
/// The level from which rulers divide a rule by site although other rules of its group mix sites.
pub const DIVIDED_RULES: u32 = 9;
/// The level from which scrapers and receivers drop, relabel and sum series by the settings of their tenants.
pub const SERIES_FILTERS: u32 = 9;
/// From this level on, the paths of one instance have their own elections in an HA pair.
pub const ELECTIONS_BY_PATH: u32 = 9;
/// Since this level a new cluster begins with the highest level that its founders support. Older founders can't read that.
const LEVEL_AT_BIRTH: u32 = 3;
/// The level of binaries and states that have no levels and report 0.
const FIRST: u32 = 1;

/// The feature level for a reported value.
pub fn level_of(reported: u32) -> u32 {
    reported.max(FIRST)
}

/// Whether a new cluster whose founders all support `level` begins with it.
pub fn is_at_birth(level: u32) -> bool {
    level >= LEVEL_AT_BIRTH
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
