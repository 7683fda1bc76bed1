//! Parts of dates, in UTC.

use go_compat::{DAY_SECONDS, Date, Decimals, format_rfc3339};

/// The days from Go's zero time to the Unix epoch.
const FIRST_DAY: i64 = 106_751_991_073_400;

/// A part of a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DatePart {
    Minute,
    Hour,
    DayOfWeek,
    DayOfMonth,
    DayOfYear,
    DaysInMonth,
    Month,
    Year,
}

impl DatePart {
    pub(crate) fn find(function: &str) -> Option<Self> {
        Some(match function {
            "minute" => Self::Minute,
            "hour" => Self::Hour,
            "day_of_week" => Self::DayOfWeek,
            "day_of_month" => Self::DayOfMonth,
            "day_of_year" => Self::DayOfYear,
            "days_in_month" => Self::DaysInMonth,
            "month" => Self::Month,
            "year" => Self::Year,
            _ => return None,
        })
    }

    /// The part of the date that is this many seconds after the epoch. Seconds are rounded down, also before the epoch.
    pub(crate) fn of_seconds(self, seconds: f64) -> f64 {
        // Out-of-range values convert as in Go on amd64.
        let is_in_range = (i64::MIN as f64..i64::MAX as f64).contains(&seconds);
        self.of(if is_in_range { seconds.floor() as i64 } else { i64::MIN }) as f64
    }

    fn of(self, seconds: i64) -> i64 {
        // Go counts from its zero time in 64 bits: times out of range wrap around.
        let seconds = (seconds as u64).wrapping_add(FIRST_DAY as u64 * DAY_SECONDS as u64);
        let days = (seconds / DAY_SECONDS as u64) as i64 - FIRST_DAY;
        let seconds_of_day = (seconds % DAY_SECONDS as u64) as i64;
        let date = Date::from_unix_days(days);
        match self {
            Self::Minute => seconds_of_day % 3600 / 60,
            Self::Hour => seconds_of_day / 3600,
            Self::DayOfWeek => date.weekday().into(),
            Self::DayOfMonth => date.day,
            Self::DayOfYear => date.year_day(),
            Self::DaysInMonth => date.days_in_month(),
            Self::Month => date.month,
            Self::Year => date.year,
        }
    }
}

/// `2026-08-21T16:53:52Z`, to the second.
pub(crate) fn rfc3339(ms: i64) -> String {
    format_rfc3339(ms / 1000 * 1000, Decimals::Shortest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_taken_apart() {
        let parts = |seconds: i64| {
            use DatePart::{DayOfMonth, DayOfWeek, DayOfYear, DaysInMonth, Hour, Minute, Month, Year};
            [Year, Month, DayOfMonth, Hour, Minute, DayOfWeek, DayOfYear, DaysInMonth].map(|part| part.of(seconds))
        };
        assert_eq!(parts(0), [1970, 1, 1, 0, 0, 4, 1, 31]);
        assert_eq!(parts(-1), [1969, 12, 31, 23, 59, 3, 365, 31]);
        assert_eq!(parts(951_827_696), [2000, 2, 29, 12, 34, 2, 60, 29]);
        assert_eq!(parts(4_107_542_399), [2100, 2, 28, 23, 59, 0, 59, 28]);
        assert_eq!(parts(1_483_228_799), [2016, 12, 31, 23, 59, 6, 366, 31]);
        assert_eq!(rfc3339(951_827_696_789), "2000-02-29T12:34:56Z");
    }

    #[test]
    fn invalid_times_do_not_panic() {
        for seconds in [f64::NAN, f64::INFINITY, f64::MAX, f64::MIN, -1e18] {
            assert!(DatePart::Year.of_seconds(seconds).is_finite());
        }
        assert_eq!(DatePart::Minute.of_seconds(119.9), 1.0);
    }
}
