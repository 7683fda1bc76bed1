//! Whether a group can be evaluated for some sites at a time: docs/adr/0023-rules-by-site.md.

use promql::ast::{Aggregation, Binary, Call};
use promql::{AggregateOp, BinaryOp, Descend, Expr, ValueType};

use crate::group::{Group, Rule};

/// Why the results for one site may depend on the series of another.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Undivided {
    /// The group has a limit.
    #[error("its limit counts for all sites together")]
    Limit,
    /// A rule sets the label of the site.
    #[error("rule {rule} sets the label {label}")]
    SetsLabel {
        /// The name of the rule.
        rule: String,
        /// The label.
        label: String,
    },
    /// A part of an expression mixes sites, or has results of no site.
    #[error("in rule {rule}, {part} does not preserve the label {label}")]
    Expression {
        /// The name of the rule.
        rule: String,
        /// The beginning of that part.
        part: String,
        /// The label.
        label: String,
    },
}

/// How much of an expression is quoted.
const PART_CHARS: usize = 80;

impl Group {
    /// Checks that the results with a value of `label` depend only on the series with that value, and that each result has the value
    /// of its series.
    ///
    /// # Errors
    /// The first reason why that is not certain.
    pub fn check_divisible(&self, label: &str) -> Result<(), Undivided> {
        if self.limit > 0 {
            return Err(Undivided::Limit);
        }
        self.rules.iter().try_for_each(|rule| check_rule(rule, label))
    }
}

fn check_rule(rule: &Rule, label: &str) -> Result<(), Undivided> {
    let copies = |text: &String| {
        rule.alerting().is_some() && text.split_whitespace().collect::<String>() == format!("{{{{$labels.{label}}}}}")
    };
    if rule.labels.get(label).is_some_and(|text| !copies(text)) {
        return Err(Undivided::SetsLabel { rule: rule.name.clone(), label: label.to_owned() });
    }
    let mixing = if has_selector(&rule.expr) { mixing_part(&rule.expr, label) } else { Some(&rule.expr) };
    let Some(mixing) = mixing else { return Ok(()) };
    let mut part = mixing.to_string();
    if let Some((end, _)) = part.char_indices().nth(PART_CHARS) {
        part.replace_range(end.., "…");
    }
    Err(Undivided::Expression { rule: rule.name.clone(), part, label: label.to_owned() })
}

/// Whether each result of an expression comes from the series with its own value of the label.
pub(crate) fn preserves(expr: &Expr, label: &str) -> bool {
    has_selector(expr) && mixing_part(expr, label).is_none()
}

/// A part of an expression that does not preserve the label; `None` if all of it does.
pub fn mixing_part<'a>(expr: &'a Expr, label: &str) -> Option<&'a Expr> {
    if matches!(expr.value_type(), ValueType::Scalar | ValueType::String) && !has_selector(expr) {
        return None;
    }
    let (is_preserving, operands): (bool, Vec<&Expr>) = match expr {
        Expr::Number(_) | Expr::String(_) | Expr::Vector(_) | Expr::Matrix(_) => return None,
        Expr::Subquery(subquery) => (true, vec![&subquery.expr]),
        Expr::Unary(unary) => (true, vec![&unary.expr]),
        Expr::Paren(paren) => (true, vec![&paren.expr]),
        Expr::Call(call) => (call_preserves(call, label), call.args.iter().collect()),
        Expr::Aggregation(aggregation) => {
            let operands = aggregation.param.as_deref().into_iter().chain([&*aggregation.expr]);
            (aggregation_preserves(aggregation, label), operands.collect())
        }
        // Such as `and on () hour() > 8`, which is the same for all sites.
        Expr::Binary(binary)
            if matches!(binary.op, BinaryOp::And | BinaryOp::Unless) && !has_selector(&binary.right) =>
        {
            (true, vec![&binary.left])
        }
        Expr::Binary(binary) => (binary_preserves(binary, label), vec![&binary.left, &binary.right]),
    };
    if is_preserving { operands.into_iter().find_map(|operand| mixing_part(operand, label)) } else { Some(expr) }
}

fn call_preserves(call: &Call, label: &str) -> bool {
    match call.function.name {
        "absent" | "absent_over_time" | "info" | "scalar" | "vector" => false,
        "label_replace" | "label_join" | "histogram_quantiles" => is_other_label(call.args.get(1), label),
        "histogram_quantile" | "histogram_fraction" => label != "le",
        _ => !call.args.is_empty(),
    }
}

fn aggregation_preserves(Aggregation { op, param, grouping, .. }: &Aggregation, label: &str) -> bool {
    let is_grouped = grouping.labels.iter().any(|name| name == label) != grouping.without;
    is_grouped && (*op != AggregateOp::CountValues || is_other_label(param.as_deref(), label))
}

fn binary_preserves(binary: &Binary, label: &str) -> bool {
    let has_vectors = [&binary.left, &binary.right].iter().all(|side| side.value_type() == ValueType::Vector);
    let matching = binary.matching.as_deref().filter(|_| has_vectors);
    matching.is_none_or(|matching| matching.labels.iter().any(|name| name == label) == matching.on)
}

fn is_other_label(argument: Option<&Expr>, label: &str) -> bool {
    matches!(argument.map(Expr::without_parens), Some(Expr::String(name)) if name.value != label)
}

pub(crate) fn has_selector(expr: &Expr) -> bool {
    let mut has_one = false;
    expr.walk(&mut |part, _| {
        has_one |= part.selector().is_some();
        if has_one { Descend::Stop } else { Descend::Into }
    });
    has_one
}
