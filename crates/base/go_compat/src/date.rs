//! Dates of the proleptic Gregorian calendar.
//!
//! Go's times, and so those of PromQL, templates and the API, span billions of years. `jiff` ends with the year 9999.

/// The seconds of a day. Unix time has no leap seconds.
pub const DAY_SECONDS: i64 = 86_400;

/// The days from 1 March of the year 0 to the Unix epoch.
const EPOCH_DAYS: i64 = 719_468;
/// The days of an era: the 400 years after which the calendar repeats.
const ERA_DAYS: i64 = 146_097;

/// A day of the calendar. The arithmetic does not overflow for years up to ±10¹⁶.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Date {
    /// The year 0 precedes the year 1.
    pub year: i64,
    /// From 1 to 12.
    pub month: i64,
    /// From 1 to the length of the month.
    pub day: i64,
}

impl Date {
    /// The date, if the calendar has it.
    pub fn new(year: i64, month: i64, day: i64) -> Option<Self> {
        let date = Self { year, month, day };
        ((1..=12).contains(&month) && (1..=date.days_in_month()).contains(&day)).then_some(date)
    }

    /// The date this many days after 1970-01-01.
    #[inline]
    pub fn from_unix_days(days: i64) -> Self {
        // Years start in March here, so that a leap day is the last of its year. Every five months then have 153 days.
        let days = days + EPOCH_DAYS;
        let era = days.div_euclid(ERA_DAYS);
        let day = days.rem_euclid(ERA_DAYS);
        let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
        let day = day - days_before(year);
        let month = (5 * day + 2) / 153;
        let is_next_year = month >= 10;
        Self {
            year: era * 400 + year + i64::from(is_next_year),
            month: if is_next_year { month - 9 } else { month + 3 },
            day: day - (153 * month + 2) / 5 + 1,
        }
    }

    /// The days since 1970-01-01.
    pub fn unix_days(self) -> i64 {
        let year = if self.month <= 2 { self.year - 1 } else { self.year };
        let month = (self.month + 9) % 12;
        let era = year.div_euclid(400);
        let year = year.rem_euclid(400);
        era * ERA_DAYS + days_before(year) + (153 * month + 2) / 5 + self.day - 1 - EPOCH_DAYS
    }

    /// The day of the week, from 0 for Sunday.
    pub fn weekday(self) -> u8 {
        // The Unix epoch was a Thursday.
        (self.unix_days() + 4).rem_euclid(7) as u8
    }

    /// The day of the year, from 1.
    pub fn year_day(self) -> i64 {
        self.unix_days() - Self { month: 1, day: 1, ..self }.unix_days() + 1
    }

    /// The length of the date's month.
    pub fn days_in_month(self) -> i64 {
        let is_leap = self.year % 4 == 0 && (self.year % 100 != 0 || self.year % 400 == 0);
        match self.month {
            2 => 28 + i64::from(is_leap),
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        }
    }
}

/// The days of an era before one of its years.
fn days_before(year: i64) -> i64 {
    365 * year + year / 4 - year / 100
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn known_days_have_their_dates() {
        for (days, (year, month, day), weekday, year_day) in [
            (0, (1970, 1, 1), 4, 1),
            (-1, (1969, 12, 31), 3, 365),
            (11_016, (2000, 2, 29), 2, 60),
            (-719_162, (1, 1, 1), 1, 1),
        ] {
            let date = Date::from_unix_days(days);
            assert_eq!(Some(date), Date::new(year, month, day));
            assert_eq!((date.weekday(), date.year_day()), (weekday, year_day));
        }
    }

    #[test]
    fn each_day_is_followed_by_the_next() {
        for days in -ERA_DAYS..ERA_DAYS {
            let Date { year, month, day } = Date::from_unix_days(days);
            let next = Date::new(year, month, day + 1).or(Date::new(year, month + 1, 1)).or(Date::new(year + 1, 1, 1));
            assert_eq!(Some(Date::from_unix_days(days + 1)), next);
        }
    }

    proptest! {
        #[test]
        fn days_round_trip(days in i64::MIN / DAY_SECONDS..i64::MAX / DAY_SECONDS) {
            prop_assert_eq!(Date::from_unix_days(days).unix_days(), days);
        }
    }
}
