//! What the silence of a whole site does to the results of an expression, and whether that can start an alert.

use std::time::Duration;

use model::Matcher;
use promql::ast::{Binary, Call, DurationArg, TimeShift, VectorSelector};
use promql::{AggregateOp, BinaryOp, Expr, Sign, ValueType, has_selector};

use crate::alerts::milliseconds;

const NEVER: i64 = i64::MAX;
/// The functions whose results fall while the samples of their range run out.
const FALLING: [&str; 8] =
    ["changes", "count_over_time", "delta", "increase", "integral", "rate", "resets", "sum_over_time"];
/// The functions whose results stay the same if all values of their input fall alike.
const UNSCALED: [&str; 6] = [
    "histogram_avg",
    "histogram_fraction",
    "histogram_quantile",
    "histogram_quantiles",
    "present_over_time",
    "timestamp",
];

/// The effect of silence on an expression. All times are in ms after the last sample.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Effect {
    /// Until when it can have results.
    reach: i64,
    /// From when it can have results that it would not have with the missing samples.
    appears: i64,
    /// From when its values can be too low.
    falls: i64,
    /// From when they can be too high.
    rises: i64,
    /// Whether its values are ages in seconds, as those of `time() - timestamp(up)`.
    is_age: bool,
}

/// Finds the effect on the expression of one rule.
pub(crate) struct Silence<'a> {
    pub(crate) lookback: Duration,
    /// The effect on the recordings that a selector reads; `None` if it reads none.
    pub(crate) recorded: &'a dyn Fn(&[Matcher]) -> Option<Effect>,
}

impl Effect {
    /// That of a constant, and of a recording that continues its own results.
    pub(crate) const NONE: Self = Self { reach: NEVER, appears: NEVER, falls: NEVER, rises: NEVER, is_age: false };

    /// Whether new results can last for the `for` of an alert.
    pub(crate) fn can_fire(self, hold: Duration) -> bool {
        self.appears.saturating_add(milliseconds(hold)) < self.reach
    }

    /// Whether the expression can have results that it would not have with the missing samples.
    pub(crate) fn adds_results(self) -> bool {
        self.can_fire(Duration::ZERO)
    }

    /// The effect on the results of two expressions together.
    pub(crate) fn union(self, other: Self) -> Self {
        Self {
            reach: self.reach.max(other.reach),
            appears: self.appears.min(other.appears),
            falls: self.falls.min(other.falls),
            rises: self.rises.min(other.rises),
            is_age: self.is_age && other.is_age,
        }
    }

    /// The effect on results that need one of each expression.
    fn join(self, other: Self) -> Self {
        Self { reach: self.reach.min(other.reach), is_age: false, ..self.union(other) }
    }

    /// The effect on the results of one expression, which those of another replace when they end.
    fn replaced_by(self, other: Self) -> Self {
        self.union(other).union(Self { falls: self.reach, rises: self.reach, ..self })
    }

    /// The effect on a difference or a ratio. If both sides fall, only the one that runs out sooner counts.
    fn minus(self, other: Self) -> Self {
        let beside = |side: Self, opposite: Self| match side.falls == opposite.falls && side.reach >= opposite.reach {
            true => Self { falls: NEVER, ..side },
            false => side,
        };
        beside(self, other).join(beside(other, self).negated())
    }

    fn negated(self) -> Self {
        Self { falls: self.rises, rises: self.falls, is_age: false, ..self }
    }

    fn with_steady_values(self) -> Self {
        Self { reach: self.reach, appears: self.appears, ..Self::NONE }
    }

    /// The effect on a range of the results, with an offset.
    fn over(self, range_ms: i64, shift: &TimeShift) -> Self {
        let later = |ms: i64| ms.saturating_add(duration_ms(&shift.offset));
        let reach = later(self.reach.saturating_add(range_ms));
        Self { reach, appears: later(self.appears), falls: later(self.falls), rises: later(self.rises), ..self }
    }

    /// Nothing changes after the last result.
    fn within_reach(self) -> Self {
        let within = |ms: i64| if ms < self.reach { ms } else { NEVER };
        Self { appears: within(self.appears), falls: within(self.falls), rises: within(self.rises), ..self }
    }
}

