//! What the text of an expression tells about its results.

use model::{BUCKET_LABEL, MatchOp, Matcher};
use promql::ast::{Aggregation, Binary, Call, Cardinality};
use promql::{AggregateOp, BinaryOp, Descend, Expr, ValueType};

/// The lowest and the highest value that results may have.
type Bounds = (f64, f64);

const ANY: Bounds = (f64::NEG_INFINITY, f64::INFINITY);

/// Why an expression has no result.
#[derive(Debug, thiserror::Error)]
enum NoResult {
    #[error("no series matches both {0} and {1}")]
    Contradiction(String, String),
    #[error("histogram_quantile needs the label {BUCKET_LABEL}, which its argument removes")]
    BucketsRemoved,
    #[error("both sides of unless are equal")]
    EqualSides,
    #[error("its comparison is never true: {left}, and {right}")]
    NeverTrue { left: String, right: String },
}

/// Why an expression has no result, whatever series there are; `None` if it may have one.
pub(super) fn why_empty(expr: &Expr) -> Option<String> {
    bounds(expr).err().map(|why| why.to_string())
}

/// Whether a result of an expression may have a label.
pub(super) fn may_have(expr: &Expr, label: &str) -> bool {
    let is_among = |names: &[String]| names.iter().any(|name| name == label);
    match expr {
        Expr::Number(_) | Expr::String(_) => false,
        Expr::Vector(_) | Expr::Matrix(_) => true,
        Expr::Subquery(it) => may_have(&it.expr, label),
        Expr::Unary(it) => may_have(&it.expr, label),
        Expr::Paren(it) => may_have(&it.expr, label),
        Expr::Call(Call { function, args, .. }) => {
            let adds_labels = ["label_", "absent", "info", "histogram_quantiles"];
            function.returns == ValueType::Vector
                && (adds_labels.iter().any(|name| function.name.starts_with(name))
                    || args.iter().any(|arg| may_have(arg, label)))
        }
        Expr::Aggregation(Aggregation { op, expr, grouping, .. }) => {
            let is_kept = selects_series(*op) || grouping.without != is_among(&grouping.labels);
            *op == AggregateOp::CountValues || is_kept && may_have(expr, label)
        }
        Expr::Binary(Binary { op, left, right, matching, .. }) => match matching.as_deref() {
            Some(_) if matches!(op, BinaryOp::And | BinaryOp::Unless) => may_have(left, label),
            Some(matching) if *op != BinaryOp::Or && !matching.fill.is_some() => match matching.cardinality {
                Cardinality::ManyToOne => may_have(if is_among(&matching.include) { right } else { left }, label),
                Cardinality::OneToMany => may_have(if is_among(&matching.include) { left } else { right }, label),
                _ => matching.on == is_among(&matching.labels) && may_have(left, label),
            },
            _ => may_have(left, label) || may_have(right, label),
        },
    }
}

/// Whether an aggregation returns some of its input series as they are.
fn selects_series(op: AggregateOp) -> bool {
    matches!(op, AggregateOp::Topk | AggregateOp::Bottomk | AggregateOp::Limitk | AggregateOp::LimitRatio)
}

/// The values that an expression may have, or why it has no result.
fn bounds(expr: &Expr) -> Result<Bounds, NoResult> {
    if let Some(selector) = expr.selector() {
        check_matchers(&selector.matchers)?;
        return Ok(if selector.name() == "up" { (0.0, 1.0) } else { ANY });
    }
    match expr {
        Expr::Number(number) if !number.value.is_nan() => Ok((number.value, number.value)),
        Expr::Paren(it) => bounds(&it.expr),
        Expr::Subquery(it) => bounds(&it.expr),
        Expr::Unary(it) => bounds(&it.expr).map(|_| ANY),
        Expr::Call(call) => of_call(call),
        Expr::Aggregation(it) => bounds(&it.expr).map(|(low, high)| match it.op {
            AggregateOp::Count | AggregateOp::CountValues => (1.0, f64::INFINITY),
            AggregateOp::Group => (1.0, 1.0),
            AggregateOp::Sum if low >= 0.0 => (low, f64::INFINITY),
            AggregateOp::Min | AggregateOp::Max | AggregateOp::Avg => (low, high),
            op if selects_series(op) => (low, high),
            _ => ANY,
        }),
        Expr::Binary(binary) => of_binary(binary),
        _ => Ok(ANY),
    }
}

