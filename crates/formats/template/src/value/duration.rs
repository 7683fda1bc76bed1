//! Go's `time.Duration`.

use std::fmt;

/// A duration in nanoseconds: Go's `time.Duration`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Duration(i64);

impl Duration {
    /// A duration of this many nanoseconds.
    pub const fn from_nanoseconds(nanoseconds: i64) -> Self {
        Self(nanoseconds)
    }

    /// The duration in nanoseconds.
    pub const fn nanoseconds(self) -> i64 {
        self.0
    }

    /// The duration in seconds.
    pub fn seconds(self) -> f64 {
        self.in_units(1_000_000_000)
    }

    /// The duration in units of this many nanoseconds. Whole units and the fraction are converted separately, which is more exact.
    pub(super) fn in_units(self, unit: i64) -> f64 {
        (self.0 / unit) as f64 + (self.0 % unit) as f64 / unit as f64
    }

    /// Rounded towards zero to a multiple of `unit`.
    pub(super) fn truncate(self, unit: Self) -> Self {
        if unit.0 <= 0 { self } else { Self(self.0 - self.0 % unit.0) }
    }

    /// Rounded to the nearest multiple of `unit`, half away from zero.
    pub(super) fn round(self, unit: Self) -> Self {
        if unit.0 <= 0 {
            return self;
        }
        let rest = self.0 % unit.0;
        let down = self.0 - rest;
        if rest.unsigned_abs() < unit.0.unsigned_abs() - rest.unsigned_abs() {
            Self(down)
        } else {
            Self(down.saturating_add(unit.0 * self.0.signum()))
        }
    }
}

/// `1h2m3.5s`; below one second in a smaller unit, `1.5ms`.
impl fmt::Display for Duration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&go_compat::format_nanoseconds(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_rounded_like_in_go() {
        let second = Duration(1_000_000_000);
        let minute = Duration(60_000_000_000);
        assert_eq!(Duration(-90_000_000_000).round(minute), Duration(-120_000_000_000));
        assert_eq!(Duration(1_499_999_999).round(second), second);
        assert_eq!(Duration(-1_999_999_999).truncate(second), Duration(-1_000_000_000));
        assert_eq!(Duration(i64::MAX).round(Duration(3_600_000_000_000)), Duration(i64::MAX));
    }
}
