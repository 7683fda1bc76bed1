//! Whether an expression can be evaluated for each value of a label by itself.

use crate::ast::{Aggregation, Binary, Call};
use crate::{AggregateOp, BinaryOp, Descend, Expr, ValueType};

/// Whether each result of an expression comes from the series with its own value of the label.
pub fn preserves(expr: &Expr, label: &str) -> bool {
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

/// Whether an expression reads any series. `info` has a selector of its own.
pub fn has_selector(expr: &Expr) -> bool {
    let mut has_one = false;
    expr.walk(&mut |part, _| {
        has_one |= part.selector().is_some() || matches!(part, Expr::Call(call) if call.function.name == "info");
        if has_one { Descend::Stop } else { Descend::Into }
    });
    has_one
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operand_with_info_is_not_the_same_for_all_sites() {
        let is_preserving = |text| preserves(&crate::parse(text, &crate::ParseOptions::ALL).unwrap(), "cluster");
        assert!(is_preserving("up and on () vector(1)"));
        assert!(!is_preserving("up and on () info(vector(1))"));
    }
}