fn check_matchers(matchers: &[Matcher]) -> Result<(), NoResult> {
    for equal in matchers.iter().filter(|matcher| matcher.op() == MatchOp::Equal) {
        if let Some(other) = matchers.iter().find(|it| it.name() == equal.name() && !it.matches(equal.value())) {
            return Err(NoResult::Contradiction(equal.to_string(), other.to_string()));
        }
    }
    Ok(())
}

fn of_call(call: &Call) -> Result<Bounds, NoResult> {
    let is_series = |arg: &&Expr| matches!(arg.value_type(), ValueType::Vector | ValueType::Matrix);
    let input = match (call.function.name, call.args.iter().find(is_series)) {
        ("absent" | "absent_over_time", _) => return Ok((1.0, 1.0)),
        ("vector", _) => return call.args.first().map_or(Ok(ANY), bounds),
        ("scalar", _) | (_, None) => return Ok(ANY),
        (_, Some(input)) => input,
    };
    let values = bounds(input)?;
    match call.function.name {
        "histogram_quantile" if has_only_buckets(input) && !may_have(input, BUCKET_LABEL) => {
            Err(NoResult::BucketsRemoved)
        }
        "rate" | "irate" | "increase" | "changes" | "resets" | "abs" => Ok((0.0, f64::INFINITY)),
        "count_over_time" => Ok((1.0, f64::INFINITY)),
        "min_over_time" | "max_over_time" | "avg_over_time" | "last_over_time" => Ok(values),
        _ => Ok(ANY),
    }
}

/// Whether all selectors of an expression are for buckets of classic histograms.
fn has_only_buckets(expr: &Expr) -> bool {
    let mut are_buckets = true;
    expr.walk(&mut |expr, _| {
        are_buckets &= expr.selector().is_none_or(|selector| selector.name().ends_with("_bucket"));
        Descend::Into
    });
    are_buckets
}

fn of_binary(binary: &Binary) -> Result<Bounds, NoResult> {
    let Binary { op, left, right, matching, returns_bool, .. } = binary;
    match op {
        _ if matching.as_ref().is_some_and(|matching| matching.fill.is_some()) => Ok(ANY),
        BinaryOp::Or => match (bounds(left), bounds(right)) {
            (Ok(one), Ok(other)) => Ok((one.0.min(other.0), one.1.max(other.1))),
            (one, other) => one.or(other),
        },
        BinaryOp::Unless if left.to_string() == right.to_string() => Err(NoResult::EqualSides),
        BinaryOp::Unless => bounds(left),
        BinaryOp::And => bounds(right).and(bounds(left)),
        _ => {
            let of_left = bounds(left)?;
            let of_right = bounds(right)?;
            if *returns_bool {
                return Ok((0.0, 1.0));
            }
            let holds = match op {
                BinaryOp::Equal => of_left.0 <= of_right.1 && of_right.0 <= of_left.1,
                BinaryOp::NotEqual => of_left != of_right || of_left.0 != of_left.1,
                BinaryOp::Less => of_left.0 < of_right.1,
                BinaryOp::LessOrEqual => of_left.0 <= of_right.1,
                BinaryOp::Greater => of_left.1 > of_right.0,
                BinaryOp::GreaterOrEqual => of_left.1 >= of_right.0,
                _ => return Ok(ANY),
            };
            if !holds {
                return Err(NoResult::NeverTrue { left: describe(left, of_left), right: describe(right, of_right) });
            }
            Ok(match op {
                _ if left.value_type() == ValueType::Scalar => of_right,
                BinaryOp::Less | BinaryOp::LessOrEqual => (of_left.0, of_left.1.min(of_right.1)),
                BinaryOp::Greater | BinaryOp::GreaterOrEqual => (of_left.0.max(of_right.0), of_left.1),
                _ => of_left,
            })
        }
    }
}

