//! The status of rules, for users.

use std::sync::Arc;
use std::time::Duration;

use rules::{Alert, AlertState, Group, Rule, Undivided};

use crate::division::{Division, Part};
use crate::lint::{Findings, key};
use crate::parts::Parts;
use crate::sites::Sites;

/// The error of a rule names this many sites, and counts the others.
const NAMED_FAILURES: usize = 3;

/// The health of a rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    /// It was not evaluated yet.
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
    /// How long the last evaluation took.
    pub evaluation_time: Duration,
    /// When the last evaluation began, in ms.
    pub last_evaluation_ms: Option<i64>,
    /// The highest state of an alert; `None` before the first evaluation, and for recording rules.
    pub state: Option<AlertState>,
    /// The pending and firing alerts.
    pub alerts: Vec<Alert>,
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
    /// The sites that this ruler evaluates; `None` unless the group is divided.
    pub sites: Option<SitesStatus>,
    /// Why the group is not divided although there are sites.
    pub undivided: Option<Undivided>,
    pub(crate) findings: Arc<Findings>,
}

/// The sites for which one ruler evaluates a group.
#[derive(Clone, Debug, Default)]
pub struct SitesStatus {
    /// All of them.
    pub owned: Vec<String>,
    /// Those whose samples are late.
    pub late: Vec<String>,
    /// Those for which a rule fails.
    pub failing: Vec<String>,
}

impl RuleStatus {
    /// The status of a rule in several parts together.
    fn of<'a>(parts: impl Iterator<Item = (&'a Part, &'a Self)>) -> Self {
        let mut all = Self::default();
        let mut errors = Vec::new();
        for (part, status) in parts {
            all.health = all.health.max(status.health);
            all.evaluation_time = all.evaluation_time.max(status.evaluation_time);
            all.last_evaluation_ms = all.last_evaluation_ms.max(status.last_evaluation_ms);
            all.state = all.state.max(status.state);
            all.alerts.extend(status.alerts.iter().cloned());
            errors.extend((!status.last_error.is_empty()).then_some((part, &status.last_error)));
        }
        let text = |(part, error): &(&Part, &String)| match part {
            Part::Rest => (*error).clone(),
            Part::Site(site) => format!("site {site}: {error}"),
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
            undivided: None,
            findings: Arc::default(),
        }
    }

    /// The status after an evaluation.
    pub(crate) fn of(parts: &Parts, division: &Division, sites: &Sites, started_ms: i64, took: Duration) -> Self {
        let Parts { plan, states, .. } = parts;
        let of_rule =
            |id| RuleStatus::of(states.iter().filter_map(|(part, it)| Some((part, &it.rules.get(id)?.status))));
        let names = |is_named: &dyn Fn(&Part) -> bool| {
            states.keys().filter(|part| is_named(part)).filter_map(Part::site).map(str::to_owned).collect()
        };
        let sites = (!division.sites.is_empty()).then(|| SitesStatus {
            owned: names(&|_| true),
            late: names(&|part| sites.lateness(&plan.group, part).is_some()),
            failing: names(&|part| states[part].rules.values().any(|rule| rule.status.health == Health::Bad)),
        });
        Self {
            evaluation_time: took,
            last_evaluation_ms: Some(started_ms),
            rules: plan.ids.iter().map(of_rule).collect(),
            sites,
            ..Self::new(plan.group.clone())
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
