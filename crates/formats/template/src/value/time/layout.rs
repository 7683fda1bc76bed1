//! Go's layouts for times: the reference time `Mon Jan 2 15:04:05 MST 2006`, written as the result should look.

use std::fmt::Write;

use super::Time;

pub(in crate::value) const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
pub(in crate::value) const WEEKDAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// An element of a layout.
#[derive(Clone, Copy, Debug)]
enum Element {
    Year,
    ShortYear,
    MonthName,
    ShortMonthName,
    /// With at least so many digits.
    Month(usize),
    WeekdayName,
    ShortWeekdayName,
    Day(usize),
    PaddedDay,
    YearDay,
    PaddedYearDay,
    Hour,
    Hour12(usize),
    Minute(usize),
    Second(usize),
    UpperHalfDay,
    LowerHalfDay,
    ZoneName,
    /// What stands for the zone UTC.
    Zone(&'static str),
}

/// The elements, longer ones before their prefixes.
const ELEMENTS: [(&str, Element); 33] = [
    ("January", Element::MonthName),
    ("Jan", Element::ShortMonthName),
    ("Monday", Element::WeekdayName),
    ("Mon", Element::ShortWeekdayName),
    ("MST", Element::ZoneName),
    ("01", Element::Month(2)),
    ("002", Element::YearDay),
    ("02", Element::Day(2)),
    ("03", Element::Hour12(2)),
    ("04", Element::Minute(2)),
    ("05", Element::Second(2)),
    ("06", Element::ShortYear),
    ("15", Element::Hour),
    ("1", Element::Month(1)),
    ("2006", Element::Year),
    ("2", Element::Day(1)),
    ("__2", Element::PaddedYearDay),
    ("_2", Element::PaddedDay),
    ("3", Element::Hour12(1)),
    ("4", Element::Minute(1)),
    ("5", Element::Second(1)),
    ("PM", Element::UpperHalfDay),
    ("pm", Element::LowerHalfDay),
    ("-070000", Element::Zone("+000000")),
    ("-07:00:00", Element::Zone("+00:00:00")),
    ("-0700", Element::Zone("+0000")),
    ("-07:00", Element::Zone("+00:00")),
    ("-07", Element::Zone("+00")),
    ("Z070000", Element::Zone("Z")),
    ("Z07:00:00", Element::Zone("Z")),
    ("Z0700", Element::Zone("Z")),
    ("Z07:00", Element::Zone("Z")),
    ("Z07", Element::Zone("Z")),
];

impl Time {
    /// Formats the time as Go does.
    pub(crate) fn format(self, layout: &str) -> String {
        let mut out = String::with_capacity(layout.len() + 8);
        let mut rest = layout;
        while let Some(next) = rest.chars().next() {
            if let Some((digits, is_padded)) = fraction(rest) {
                out.push(next);
                self.push_fraction(&mut out, digits, is_padded);
                rest = &rest[1 + digits..];
            } else if let Some((text, element)) = element(rest) {
                self.push(&mut out, element);
                rest = &rest[text.len()..];
            } else {
                out.push(next);
                rest = &rest[next.len_utf8()..];
            }
        }
        out
    }

