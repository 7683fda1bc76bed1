//! Rules, alerts and Alertmanagers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use access::Grant;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::Method;
use model::{Labels, Matcher, TenantId, TimeRange, Timestamp};
use receiver::WriteError;
use serde::Deserialize;
use series::QueryError;

use super::error::BackendError;
use super::scope::Scope;

/// What the routes for rules and alerts need of a process.
pub trait RulesBackend {
    /// The rule groups.
    fn rule_groups<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _scope: Scope,
    ) -> BoxFuture<'a, Result<RuleGroups, QueryError>> {
        Box::pin(async { Ok(RuleGroups::default()) })
    }

    /// Reads or changes stored rule groups, for a user. Returns YAML, or `None` for a change.
    fn rule_config<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _user: RuleConfigUser<'a>,
        _request: RuleConfigRequest<'a>,
    ) -> BoxFuture<'a, Result<Option<String>, RuleConfigError>> {
        Box::pin(async { Err(RuleConfigError::Unavailable("this process stores no rules".to_owned())) })
    }

    /// The PrometheusRule objects that this process offers to rulers, as JSON. `known` is the hash of those that the ruler has.
    fn rule_objects(&self, _known: &str) -> String {
        r#"{"state":"off"}"#.to_owned()
    }

    /// Evaluates the rules that record a metric, and those that they need, from the start of a range on, for a limited time.
    /// For a user with matchers, only the groups that are bound to the same ones count.
    fn backfill<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _matchers: &'a [Matcher],
        _metric: &'a str,
        _range: TimeRange,
    ) -> BoxFuture<'a, Result<Backfilled, WriteError>> {
        Box::pin(async { Err(WriteError::Invalid("this process evaluates no rules".to_owned())) })
    }

    /// The Alertmanagers that this process sends the alerts of a tenant to.
    fn alertmanagers(&self, _tenant: Option<&TenantId>) -> Alertmanagers {
        Alertmanagers::default()
    }

    /// Whether the Alertmanagers of a tenant may also have alerts of other tenants, which then have the label `__tenant_id__`.
    fn shares_alertmanagers(&self, _tenant: &TenantId) -> bool {
        false
    }

    /// Carries out a request with the Alertmanagers that get alerts of this tenant from this process. Returns the status code, and
    /// the body, which is JSON if the code reports success.
    fn alertmanager<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _request: AlertmanagerRequest<'a>,
    ) -> BoxFuture<'a, Result<(u16, Bytes), AlertmanagerError>> {
        Box::pin(async { Err(AlertmanagerError::Absent(BackendError::setup("this process sends no alerts"))) })
    }
}

/// The rule groups of a tenant.
#[derive(Clone, Debug, Default)]
pub struct RuleGroups {
    /// The groups, sorted by file and name.
    pub groups: Vec<RuleGroup>,
    /// Why the status of some groups may be missing.
    pub warnings: Vec<String>,
}

/// A group of rules.
#[derive(Clone, Debug, Default)]
pub struct RuleGroup {
    /// Its name.
    pub name: String,
    /// Its file.
    pub file: String,
    /// The matchers of the user who has stored it, as a selector; empty: none.
    pub matchers: String,
    /// Whether it comes from a file or an object, and not from the configuration API.
    pub is_read_only: bool,
    /// Its rules.
    pub rules: Vec<Rule>,
    /// The time between two evaluations.
    pub interval: Duration,
    /// The maximum number of series or alerts of a rule; 0: no limit.
    pub limit: u64,
    /// How long the last evaluation took.
    pub evaluation_time: Duration,
    /// When the last evaluation began; `None` before the first.
    pub last_evaluation: Option<Timestamp>,
    /// One for each ruler that evaluates it for some sites; none unless it is divided.
    pub site_sets: Vec<SiteSet>,
    /// Why none of its rules is divided although there are sites; otherwise empty.
    pub undivided: String,
}

/// The sites for which one ruler evaluates a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteSet {
    /// The name of the ruler.
    pub ruler: String,
    /// The sites.
    pub sites: Vec<String>,
    /// Those of them whose samples are late.
    pub late: Vec<String>,
    /// Those for which a rule fails.
    pub failing: Vec<String>,
}

/// The user of the configuration API.
#[derive(Clone, Debug, Default)]
pub struct RuleConfigUser<'a> {
    /// The matchers of the user.
    pub matchers: &'a [Matcher],
    /// The entries of the access file that the user acts for. The first owns new groups.
    pub entries: Vec<Arc<Grant>>,
    /// The groups of files and objects that the user sees.
    pub read_only: Vec<RuleGroup>,
}

/// A rule.
#[derive(Clone, Debug, Default)]
pub struct Rule {
    /// The metric of a recording rule, or the name of an alerting rule.
    pub name: String,
    /// The expression.
    pub query: String,
    /// The labels, before templates are expanded.
    pub labels: BTreeMap<String, String>,
    /// The result of the last evaluation.
    pub health: RuleHealth,
    /// The error of the last evaluation; empty if it succeeded.
    pub last_error: String,
    /// Likely mistakes that make no evaluation fail.
    pub warnings: Vec<String>,
    /// How long the last evaluation took.
    pub evaluation_time: Duration,
    /// When the last evaluation began; `None` before the first.
    pub last_evaluation: Option<Timestamp>,
    /// The parts that only alerting rules have; `None` for a recording rule.
    pub alerting: Option<AlertingRule>,
    /// What the rule does while its site is late; `None` if its ruler does not report that.
    pub class: Option<RuleClass>,
    /// For each site, how many results the last evaluation has omitted because the site pushes these series itself.
    pub omitted_results: BTreeMap<String, u64>,
}

