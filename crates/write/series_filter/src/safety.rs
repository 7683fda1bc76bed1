//! Tells whether a query keeps its result when labels are summed away.
//!
//! For example, `sum by (code) (rate(requests_total[5m]))` is *safe* from an entry that sums `pod` away. It aggregates that label
//! with the entry's operation before anything else depends on single series. `rate(requests_total[5m]) > 10` is not safe.

use std::collections::BTreeSet;

use model::Matcher;
use promql::ast::{Aggregation, Binary, Call};
use promql::{AggregateOp, BinaryOp, Descend, Expr, ValueType};

use crate::operation::Operation;

/// What an entry does to the series of one metric.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summing {
    /// The labels that are summed away.
    pub labels: BTreeSet<String>,
    /// How the series are combined.
    pub operation: Operation,
}

/// Why a query would get another result. The text continues a sentence that begins with the query.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Hazard {
    /// A selector has a matcher for a summed label. Even `user!=""` would then select the sums.
    #[error("selects by the label {0}")]
    Selects(String),
    /// The result has a summed label.
    #[error("has a result for each value of {0}")]
    Keeps(String),
    /// A function, an operator or an aggregation depends on single series.
    #[error("applies {what} before it aggregates {label} away")]
    Applies {
        /// The name of the function, the operator or the aggregation.
        what: &'static str,
        /// A summed label that is still there.
        label: String,
    },
    /// The query reads a counter without `rate` or `increase`.
    #[error("reads the value of a counter, whose total begins at 0")]
    ReadsTotal,
}

/// The first reason why a query would get another result. `sums_of` returns what happens to the metrics that a selector reads.
pub fn find_hazard<'a>(query: &Expr, sums_of: &dyn Fn(&[Matcher]) -> Vec<&'a Summing>) -> Option<Hazard> {
    let mut found = None;
    query.walk(&mut |node, ancestors| {
        let matchers = node.selector().map(|selector| &selector.matchers[..]);
        found = matchers.and_then(|it| sums_of(it).into_iter().find_map(|sum| check(it, ancestors, sum).err()));
        if found.is_some() { Descend::Stop } else { Descend::Into }
    });
    found
}

/// Follows the series of a selector through its ancestors, the innermost first, until all summed labels are aggregated away.
fn check(matchers: &[Matcher], ancestors: &[&Expr], sum: &Summing) -> Result<(), Hazard> {
    if let Some(matcher) = matchers.iter().find(|it| sum.labels.contains(it.name())) {
        return Err(Hazard::Selects(matcher.name().to_owned()));
    }
    let mut left = Vec::from_iter(&sum.labels);
    let mut is_total = sum.operation == Operation::Counter;
    for ancestor in ancestors.iter().rev() {
        let Some(label) = left.first().copied() else { break };
        let applies = |what| Hazard::Applies { what, label: label.clone() };
        match ancestor {
            Expr::Call(call) => match call.function.name {
                "absent" | "absent_over_time" => return Ok(()),
                "rate" | "irate" | "increase" if is_total => is_total = false,
                _ if commutes(call, sum) => {}
                name => return Err(applies(name)),
            },
            Expr::Aggregation(Aggregation { op, grouping, .. }) => {
                let fitting = match sum.operation {
                    Operation::Counter | Operation::Gauge => AggregateOp::Sum,
                    Operation::Max => AggregateOp::Max,
                    Operation::Min => AggregateOp::Min,
                };
                if *op == AggregateOp::Group {
                    is_total = false;
                } else if *op != fitting {
                    return Err(applies(op.as_str()));
                }
                left.retain(|label| grouping.labels.contains(label) != grouping.without);
                if let Some(label) = left.first().filter(|_| *op == AggregateOp::Group) {
                    return Err(Hazard::Keeps((*label).clone()));
                }
            }
            Expr::Binary(binary) if !is_scaling(binary) => return Err(applies(binary.op.as_str())),
            Expr::Unary(unary) => return Err(applies(unary.sign.as_str())),
            _ => {}
        }
    }
    match left.first() {
        Some(label) => Err(Hazard::Keeps((*label).clone())),
        None if is_total => Err(Hazard::ReadsTotal),
        None => Ok(()),
    }
}

