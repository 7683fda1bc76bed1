//! Evaluates the rule groups of a cluster.
//!
//! All rulers know all groups, and share them like scrapers share targets: each group has one owner, and another ruler takes over
//! within seconds if it ends. A rule is stored like a target whose series are computed, so that each of its ticks is stored once,
//! whichever rulers evaluate it. The states of alerts are saved in meta after each evaluation. Ticks that were missed
//! because no ruler or no storage was there are evaluated late, beside the present ones.
//! A rule that keeps sites apart is divided by site, and only a late site waits: docs/adr/0023-rules-by-site.md.
//! Each tenant has its own permits, engine and queues of alerts, so that its rules delay those of no other.
//!
//! # Layers
//!
//! The modules below are listed in layers, from the bottom up. No module imports a later layer, and `cargo xtask tidy` finds any cycle.
//! To learn which tick is evaluated when, begin with `group_loop`.

// Plain types, and what follows from the configuration.
mod failure; // why a rule was not evaluated
mod groups; // the ids, ticks and sites of a group
mod metrics;
mod status; // what users see of a group
mod time; // arithmetic with timestamps

// What a ruler knows about its surroundings.
mod sites; // the sites of a tenant, and which of them are late
mod waits; // outages, backlogs, receivers, imports and permits

// Input and output.
mod output; // stores results, and sends and saves alerts
mod reading; // evaluates expressions

// The settings of a ruler, and the services that the groups of a tenant share.
mod config;
mod services;

// The state of rules between two ticks.
mod state;

// The tasks beside the present evaluations.
mod backfill; // evaluates recording rules over the past, on request
mod catch_up; // evaluates missed ticks, and replays late sites
mod lint; // checks rules against the stored series
mod outage_watch; // keeps the knowledge about outages current
mod site_watch; // keeps the knowledge about sites current

// Evaluates one group at each present tick.
mod group_loop;

// The groups of rings and of tenants.
mod sources;

// The entry point, which has the groups of all tenants, and starts a loop for each group that it owns.
mod ruler;

pub use backfill::Backfill;
pub use config::{Config, EngineOf, Environment};
pub use output::links::graph_link;
pub use reading::query_log::{EndedQuery, QueryLog};
pub use reading::storage::SeriesOf;
pub use ruler::Ruler;
pub use sources::limits::{LimitError, Limits};
pub use sources::ring_rules::{AlertChanges, FetchedRules, Offer, Offering, RingRules, RingRulesFetcher, Scrapers};
pub use sources::ring_tenants::RingTenants;
pub use sources::store::{
    InvalidGroup, NotEvaluated, Rights, RuleStore, RuleUser, StoreError, StoredGroup, StoredGroups, StoredOfTenant,
};
pub use status::{GroupStatus, Health, RuleStatus, SitesStatus};
pub use waits::import_wait::ImportProgress;
pub use waits::receivers::ReceiversMissing;
