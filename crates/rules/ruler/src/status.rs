//! The status of rules, for users.

use std::sync::Arc;
use std::time::Duration;

use rules::{Alert, AlertState, Group, Rule};

use crate::lint::{Findings, key};

/// The health of a rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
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
    pub(crate) findings: Arc<Findings>,
}

impl GroupStatus {
    pub(crate) fn new(group: Arc<Group>) -> Self {
        let rules = vec![RuleStatus::default(); group.rules.len()];
        Self { group, evaluation_time: Duration::ZERO, last_evaluation_ms: None, rules, findings: Arc::default() }
    }

    /// The likely mistakes in a rule of the group, by its last check against the stored series.
    pub fn findings_of(&self, rule: &Rule) -> &[String] {
        self.findings.get(&key(rule)).map_or(&[], Vec::as_slice)
    }
}
