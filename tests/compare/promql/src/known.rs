//! Known differences that are accepted.

use engine::QueryTimes;
use model::Labels;
use promql::{AggregateOp, BinaryOp, Descend, Expr, ParseOptions, Sign, ValueType};

use crate::{Case, SeriesText};

/// Whether our result may differ from the result of Prometheus. Only the series that the operation itself reads count:
///
/// - if rounding errors decide, which differ between math libraries: powers used as operands of a remainder, as angles,
///   as dates or as labels;
/// - if a unary minus, `label_replace` or `label_join` merges a float series and a histogram series: enclosing
///   expressions see one of them in Prometheus, and both in our engine;
/// - if the order of series sorted by a label that some lack affects the result: Prometheus leaves those in any
///   position;
/// - if a quantile or fraction of a native histogram is in the zero bucket: the result depends on whether there are
///   negative or positive buckets, and Prometheus' chunks add the empty buckets of neighbouring histograms;
/// - if `count_values` gets a histogram with custom buckets that was multiplied by NaN or infinity: Prometheus panics,
///   because the zero bucket, which such histograms lack, is not empty then;
/// - if the parameter of an aggregation has an `@`: from the second step of a range on, Prometheus reads further and
///   further before that time.
pub(crate) fn may_differ(case: &Case) -> bool {
    let Ok(expr) = promql::parse(&case.query, &ParseOptions::ALL) else { return false };
    let is_range = matches!(case.times, QueryTimes::Range { .. });
    let mut may = false;
    expr.walk(&mut |part, around| {
        let reads = |is_wanted: &dyn Fn(&SeriesText) -> bool| series_read_by(part, case).into_iter().any(is_wanted);
        let reads_points_with =
            |text: &str| reads(&|series| series.points.iter().flatten().any(|point| point.contains(text)));
        may |= magnifies_rounding_errors(part);
        may |= match part {
            Expr::Unary(unary) => {
                unary.sign == Sign::Minus && part.value_type() == ValueType::Vector && reads_points_with("{")
            }
            Expr::Call(call) if ["label_replace", "label_join"].contains(&call.function.name) => reads_points_with("{"),
            Expr::Call(call) if call.function.name.starts_with("sort_by_label") => !around.is_empty(),
            Expr::Call(call) => {
                ["histogram_quantile", "histogram_quantiles", "histogram_fraction"].contains(&call.function.name)
                    && reads(&|series| changes_sides(&series.points))
            }
            Expr::Aggregation(aggregation) if aggregation.op == AggregateOp::CountValues => {
                reads_points_with("custom_values")
            }
            Expr::Aggregation(aggregation) => {
                let is_ranging = is_range || around.iter().any(|expr| matches!(expr, Expr::Subquery(_)));
                is_ranging && aggregation.param.as_deref().is_some_and(has_fixed_time)
            }
            _ => false,
        };
        Descend::Into
    });
    may
}

/// The series of a case that the selectors within an expression match.
fn series_read_by<'a>(expr: &Expr, case: &'a Case) -> Vec<&'a SeriesText> {
    let mut selectors = Vec::new();
    expr.walk(&mut |part, _| {
        selectors.extend(part.selector());
        Descend::Into
    });
    let is_read = |series: &&SeriesText| {
        // The labels of a series are written like a selector of that series.
        let Ok(pairs) = promql::parse_selector(&series.labels, &ParseOptions::ALL) else { return false };
        let labels = Labels::from_pairs(pairs.iter().map(|pair| (pair.name(), pair.value())));
        selectors.iter().any(|selector| selector.matchers.iter().all(|matcher| matcher.matches_labels(&labels)))
    };
    case.data.series.iter().filter(is_read).collect()
}

/// Whether only some histograms of a series have negative buckets, or positive ones.
fn changes_sides(points: &[Option<String>]) -> bool {
    let histograms = || points.iter().flatten().filter(|point| point.starts_with('{'));
    [" n_buckets:", " buckets:"].iter().any(|side| {
        histograms().any(|histogram| histogram.contains(side)) && !histograms().all(|point| point.contains(side))
    })
}

/// Whether an operation turns the last digits of one of its operands into a large difference, and that operand has rounding errors.
fn magnifies_rounding_errors(expr: &Expr) -> bool {
    let operands_have = |texts: &[&str]| {
        expr.children().map(Expr::to_string).any(|operand| texts.iter().any(|text| operand.contains(text)))
    };
    let is_periodic = match expr {
        Expr::Aggregation(aggregation) if aggregation.op == AggregateOp::CountValues => {
            return operands_have(&[
                "^",
                "atan2",
                "sin",
                "cos",
                "tan",
                "exp(",
                "ln(",
                "log",
                "quantile",
                "histogram",
                "</",
                ">/",
            ]);
        }
        Expr::Binary(binary) => binary.op == BinaryOp::Mod,
        Expr::Call(call) => {
            let name = call.function.name;
            ["sin", "cos", "tan", "minute", "hour", "month", "year"].contains(&name) || name.starts_with("day")
        }
        _ => false,
    };
    is_periodic && operands_have(&["^", "sinh(", "cosh(", "exp(", "atan2"])
}

fn has_fixed_time(expr: &Expr) -> bool {
    let mut has = false;
    expr.walk(&mut |part, _| {
        has |= part.shift().is_some_and(|shift| shift.at.is_some());
        Descend::Into
    });
    has
}
