//! Quantiles of floats.

use std::cmp::Ordering;

use crate::go_sort::{INSERTED, sort_as_go};

/// The `q`-quantile of values, interpolated linearly: −Inf below 0, +Inf above 1, NaN if there are none.
///
/// NaN is smaller than all other values. The values are reordered.
pub(crate) fn quantile_of(q: f64, values: &mut [f64]) -> f64 {
    if values.is_empty() || q.is_nan() {
        return f64::NAN;
    }
    if q < 0.0 {
        return f64::NEG_INFINITY;
    }
    if q > 1.0 {
        return f64::INFINITY;
    }
    let rank = q * (values.len() - 1) as f64;
    let lower = rank.floor() as usize;
    let weight = rank - rank.floor();
    if values.len() <= INSERTED {
        // The order of 0 and −0 decides which of them is the quantile.
        sort_as_go(values, |a, b| ascending(a, b).is_lt());
    } else {
        values.select_nth_unstable_by(lower, ascending);
    }
    let lower_value = values[lower];
    if weight == 0.0 {
        // Infinity times 0 would be NaN.
        return lower_value;
    }
    let upper_value = values[lower + 1..].iter().copied().min_by(ascending).unwrap_or(lower_value);
    if lower_value.to_bits() == upper_value.to_bits() {
        // The weighted parts of a value need not add up to it.
        return lower_value;
    }
    lower_value * (1.0 - weight) + upper_value * weight
}

/// The order of values in which NaN comes first.
fn ascending(a: &f64, b: &f64) -> Ordering {
    a.partial_cmp(b).unwrap_or_else(|| b.is_nan().cmp(&a.is_nan()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_interpolated() {
        let of = |q, values: &[f64]| quantile_of(q, &mut values.to_vec());
        let values = [3.0, 1.0, 4.0, 2.0];
        assert_eq!([0.0, 0.5, 0.9, 1.0].map(|q| of(q, &values)), [1.0, 2.5, 3.7, 4.0]);
        assert_eq!((of(-0.1, &values), of(1.1, &values)), (f64::NEG_INFINITY, f64::INFINITY));
        assert!(of(0.5, &[]).is_nan() && of(f64::NAN, &values).is_nan());
        assert!(of(0.0, &[1.0, f64::NAN]).is_nan());
        let inf = f64::INFINITY;
        assert_eq!([of(0.0, &[-inf, 1.0]), of(0.5, &[1.0, 2.0, inf]), of(1.0, &[1.0, inf])], [-inf, 2.0, inf]);
        assert_eq!(of(1.0, &[f64::NAN, 1.0, f64::NAN]), 1.0);
        assert_eq!([[0.0, -0.0], [-0.0, 0.0]].map(|zeros| of(1.0, &zeros).is_sign_negative()), [true, false]);
        let many: Vec<f64> = (0..101).map(|number| f64::from(number * 37 % 101)).collect();
        assert_eq!([0.0, 0.255, 1.0].map(|q| of(q, &many)), [0.0, 25.5, 100.0]);
    }

    #[test]
    fn quantiles_between_equal_values_are_exact() {
        for value in [f64::from_bits(1), 0.1, 7.0, -0.0] {
            for percent in 1..100 {
                let quantile = quantile_of(f64::from(percent) / 100.0, &mut [value, value]);
                assert_eq!(quantile.to_bits(), value.to_bits(), "{percent} % of {value}");
            }
        }
    }
}