/// Whether a function of the combined series equals the combination of the function's results.
fn commutes(call: &Call, sum: &Summing) -> bool {
    let names_label = |arg: &Expr| matches!(arg, Expr::String(text) if sum.labels.contains(&text.value));
    match (call.function.name, sum.operation) {
        ("label_replace" | "label_join", _) => !call.args.iter().any(names_label),
        ("histogram_count" | "histogram_sum", Operation::Counter | Operation::Gauge)
        | ("max_over_time" | "last_over_time", Operation::Max)
        | ("min_over_time" | "last_over_time", Operation::Min) => true,
        // A gauge moves between the sums of scrapers, so a function over a range would count it in both.
        _ => false,
    }
}

/// Whether an operator multiplies or divides series by a positive number.
fn is_scaling(binary: &Binary) -> bool {
    let is_factor = |side: &Expr| matches!(side.without_parens(), Expr::Number(number) if number.value > 0.0);
    let scales = |series: &Expr, factor| series.value_type() == ValueType::Vector && is_factor(factor);
    match binary.op {
        BinaryOp::Mul => scales(&binary.left, &binary.right) || scales(&binary.right, &binary.left),
        BinaryOp::Div => scales(&binary.left, &binary.right),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use promql::ParseOptions;

    use super::*;

    #[test]
    fn a_query_is_safe_if_it_first_aggregates_the_labels_away_with_their_operation() {
        let labels = BTreeSet::from(["instance", "pod"].map(str::to_owned));
        let sums = [("c", Operation::Counter), ("g", Operation::Gauge), ("m", Operation::Max)]
            .map(|(metric, operation)| (metric, Summing { labels: labels.clone(), operation }));
        let sums_of = |matchers: &[Matcher]| {
            let is_read = |metric: &str| matchers.contains(&Matcher::equal(model::METRIC_NAME, metric));
            Vec::from_iter(sums.iter().filter(|(metric, _)| is_read(metric)).map(|(_, sum)| sum))
        };
        for (query, expected) in [
            ("sum by (code) (rate(c[5m])) / ignoring (code) group_left sum(rate(c[5m])) > 0.1", ""),
            ("histogram_quantile(0.9, sum by (le) (increase(c[5m]) * 60))", ""),
            ("sum without (pod) (sum without (instance) (2 * g))", ""),
            ("max by (job) (max_over_time(m[5m])) > 5 or absent(c) or group by (job) (c)", ""),
            ("count(other) * on (pod) other", ""),
            ("sum(rate(c{pod!=\"\"}[5m]))", "selects by the label pod"),
            ("sum by (pod) (rate(c[5m]))", "has a result for each value of pod"),
            ("sum without (pod) (g)", "has a result for each value of instance"),
            ("sum(group by (pod) (g))", "has a result for each value of pod"),
            ("sum(rate(c[5m]) > 10)", "applies > before it aggregates instance away"),
            ("sum(g * on (pod) group_left info)", "applies * before it aggregates instance away"),
            ("avg(g)", "applies avg before it aggregates instance away"),
            ("max(g)", "applies max before it aggregates instance away"),
            ("sum(m)", "applies sum before it aggregates instance away"),
            ("sum(max_over_time(g[5m]))", "applies max_over_time before it aggregates instance away"),
            ("sum(avg_over_time(g[5m]))", "applies avg_over_time before it aggregates instance away"),
            ("sum(rate(g[5m]))", "applies rate before it aggregates instance away"),
            ("sum(c)", "reads the value of a counter, whose total begins at 0"),
        ] {
            let hazard = find_hazard(&promql::parse(query, &ParseOptions::ALL).unwrap(), &sums_of);
            assert_eq!(hazard.map(|it| it.to_string()).unwrap_or_default(), expected, "{query}");
        }
    }
}
