//! Durations of selectors, as literals and as expressions.

use super::{Expr, NumberLiteral};
use crate::walk::Descend;
use crate::{BinaryOp, Sign, Span};

/// A duration in a selector: a literal, or an expression that may depend on the query's range and step.
#[derive(Clone, Debug, PartialEq)]
pub enum DurationArg {
    /// Milliseconds.
    Fixed(i64),
    /// An expression.
    Computed(Box<DurationExpr>),
}

/// An arithmetic expression over durations: `[2 * step()]`.
#[derive(Clone, Debug, PartialEq)]
pub struct DurationExpr {
    /// The operation.
    pub kind: DurationKind,
    /// Whether it is in parentheses. A number in parentheses is [`DurationKind::Unary`] with a plus, as in Prometheus.
    pub wrapped: bool,
    /// Its position. Parentheses are included only around a number.
    pub span: Span,
}

/// The kinds of [`DurationExpr`].
#[derive(Clone, Debug, PartialEq)]
pub enum DurationKind {
    /// A number of seconds.
    Number(NumberLiteral),
    /// `step()`: the step of the query, 0 for instant queries.
    Step,
    /// `range()`: the time from the first to the last step of the query, 0 for instant queries.
    Range,
    /// An expression with a sign. A plus is kept only where Prometheus keeps it, and never printed.
    Unary(Sign, Box<DurationExpr>),
    /// A binary operator or function.
    Binary(DurationOp, Box<DurationExpr>, Box<DurationExpr>),
}

/// A binary operator or function of durations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DurationOp {
    /// `+`
    Add,
    /// `-`
    Sub,
    /// `*`
    Mul,
    /// `/`
    Div,
    /// `%`
    Mod,
    /// `^`
    Pow,
    /// `min_of(a, b)`
    MinOf,
    /// `max_of(a, b)`
    MaxOf,
}

/// Why a duration could not be computed. The message starts with the position of the expression: `4:11: …`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}:{}: {fault}", span.start, span.end)]
pub struct DurationError {
    /// The position of the expression.
    pub span: Span,
    fault: &'static str,
}

/// 2⁶³ nanoseconds in seconds: the limit of Prometheus' durations.
const MAX_SECONDS: f64 = (1u64 << 63) as f64 / 1e9;

impl DurationArg {
    /// The milliseconds, if they are known.
    pub fn fixed(&self) -> Option<i64> {
        match self {
            Self::Fixed(ms) => Some(*ms),
            Self::Computed(_) => None,
        }
    }

    /// The expression, if it is one.
    pub fn expr(&self) -> Option<&DurationExpr> {
        match self {
            Self::Fixed(_) => None,
            Self::Computed(expr) => Some(expr),
        }
    }

    /// Whether it is printed: an offset of zero is not.
    pub(crate) fn is_set(&self) -> bool {
        *self != Self::Fixed(0)
    }

    fn resolve(&mut self, step_ms: i64, range_ms: i64, allowed: Allowed) -> Result<(), DurationError> {
        if let Self::Computed(expr) = self {
            let ms = expr.milliseconds(step_ms, range_ms, allowed)?;
            *self = Self::Fixed(ms);
        }
        Ok(())
    }
}

impl Default for DurationArg {
    fn default() -> Self {
        Self::Fixed(0)
    }
}

/// The valid range of a duration.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Allowed {
    Positive,
    Any,
}

impl DurationExpr {
    fn milliseconds(&self, step_ms: i64, range_ms: i64, allowed: Allowed) -> Result<i64, DurationError> {
        let seconds = self.seconds(step_ms, range_ms)?;
        if !seconds.is_finite() {
            return Err(self.error("duration is NaN or infinite"));
        }
        let ms = (seconds * 1000.0) as i64;
        if ms <= 0 && allowed == Allowed::Positive {
            return Err(self.error("duration must be greater than 0"));
        }
        if is_out_of_range(seconds) {
            return Err(self.error("duration is out of range"));
        }
        Ok(ms)
    }

    fn seconds(&self, step_ms: i64, range_ms: i64) -> Result<f64, DurationError> {
        let (op, left, right) = match &self.kind {
            DurationKind::Number(number) => return Ok(number.value),
            DurationKind::Step => return Ok(to_seconds(step_ms)),
            DurationKind::Range => return Ok(to_seconds(range_ms)),
            DurationKind::Unary(sign, expr) => return Ok(sign.apply(expr.seconds(step_ms, range_ms)?)),
            DurationKind::Binary(op, left, right) => (op, left, right),
        };
        let left = left.seconds(step_ms, range_ms)?;
        let right = right.seconds(step_ms, range_ms)?;
        Ok(match op {
            DurationOp::Add => left + right,
            DurationOp::Sub => left - right,
            DurationOp::Mul => left * right,
            DurationOp::Div if right == 0.0 => return Err(self.error("division by zero")),
            DurationOp::Div => left / right,
            DurationOp::Mod if right == 0.0 => return Err(self.error("modulo by zero")),
            DurationOp::Mod => left % right,
            DurationOp::Pow => left.powf(right),
            // A number beats NaN.
            DurationOp::MinOf => left.min(right),
            DurationOp::MaxOf => left.max(right),
        })
    }

    fn error(&self, fault: &'static str) -> DurationError {
        DurationError { span: self.span, fault }
    }
}