impl Silence<'_> {
    pub(crate) fn effect_on(&self, expr: &Expr) -> Effect {
        let mut expr = expr.clone();
        // A rule with an invalid duration never has results.
        expr.resolve_durations(0, 0).map_or(Effect::NONE, |()| self.of(&expr))
    }

    fn of(&self, expr: &Expr) -> Effect {
        let effect = match expr {
            Expr::Number(_) | Expr::String(_) => Effect::NONE,
            Expr::Vector(selector) => self.of_selector(selector, None),
            Expr::Matrix(matrix) => self.of_selector(&matrix.selector, Some(duration_ms(&matrix.range))),
            Expr::Subquery(subquery) => self.of(&subquery.expr).over(duration_ms(&subquery.range), &subquery.shift),
            Expr::Paren(paren) => self.of(&paren.expr),
            Expr::Unary(unary) if unary.sign == Sign::Minus => self.of(&unary.expr).negated(),
            Expr::Unary(unary) => self.of(&unary.expr),
            Expr::Call(call) => self.of_call(call),
            Expr::Binary(binary) => self.of_binary(binary),
            Expr::Aggregation(aggregation) => {
                let input = self.of(&aggregation.expr);
                match aggregation.op {
                    AggregateOp::Group | AggregateOp::Count | AggregateOp::CountValues => input.with_steady_values(),
                    _ => input,
                }
            }
        };
        effect.within_reach()
    }

    fn of_selector(&self, selector: &VectorSelector, range_ms: Option<i64>) -> Effect {
        match (self.recorded)(&selector.matchers) {
            // A recorded series ends with a staleness marker, so the lookback adds nothing.
            Some(recorded) => recorded.over(range_ms.unwrap_or(0), &selector.shift),
            None => {
                let range_ms = range_ms.unwrap_or(milliseconds(self.lookback));
                Effect { reach: 0, ..Effect::NONE }.over(range_ms, &selector.shift)
            }
        }
    }

    fn of_call(&self, call: &Call) -> Effect {
        let has_series = |arg: &&Expr| matches!(arg.value_type(), ValueType::Vector | ValueType::Matrix);
        let Some(arg) = call.args.iter().find(has_series).or(call.args.first()) else { return Effect::NONE };
        let input = self.of(arg);
        match call.function.name {
            "absent" | "absent_over_time" => Effect { appears: input.reach, ..Effect::NONE },
            "abs" => Effect { is_age: input.is_age, ..input.union(input.negated()) },
            name if FALLING.contains(&name) => {
                let falls = arg.without_parens().shift().map_or(0, |shift| duration_ms(&shift.offset));
                Effect { falls, is_age: false, ..input }
            }
            name if UNSCALED.contains(&name) => input.with_steady_values(),
            _ => input,
        }
    }

    fn of_binary(&self, binary: &Binary) -> Effect {
        let left = self.of(&binary.left);
        let right = self.of(&binary.right);
        let matching = binary.matching.as_deref();
        let fill = matching.map(|matching| matching.fill);
        let filled = |side: Effect, other: Effect, value: Option<f64>| value.map_or(side, |_| side.replaced_by(other));
        let left = filled(left, right, fill.and_then(|fill| fill.left));
        let right = filled(right, left, fill.and_then(|fill| fill.right));
        match binary.op {
            BinaryOp::And => Effect { is_age: left.is_age, ..left.join(right.with_steady_values()) },
            BinaryOp::Unless => Effect { appears: left.appears.min(right.reach), ..left },
            // The results of the right side may have other labels than those that they replace.
            BinaryOp::Or if matching.is_some_and(|it| it.on || !it.labels.is_empty()) => {
                Effect { appears: left.appears.min(left.reach), ..left }.replaced_by(right)
            }
            BinaryOp::Or => left.replaced_by(right),
            BinaryOp::Sub if seconds_ago(&binary.left).is_some() && has_selector(&binary.right) => {
                Effect { rises: 0, is_age: true, ..right.with_steady_values() }
            }
            BinaryOp::Sub | BinaryOp::Div => left.minus(right),
            op if op.is_comparison() => of_comparison(binary, left, right),
            _ => left.join(right),
        }
    }
}

fn of_comparison(binary: &Binary, left: Effect, right: Effect) -> Effect {
    let difference = left.minus(right);
    // When the left side becomes the greater one because samples age, and when the right side does.
    let left_aged = aged_beyond(&binary.left, left, &binary.right);
    let right_aged = aged_beyond(&binary.right, right, &binary.left);
    let greater = left_aged.unwrap_or(difference.rises);
    let less = right_aged.unwrap_or(difference.falls);
    let (holds, fails, ends) = match binary.op {
        BinaryOp::Greater | BinaryOp::GreaterOrEqual => (greater, less, right_aged),
        BinaryOp::Less | BinaryOp::LessOrEqual => (less, greater, left_aged),
        _ => (greater.min(less), greater.min(less), None),
    };
    if binary.returns_bool {
        return Effect { rises: holds, falls: fails, ..difference };
    }
    let values = if binary.left.value_type() == ValueType::Scalar { right } else { left };
    Effect { reach: difference.reach.min(ends.unwrap_or(NEVER)), appears: difference.appears.min(holds), ..values }
}

/// When `age > 60`, `time() - 60 > timestamp` or `-60 > timestamp - time()` becomes true, if the sides have one of these forms.
fn aged_beyond(side: &Expr, effect: Effect, other: &Expr) -> Option<i64> {
    let seconds = if effect.is_age { constant(other) } else { seconds_ago(side).filter(|_| has_selector(other)) };
    let negated = || constant(side).filter(|limit| *limit < 0.0 && is_negated_age(other)).map(f64::abs);
    seconds.or_else(negated).map(|seconds| (seconds.max(0.0) * 1000.0) as i64)
}

fn is_negated_age(expr: &Expr) -> bool {
    let Expr::Binary(binary) = expr.without_parens() else { return false };
    binary.op == BinaryOp::Sub && has_selector(&binary.left) && seconds_ago(&binary.right).is_some()
}

/// The number in an expression such as `time() - 60`.
fn seconds_ago(expr: &Expr) -> Option<f64> {
    match expr.without_parens() {
        Expr::Call(call) if call.function.name == "time" => Some(0.0),
        Expr::Call(call) if call.function.name == "vector" => seconds_ago(call.args.first()?),
        Expr::Binary(binary) if binary.op == BinaryOp::Sub => {
            Some(seconds_ago(&binary.left)? + constant(&binary.right)?)
        }
        _ => None,
    }
}

/// The value of a number, or of a product such as `12 * 3600`.
fn constant(expr: &Expr) -> Option<f64> {
    match expr.without_parens() {
        Expr::Number(number) => Some(number.value),
        Expr::Unary(unary) if unary.sign == Sign::Minus => Some(-constant(&unary.expr)?),
        Expr::Binary(binary) if binary.op == BinaryOp::Mul => Some(constant(&binary.left)? * constant(&binary.right)?),
        _ => None,
    }
}

/// A negative offset counts as none.
pub(crate) fn duration_ms(resolved: &DurationArg) -> i64 {
    resolved.fixed().unwrap_or(0).max(0)
}
