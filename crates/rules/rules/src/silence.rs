//! What the silence of a whole site does to the results of an expression, and whether that can start an alert.

mod onset;

use std::time::Duration;

use model::Matcher;
use promql::ast::{Binary, Call, DurationArg, TimeShift, VectorSelector};
use promql::{AggregateOp, BinaryOp, Expr, Sign, ValueType, has_selector};

use self::onset::{Cause, NEVER, Onset};
use crate::alerts::milliseconds;

/// The functions whose results fall while the samples of their range run out.
const FALLING: [&str; 8] =
    ["changes", "count_over_time", "delta", "increase", "integral", "rate", "resets", "sum_over_time"];
/// The functions whose results stay the same if all values of their input fall alike.
const UNSCALED: [&str; 5] =
    ["histogram_avg", "histogram_fraction", "histogram_quantile", "histogram_quantiles", "present_over_time"];

/// The effect of silence on an expression. All times are in ms after the last sample.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Effect {
    /// Until when it can have results.
    reach: i64,
    /// When it can have results that it would not have with the missing samples.
    appears: Onset,
    /// When its values can be too low.
    falls: Onset,
    /// When its values can be too high.
    rises: Onset,
    /// Whether its values are ages in seconds, as those of `time() - timestamp(up)`.
    is_age: bool,
    /// Whether its values are computed from the results of `timestamp`.
    has_timestamps: bool,
}

/// What the silence of a site means for an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The silence can't make the alert fire.
    Unaffected,
    /// The silence can make the alert fire, but only as a side effect, as with `rate(orders[5m]) < 5`.
    AboutValues,
    /// The alert may be meant to report the silence, as `time() - timestamp(up) > 60` is.
    AboutSilence,
}

/// Finds the effect on the expression of one rule.
pub(crate) struct Silence<'a> {
    pub(crate) lookback: Duration,
    /// The effect on the recordings that a selector reads; `None` if it reads none.
    pub(crate) recorded: &'a dyn Fn(&[Matcher]) -> Option<Effect>,
}

impl Effect {
    /// That of a constant, and of a recording that continues its own results.
    pub(crate) const NONE: Self = Self {
        reach: NEVER,
        appears: Onset::NONE,
        falls: Onset::NONE,
        rises: Onset::NONE,
        is_age: false,
        has_timestamps: false,
    };

    /// The verdict on an alert with this expression, whose `for` is `hold`.
    pub(crate) fn verdict(self, hold: Duration, late_site_limit: Duration) -> Verdict {
        let Onset { from, explicit_from, until } = self.appears;
        let fires_at = |ms: i64| ms.saturating_add(milliseconds(hold));
        // Results that outlast the limit start the alert when rulers stop waiting for the site. Waiting would only delay that.
        let outlasts_limit = until > milliseconds(late_site_limit);
        if fires_at(from) >= until {
            Verdict::Unaffected
        } else if fires_at(explicit_from) < until || outlasts_limit {
            Verdict::AboutSilence
        } else {
            Verdict::AboutValues
        }
    }

    /// Whether the expression can have results that it would not have with the missing samples.
    pub(crate) fn adds_results(self) -> bool {
        self.appears.from < self.reach
    }

    /// The effect on the results of two expressions together.
    pub(crate) fn union(self, other: Self) -> Self {
        Self {
            reach: self.reach.max(other.reach),
            appears: self.appears.or(other.appears),
            falls: self.falls.or(other.falls),
            rises: self.rises.or(other.rises),
            is_age: self.is_age && other.is_age,
            has_timestamps: self.has_timestamps || other.has_timestamps,
        }
    }

    /// The effect on results that need one of each expression.
    fn join(self, other: Self) -> Self {
        Self { reach: self.reach.min(other.reach), is_age: false, ..self.union(other) }
    }

    /// The effect on the results of one expression, which those of another replace when they end.
    fn replaced_by(self, other: Self) -> Self {
        let replaced = Onset::at(self.reach, Cause::Incidental).within(other.reach);
        self.union(other).union(Self { falls: replaced, rises: replaced, ..self })
    }

    /// The effect on a difference or a ratio. If both sides fall, only the one that runs out sooner counts.
    fn minus(self, other: Self) -> Self {
        let beside = |side: Self, opposite: Self| {
            let is_cancelled = side.falls.from == opposite.falls.from && side.reach >= opposite.reach;
            if is_cancelled { Self { falls: Onset::NONE, ..side } } else { side }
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
        let offset_ms = duration_ms(&shift.offset);
        let later = |onset: Onset| onset.over(range_ms, offset_ms);
        let reach = self.reach.saturating_add(range_ms).saturating_add(offset_ms);
        Self { reach, appears: later(self.appears), falls: later(self.falls), rises: later(self.rises), ..self }
    }

    /// Nothing changes after the last result.
    fn within_reach(self) -> Self {
        let within = |onset: Onset| onset.within(self.reach);
        Self { appears: within(self.appears), falls: within(self.falls), rises: within(self.rises), ..self }
    }

    /// Why the distance between its values and the present grows.
    fn cause_of_aging(self) -> Cause {
        if self.has_timestamps { Cause::Explicit } else { Cause::Incidental }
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
            "absent" | "absent_over_time" => {
                Effect { appears: Onset::at(input.reach, Cause::Explicit), ..Effect::NONE }
            }
            "timestamp" => Effect { has_timestamps: true, ..input.with_steady_values() },
            "abs" => Effect { is_age: input.is_age, ..input.union(input.negated()) },
            name if FALLING.contains(&name) => {
                let offset_ms = arg.without_parens().shift().map_or(0, |shift| duration_ms(&shift.offset));
                let cause = if name == "count_over_time" { Cause::Explicit } else { Cause::Incidental };
                let falls = Onset::at(offset_ms, cause).or(input.falls);
                Effect { falls, is_age: false, has_timestamps: false, ..input }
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
            BinaryOp::Unless => {
                let uncovered = Onset::at(right.reach, Cause::Explicit).within(left.reach);
                Effect { appears: left.appears.or(uncovered), ..left }
            }
            // The results of the right side may have other labels than those that they replace.
            BinaryOp::Or if matching.is_some_and(|it| it.on || !it.labels.is_empty()) => {
                let uncovered = Onset::at(left.reach, Cause::Incidental).within(right.reach);
                Effect { appears: left.appears.or(uncovered), ..left }.replaced_by(right)
            }
            BinaryOp::Or => left.replaced_by(right),
            BinaryOp::Sub if seconds_ago(&binary.left).is_some() && has_selector(&binary.right) => {
                let rises = Onset::at(0, right.cause_of_aging());
                Effect { rises, falls: Onset::NONE, is_age: true, ..right }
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
    let aged = |ms: i64| Onset::at(ms, difference.cause_of_aging());
    let greater = left_aged.map_or(difference.rises, aged);
    let less = right_aged.map_or(difference.falls, aged);
    let (holds, fails, ends) = match binary.op {
        BinaryOp::Greater | BinaryOp::GreaterOrEqual => (greater, less, right_aged),
        BinaryOp::Less | BinaryOp::LessOrEqual => (less, greater, left_aged),
        _ => (greater.or(less), greater.or(less), None),
    };
    if binary.returns_bool {
        return Effect { rises: holds, falls: fails, ..difference };
    }
    let values = if binary.left.value_type() == ValueType::Scalar { right } else { left };
    Effect { reach: difference.reach.min(ends.unwrap_or(NEVER)), appears: difference.appears.or(holds), ..values }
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
