//! How the class *on time* spreads from rule to rule, so that no rule mixes complete and incomplete input.
//!
//! A recording that is on time stores results of incomplete input, and nothing replaces them. A replay that divided a complete series
//! by such results would store a wrong ratio. At the present, both series lack the same samples.

use std::collections::BTreeSet;

use model::Matcher;
use promql::{AggregateOp, BinaryOp, Expr};

use super::reason::Reason;
use crate::graph::{Graph, RuleId};
use crate::silence::Effect;

/// The ways in which the class can spread among the rules of a graph.
#[derive(Debug)]
pub(super) struct Spreading {
    /// For each recording, the readers whose results are wrong if the recording has had incomplete input.
    affected: Vec<BTreeSet<RuleId>>,
    /// The rules with several inputs. Each recording is one input, and all other series together are one.
    combining: BTreeSet<RuleId>,
}

impl Spreading {
    /// `effects` has the effect of a site's silence on each rule.
    pub(super) fn new(graph: &Graph, effects: &[Effect]) -> Self {
        let mut affected = vec![BTreeSet::new(); graph.ids().len()];
        for reader in graph.ids() {
            visit_selectors(&graph.rule(reader).expr, Use::Values, &mut |selector, used| {
                for input in graph.recordings(reader, selector) {
                    // The replay adds the series that a recording has lacked. So a reader that only asks which series exist is
                    // misled only by series that the silence has added.
                    if used == Use::Values || effects[input].adds_results() {
                        affected[input].insert(reader);
                    }
                }
            });
        }
        let input_count = |id: RuleId| {
            graph.recorded_inputs(id).filter(|input| *input != id).count() + usize::from(graph.selects_unrecorded(id))
        };
        Self { affected, combining: graph.ids().filter(|id| input_count(*id) > 1).collect() }
    }

    /// Puts on time each recording that a rule which is on time reads, and each rule that combines incomplete results with other input.
    ///
    /// `reasons` begins with the reason that each rule has by itself. `stores_incomplete` tells whether a recording with a reason
    /// stores results for which it has lacked samples.
    pub(super) fn spread(
        &self,
        graph: &Graph,
        reasons: &mut [Reason],
        stores_incomplete: impl Fn(RuleId, &Reason) -> bool,
    ) {
        let mut incomplete = BTreeSet::new();
        let mut changed: Vec<RuleId> = graph.ids().rev().collect();
        while let Some(id) = changed.pop() {
            let name = &graph.rule(id).name;
            if reasons[id].is_on_time() {
                for input in graph.recorded_inputs(id) {
                    if reasons[input].is_default() {
                        reasons[input] = Reason::ReadBy(name.clone());
                        changed.push(input);
                    }
                }
            }
            if graph.is_alert(id) || !stores_incomplete(id, &reasons[id]) {
                continue;
            }
            // A recording that waits passes incomplete results on to its own readers.
            let mut passing_on = vec![id];
            while let Some(recording) = passing_on.pop() {
                if !incomplete.insert(recording) {
                    continue;
                }
                for &reader in &self.affected[recording] {
                    if reasons[reader].is_default() && self.combining.contains(&reader) {
                        reasons[reader] = Reason::Combines(name.clone());
                        changed.push(reader);
                    }
                    passing_on.push(reader);
                }
            }
        }
    }
}

/// What an expression takes from the results of an operand.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Values,
    /// The expression asks only which series exist.
    Presence,
}

/// Calls `visit` for each selector of an expression. `used` is what the rule takes from the whole expression.
fn visit_selectors(expr: &Expr, used: Use, visit: &mut dyn FnMut(&[Matcher], Use)) {
    if let Some(selector) = expr.selector() {
        return visit(&selector.matchers, used);
    }
    let used_of_operands = match expr {
        Expr::Binary(binary) if matches!(binary.op, BinaryOp::And | BinaryOp::Unless) => {
            visit_selectors(&binary.left, used, visit);
            return visit_selectors(&binary.right, Use::Presence, visit);
        }
        Expr::Binary(binary) if binary.op == BinaryOp::Or => used,
        Expr::Paren(_) => used,
        Expr::Aggregation(it) if matches!(it.op, AggregateOp::Group | AggregateOp::Count) => Use::Presence,
        Expr::Call(call) if ["absent", "absent_over_time", "present_over_time"].contains(&call.function.name) => {
            Use::Presence
        }
        _ => Use::Values,
    };
    for operand in expr.children() {
        visit_selectors(operand, used_of_operands, visit);
    }
}