    fn push(self, out: &mut String, element: Element) {
        let date = self.date();
        let (hour, minute, second) = self.clock();
        let hour12 = if hour % 12 == 0 { 12 } else { hour % 12 };
        let month_name = MONTHS[date.month as usize - 1];
        let weekday_name = WEEKDAYS[usize::from(date.weekday())];
        let written = match element {
            Element::Year if date.year < 0 => write!(out, "-{:04}", -date.year),
            Element::Year => write!(out, "{:04}", date.year),
            Element::ShortYear => write!(out, "{:02}", date.year.rem_euclid(100)),
            Element::MonthName => out.write_str(month_name),
            Element::ShortMonthName => out.write_str(&month_name[..3]),
            Element::Month(digits) => write!(out, "{:0digits$}", date.month),
            Element::WeekdayName => out.write_str(weekday_name),
            Element::ShortWeekdayName => out.write_str(&weekday_name[..3]),
            Element::Day(digits) => write!(out, "{:0digits$}", date.day),
            Element::PaddedDay => write!(out, "{:2}", date.day),
            Element::YearDay => write!(out, "{:03}", date.year_day()),
            Element::PaddedYearDay => write!(out, "{:3}", date.year_day()),
            Element::Hour => write!(out, "{hour:02}"),
            Element::Hour12(digits) => write!(out, "{hour12:0digits$}"),
            Element::Minute(digits) => write!(out, "{minute:0digits$}"),
            Element::Second(digits) => write!(out, "{second:0digits$}"),
            Element::UpperHalfDay => out.write_str(if hour >= 12 { "PM" } else { "AM" }),
            Element::LowerHalfDay => out.write_str(if hour >= 12 { "pm" } else { "am" }),
            Element::ZoneName => out.write_str("UTC"),
            Element::Zone(text) => out.write_str(text),
        };
        written.expect("writing to a string cannot fail");
    }

    /// Writes so many decimals of the second. Without padding, zeros at the end are left out, and then also the point.
    fn push_fraction(self, out: &mut String, digits: usize, is_padded: bool) {
        let all = format!("{:09}{}", self.nanosecond(), "0".repeat(digits.saturating_sub(9)));
        let decimals = &all[..digits];
        let decimals = if is_padded { decimals } else { decimals.trim_end_matches('0') };
        if decimals.is_empty() {
            out.pop();
        }
        out.push_str(decimals);
    }
}

/// The element at the start of a layout.
fn element(layout: &str) -> Option<(&'static str, Element)> {
    // "_2006" is an underscore and a year.
    if layout.starts_with("_2006") {
        return None;
    }
    let (text, element) = ELEMENTS.iter().find(|(text, _)| layout.starts_with(text))?;
    // "Month" does not start with a weekday.
    let is_name = matches!(element, Element::ShortMonthName | Element::ShortWeekdayName);
    let is_longer_word = is_name && layout[text.len()..].starts_with(|c: char| c.is_ascii_lowercase());
    (!is_longer_word).then_some((text, *element))
}

/// The number of decimals at the start of a layout, `.000` or `,999`, and whether they are all written.
fn fraction(layout: &str) -> Option<(usize, bool)> {
    let digits = layout.strip_prefix(['.', ','])?;
    let first = digits.chars().next().filter(|c| matches!(c, '0' | '9'))?;
    let count = digits.len() - digits.trim_start_matches(first).len();
    let is_whole_number = !digits[count..].starts_with(|c: char| c.is_ascii_digit());
    is_whole_number.then_some((count, first == '0'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layouts_are_those_of_go() {
        // Saturday, 24 November 2012, 11:14:12.123 UTC.
        let time = Time::from_milliseconds(1_353_755_652_123);
        for (layout, expected) in [
            ("Mon Jan 2 15:04:05 2006", "Sat Nov 24 11:14:12 2012"),
            ("Monday, 02-January-06 3:4:5 PM pm MST", "Saturday, 24-November-12 11:14:12 AM am UTC"),
            ("2006-01-02T15:04:05Z07:00", "2012-11-24T11:14:12Z"),
            ("05.000000 05,99999 05.0 05.9 05.01", "12.123000 12,123 12.1 12.1 12.11"),
            ("1/_2 03 __2 002 _2006 -07 Z0700 -07:00", "11/24 11 329 329 _2012 +00 Z +00:00"),
            ("Month Janitor é", "Month Janitor é"),
        ] {
            assert_eq!(time.format(layout), expected);
        }
        assert_eq!(Time::from_milliseconds(0).format("3PM _2 05.999 Jan"), "12AM  1 00 Jan");
    }
}
