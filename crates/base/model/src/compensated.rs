//! Compensated summation of floats.

/// Adds `value` to `sum` with its accumulated rounding error `compensation`, and returns both: Neumaier's variant of Kahan
/// summation, as in Prometheus. The total is the sum of the two.
///
/// The compensation of an infinite sum is zero.
#[inline]
#[must_use]
pub fn add_compensated(value: f64, sum: f64, compensation: f64) -> (f64, f64) {
    let total = sum + value;
    // Selecting instead of branching lets whole columns be added in vector registers.
    let (large, small) = if sum.abs() >= value.abs() { (sum, value) } else { (value, sum) };
    let lost = compensation + ((large - total) + small);
    (total, if total.is_infinite() { 0.0 } else { lost })
}

/// A sum of floats with its rounding error.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct CompensatedSum {
    /// The sum, rounded at each step.
    pub sum: f64,
    /// The accumulated rounding error.
    pub compensation: f64,
}

impl CompensatedSum {
    /// Adds a value.
    #[inline]
    pub fn add(&mut self, value: f64) {
        (self.sum, self.compensation) = add_compensated(value, self.sum, self.compensation);
    }

    /// The corrected sum.
    pub fn total(self) -> f64 {
        self.sum + self.compensation
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_values_beside_large_ones_are_not_lost() {
        let mut sum = CompensatedSum::default();
        for value in [1.0, 1e100, 1.0, -1e100] {
            sum.add(value);
        }
        assert_eq!(sum.total(), 2.0);
    }

    #[test]
    fn infinities_are_preserved() {
        let mut sum = CompensatedSum::default();
        for value in [1.0, f64::INFINITY, 1.0] {
            sum.add(value);
        }
        assert_eq!(sum.total(), f64::INFINITY);
        sum.add(f64::NEG_INFINITY);
        assert!(sum.total().is_nan());
    }
}