/// What a rule does while its site is late.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleClass {
    /// Whether the rule is evaluated at the present. Otherwise it waits for the samples of the site.
    pub is_on_time: bool,
    /// Why the rule has this class, as a clause that can follow "because".
    pub reason: String,
}

/// The result of a rule's last evaluation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RuleHealth {
    /// The evaluation succeeded.
    Ok,
    /// The evaluation failed.
    Err,
    /// The rule was not evaluated yet.
    #[default]
    #[serde(other)]
    Unknown,
}

impl RuleHealth {
    /// The name in the HTTP API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Err => "err",
            Self::Unknown => "unknown",
        }
    }
}

/// The parts that only alerting rules have.
#[derive(Clone, Debug, Default)]
pub struct AlertingRule {
    /// The highest state of an alert.
    pub state: AlertState,
    /// How long an alert is pending before it fires.
    pub hold: Duration,
    /// How long an alert keeps firing when the expression has no result for it any more.
    pub keep_firing_for: Duration,
    /// The annotations, before templates are expanded.
    pub annotations: BTreeMap<String, String>,
    /// The pending and firing alerts; `None` if they were not requested.
    pub alerts: Option<Vec<Alert>>,
}

/// A pending or firing alert.
#[derive(Clone, Debug, Default)]
pub struct Alert {
    /// Its labels.
    pub labels: Labels,
    /// Its annotations.
    pub annotations: BTreeMap<String, String>,
    /// Whether it is pending or firing.
    pub state: AlertState,
    /// When it became active.
    pub active_at: Timestamp,
    /// Since when it has only been firing because of `keep_firing_for`.
    pub keep_firing_since: Option<Timestamp>,
    /// The last value of the expression, with an exponent: `1e+00`.
    pub value: String,
}

/// The state of an alert or of its rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AlertState {
    /// The rule has no alerts.
    Inactive,
    /// The alert has not been active for long enough to fire.
    Pending,
    /// The alert is sent to Alertmanagers.
    Firing,
    /// The rule was not evaluated yet.
    #[default]
    #[serde(other)]
    Unknown,
}

impl AlertState {
    /// The name in the HTTP API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Inactive => "inactive",
            Self::Pending => "pending",
            Self::Firing => "firing",
            Self::Unknown => "unknown",
        }
    }
}

/// The URLs of the Alertmanagers.
#[derive(Clone, Debug, Default)]
pub struct Alertmanagers {
    /// Those that receive alerts.
    pub active: Vec<String>,
    /// Those dropped by relabelling.
    pub dropped: Vec<String>,
}

/// What a user asks of Alertmanagers.
#[derive(Clone, Debug)]
pub enum AlertmanagerRequest<'a> {
    /// A request for one of them, with a path below `/api/v2/` and a body.
    Forward(Method, &'a str, Bytes),
    /// What each of them does with the alert that has these labels.
    Delivery(Labels),
    /// The labels with which these alerts of rules are sent, and the status that one Alertmanager has for them.
    Statuses(Vec<Labels>),
    /// Lists the schedules of silences.
    Schedules,
    /// Adds a schedule in JSON.
    AddSchedule(Bytes),
    /// Removes the schedule with this id.
    RemoveSchedule(&'a str),
}

/// Why a request has no answer from an Alertmanager.
#[derive(Debug, thiserror::Error)]
pub enum AlertmanagerError {
    /// This process has no Alertmanager that the tenant may use.
    #[error(transparent)]
    Absent(BackendError),
    /// The request has failed.
    #[error(transparent)]
    Failed(#[from] BackendError),
}

/// A request for stored rule groups. The texts are a namespace and the name of a group.
#[derive(Clone, Debug)]
pub enum RuleConfigRequest<'a> {
    /// Lists the groups of a namespace, or of all.
    List(Option<&'a str>),
    /// Returns a group.
    Get(&'a str, &'a str),
    /// Adds or replaces the group in a YAML document.
    Put(&'a str, Bytes),
    /// Deletes a group.
    Delete(&'a str, &'a str),
    /// Deletes the groups of a namespace.
    DeleteNamespace(&'a str),
}

/// Why a request for stored rule groups has failed.
#[derive(Clone, Debug)]
pub enum RuleConfigError {
    /// The group is invalid, or exceeds a limit.
    Invalid(String),
    /// The user sees no such group or namespace.
    NotFound,
    /// The name is that of a group with other matchers.
    Taken,
    /// The request may be repeated.
    Unavailable(String),
}

/// The progress of a backfill.
#[derive(Clone, Copy, Debug)]
pub struct Backfilled {
    /// The number of samples and staleness markers.
    pub samples: u64,
    /// Where the next request has to start; `None` if the range is complete.
    pub next: Option<Timestamp>,
}
