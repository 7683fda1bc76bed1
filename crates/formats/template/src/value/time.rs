//! Go's `time.Time`.

mod layout;

use std::fmt;

use go_compat::{DAY_SECONDS, Date};

use super::Duration;

pub(super) use layout::{MONTHS, WEEKDAYS};

/// An instant in UTC with nanoseconds: Go's `time.Time`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time {
    /// Nanoseconds since the Unix epoch.
    nanoseconds: i128,
}

const SECOND: i128 = 1_000_000_000;

impl Time {
    /// An instant given in milliseconds since the Unix epoch.
    pub const fn from_milliseconds(milliseconds: i64) -> Self {
        Self { nanoseconds: milliseconds as i128 * 1_000_000 }
    }

    /// The instant in units of this many nanoseconds since the Unix epoch, rounded down. Wraps around like Go.
    pub(super) fn unix(self, unit: i128) -> i64 {
        self.nanoseconds.div_euclid(unit) as i64
    }

    /// The instant a duration later.
    pub(super) fn add(self, duration: Duration) -> Self {
        Self { nanoseconds: self.nanoseconds + i128::from(duration.nanoseconds()) }
    }

    /// The time since another instant, at most the longest duration.
    pub(super) fn since(self, earlier: Self) -> Duration {
        let difference = self.nanoseconds - earlier.nanoseconds;
        Duration::from_nanoseconds(difference.clamp(i64::MIN.into(), i64::MAX.into()) as i64)
    }

    /// Years, months and days later. A day that the month does not have is in the next month.
    pub(super) fn add_date(self, years: i64, months: i64, days: i64) -> Self {
        // Go's years have a similar range; larger ones would overflow.
        let limited = |count: i64| count.clamp(-1_000_000_000_000, 1_000_000_000_000);
        let date = self.date();
        let months = date.month - 1 + limited(months);
        let year = date.year + limited(years) + months.div_euclid(12);
        let first = Date { year, month: months.rem_euclid(12) + 1, day: 1 };
        let days = first.unix_days() + date.day - 1 + limited(days);
        let since_midnight = self.nanoseconds.rem_euclid(i128::from(DAY_SECONDS) * SECOND);
        Self { nanoseconds: i128::from(days) * i128::from(DAY_SECONDS) * SECOND + since_midnight }
    }

    /// The time since the last multiple of a positive duration since the start of the year 1.
    pub(super) fn remainder(self, unit: Duration) -> Duration {
        let since_year_one = self.nanoseconds - Self::year_one().nanoseconds;
        Duration::from_nanoseconds(since_year_one.rem_euclid(i128::from(unit.nanoseconds())) as i64)
    }

    /// The start of the year 1, Go's zero time.
    pub(super) fn year_one() -> Self {
        let days = Date { year: 1, month: 1, day: 1 }.unix_days();
        Self { nanoseconds: i128::from(days) * i128::from(DAY_SECONDS) * SECOND }
    }

    fn unix_days(self) -> i64 {
        self.nanoseconds.div_euclid(i128::from(DAY_SECONDS) * SECOND) as i64
    }

    pub(super) fn date(self) -> Date {
        Date::from_unix_days(self.unix_days())
    }

    /// Hours, minutes and seconds since midnight.
    pub(super) fn clock(self) -> (i64, i64, i64) {
        let seconds = self.nanoseconds.div_euclid(SECOND).rem_euclid(DAY_SECONDS.into()) as i64;
        (seconds / 3600, seconds / 60 % 60, seconds % 60)
    }

    /// Nanoseconds since the last whole second.
    pub(super) fn nanosecond(self) -> i64 {
        self.nanoseconds.rem_euclid(SECOND) as i64
    }
}

/// As Go writes it: `2012-11-24 11:14:12.5 +0000 UTC`.
impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format("2006-01-02 15:04:05.999999999 -0700 MST"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_those_of_the_calendar() {
        for (milliseconds, expected) in [
            (0, "1970-01-01 00:00:00 +0000 UTC"),
            (-1, "1969-12-31 23:59:59.999 +0000 UTC"),
            (1_709_164_800_000, "2024-02-29 00:00:00 +0000 UTC"),
            (4_107_542_399_000, "2100-02-28 23:59:59 +0000 UTC"),
            (-62_135_596_800_000, "0001-01-01 00:00:00 +0000 UTC"),
        ] {
            assert_eq!(Time::from_milliseconds(milliseconds).to_string(), expected);
        }
        assert_eq!(Time::year_one(), Time::from_milliseconds(-62_135_596_800_000));
        let leap_day = Time::from_milliseconds(1_709_164_800_000);
        assert_eq!(leap_day.add_date(1, 0, 0).date(), Date { year: 2025, month: 3, day: 1 });
        assert_eq!(leap_day.add_date(0, -14, 2).date(), Date { year: 2022, month: 12, day: 31 });
        assert_eq!((leap_day.date().year_day(), leap_day.date().weekday()), (60, 4));
    }
}