impl DurationOp {
    /// The operator; `None` if it is not defined for durations.
    pub(crate) fn from_binary(op: BinaryOp) -> Option<Self> {
        Some(match op {
            BinaryOp::Add => Self::Add,
            BinaryOp::Sub => Self::Sub,
            BinaryOp::Mul => Self::Mul,
            BinaryOp::Div => Self::Div,
            BinaryOp::Mod => Self::Mod,
            BinaryOp::Pow => Self::Pow,
            _ => return None,
        })
    }

    /// The operator in PromQL notation.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Add => "+",
            Self::Sub => "-",
            Self::Mul => "*",
            Self::Div => "/",
            Self::Mod => "%",
            Self::Pow => "^",
            Self::MinOf => "min_of",
            Self::MaxOf => "max_of",
        }
    }
}

impl Expr {
    /// Evaluates all duration expressions: afterwards each [`DurationArg`] is [`Fixed`](DurationArg::Fixed).
    ///
    /// `step_ms` and `range_ms` (from the first to the last step) are 0 for instant queries. Results are truncated to
    /// milliseconds.
    ///
    /// # Errors
    /// If a range or a step is less than a millisecond, or a duration is invalid. The first error is returned, outer
    /// selectors before inner ones; the tree is then partly evaluated.
    pub fn resolve_durations(&mut self, step_ms: i64, range_ms: i64) -> Result<(), DurationError> {
        let mut result = Ok(());
        self.walk_mut(&mut |expr| {
            result = expr.resolve_own_durations(step_ms, range_ms);
            if result.is_ok() { Descend::Into } else { Descend::Stop }
        });
        result
    }

    fn resolve_own_durations(&mut self, step_ms: i64, range_ms: i64) -> Result<(), DurationError> {
        let resolve = |arg: &mut DurationArg, allowed| arg.resolve(step_ms, range_ms, allowed);
        match self {
            Self::Vector(selector) => resolve(&mut selector.shift.offset, Allowed::Any),
            Self::Matrix(matrix) => {
                resolve(&mut matrix.range, Allowed::Positive)?;
                resolve(&mut matrix.selector.shift.offset, Allowed::Any)
            }
            Self::Subquery(subquery) => {
                resolve(&mut subquery.shift.offset, Allowed::Any)?;
                if let Some(step) = &mut subquery.step {
                    resolve(step, Allowed::Positive)?;
                }
                resolve(&mut subquery.range, Allowed::Positive)
            }
            _ => Ok(()),
        }
    }
}

impl NumberLiteral {
    /// The number of seconds as a duration, in whole milliseconds.
    pub(crate) fn to_ms(self) -> i64 {
        ((self.value * 1e9).round() as i64) / 1_000_000
    }
}

/// Whether the number of seconds exceeds Prometheus' durations, which are in nanoseconds.
pub(crate) fn is_out_of_range(seconds: f64) -> bool {
    seconds.abs() > MAX_SECONDS
}

/// Converts milliseconds to seconds with the same rounding as in Prometheus.
pub(crate) fn to_seconds(ms: i64) -> f64 {
    (ms / 1000) as f64 + (ms % 1000 * 1_000_000) as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use crate::{ParseOptions, parse};

    /// Evaluates the durations of an expression, for steps of 30 s over 10 min.
    #[track_caller]
    fn check(text: &str, expected: &str) {
        let mut expr = parse(text, &ParseOptions::ALL).unwrap();
        let shown = match expr.resolve_durations(30_000, 600_000) {
            Ok(()) => expr.to_string(),
            Err(error) => error.to_string(),
        };
        assert_eq!(shown, expected, "{text}");
    }

    #[test]
    fn durations_are_computed_in_seconds_and_truncated_to_milliseconds() {
        for (text, expected) in [
            ("a[2 * step() + 1m]", "a[2m]"),
            ("a[range() / 7]", "a[1m25s714ms]"),
            ("a[(2 ^ 3) % 5]", "a[3s]"),
            ("a[-(step() - 1m)]", "a[30s]"),
            ("a offset -min_of(step(), range())", "a offset -30s"),
            ("a offset (step() - 30)", "a"),
            ("a[max_of(1, 2):(3)] offset +(4)", "a[2s:3s] offset 4s"),
            ("abs(a offset (5m)) + b offset step()", "abs(a offset 5m) + b offset 30s"),
        ] {
            check(text, expected);
        }
    }

    #[test]
    fn invalid_durations_are_rejected_with_their_position() {
        for (text, message) in [
            ("a[step() - 30]", "2:13: duration must be greater than 0"),
            ("a[step() / 1e6]", "2:14: duration must be greater than 0"),
            ("a[1m:(0 * 1m)]", "6:12: duration must be greater than 0"),
            ("a offset (1 / (step() - 30))", "10:26: division by zero"),
            ("a offset (1 % (step() - 30))", "10:26: modulo by zero"),
            ("a offset (NaN)", "9:14: duration is NaN or infinite"),
            ("a offset NaN", "9:12: duration is NaN or infinite"),
            ("a[10 ^ 1000]", "2:11: duration is NaN or infinite"),
            ("a[10 ^ 100]", "2:10: duration is out of range"),
            ("a[min_of(0 * 1m, 2m)]", "2:20: duration must be greater than 0"),
            ("a offset -max_of(1 / (step() - 30), 2m)", "17:33: division by zero"),
        ] {
            check(text, message);
        }
    }
}
