//! Traversal of syntax trees.

use crate::Expr;
use crate::ast::Subquery;

/// How a walk continues after an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Descend {
    /// With its children.
    Into,
    /// With the next expression, skipping its children.
    Over,
    /// The walk ends.
    Stop,
}

impl Expr {
    /// The direct children of this expression, in the order written.
    pub fn children(&self) -> impl Iterator<Item = &Self> {
        let (first, second, rest): (Option<&Self>, Option<&Self>, &[Self]) = match self {
            Self::Number(_) | Self::String(_) | Self::Vector(_) | Self::Matrix(_) => (None, None, &[]),
            Self::Subquery(Subquery { expr, .. }) => (Some(expr), None, &[]),
            Self::Call(call) => (None, None, &call.args),
            Self::Aggregation(aggregation) => (aggregation.param.as_deref(), Some(&aggregation.expr), &[]),
            Self::Binary(binary) => (Some(&binary.left), Some(&binary.right), &[]),
            Self::Unary(unary) => (Some(&unary.expr), None, &[]),
            Self::Paren(paren) => (Some(&paren.expr), None, &[]),
        };
        first.into_iter().chain(second).chain(rest)
    }

    /// Mutable references to [`Self::children`].
    pub fn children_mut(&mut self) -> impl Iterator<Item = &mut Self> {
        let (first, second, rest): (Option<&mut Self>, Option<&mut Self>, &mut [Self]) = match self {
            Self::Number(_) | Self::String(_) | Self::Vector(_) | Self::Matrix(_) => (None, None, &mut []),
            Self::Subquery(Subquery { expr, .. }) => (Some(expr), None, &mut []),
            Self::Call(call) => (None, None, &mut call.args),
            Self::Aggregation(aggregation) => (aggregation.param.as_deref_mut(), Some(&mut aggregation.expr), &mut []),
            Self::Binary(binary) => (Some(&mut binary.left), Some(&mut binary.right), &mut []),
            Self::Unary(unary) => (Some(&mut unary.expr), None, &mut []),
            Self::Paren(paren) => (Some(&mut paren.expr), None, &mut []),
        };
        first.into_iter().chain(second).chain(rest)
    }

    /// Visits this expression and all its descendants in pre-order, in the order written.
    ///
    /// The visitor also receives the ancestors, outermost first.
    pub fn walk<'a>(&'a self, visit: &mut dyn FnMut(&'a Self, &[&'a Self]) -> Descend) {
        self.walk_below(&mut Vec::new(), visit);
    }

    /// Visits this expression and all its descendants in pre-order, in the order written. The visitor may change each;
    /// the walk then continues with the children of the changed expression.
    pub fn walk_mut(&mut self, visit: &mut dyn FnMut(&mut Self) -> Descend) {
        self.walk_mut_below(visit);
    }

    fn walk_below<'a>(
        &'a self,
        path: &mut Vec<&'a Self>,
        visit: &mut dyn FnMut(&'a Self, &[&'a Self]) -> Descend,
    ) -> Walked {
        match visit(self, path) {
            Descend::Into => {}
            Descend::Over => return Walked::ToTheEnd,
            Descend::Stop => return Walked::Stopped,
        }
        path.push(self);
        for child in self.children() {
            if child.walk_below(path, visit) == Walked::Stopped {
                return Walked::Stopped;
            }
        }
        path.pop();
        Walked::ToTheEnd
    }

    fn walk_mut_below(&mut self, visit: &mut dyn FnMut(&mut Self) -> Descend) -> Walked {
        match visit(self) {
            Descend::Into => {}
            Descend::Over => return Walked::ToTheEnd,
            Descend::Stop => return Walked::Stopped,
        }
        for child in self.children_mut() {
            if child.walk_mut_below(visit) == Walked::Stopped {
                return Walked::Stopped;
            }
        }
        Walked::ToTheEnd
    }
}

#[derive(PartialEq, Eq)]
enum Walked {
    ToTheEnd,
    Stopped,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ast::At;
    use crate::{ParseOptions, parse};

    const TEXT: &str = "topk(1, sum(a)) + max_over_time((b - 2)[5m:])";

    #[test]
    fn walks_are_in_pre_order() {
        let expr = parse(TEXT, &ParseOptions::ALL).unwrap();
        let mut seen = Vec::new();
        expr.walk(&mut |expr, around| {
            seen.push(format!("{}{}", "-".repeat(around.len()), expr.span().of(TEXT)));
            Descend::Into
        });
        assert_eq!(
            seen,
            [
                TEXT,
                "-topk(1, sum(a))",
                "--1",
                "--sum(a)",
                "---a",
                "-max_over_time((b - 2)[5m:])",
                "--(b - 2)[5m:]",
                "---(b - 2)",
                "----b - 2",
                "-----b",
                "-----2",
            ]
        );
    }

    #[test]
    fn walks_skip_children_on_request() {
        let mut expr = parse(TEXT, &ParseOptions::ALL).unwrap();
        // A subquery with an `@` fixes the times of its inner expressions.
        expr.walk_mut(&mut |expr| {
            let is_subquery = matches!(expr, Expr::Subquery(_));
            if let Some(shift) = expr.shift_mut() {
                shift.at = Some(At::Time(5000));
            }
            if is_subquery { Descend::Over } else { Descend::Into }
        });
        assert_eq!(expr.to_string(), "topk(1, sum(a @ 5.000)) + max_over_time((b - 2)[5m:] @ 5.000)");

        let mut count = 0;
        expr.walk(&mut |_, _| {
            count += 1;
            if count == 5 { Descend::Stop } else { Descend::Into }
        });
        assert_eq!(count, 5);
    }
}
