//! Operations: calls, aggregations and operators.

use super::Expr;
use crate::{AggregateOp, BinaryOp, Function, NameSyntax, Sign, Span, ValueType};

/// A call of a function.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// The function.
    pub function: &'static Function,
    /// The arguments, in the order written.
    pub args: Vec<Expr>,
    /// Its position, from the name to the closing parenthesis.
    pub span: Span,
}

/// An aggregation over groups of series.
#[derive(Clone, Debug, PartialEq)]
pub struct Aggregation {
    /// The aggregation operator.
    pub op: AggregateOp,
    /// The aggregated expression: an instant vector.
    pub expr: Box<Expr>,
    /// The parameter, which is present exactly for the operators with a [`param_type`](AggregateOp::param_type).
    pub param: Option<Box<Expr>>,
    /// The grouping clause.
    pub grouping: Grouping,
    /// Its position, including the clause.
    pub span: Span,
}

/// The grouping of series: `by (labels)` or `without (labels)`. The default is `by ()`, which is a single group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grouping {
    /// The label names, in the order written.
    pub labels: Vec<String>,
    /// Whether the labels are excluded (`without`) instead of included (`by`).
    pub without: bool,
    /// The names that are printed without quotes.
    pub names: NameSyntax,
}

/// A binary operation.
#[derive(Clone, Debug, PartialEq)]
pub struct Binary {
    /// The operator.
    pub op: BinaryOp,
    /// The left operand: a scalar or an instant vector.
    pub left: Box<Expr>,
    /// The right operand: a scalar or an instant vector.
    pub right: Box<Expr>,
    /// The vector matching, which is present exactly if both operands are vectors.
    pub matching: Option<Box<VectorMatching>>,
    /// Whether a comparison returns 0 and 1 instead of filtering: `bool`.
    pub returns_bool: bool,
    /// Its position.
    pub span: Span,
}

/// The matching of two vectors.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct VectorMatching {
    /// The cardinality of the match.
    pub cardinality: Cardinality,
    /// The label names, in the order written.
    pub labels: Vec<String>,
    /// Whether the labels are included (`on`) instead of excluded (`ignoring`).
    pub on: bool,
    /// The labels copied from the "one" side: those in parentheses after `group_left` and `group_right`.
    pub include: Vec<String>,
    /// The values for missing series.
    pub fill: Fill,
    /// The names that are printed without quotes.
    pub names: NameSyntax,
}

/// The cardinality of a vector match.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Cardinality {
    /// One to one.
    #[default]
    OneToOne,
    /// Many series on the left to one on the right: `group_left`.
    ManyToOne,
    /// One series on the left to many on the right: `group_right`.
    OneToMany,
    /// Many to many: set operators.
    ManyToMany,
}

impl Cardinality {
    /// Its name in the HTTP API: `one-to-one`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OneToOne => "one-to-one",
            Self::ManyToOne => "many-to-one",
            Self::OneToMany => "one-to-many",
            Self::ManyToMany => "many-to-many",
        }
    }

    /// Whether it is `group_left` or `group_right`.
    pub fn is_grouped(self) -> bool {
        matches!(self, Self::ManyToOne | Self::OneToMany)
    }
}

/// The values for series missing on one side: `fill`, `fill_left`, `fill_right`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Fill {
    /// The value for series missing on the left.
    pub left: Option<f64>,
    /// The value for series missing on the right.
    pub right: Option<f64>,
}

impl Fill {
    /// Whether there is a value for either side.
    pub fn is_some(self) -> bool {
        self.left.is_some() || self.right.is_some()
    }
}

/// An expression with a sign, other than a number literal.
#[derive(Clone, Debug, PartialEq)]
pub struct Unary {
    /// The sign.
    pub sign: Sign,
    /// The operand: a scalar or an instant vector.
    pub expr: Box<Expr>,
    /// Its position.
    pub span: Span,
}

/// An expression in parentheses.
#[derive(Clone, Debug, PartialEq)]
pub struct Paren {
    /// The inner expression.
    pub expr: Box<Expr>,
    /// Its position, parentheses included.
    pub span: Span,
}

impl Call {
    pub(super) fn is_step_invariant(&self) -> bool {
        let is_safe = match self.args.as_slice() {
            [arg] if self.function.name == "timestamp" && matches!(arg.without_parens(), Expr::Vector(_)) => true,
            _ => !self.function.reads_time,
        };
        // The second argument of `info` is not a selector, but a list of matchers in the same notation.
        let evaluated = if self.function.name == "info" { 1 } else { self.args.len() };
        is_safe && self.args.iter().take(evaluated).all(Expr::is_step_invariant)
    }
}

impl Binary {
    pub(super) fn value_type(&self) -> ValueType {
        ValueType::of_operation(self.left.value_type(), self.right.value_type())
    }
}
