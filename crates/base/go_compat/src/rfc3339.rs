//! Times in the notation of RFC 3339.

use crate::{DAY_SECONDS, Date};

/// How many decimals the seconds of a time have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decimals {
    /// As many as necessary, and no point for a whole second: Go's `RFC3339Nano`.
    Shortest,
    /// Always three.
    Three,
}

/// Writes milliseconds since the Unix epoch in UTC: `2026-08-21T16:53:52.5Z`. Years have at least four digits.
pub fn format_rfc3339(ms: i64, decimals: Decimals) -> String {
    let seconds = ms.div_euclid(1000);
    let ms = ms.rem_euclid(1000);
    let Date { year, month, day } = Date::from_unix_days(seconds.div_euclid(DAY_SECONDS));
    let second = seconds.rem_euclid(DAY_SECONDS);
    let hour = second / 3600;
    let minute = second / 60 % 60;
    let second = second % 60;
    let fraction = format!(".{ms:03}");
    let fraction = match decimals {
        Decimals::Shortest => fraction.trim_end_matches('0').trim_end_matches('.'),
        Decimals::Three => &fraction,
    };
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}{fraction}Z")
}

/// Reads `2026-08-21T16:53:52.123456789+02:00` as milliseconds since the Unix epoch. Further digits are dropped.
pub fn parse_rfc3339(text: &str) -> Option<i64> {
    let bytes = text.as_bytes();
    let digits = |at: usize, count: usize| -> Option<i64> {
        let digits = bytes.get(at..at + count)?;
        let is_number = digits.iter().all(u8::is_ascii_digit);
        is_number.then(|| digits.iter().fold(0, |number, digit| number * 10 + i64::from(digit - b'0')))
    };
    let has = |at: usize, what: u8| bytes.get(at) == Some(&what);
    let separated = has(4, b'-') && has(7, b'-') && has(10, b'T') && has(13, b':') && has(16, b':');
    if !separated {
        return None;
    }
    let year = digits(0, 4)?;
    let month = digits(5, 2)?;
    let day = digits(8, 2)?;
    let hour = digits(11, 2)?;
    let minute = digits(14, 2)?;
    let second = digits(17, 2)?;
    let days = Date::new(year, month, day)?.unix_days();
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let mut rest = &text[19..];
    let mut ms = 0;
    if let Some(fraction) = rest.strip_prefix('.') {
        let count = fraction.bytes().take_while(u8::is_ascii_digit).count();
        if count == 0 {
            return None;
        }
        ms = format!("{:0<3}", &fraction[..count])[..3].parse().ok()?;
        rest = &fraction[count..];
    }
    let seconds = days * DAY_SECONDS + hour * 3600 + minute * 60 + second - parse_offset(rest)?;
    Some(seconds * 1000 + ms)
}

/// The offset in seconds of `Z` or `+02:00`.
fn parse_offset(text: &str) -> Option<i64> {
    if text == "Z" {
        return Some(0);
    }
    let sign = match text.as_bytes() {
        [b'+', _, _, b':', _, _] => 1,
        [b'-', _, _, b':', _, _] => -1,
        _ => return None,
    };
    let part = |range: std::ops::Range<usize>, below: i64| -> Option<i64> {
        let part = text.get(range).filter(|part| part.bytes().all(|byte| byte.is_ascii_digit()))?;
        part.parse().ok().filter(|part| *part < below)
    };
    Some(sign * (part(1..3, 24)? * 3600 + part(4..6, 60)? * 60))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn times_are_written_with_the_chosen_decimals() {
        for (ms, shortest, three) in [
            (0, "1970-01-01T00:00:00Z", "1970-01-01T00:00:00.000Z"),
            (1_433_337_718_550, "2015-06-03T13:21:58.55Z", "2015-06-03T13:21:58.550Z"),
            (-1, "1969-12-31T23:59:59.999Z", "1969-12-31T23:59:59.999Z"),
            (-62_135_596_800_000, "0001-01-01T00:00:00Z", "0001-01-01T00:00:00.000Z"),
        ] {
            assert_eq!(format_rfc3339(ms, Decimals::Shortest), shortest);
            assert_eq!(format_rfc3339(ms, Decimals::Three), three);
        }
    }

    #[test]
    fn offsets_are_applied_and_invalid_times_rejected() {
        assert_eq!(parse_rfc3339("2015-06-03T14:21:58.555999+01:00"), Some(1_433_337_718_555));
        assert_eq!(parse_rfc3339("2024-02-29T00:00:00-00:30"), Some(1_709_166_600_000));
        for text in ["2015-02-29T00:00:00Z", "2015-06-03T1:21:58Z", "2015-06-03T13:21:58,5Z", "2015-06-03T13:21:58"] {
            assert_eq!(parse_rfc3339(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn times_round_trip(ms in -62_135_596_800_000i64..253_402_300_799_999) {
            for decimals in [Decimals::Shortest, Decimals::Three] {
                prop_assert_eq!(parse_rfc3339(&format_rfc3339(ms, decimals)), Some(ms));
            }
        }
    }
}
