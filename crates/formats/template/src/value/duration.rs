//! Go's `time.Duration`.

use std::fmt;

/// A duration in nanoseconds: Go's `time.Duration`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Duration(i64);

const MICROSECOND: u64 = 1000;
const MILLISECOND: u64 = 1000 * MICROSECOND;
const SECOND: u64 = 1000 * MILLISECOND;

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
        let size = self.0.unsigned_abs();
        if size == 0 {
            return f.write_str("0s");
        }
        if self.0 < 0 {
            f.write_str("-")?;
        }
        match size {
            ..MICROSECOND => write!(f, "{size}ns"),
            MICROSECOND..MILLISECOND => write!(f, "{}µs", decimal(size, MICROSECOND)),
            MILLISECOND..SECOND => write!(f, "{}ms", decimal(size, MILLISECOND)),
            SECOND.. => {
                let minutes = size / (60 * SECOND);
                if minutes >= 60 {
                    write!(f, "{}h", minutes / 60)?;
                }
                if minutes > 0 {
                    write!(f, "{}m", minutes % 60)?;
                }
                write!(f, "{}s", decimal(size % (60 * SECOND), SECOND))
            }
        }
    }
}

/// A size in a unit, with as many decimals as it needs.
fn decimal(size: u64, unit: u64) -> String {
    let digits = unit.ilog10() as usize;
    let text = format!("{}.{:0digits$}", size / unit, size % unit);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_written_like_in_go() {
        for (nanoseconds, expected) in [
            (0, "0s"),
            (1, "1ns"),
            (1500, "1.5µs"),
            (-2_000_000, "-2ms"),
            (1_000_000_000, "1s"),
            (1_800_000_000_000, "30m0s"),
            (3_600_000_000_001, "1h0m0.000000001s"),
            (i64::MIN, "-2562047h47m16.854775808s"),
        ] {
            assert_eq!(Duration(nanoseconds).to_string(), expected);
        }
    }

    #[test]
    fn durations_are_rounded_like_in_go() {
        let (second, minute) = (Duration(1_000_000_000), Duration(60_000_000_000));
        assert_eq!(Duration(-90_000_000_000).round(minute), Duration(-120_000_000_000));
        assert_eq!(Duration(1_499_999_999).round(second), second);
        assert_eq!(Duration(-1_999_999_999).truncate(second), Duration(-1_000_000_000));
        assert_eq!(Duration(i64::MAX).round(Duration(3_600_000_000_000)), Duration(i64::MAX));
    }
}
