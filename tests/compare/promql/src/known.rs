//! Known differences that are accepted. [`corrected`](crate::corrected) has those that come from Prometheus 3.17.

use engine::QueryTimes;
use promql::{AggregateOp, Descend, Expr, ParseOptions, Sign, ValueType};

use crate::Case;

/// Whether our result may differ from that of Prometheus:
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
    let has_points_with = |text: &str| {
        case.data.series.iter().any(|series| series.points.iter().flatten().any(|point| point.contains(text)))
    };
    let has_histograms = has_points_with("{");
    let is_range = matches!(case.times, QueryTimes::Range { .. });
    let mut may = is_chaotic(&case.query);
    expr.walk(&mut |part, around| {
        may |= match part {
            Expr::Unary(unary) => has_histograms && unary.sign == Sign::Minus && part.value_type() == ValueType::Vector,
            Expr::Call(call) if ["label_replace", "label_join"].contains(&call.function.name) => has_histograms,
            Expr::Call(call) if call.function.name.starts_with("sort_by_label") => !around.is_empty(),
            Expr::Call(call) => {
                ["histogram_quantile", "histogram_quantiles", "histogram_fraction"].contains(&call.function.name)
                    && case.data.series.iter().any(|series| changes_sides(&series.points))
            }
            Expr::Aggregation(aggregation) if aggregation.op == AggregateOp::CountValues => {
                has_points_with("custom_values")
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

/// Whether only some histograms of a series have negative buckets, or positive ones.
fn changes_sides(points: &[Option<String>]) -> bool {
    let histograms = || points.iter().flatten().filter(|point| point.starts_with('{'));
    [" n_buckets:", " buckets:"].iter().any(|side| {
        histograms().any(|histogram| histogram.contains(side)) && !histograms().all(|point| point.contains(side))
    })
}

fn is_chaotic(query: &str) -> bool {
    let has = |texts: &[&str]| texts.iter().any(|text| query.contains(text));
    let is_inexact =
        has(&["^", "atan2", "sin", "cos", "tan", "exp(", "ln(", "log", "quantile", "histogram", "</", ">/"]);
    let is_steep = has(&["^", "sinh(", "cosh(", "exp(", "atan2"])
        && has(&["%", "sin(", "cos(", "tan(", "minute(", "hour(", "day", "month(", "year("]);
    is_steep || (is_inexact && has(&["count_values"]))
}

fn has_fixed_time(expr: &Expr) -> bool {
    let mut has = false;
    expr.walk(&mut |part, _| {
        has |= part.shift().is_some_and(|shift| shift.at.is_some());
        Descend::Into
    });
    has
}
