//! Which alerts are covered by tests.

use std::collections::BTreeMap;
use std::fmt;

use model::{METRIC_NAME, Matcher};
use promql::{Descend, Expr, ParseOptions};
use rules::ALERTNAME;

use crate::file::Test;
use crate::suite::Suite;

/// The alerts of rule files, and whether a test covers them.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    alerts: BTreeMap<AlertName, bool>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct AlertName {
    file: String,
    group: String,
    alert: String,
}

impl Coverage {
    /// Adds the alerts of a suite, and what some of its tests cover: alerts for which they state an expectation, and those whose
    /// series `ALERTS` they select.
    pub fn add<'a>(&mut self, suite: &Suite, tests: impl IntoIterator<Item = &'a Test>) {
        let tests: Vec<&Test> = tests.into_iter().collect();
        let exprs = tests.iter().flat_map(|test| &test.promql_expr_test);
        let exprs: Vec<Expr> = exprs.filter_map(|check| promql::parse(&check.expr, &ParseOptions::ALL).ok()).collect();
        for group in suite.groups() {
            for rule in group.rules.iter().filter(|rule| rule.alerting().is_some()) {
                let mut checks = tests.iter().flat_map(|test| &test.alert_rule_test);
                let is_covered = checks.any(|check| check.alertname == rule.name)
                    || exprs.iter().any(|expr| selects_alert(expr, &rule.name));
                let file = group.file.clone();
                let group = group.name.clone();
                let alert = rule.name.clone();
                *self.alerts.entry(AlertName { file, group, alert }).or_default() |= is_covered;
            }
        }
    }
}

/// The share of covered alerts, followed by the others, a line each.
impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let covered = self.alerts.values().filter(|is_covered| **is_covered).count();
        write!(f, "{covered} of {} alerts are covered by tests", self.alerts.len())?;
        for (AlertName { file, group, alert }, _) in self.alerts.iter().filter(|(_, is_covered)| !**is_covered) {
            write!(f, "\n  not covered: {alert} ({file}, group {group})")?;
        }
        Ok(())
    }
}

/// Whether an expression selects the series `ALERTS` of an alert by its name.
fn selects_alert(expr: &Expr, alert: &str) -> bool {
    let mut is_selected = false;
    expr.walk(&mut |expr, _| {
        is_selected |= expr.selector().is_some_and(|selector| {
            let matches = |name: &str, value: &str| {
                let mut matchers = selector.matchers.iter().filter(|matcher| matcher.name() == name).peekable();
                matchers.peek().is_some() && matchers.all(|matcher: &Matcher| matcher.matches(value))
            };
            matches(METRIC_NAME, "ALERTS") && matches(ALERTNAME, alert)
        });
        if is_selected { Descend::Stop } else { Descend::Into }
    });
    is_selected
}
