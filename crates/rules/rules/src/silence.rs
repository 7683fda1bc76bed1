//! Finds the rules that must run on time although samples are late, because missing samples can make an alert fire through them.

use std::collections::BTreeMap;

use model::{METRIC_NAME, MatchOp, Matcher};
use promql::{AggregateOp, BinaryOp, Descend, Expr};

use crate::group::Rule;

/// The functions whose results fall while the samples of their range run out.
const FALLING: [&str; 10] = [
    "changes",
    "count_over_time",
    "delta",
    "deriv",
    "idelta",
    "increase",
    "integral",
    "irate",
    "rate",
    "sum_over_time",
];

/// For each rule, whether it is such an alert, or a recording that such an alert reads where the absence of samples counts.
pub fn reacting_to_silence(rules: &[&Rule]) -> Vec<bool> {
    let recordings = Recordings::new(rules);
    let alerts = || (0..rules.len()).filter(|at| rules[*at].alerting().is_some());
    let mut reacts = vec![false; rules.len()];
    let mut watched = Vec::new();
    for at in alerts() {
        let parts = watched_parts(&rules[at].expr, Some(&recordings));
        reacts[at] = !parts.is_empty();
        watched.extend(parts.into_iter().flat_map(|part| recordings.read_by(part)));
    }
    let read_by_alerts = recordings.with_inputs(alerts().flat_map(|at| recordings.read_by(&rules[at].expr)).collect());
    for at in (0..rules.len()).filter(|at| read_by_alerts[*at]) {
        let parts = watched_parts(&rules[at].expr, None);
        if !parts.is_empty() {
            reacts[at] = true;
            watched.extend(parts.into_iter().flat_map(|part| recordings.read_by(part)));
        }
    }
    reacts.into_iter().zip(recordings.with_inputs(watched)).map(|(reacts, is_watched)| reacts || is_watched).collect()
}

/// The parts of an expression whose missing samples can add a result. Comparisons count only with `recordings`.
fn watched_parts<'a>(expr: &'a Expr, recordings: Option<&Recordings<'_>>) -> Vec<&'a Expr> {
    let mut parts = Vec::new();
    let may_fall = |side: &&Expr| recordings.is_some_and(|it| has(side, is_falling) || it.reads_falling(side));
    visit(expr, &mut |part| match part {
        Expr::Call(call) if call.function.name.starts_with("absent") => parts.push(part),
        Expr::Binary(binary) => {
            let (left, right) = (&*binary.left, &*binary.right);
            match binary.op {
                BinaryOp::Unless => parts.push(right),
                BinaryOp::Sub if has(left, is_time) => parts.push(right),
                BinaryOp::Less | BinaryOp::LessOrEqual if has(right, is_time) => parts.push(left),
                BinaryOp::Less | BinaryOp::LessOrEqual => parts.extend(Some(left).filter(may_fall)),
                BinaryOp::Greater | BinaryOp::GreaterOrEqual if has(left, is_time) => parts.push(right),
                BinaryOp::Greater | BinaryOp::GreaterOrEqual => parts.extend(Some(right).filter(may_fall)),
                BinaryOp::Equal | BinaryOp::NotEqual => parts.extend([left, right].into_iter().filter(may_fall)),
                _ => {}
            }
        }
        _ => {}
    });
    parts.retain(|part| has(part, |inner| inner.selector().is_some()));
    parts
}

fn is_time(expr: &Expr) -> bool {
    matches!(expr, Expr::Call(call) if call.function.name == "time")
}

fn is_falling(expr: &Expr) -> bool {
    match expr {
        Expr::Call(call) => FALLING.contains(&call.function.name),
        Expr::Aggregation(aggregation) => matches!(aggregation.op, AggregateOp::Sum | AggregateOp::Count),
        _ => false,
    }
}

fn has(expr: &Expr, is_wanted: impl Fn(&Expr) -> bool) -> bool {
    let mut has_one = false;
    visit(expr, &mut |part| has_one |= is_wanted(part));
    has_one
}

fn visit<'a>(expr: &'a Expr, each: &mut impl FnMut(&'a Expr)) {
    expr.walk(&mut |part, _| {
        each(part);
        Descend::Into
    });
}

/// The positions of the recording rules, by their metrics.
struct Recordings<'a> {
    rules: &'a [&'a Rule],
    by_metric: BTreeMap<&'a str, Vec<usize>>,
}

impl<'a> Recordings<'a> {
    fn new(rules: &'a [&'a Rule]) -> Self {
        let mut by_metric: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (at, rule) in rules.iter().enumerate().filter(|(_, rule)| rule.alerting().is_none()) {
            by_metric.entry(&rule.name).or_default().push(at);
        }
        Self { rules, by_metric }
    }

    fn read_by(&self, expr: &Expr) -> Vec<usize> {
        let mut found = Vec::new();
        visit(expr, &mut |part| {
            let Some(selector) = part.selector() else { return };
            let of_name: Vec<&Matcher> = selector.matchers.iter().filter(|it| it.name() == METRIC_NAME).collect();
            match of_name.iter().find(|matcher| matcher.op() == MatchOp::Equal) {
                Some(equal) => found.extend(self.by_metric.get(equal.value()).into_iter().flatten()),
                None => {
                    let matching = self.by_metric.iter().filter(|(name, _)| of_name.iter().all(|it| it.matches(name)));
                    found.extend(matching.flat_map(|(_, positions)| positions));
                }
            }
        });
        found
    }

    /// Whether an expression reads a recording whose values fall when samples are missing.
    fn reads_falling(&self, expr: &Expr) -> bool {
        let is_read = self.with_inputs(self.read_by(expr));
        self.rules.iter().zip(is_read).any(|(rule, is_read)| is_read && has(&rule.expr, is_falling))
    }

    /// For each rule, whether it is one of these recordings, or they depend on it.
    fn with_inputs(&self, mut next: Vec<usize>) -> Vec<bool> {
        let mut is_reached = vec![false; self.rules.len()];
        while let Some(at) = next.pop() {
            if !std::mem::replace(&mut is_reached[at], true) {
                next.extend(self.read_by(&self.rules[at].expr));
            }
        }
        is_reached
    }
}
