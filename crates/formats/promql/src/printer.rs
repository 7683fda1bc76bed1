//! The single-line printer, with the same output as in Prometheus.

use std::fmt::{self, Display, Formatter};

use go_compat::{format_float, format_float_g, quote};
use model::{METRIC_NAME, MatchOp, Matcher, format_duration};

use crate::ast::{
    Aggregation, At, Binary, Call, DurationArg, DurationExpr, DurationKind, DurationOp, Extension, MatrixSelector,
    NumberLiteral, Paren, StringLiteral, Subquery, TimeShift, Unary, VectorMatching, VectorSelector,
};
use crate::{BinaryOp, Expr, NameSyntax, Sign};

impl Display for Expr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::String(string) => string.fmt(f),
            Self::Vector(selector) => selector.fmt(f),
            Self::Matrix(matrix) => matrix.fmt(f),
            Self::Subquery(subquery) => subquery.fmt(f),
            Self::Call(call) => call.fmt(f),
            Self::Aggregation(aggregation) => aggregation.fmt(f),
            Self::Binary(binary) => binary.fmt(f),
            Self::Unary(unary) => unary.fmt(f),
            Self::Paren(paren) => paren.fmt(f),
        }
    }
}

impl Display for NumberLiteral {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if !self.is_duration {
            return f.write_str(&format_float(self.value));
        }
        if self.value < 0.0 {
            f.write_str("-")?;
        }
        let nanoseconds = (self.value.abs() * 1e9) as i64;
        f.write_str(&format_duration(nanoseconds.saturating_add(500_000) / 1_000_000))
    }
}

impl Display for StringLiteral {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&quote(&self.value))
    }
}

impl Display for VectorSelector {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.fmt_series(f)?;
        self.shift.fmt_at(f)?;
        fmt_extension(self.extension, f)?;
        self.shift.fmt_offset(f)
    }
}

impl VectorSelector {
    /// The name and the matchers, sorted by their printed forms.
    fn fmt_series(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let unquoted = self.name.as_deref().filter(|name| name.chars().all(|c| self.names.continues(c) || c == ':'));
        f.write_str(unquoted.unwrap_or_default())?;
        let is_shown = |matcher: &&Matcher| {
            let is_name = matcher.name() == METRIC_NAME && matcher.op() == MatchOp::Equal;
            !(is_name && unquoted == Some(matcher.value()))
        };
        let show = |matcher: &Matcher| {
            let name = LabelName(matcher.name(), self.names);
            let op = matcher.op().as_str();
            format!("{name}{op}{}", quote(matcher.value()))
        };
        let mut matchers: Vec<_> = self.matchers.iter().filter(is_shown).map(show).collect();
        // The second argument of `info` may have neither a name nor matchers.
        if matchers.is_empty() && unquoted.is_some() {
            return Ok(());
        }
        matchers.sort_unstable();
        write!(f, "{{{}}}", matchers.join(","))
    }
}

impl Display for MatrixSelector {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.selector.fmt_series(f)?;
        write!(f, "[{}]", self.range)?;
        fmt_extension(self.selector.extension, f)?;
        self.selector.shift.fmt_at(f)?;
        self.selector.shift.fmt_offset(f)
    }
}

impl Display for Subquery {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.expr.fmt(f)?;
        self.fmt_suffix(f)
    }
}

impl Subquery {
    /// The modifiers after the inner expression.
    pub(crate) fn fmt_suffix(&self, f: &mut dyn fmt::Write) -> fmt::Result {
        write!(f, "[{}:", self.range)?;
        if let Some(step) = &self.step {
            write!(f, "{step}")?;
        }
        f.write_str("]")?;
        self.shift.fmt_at(f)?;
        self.shift.fmt_offset(f)
    }
}

impl TimeShift {
    fn fmt_at(&self, f: &mut dyn fmt::Write) -> fmt::Result {
        match self.at {
            None => Ok(()),
            Some(At::Time(ms)) => write!(f, " @ {:.3}", ms as f64 / 1000.0),
            Some(At::Start) => f.write_str(" @ start()"),
            Some(At::End) => f.write_str(" @ end()"),
        }
    }

    fn fmt_offset(&self, f: &mut dyn fmt::Write) -> fmt::Result {
        if self.offset.is_set() {
            write!(f, " offset {}", self.offset)?;
        }
        Ok(())
    }
}

fn fmt_extension(extension: Option<Extension>, f: &mut Formatter<'_>) -> fmt::Result {
    match extension {
        None => Ok(()),
        Some(extension) => write!(f, " {}", extension.as_str()),
    }
}

impl Display for DurationArg {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed(ms) => f.write_str(&format_duration(*ms)),
            Self::Computed(expr) => expr.fmt(f),
        }
    }
}

