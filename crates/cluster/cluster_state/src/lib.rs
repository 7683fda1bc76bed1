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
mod upgrade;
#[expect(missing_docs, reason = "each function converts the type in its name")]
pub mod wire;

pub use catalog::Catalog;
pub use client::{Client, ClientConfig, KnownStatus, Refused, Relay, Relayed, status_without_leader};
pub use feature::{
    DEFAULT_SIZE_LIMIT, DELETED_EXEMPLARS, FEATURE_LEVEL, JOIN_TOKENS, LIFECYCLE, OLDEST_LIVE_LEVEL, PROTECTED_HISTORY,
    PUSHING_SITES, RESHARDING, RUNS, SHARED_STATE, SITES, SUM_OPERATIONS, check_level, how_to_raise, level_of,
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
pub use upgrade::{Outdated, UpgradeStep};
