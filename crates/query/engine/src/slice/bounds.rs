//! References of a query to its own start and end.

use promql::ast::{At, DurationArg, DurationExpr, DurationKind};
use promql::{Descend, Expr};

/// The start, the end and the length of a query's range in ms, each only if the expression refers to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct UsedBounds {
    start: Option<i64>,
    end: Option<i64>,
    range: Option<i64>,
}

impl UsedBounds {
    /// Those of an expression as it was parsed.
    pub(super) fn of(written: &Expr, start: i64, end: i64) -> Self {
        let mut used = Self::default();
        written.walk(&mut |expr, _| {
            let function = if let Expr::Call(call) = expr { call.function.name } else { "" };
            let at = expr.shift().and_then(|shift| shift.at);
            if function == "start" || at == Some(At::Start) {
                used.start = Some(start);
            }
            if function == "end" || at == Some(At::End) {
                used.end = Some(end);
            }
            if function == "range"
                || durations(expr).any(|arg| matches!(arg, DurationArg::Computed(it) if has_range(it)))
            {
                used.range = Some(end - start);
            }
            Descend::Into
        });
        used
    }
}

/// Replaces `@ start()` and `@ end()` with their times.
pub(super) fn fix_times(expr: &mut Expr, start: i64, end: i64) {
    expr.walk_mut(&mut |expr| {
        if let Some(at) = expr.shift_mut().and_then(|shift| shift.at.as_mut()) {
            *at = match *at {
                At::Start => At::Time(start),
                At::End => At::Time(end),
                fixed @ At::Time(_) => fixed,
            };
        }
        Descend::Into
    });
}

/// The offset, the range and the step of an expression itself.
fn durations(expr: &Expr) -> impl Iterator<Item = &DurationArg> {
    let (range, step) = match expr {
        Expr::Matrix(matrix) => (Some(&matrix.range), None),
        Expr::Subquery(subquery) => (Some(&subquery.range), subquery.step.as_ref()),
        _ => (None, None),
    };
    [expr.shift().map(|shift| &shift.offset), range, step].into_iter().flatten()
}

fn has_range(duration: &DurationExpr) -> bool {
    match &duration.kind {
        DurationKind::Range => true,
        DurationKind::Number(_) | DurationKind::Step => false,
        DurationKind::Unary(_, operand) => has_range(operand),
        DurationKind::Binary(_, left, right) => has_range(left) || has_range(right),
    }
}
