//! Recording and alerting rules with the behaviour of Prometheus 3.17.
//!
//! [`read_file`] reads a rule file, and [`Group::new`] prepares one of its groups. [`Rule::evaluate`] evaluates a rule at one time:
//! it returns the series to store, and keeps the states of alerts in [`Alerts`]. The crate has neither clock nor network: the caller
//! decides about the time, and answers queries through [`Queries`].
//!
//! ```
//! use rules::{FileOptions, read_file};
//!
//! let text = "groups: [{name: load, rules: [{alert: HighLoad, expr: load > 2, for: 5m}]}]";
//! let file = read_file(text, &FileOptions::default()).unwrap();
//! assert_eq!(file.groups[0].rules[0].alert, "HighLoad");
//!
//! let mistakes = read_file(&text.replace("load >", "load >> "), &FileOptions::default()).unwrap_err();
//! assert!(mistakes[0].to_string().contains("group \"load\", rule 1, \"HighLoad\": could not parse expression"));
//! ```

mod alerts;
mod check;
mod classes;
mod comparison;
mod dependencies;
mod division;
mod enforced_namespace;
mod evaluate;
mod exported;
mod file;
mod graph;
mod group;
mod lint;
mod mistake;
mod restriction;
mod settings;
mod silence;
mod single;
mod site_changes;
mod site_labels;
mod undivided;

pub use alerts::{
    ALERTNAME, ALERTS, ALERTS_FOR_STATE, Alert, AlertState, Alerts, KEEP_FIRING_SINCE, RESOLVED_RETENTION_MS,
    Restoring, SavedAlerts, StoredAlert, WRONG_CLOCK_MS,
};
pub use classes::{Class, ClassSettings, InputGroup, Reason, Senders, SiteRules, Source};
pub use dependencies::{needs, selected_metrics};
pub use enforced_namespace::{EnforcedNamespace, without_enforced_namespace};
pub use evaluate::{At, Context, Queries, QueryFailure, RuleError};
pub use exported::Exported;
pub use file::{FileOptions, GroupSpec, MetadataSpec, RuleFile, RuleSpec, read_file};
pub use group::{AlertingRule, Defaults, Group, Rule, RuleKind};
pub use mistake::Mistake;
pub use promql::mixing_part;
pub use restriction::Restriction;
pub use settings::ChosenClass;
pub use single::SingleGroup;
pub use site_changes::{AlertChange, Unchangeable};
pub use site_labels::SiteLabeled;
pub use undivided::Undivided;
