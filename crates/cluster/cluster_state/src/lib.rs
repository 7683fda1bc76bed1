//! The state of the cluster, and the client through which every role follows it.
//!
//! [`ClusterState`] has the nodes, the shard map, the scrapers and the catalog of blocks. [`Client`] follows it by a stream of
//! changes, and sends requests to the leader of the metadata group, which decides on all changes.

mod catalog;
mod client;
mod feature;
mod heads;
mod lateness;
mod lifecycle;
mod mend;
mod outside;
mod policy;
mod recent;
mod retention;
mod runs;
mod scrapers;
mod state;
#[expect(missing_docs, reason = "each function converts the type in its name")]
pub mod wire;

pub use catalog::Catalog;
pub use client::{Client, ClientConfig, KnownStatus, Refused, Relay, Relayed, status_without_leader};
pub use feature::{
    BRIEF_ALERTS, DIVIDED_RULES, ELECTIONS_BY_PATH, EXTENDED_LEASES, FEATURE_LEVEL, FORGOTTEN_TENANTS,
    INHERITED_FENCES, JOIN_TOKENS, LEAVING_SCRAPERS, LIFECYCLE, LOWERED_ROOMS, MOVING_SLOTS, NAMED_RINGS,
    OLDEST_LIVE_LEVEL, PROTECTED_HISTORY, PUSHING_SITES, RELEASED_TOKENS, RESHARDING, RULE_OWNERS, RUNS,
    SERIES_FILTERS, SHARED_SLICES, SHARED_STATE, SITE_QUERIES, SITES, SMALL_TENANTS, STANDING_STREAMS, TENANT_LIMITS,
    UNORDERED_GROUPS, WHOLE_GROUPS, check_level, how_to_raise, is_at_birth, level_of,
};
pub use heads::{oldest_in_shards_ms, tenants_in_shards};
pub use lateness::{EXCESSIVE_SKEW_MS, LATE_AFTER_MS, LONGEST_REPLAY_MS};
pub use lifecycle::{Deletion, Lifecycle, LifecycleChange};
pub use mend::CatalogMend;
pub use outside::{GATEWAY, ThroughGateway};
pub use policy::{FOREVER_MS, InvalidPolicy, Policy, PolicyRule};
pub use recent::Recent;
pub use retention::{Configured, Hold, Limits, Pause, PauseKind, Policies, RetentionState};
pub use runs::{
    DAY_MS, ManifestChange, ManifestRef, PERIOD_DAYS, Replacement, RunHistory, Runs, day_of, day_range, period_of,
};
pub use scrapers::{Ring, ScraperId, ScraperMember, Scrapers};
pub use state::{Block, Change, ClusterParams, ClusterState, NO_SHARD, Node, NodeState};
