//! Evaluates the rule groups of a cluster.
//!
//! All rulers know all groups, and share them like scrapers share targets: each group has one owner, and another ruler takes over
//! within seconds if it ends. A rule is stored like a target whose series are computed, so that each of its ticks is stored once,
//! whichever rulers evaluate it. The states of alerts are saved in meta after each evaluation. Ticks that were missed
//! because no ruler or no storage was there are evaluated late, beside the present ones.
//! A rule that keeps sites apart is divided by site, and only a late site waits: docs/adr/0023-rules-by-site.md.
//! Each tenant has its own permits, engine and queues of alerts, so that its rules delay those of no other.
//!
//! The files have no import cycle. From the top:
//!
//! | files | job |
//! | --- | --- |
//! | `ruler` | has the groups of all tenants, and starts a loop for each that it owns |
//! | `group_loop`, `evaluation`, `parts`, `part_state`, `rule_state` | evaluate a group at the present tick |
//! | `catch_up` | evaluates past ticks. `requests` connects it with the loop, and `progress` tells which ticks are missing |
//! | `site_watch`, `outage_watch` | keep `sites` and `outage` current |
//! | `services` | reads series (`storage`), stores them (`results`), sends alerts (`notifications`) and saves them (`saved`) |
//! | `site_state`, `schedule`, `import_wait`, `plan`, `division` | decide without I/O |

mod backfill;
mod backlog;
mod catch_up;
mod config;
mod configured;
mod division;
mod ending;
mod evaluation;
mod failure;
mod from_series;
mod group_loop;
mod ids;
mod import_wait;
mod limits;
mod links;
mod lint;
mod metrics;
mod notifications;
mod order;
mod outage;
mod outage_watch;
mod part_state;
mod parts;
mod permits;
mod plan;
mod predecessor;
mod progress;
mod queries;
mod query_log;
mod relabeled;
mod requests;
mod restore;
mod results;
mod ring_rules;
mod ring_tenants;
mod rule_queries;
mod rule_state;
mod ruler;
mod saved;
mod schedule;
mod services;
mod sets;
mod site_labels;
mod site_state;
mod site_watch;
mod sites;
mod sizing;
mod status;
mod storage;
mod store;
mod unrecorded;

pub use backfill::Backfill;
pub use config::{Config, EngineOf, Environment};
pub use import_wait::ImportProgress;
pub use limits::{LimitError, Limits};
pub use links::graph_link;
pub use query_log::{EndedQuery, QueryLog};
pub use ring_rules::{AlertChanges, FetchedRules, Offer, Offering, RingRules, RingRulesFetcher, Scrapers};
pub use ring_tenants::RingTenants;
pub use ruler::Ruler;
pub use status::{GroupStatus, Health, RuleStatus, SitesStatus};
pub use storage::SeriesOf;
pub use store::{
    InvalidGroup, NotEvaluated, Rights, RuleStore, RuleUser, StoreError, StoredGroup, StoredGroups, StoredOfTenant,
};
