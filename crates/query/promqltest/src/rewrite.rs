//! Rewrites queries so that their result does not depend on the evaluation time.

use promql::ast::At;
use promql::{Descend, Expr, ParseOptions};

/// Functions that read the evaluation time even if no selector does.
const READ_THE_TIME: [&str; 15] = [
    "days_in_month",
    "day_of_month",
    "day_of_week",
    "day_of_year",
    "hour",
    "minute",
    "month",
    "year",
    "predict_linear",
    "time",
    "timestamp",
    "start",
    "end",
    "range",
    "step",
];

/// The query with the times of all selectors and subqueries fixed; `None` if its result still depends on the evaluation
/// time.
///
/// `@ start()` and `@ end()` of an instant query are its evaluation time.
pub(crate) fn fixed_to(query: &str, at_ms: i64) -> Option<String> {
    let mut expr = promql::parse(query, &ParseOptions::ALL).ok()?;
    expr.walk_mut(&mut |expr| {
        if let Some(shift) = expr.shift_mut()
            && matches!(shift.at, Some(At::Start | At::End))
        {
            shift.at = Some(At::Time(at_ms));
        }
        Descend::Into
    });
    let mut reads_time = false;
    expr.walk_mut(&mut |expr| {
        if let Expr::Call(call) = &*expr {
            reads_time |= READ_THE_TIME.contains(&call.function.name);
        }
        let is_subquery = matches!(expr, Expr::Subquery(_));
        if let Some(shift) = expr.shift_mut() {
            shift.at.get_or_insert(At::Time(at_ms));
        }
        // A subquery with an `@` fixes the times of its inner expressions.
        if is_subquery { Descend::Over } else { Descend::Into }
    });
    // A string with invalid UTF-8 can't be printed.
    let fixed = (!reads_time).then(|| expr.to_string());
    fixed.filter(|fixed| promql::parse(fixed, &ParseOptions::ALL).is_ok())
}

/// Whether the result depends on the start and end of the query, which differ between instant and range queries.
pub(crate) fn reads_bounds(query: &str) -> bool {
    ["start()", "end()", "range()", "step()"].iter().any(|call| query.contains(call))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_times_of_a_query_are_fixed() {
        for (query, fixed) in [
            ("sum(up)", Some("sum(up @ 60.000)")),
            ("up @ start() + up @ end()", Some("up @ 60.000 + up @ 60.000")),
            ("rate(up[5m] @ 10 offset 1m)", Some("rate(up[5m] @ 10.000 offset 1m)")),
            (
                "sum_over_time(timestamp(up @ end())[5m:1m])",
                Some("sum_over_time(timestamp(up @ 60.000)[5m:1m] @ 60.000)"),
            ),
            ("timestamp(up)", None),
            ("up + time()", None),
        ] {
            assert_eq!(fixed_to(query, 60_000).as_deref(), fixed, "{query}");
        }
    }
}