impl Display for DurationExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.wrapped {
            f.write_str("(")?;
        }
        match &self.kind {
            DurationKind::Number(number) => number.fmt(f)?,
            DurationKind::Step => f.write_str("step()")?,
            DurationKind::Range => f.write_str("range()")?,
            DurationKind::Unary(Sign::Plus, expr) => expr.fmt(f)?,
            DurationKind::Unary(Sign::Minus, expr) => write!(f, "-{expr}")?,
            DurationKind::Binary(op @ (DurationOp::MinOf | DurationOp::MaxOf), left, right) => {
                write!(f, "{}({left}, {right})", op.as_str())?;
            }
            DurationKind::Binary(op, left, right) => write!(f, "{left} {} {right}", op.as_str())?,
        }
        if self.wrapped {
            f.write_str(")")?;
        }
        Ok(())
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}(", self.function.name)?;
        for (at, arg) in self.args.iter().enumerate() {
            f.write_str(if at > 0 { ", " } else { "" })?;
            arg.fmt(f)?;
        }
        f.write_str(")")
    }
}

impl Display for Aggregation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.fmt_head(f)?;
        f.write_str("(")?;
        if let Some(param) = &self.param {
            write!(f, "{param}, ")?;
        }
        write!(f, "{})", self.expr)
    }
}

impl Aggregation {
    /// The operator and the clause before the parenthesis.
    pub(crate) fn fmt_head(&self, f: &mut dyn fmt::Write) -> fmt::Result {
        let labels = LabelNames(&self.grouping.labels, self.grouping.names);
        match (self.grouping.without, self.grouping.labels.is_empty()) {
            (true, _) => write!(f, "{} without ({labels}) ", self.op),
            (false, true) => write!(f, "{}", self.op),
            (false, false) => write!(f, "{} by ({labels}) ", self.op),
        }
    }
}

impl Display for Binary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.has_signed_base() {
            write!(f, "({}) ", self.left)?;
        } else {
            write!(f, "{} ", self.left)?;
        }
        self.fmt_operator(f)?;
        write!(f, " {}", self.right)
    }
}

impl Binary {
    /// Whether this is a power whose base is printed with a sign, as `Inf` is. Without parentheses, that would be read as
    /// the sign of the power.
    pub(crate) fn has_signed_base(&self) -> bool {
        self.op == BinaryOp::Pow
            && match &*self.left {
                Expr::Number(number) => number.value.is_sign_negative() || number.value.is_infinite(),
                Expr::Unary(_) => true,
                _ => false,
            }
    }

    /// The operator with its modifiers.
    pub(crate) fn fmt_operator(&self, f: &mut dyn fmt::Write) -> fmt::Result {
        write!(f, "{}", self.op)?;
        if self.returns_bool {
            f.write_str(" bool")?;
        }
        match &self.matching {
            Some(matching) => write!(f, "{matching}"),
            None => Ok(()),
        }
    }
}

impl Display for VectorMatching {
    /// Writes the necessary modifiers, each preceded by a space.
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        use crate::ast::Cardinality::{ManyToOne, OneToMany};

        if self.on || !self.labels.is_empty() || self.cardinality.is_grouped() {
            let name = if self.on { "on" } else { "ignoring" };
            write!(f, " {name} ({})", LabelNames(&self.labels, self.names))?;
        }
        match self.cardinality {
            ManyToOne => write!(f, " group_left ({})", LabelNames(&self.include, self.names))?,
            OneToMany => write!(f, " group_right ({})", LabelNames(&self.include, self.names))?,
            _ => {}
        }
        if let (Some(left), Some(right)) = (self.fill.left, self.fill.right)
            && left == right
        {
            return write!(f, " fill ({})", format_float_g(left));
        }
        if let Some(left) = self.fill.left {
            write!(f, " fill_left ({})", format_float_g(left))?;
        }
        if let Some(right) = self.fill.right {
            write!(f, " fill_right ({})", format_float_g(right))?;
        }
        Ok(())
    }
}

impl Display for Unary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.sign, self.expr)
    }
}

impl Display for Paren {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "({})", self.expr)
    }
}

/// Label names, quoted where necessary.
struct LabelNames<'a>(&'a [String], NameSyntax);

impl Display for LabelNames<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (at, name) in self.0.iter().enumerate() {
            f.write_str(if at > 0 { ", " } else { "" })?;
            LabelName(name, self.1).fmt(f)?;
        }
        Ok(())
    }
}

/// A label name, quoted if necessary.
struct LabelName<'a>(&'a str, NameSyntax);

impl Display for LabelName<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.1.has_label(self.0) { f.write_str(self.0) } else { f.write_str(&quote(self.0)) }
    }
}
