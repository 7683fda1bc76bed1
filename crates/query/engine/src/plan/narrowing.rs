//! Copies matchers from one operand of a join to the other.
//!
//! In `a{namespace="x"} * on (namespace, pod) max by (namespace, pod) (b)`, only the series of `b` in that namespace can match. The
//! others are left out only where they can't make the query fail.

use model::Matcher;
use promql::ast::{Aggregation, Binary, Cardinality, VectorSelector};
use promql::{AggregateOp, BinaryOp, Expr};

use super::builder::Builder;
use super::{Plan, Source};
use crate::identity::METADATA_LABELS;
use crate::scalar::StageId;

impl Builder {
    /// Notes the matchers that the selection of one operand can take from the other.
    pub(super) fn narrow(&mut self, binary: &Binary, left: StageId, right: StageId) {
        let Some(matching) = binary.matching.as_deref().filter(|it| it.on && !it.fill.is_some()) else { return };
        let (from, to, mut stage) = match matching.cardinality {
            Cardinality::OneToMany => (&binary.right, &binary.left, left),
            _ => (&binary.left, &binary.right, right),
        };
        if binary.op == BinaryOp::Or || !binary.op.is_set() && !is_unique(to, &matching.labels) {
            return;
        }
        let mut copied = Vec::new();
        for label in matching.labels.iter().filter(|label| !METADATA_LABELS.contains(&label.as_str())) {
            let (Some(from), Some(to)) = (origin(from, label, true), origin(to, label, false)) else { continue };
            let is_useful = |it: &&Matcher| it.name() == label && !it.matches_empty() && !to.matchers.contains(it);
            copied.extend(from.matchers.iter().filter(is_useful).cloned());
        }
        while let Source::Stage(earlier) = self.plan.stages[stage].source {
            stage = earlier;
        }
        self.plan.stages[stage].narrowing.extend(copied);
    }
}

impl Plan {
    /// Further matchers that all series of a selection pass that have an effect on the result.
    pub(crate) fn narrowing(&self, selection: usize) -> &[Matcher] {
        self.only_user(selection).map_or(&[], |stage| &self.stages[stage].narrowing)
    }
}

/// The selector from which a label reaches the result unchanged, if series with different values of it do not affect each other.
/// Unless it `may_fail`, no series can cause an error on its way.
fn origin<'a>(expr: &'a Expr, label: &String, may_fail: bool) -> Option<&'a VectorSelector> {
    use AggregateOp::{Avg, Count, Group, Max, Min, Sum};
    let is_number = |expr: &Expr| matches!(expr.without_parens(), Expr::Number(_));
    match expr.without_parens() {
        Expr::Vector(selector) => Some(selector),
        Expr::Call(call) if may_fail && ["rate", "irate", "increase"].contains(&call.function.name) => {
            call.args.first()?.selector()
        }
        // Series that lose their names may become duplicates.
        Expr::Binary(it) if may_fail || it.op.is_comparison() && !it.returns_bool => {
            let operand = if is_number(&it.right) { &it.left } else { is_number(&it.left).then_some(&it.right)? };
            origin(operand, label, may_fail)
        }
        Expr::Aggregation(it) if matches!(it.op, Avg | Count | Group | Max | Min | Sum) || takes_one(it) => {
            origin(&it.expr, label, may_fail).filter(|_| it.grouping.labels.contains(label) != it.grouping.without)
        }
        _ => None,
    }
}

/// Whether an expression that has an [`origin`] has at most one series for each combination of some labels.
fn is_unique(expr: &Expr, labels: &[String]) -> bool {
    let Expr::Aggregation(Aggregation { grouping, .. }) = expr.without_parens() else { return false };
    !grouping.without && grouping.labels.iter().all(|label| labels.contains(label))
}

fn takes_one(aggregation: &Aggregation) -> bool {
    aggregation.op == AggregateOp::Topk
        && matches!(aggregation.param.as_deref(), Some(Expr::Number(k)) if k.value == 1.0)
}
