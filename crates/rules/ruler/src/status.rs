//! The status of rules, for users.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use rules::{Alert, AlertState, Group, Reason, Rule, Undivided};
use simd::xxhash::xxh3_64;

use crate::groups::division::Subgroup;

/// The error of a rule names this many sites, and counts the others.
const NAMED_FAILURES: usize = 3;

/// What the checks against stored series have found, by the [`key`] of the rule.
pub(crate) type Findings = HashMap<u64, Vec<String>>;

/// Changes whenever a rule has to be checked again.
pub(crate) fn key(rule: &Rule) -> u64 {
    let annotations = rule.alerting().map(|alerting| &alerting.annotations);
    xxh3_64(format!("{} {} {:?} {annotations:?}", rule.name, rule.query, rule.labels).as_bytes())
}

/// The health of a rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    /// The rule was not evaluated yet.
    #[default]
    Unknown,
    /// The last evaluation succeeded.
    Good,
    /// The last evaluation failed, or its result was not stored.
    Bad,
}

/// The last evaluation of a rule.
#[derive(Clone, Debug, Default)]
pub struct RuleStatus {
    /// The health.
    pub health: Health,
    /// Why the last evaluation failed; empty if it did not.
    pub last_error: String,
    /// Whether the rule is not evaluated because the history that it reads is being imported. `last_error` says so, too.
    pub waits_for_import: bool,
    /// How long the last evaluation took.
    pub evaluation_time: Duration,
    /// When the last evaluation began, in ms.
    pub last_evaluation_ms: Option<i64>,
    /// The highest state of an alert; `None` before the first evaluation, and for recording rules.
    pub state: Option<AlertState>,
    /// The pending and firing alerts.
    pub alerts: Vec<Alert>,
    /// For each site, how many results the last evaluation has omitted because the site pushes these series itself.
    pub omitted: BTreeMap<String, u64>,
}

/// The status of a group.
#[derive(Clone, Debug)]
pub struct GroupStatus {
    /// The group.
    pub group: Arc<Group>,
    /// How long the last evaluation took.
    pub evaluation_time: Duration,
    /// When the last evaluation began, in ms; `None` if this ruler has not evaluated the group.
    pub last_evaluation_ms: Option<i64>,
    /// The status of each rule.
    pub rules: Vec<RuleStatus>,
    /// The sites that this ruler evaluates; `None` unless a rule of the group is divided.
    pub sites: Option<SitesStatus>,
    /// The reason for the class of each rule, while a whole site is late and has no other sender.
    pub classes: Vec<Reason>,
    /// Why no rule of the group is divided although there are sites.
    pub undivided: Option<Undivided>,
    pub(crate) findings: Arc<Findings>,
    /// The cost of its last evaluation here, in scraped samples.
    pub(crate) cost: u64,
}

/// The sites for which one ruler evaluates a group.
#[derive(Clone, Debug, Default)]
pub struct SitesStatus {
    /// All of them.
    pub owned: Vec<String>,
    /// The sites whose samples are late.
    pub late: Vec<String>,
    /// The sites for which a rule fails.
    pub failing: Vec<String>,
}

impl RuleStatus {
    /// The status of a rule in several subgroups together.
    pub(crate) fn combined<'a>(subgroups: impl Iterator<Item = (&'a Subgroup, &'a Self)>) -> Self {
        let mut all = Self::default();
        let mut errors = Vec::new();
        for (subgroup, status) in subgroups {
            all.health = all.health.max(status.health);
            all.waits_for_import |= status.waits_for_import;
            all.evaluation_time = all.evaluation_time.max(status.evaluation_time);
            all.last_evaluation_ms = all.last_evaluation_ms.max(status.last_evaluation_ms);
            all.state = all.state.max(status.state);
            all.alerts.extend(status.alerts.iter().cloned());
            all.omitted.extend(status.omitted.clone());
            errors.extend((!status.last_error.is_empty()).then_some((subgroup, &status.last_error)));
        }
        let text = |(subgroup, error): &(&Subgroup, &String)| match subgroup {
            Subgroup::Rest => (*error).clone(),
            Subgroup::Site(site) => format!("site {site}: {error}"),
        };
        all.last_error = errors.iter().take(NAMED_FAILURES).map(text).collect::<Vec<_>>().join("; ");
        if errors.len() > NAMED_FAILURES {
            all.last_error += &format!("; and {} more sites", errors.len() - NAMED_FAILURES);
        }
        all
    }
}

impl GroupStatus {
    pub(crate) fn new(group: Arc<Group>) -> Self {
        let rules = vec![RuleStatus::default(); group.rules.len()];
        Self {
            group,
            evaluation_time: Duration::ZERO,
            last_evaluation_ms: None,
            rules,
            sites: None,
            classes: Vec::new(),
            undivided: None,
            findings: Arc::default(),
            cost: 0,
        }
    }

    /// Other rulers have the sites of this one from now on.
    pub(crate) fn stop(&mut self) {
        if self.sites.is_some() {
            *self = Self::new(self.group.clone());
        }
    }

    /// The likely mistakes in a rule of the group, by its last check against the stored series.
    pub fn findings_of(&self, rule: &Rule) -> &[String] {
        self.findings.get(&key(rule)).map_or(&[], Vec::as_slice)
    }
}
