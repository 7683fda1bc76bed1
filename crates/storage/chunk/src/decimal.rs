//! Represents decimal floats as integers.
//!
//! Most measured values have few digits: `value = integer / 10^exponent`, and IEEE division of the two returns exactly
//! the float that a parser returns for the text. A computed value (a sum of such numbers, a product with 0.001) differs
//! from it by some units in the last place, which are stored as a *correction*: the difference of the bits.

use simd::{LIMIT, ROUND};

/// `POWERS[k]` is 10^k, which is exact as a float.
pub(crate) const POWERS: [f64; 18] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17];

/// The integer nearest to `value · power`; `None` if it is out of range or `value` is not finite.
pub(crate) fn nearest(value: f64, power: f64) -> Option<i64> {
    let scaled = value * power;
    (scaled.abs() < LIMIT).then(|| lowest_bits(scaled))
}

fn lowest_bits(scaled: f64) -> i64 {
    (scaled + ROUND).to_bits().wrapping_sub(ROUND.to_bits()) as i64
}

/// The float that `integer` represents.
pub(crate) fn float(integer: i64, power: f64) -> f64 {
    integer as f64 / power
}

/// The difference between the bits of `value` and those of the decimal.
pub(crate) fn correction(value: f64, integer: i64, power: f64) -> i64 {
    value.to_bits().wrapping_sub(float(integer, power).to_bits()) as i64
}

/// The inverse of [`correction`].
pub(crate) fn corrected(decimal: f64, correction: i64) -> f64 {
    f64::from_bits(decimal.to_bits().wrapping_add_signed(correction))
}

/// Whether `value` is an integer divided by `power`, or so close that a correction pays off.
///
/// The bounds are chosen so that at most one random float in 32 is taken for a decimal, and that a correction takes at
/// most about ten bits. They affect the choice of the encoder, not the format.
pub(crate) fn is_near(value: f64, power: f64) -> bool {
    const SMALL: f64 = 1.0 / 64.0;
    const CLOSE: f64 = 1.0 / (1u64 << 44) as f64;
    let scaled = value * power;
    let error = (scaled - ((scaled + ROUND) - ROUND)).abs();
    scaled.abs() < LIMIT && error <= SMALL && error <= scaled.abs() * CLOSE
}

/// The smallest exponent of at least `from` for which `value` is near a decimal.
pub(crate) fn exponent(value: f64, from: usize) -> Option<usize> {
    (from..POWERS.len()).find(|exponent| is_near(value, POWERS[*exponent]))
}

/// The smallest exponent for which all but a few finite values are near decimals.
pub(crate) fn common_exponent(values: &[f64]) -> Option<usize> {
    let mut common = 0;
    let mut misses = 0;
    for value in values {
        if is_near(*value, POWERS[common]) || !value.is_finite() {
            continue;
        }
        match exponent(*value, common + 1) {
            Some(exponent) => common = exponent,
            None => misses += 1,
        }
        // With more exceptions, the decimal encoding is larger than the others.
        if misses > values.len() / 8 {
            return None;
        }
    }
    Some(common)
}

/// Fills `integers` with those nearest to `values`, and returns whether any value needs a correction.
///
/// A float without a nearest integer takes that of its neighbour, so that it does not become an outlier.
pub(crate) fn to_integers(values: &[f64], power: f64, integers: &mut Vec<i64>) -> bool {
    integers.resize(values.len(), 0);
    let scaled = simd::to_integers(values, power, integers);
    if !scaled.all_fit {
        borrow_from_neighbours(values, power, integers);
    }
    !scaled.all_exact
}

fn borrow_from_neighbours(values: &[f64], power: f64, integers: &mut [i64]) {
    let mut last = values.iter().find_map(|value| nearest(*value, power)).unwrap_or(0);
    for (integer, value) in integers.iter_mut().zip(values) {
        *integer = nearest(*value, power).unwrap_or(last);
        last = *integer;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn decimals_are_detected() {
        for (value, expected) in [
            (0.0, Some(0)),
            (-12.0, Some(0)),
            (0.5, Some(1)),
            (0.1 + 0.2, Some(1)),
            (2010.0 * 0.001, Some(2)),
            (1.5e-5, Some(6)),
            (0.123_456_789, Some(9)),
            (2f64.powi(51) - 1.0, Some(0)),
            (2f64.powi(51), None),
            (2f64.sqrt(), None),
            (5e-324, None),
            (f64::NAN, None),
            (f64::INFINITY, None),
        ] {
            assert_eq!(exponent(value, 0), expected, "{value}");
        }
    }

    #[test]
    fn the_common_exponent_tolerates_a_few_exceptions() {
        let decimals = [1.0, 2.5, 3.25, 4.0, 5.0, 6.0, 7.0, 2f64.sqrt()];
        assert_eq!(common_exponent(&decimals), Some(2));
        assert_eq!(common_exponent(&decimals[4..]), None);
        assert_eq!(common_exponent(&[f64::NAN, 0.5, f64::NAN]), Some(1));
    }

    #[test]
    fn values_without_an_integer_take_that_of_a_neighbour() {
        let mut integers = Vec::new();
        assert!(to_integers(&[f64::NAN, 1.5, f64::INFINITY, 2.5], 10.0, &mut integers));
        assert_eq!(integers, [15, 15, 15, 25]);
    }

    proptest! {
        #[test]
        fn parsed_decimals_are_exact(integer in -(1i64 << 51) + 1..1i64 << 51, exponent in 0..17usize) {
            let value: f64 = format!("{integer}e-{exponent}").parse().unwrap();
            prop_assert_eq!(value, float(integer, POWERS[exponent]));
        }

        #[test]
        fn corrections_restore_the_value(value: u64, integer: i64, exponent in 0..18usize) {
            let value = f64::from_bits(value);
            let power = POWERS[exponent];
            let correction = correction(value, integer, power);
            prop_assert_eq!(corrected(float(integer, power), correction).to_bits(), value.to_bits());
        }
    }
}
