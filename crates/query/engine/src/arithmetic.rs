//! Operators and functions of floats.

use std::ops::{BitAnd, BitOr, BitXor};

use promql::BinaryOp;

/// Go's `math.Min`: −Inf beats NaN, and NaN everything else; −0 is less than 0.
pub(crate) fn min(a: f64, b: f64) -> f64 {
    if a == f64::NEG_INFINITY || b == f64::NEG_INFINITY {
        f64::NEG_INFINITY
    } else if a.is_nan() || b.is_nan() {
        f64::NAN
    } else {
        if a < b || (a == b && a.is_sign_negative()) { a } else { b }
    }
}

/// Go's `math.Max`: +Inf beats NaN, and NaN everything else.
pub(crate) fn max(a: f64, b: f64) -> f64 {
    -min(-a, -b)
}

/// Applies an operator to two scalars; comparisons return 0 or 1.
pub(crate) fn scalar_operation(op: BinaryOp, left: f64, right: f64) -> f64 {
    match comparison(op) {
        Some(compare) => f64::from(u8::from(compare(left, right))),
        None => arithmetic(op).map_or(f64::NAN, |compute| compute(left, right)),
    }
}

/// The function of an arithmetic operator.
pub(crate) fn arithmetic(op: BinaryOp) -> Option<fn(f64, f64) -> f64> {
    Some(match op {
        BinaryOp::Add => |a, b| a + b,
        BinaryOp::Sub => |a, b| a - b,
        BinaryOp::Mul => |a, b| a * b,
        BinaryOp::Div => |a, b| a / b,
        BinaryOp::Mod => |a, b| a % b,
        BinaryOp::Pow => f64::powf,
        BinaryOp::Atan2 => f64::atan2,
        BinaryOp::BitAnd => |a, b| bitwise(a, b, BitAnd::bitand),
        BinaryOp::BitOr => |a, b| bitwise(a, b, BitOr::bitor),
        BinaryOp::BitXor => |a, b| bitwise(a, b, BitXor::bitxor),
        _ => return None,
    })
}

/// NaN unless both operands are integers from 0 to 2⁵³ − 1. A larger float may have lost its low bits.
fn bitwise(a: f64, b: f64, combine: fn(u64, u64) -> u64) -> f64 {
    const END: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;
    let bits = |value: f64| ((0.0..END).contains(&value) && value.fract() == 0.0).then_some(value as u64);
    bits(a).zip(bits(b)).map_or(f64::NAN, |(a, b)| combine(a, b) as f64)
}

/// The function of a comparison.
pub(crate) fn comparison(op: BinaryOp) -> Option<fn(f64, f64) -> bool> {
    Some(match op {
        BinaryOp::Equal => |a, b| a == b,
        BinaryOp::NotEqual => |a, b| a != b,
        BinaryOp::Less => |a, b| a < b,
        BinaryOp::LessOrEqual => |a, b| a <= b,
        BinaryOp::Greater => |a, b| a > b,
        BinaryOp::GreaterOrEqual => |a, b| a >= b,
        _ => return None,
    })
}

/// Whether an operator changes what a metric means, so that its name is dropped.
pub(crate) fn changes_meaning(op: BinaryOp) -> bool {
    arithmetic(op).is_some()
}

/// A function of one float.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MathFunction(fn(f64) -> f64);

impl MathFunction {
    pub(crate) fn find(name: &str) -> Option<Self> {
        Some(Self(match name {
            "abs" => f64::abs,
            "acos" => f64::acos,
            "acosh" => acosh,
            "asin" => f64::asin,
            "asinh" => asinh,
            "atan" => f64::atan,
            "atanh" => f64::atanh,
            "ceil" => f64::ceil,
            "cos" => f64::cos,
            "cosh" => f64::cosh,
            // A single factor: with two, the first product could overflow.
            "deg" => |value| value * (180.0 / std::f64::consts::PI),
            "exp" => f64::exp,
            "floor" => f64::floor,
            "ln" => f64::ln,
            "log10" => f64::log10,
            "log2" => f64::log2,
            "rad" => |value| value * (std::f64::consts::PI / 180.0),
            "sgn" => |value| if value == 0.0 || value.is_nan() { value } else { value.signum() },
            "sin" => f64::sin,
            "sinh" => f64::sinh,
            "sqrt" => f64::sqrt,
            "tan" => f64::tan,
            "tanh" => f64::tanh,
            _ => return None,
        }))
    }

    #[inline]
    pub(crate) fn apply(self, value: f64) -> f64 {
        self.0(value)
    }
}

/// From this value on, 1 is negligible beside the square. The standard library's functions overflow much earlier.
const LARGE: f64 = (1u64 << 28) as f64;

fn asinh(value: f64) -> f64 {
    if value.abs() < LARGE { value.asinh() } else { (value.abs().ln() + std::f64::consts::LN_2).copysign(value) }
}

fn acosh(value: f64) -> f64 {
    if value < LARGE { value.acosh() } else { value.ln() + std::f64::consts::LN_2 }
}

/// Rounds to the nearest multiple; ties round up.
pub(crate) fn round(value: f64, to_nearest: f64) -> f64 {
    // Multiplying by the inverse gives multiples such as 0.1 exactly.
    let inverse = 1.0 / to_nearest;
    (value * inverse + 0.5).floor() / inverse
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn min_and_max_prefer_infinities_then_nan() {
        let inf = f64::INFINITY;
        let nan = f64::NAN;
        assert_eq!((min(1.0, 2.0), max(1.0, 2.0), min(-inf, nan), max(nan, inf)), (1.0, 2.0, -inf, inf));
        assert!(min(inf, nan).is_nan() && max(nan, -inf).is_nan());
    }

    #[test]
    fn inverse_hyperbolic_functions_of_large_numbers_are_finite() {
        assert_eq!((asinh(-1e308).round(), acosh(1e308).round()), (-710.0, 710.0));
        assert!((asinh(LARGE) - (LARGE - 1.0).asinh()).abs() < 1e-8 && acosh(0.5).is_nan() && asinh(f64::NAN).is_nan());
    }

    #[test]
    fn bitwise_operators_take_only_exact_integers() {
        let all = |a, b| [BinaryOp::BitAnd, BinaryOp::BitOr, BinaryOp::BitXor].map(|op| scalar_operation(op, a, b));
        let largest = 9_007_199_254_740_991.0;
        assert_eq!(all(12.0, 10.0), [8.0, 14.0, 6.0]);
        assert_eq!(all(largest, -0.0), [0.0, largest, largest]);
        for invalid in [-1.0, 0.25, largest + 1.0, f64::INFINITY, f64::NAN] {
            assert!(all(invalid, 2.0).into_iter().chain(all(2.0, invalid)).all(f64::is_nan), "{invalid}");
        }
    }

    #[test]
    fn ties_round_up() {
        let rounded =
            [(-2.5, 1.0), (2.5, 1.0), (0.35, 0.1), (7.0, 5.0), (3.0, -2.0)].map(|(value, to)| round(value, to));
        assert_eq!(rounded, [-2.0, 3.0, 0.4, 5.0, 2.0]);
    }
}
