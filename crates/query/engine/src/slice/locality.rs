//! Decides whether the result of each step is independent of the other steps of the range.

use promql::{AggregateOp, BinaryOp, Descend, Expr};

use crate::ledger::{Relation, Scope};
use crate::plan::{Plan, SinkPlan, Source, Stage};
use crate::read::Reference;
use crate::scalar::ScalarExpr;

/// Whether no stage or subquery of a plan depends on the range.
pub(super) fn has_local_steps(plan: &Plan) -> bool {
    plan.stages.iter().all(is_local) && !plan.scopes.iter().any(|scope| has_unused_steps(scope, plan))
}

fn is_local(stage: &Stage) -> bool {
    // `info` selects by the series of all steps.
    if matches!(stage.source, Source::Info { .. }) {
        return false;
    }
    let SinkPlan::Aggregate(aggregate, parameter) = &stage.sink else { return true };
    // Errors and annotations name the extremes of a parameter over all steps.
    let is_constant = parameter.as_ref().is_none_or(|parameter| matches!(parameter, ScalarExpr::Constant(_)));
    // Only series from storage have the same order in every range.
    is_constant && (aggregate.op != AggregateOp::Limitk || stage.selection().is_some())
}

/// Whether a subquery has steps between its windows. They can fail the query, and those between two slices would be left out.
fn has_unused_steps(scope: &Scope, plan: &Plan) -> bool {
    let Some((outer, Relation::Subquery { reference: Reference::Offset(_), range })) = scope.outer else {
        return false;
    };
    let outer = plan.scopes[outer].grid;
    outer.len() > 1 && range < outer.step()
}

/// Whether subqueries have no `@` and no sorting inside: the effects of both depend on the first step of the subquery.
pub(super) fn has_local_syntax(expr: &Expr) -> bool {
    !has_part(expr, |part, around| {
        let is_sort = matches!(part, Expr::Call(call) if call.function.name.starts_with("sort"));
        let is_fixed = part.shift().is_some_and(|shift| shift.at.is_some());
        (is_sort || is_fixed) && around.iter().any(|outer| matches!(outer, Expr::Subquery(_)))
    })
}

/// Whether all series of each vector agree on whether their names are dropped at the end. Otherwise the first or the last step of
/// the range decides for series that are merged.
pub(super) fn drops_names_alike(expr: &Expr) -> bool {
    !has_part(expr, |part, _| match part {
        Expr::Binary(binary) => {
            binary.op == BinaryOp::Or || binary.matching.as_ref().is_some_and(|matching| matching.fill.is_some())
        }
        Expr::Call(call) => call.function.name.starts_with("label_"),
        Expr::Subquery(_) => true,
        _ => false,
    })
}

/// Whether an expression has a part that passes a test, which also gets the expressions around that part.
fn has_part(expr: &Expr, test: impl Fn(&Expr, &[&Expr]) -> bool) -> bool {
    let mut has = false;
    expr.walk(&mut |part, around| {
        has |= test(part, around);
        if has { Descend::Stop } else { Descend::Into }
    });
    has
}
