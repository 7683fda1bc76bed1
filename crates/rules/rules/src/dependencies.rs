//! What rules read: metrics, and the results of earlier rules of their group.

use std::collections::BTreeSet;
use std::ops::Range;

use model::{METRIC_NAME, MatchOp, Matcher};
use promql::{Descend, Expr};

use crate::alerts::{ALERTNAME, ALERTS, ALERTS_FOR_STATE};
use crate::group::Rule;

/// The metrics that rules select by their names.
pub fn selected_metrics<'a>(rules: impl IntoIterator<Item = &'a Rule>) -> BTreeSet<String> {
    let mut metrics = BTreeSet::new();
    rules.into_iter().for_each(|rule| add_metrics(&rule.expr, &mut metrics));
    metrics
}

fn add_metrics(expr: &Expr, metrics: &mut BTreeSet<String>) {
    expr.walk(&mut |expr, _| {
        let matchers = expr.selector().into_iter().flat_map(|selector| selector.matchers.iter());
        let names = matchers.filter(|matcher| matcher.name() == METRIC_NAME && matcher.op() == MatchOp::Equal);
        metrics.extend(names.map(|matcher| matcher.value().to_owned()));
        Descend::Into
    });
}

/// Splits rules into consecutive runs. No rule of a run needs the results of another one in it.
pub(crate) fn stages(rules: &[Rule]) -> Vec<Range<usize>> {
    let mut stages = Vec::new();
    let mut start = 0;
    for at in 1..rules.len() {
        if rules[start..at].iter().any(|earlier| needs(&rules[at], earlier)) {
            stages.push(start..at);
            start = at;
        }
    }
    if start < rules.len() {
        stages.push(start..rules.len());
    }
    stages
}

/// Whether an expression may select series that another rule writes.
pub fn needs(rule: &Rule, other: &Rule) -> bool {
    let mut is_needed = false;
    rule.expr.walk(&mut |expr, _| {
        if let Some(selector) = expr.selector() {
            is_needed |= selects(&selector.matchers, other);
        }
        if is_needed { Descend::Stop } else { Descend::Into }
    });
    is_needed
}

fn selects(matchers: &[Matcher], other: &Rule) -> bool {
    let allows = |name: &str, value: &str| {
        matchers.iter().filter(|matcher| matcher.name() == name).all(|matcher| matcher.matches(value))
    };
    match other.alerting() {
        None => allows(METRIC_NAME, &other.name),
        Some(_) => {
            let is_alert = allows(METRIC_NAME, ALERTS) || allows(METRIC_NAME, ALERTS_FOR_STATE);
            is_alert && allows(ALERTNAME, &other.name)
        }
    }
}
