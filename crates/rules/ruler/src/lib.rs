//! Evaluates the rule groups of a cluster.
//!
//! All rulers know all groups, and share them like scrapers share targets: each group has one owner, and another ruler takes over
//! within seconds if it ends. A rule is stored like a target whose series are computed, so that each of its ticks is stored once,
//! whichever rulers evaluate it. The states of alerts are saved in meta after each evaluation. Ticks that were missed
//! because no ruler or no storage was there are evaluated late, beside the present ones.
//! A group whose rules keep sites apart is divided by site, and only a late site waits: docs/adr/0023-rules-by-site.md.
//! Each tenant has its own permits, engine and queues of alerts, so that its rules delay those of no other.

mod backfill;
mod backlog;
mod catch_up;
mod configured;
mod division;
mod ending;
mod evaluation;
mod failure;
mod from_series;
mod group_loop;
mod limits;
mod links;
mod lint;
mod metrics;
mod outage;
mod parts;
mod plan;
mod progress;
mod queries;
mod query_log;
mod restore;
mod ring_rules;
mod rule_state;
mod ruler;
mod saved;
mod schedule;
mod sets;
mod site_labels;
mod sites;
mod status;
mod store;
mod tenant;
mod timing;

pub use backfill::Backfill;
pub use limits::{LimitError, Limits};
pub use links::graph_link;
pub use query_log::{EndedQuery, QueryLog};
pub use ring_rules::{AlertChanges, FetchedRules, Offer, Offering, RingRules, RingRulesFetcher, Scrapers};
pub use ruler::{Config, Environment, Ruler};
pub use sites::RingTenants;
pub use status::{GroupStatus, Health, RuleStatus, SitesStatus};
pub use store::{
    InvalidGroup, NotEvaluated, Rights, RuleStore, RuleUser, StoreError, StoredGroup, StoredGroups, StoredOfTenant,
};
pub use tenant::{EngineOf, SeriesOf};