/// The values of one side of a comparison, as text.
fn describe(expr: &Expr, (low, high): Bounds) -> String {
    match (expr, low.is_finite(), high.is_finite()) {
        (Expr::Number(_), ..) => format!("the threshold is {expr}"),
        (_, true, false) => format!("{expr} is at least {low}"),
        (_, false, true) => format!("{expr} is at most {high}"),
        _ if low == high => format!("{expr} is {low}"),
        _ => format!("{expr} is between {low} and {high}"),
    }
}

#[cfg(test)]
mod tests {
    use promql::{ParseOptions, parse};

    use super::*;

    #[test]
    fn expressions_without_results_are_found() {
        for (text, expected) in [
            ("count(a) == 0", "count(a) is at least 1, and the threshold is 0"),
            ("1 > count by (x) (a)", "the threshold is 1, and count by (x) (a) is at least 1"),
            ("sum(rate(a[5m])) < 0", "is at least 0"),
            ("avg_over_time(up[5m]) > 90", "is between 0 and 1"),
            ("absent(a) == 0", "absent(a) is 1"),
            ("absent(a) != 1", "absent(a) is 1"),
            ("a > 5 < 3", "a > 5 is at least 5"),
            ("(a > bool 1) > 1", "is between 0 and 1"),
            (r#"b and 2 * a{x="1",x=~"2|3"}"#, r#"no series matches both x="1" and x=~"2|3""#),
            ("histogram_quantile(0.9, sum by (job) (rate(a_bucket[5m]))) > 1", "needs the label le"),
            ("a unless a", "both sides"),
            ("count(a) < 1 or up > 1", "up is between 0 and 1"),
        ] {
            let why = why_empty(&parse(text, &ParseOptions::ALL).unwrap());
            assert!(why.as_ref().is_some_and(|why| why.contains(expected)), "{text}: {why:?}");
        }
    }

    #[test]
    fn expressions_that_may_have_results_pass() {
        for text in [
            "(count(a) or vector(0)) == 0",
            "count(a) == 1",
            "count(a) - count(b) < 0",
            "sum(up) > 1",
            "up != 1",
            "delta(a[5m]) < 0",
            "-rate(a[5m]) < 0",
            "a unless count(a) == 0",
            "count(a) == 0 or absent(a)",
            "absent(up > 1)",
            r#"a{x="1",x!="2"}"#,
            "histogram_quantile(0.9, sum(rate(a[5m])))",
            "histogram_quantile(0.9, sum without (job) (rate(a_bucket[5m])))",
            "a != NaN",
        ] {
            assert_eq!(why_empty(&parse(text, &ParseOptions::ALL).unwrap()), None, "{text}");
        }
    }

    #[test]
    fn labels_are_followed_through_operations() {
        for (text, expected) in [
            ("rate(a[5m]) > 1", true),
            ("sum(a)", false),
            ("sum by (x) (a)", true),
            ("sum by (x) (sum by (y) (a))", false),
            ("sum without (x) (a)", false),
            ("topk by (y) (1, a)", true),
            ("a / on (y) b", false),
            ("a / ignoring (x) b", false),
            ("a / on (y) group_left b", true),
            ("sum(a) * on () group_left (x) b", true),
            ("a * on () group_right sum(b)", false),
            ("sum(a) and b", false),
            ("sum(a) or b", true),
            ("2 * sum(a)", false),
            ("vector(scalar(a))", false),
            (r#"label_replace(sum(a), "x", "1", "", "")"#, true),
        ] {
            assert_eq!(may_have(&parse(text, &ParseOptions::ALL).unwrap(), "x"), expected, "{text}");
        }
    }
}
