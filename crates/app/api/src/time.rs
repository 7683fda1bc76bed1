//! Times in parameters and responses.

use go_compat::{Decimals, format_rfc3339, parse_float, parse_rfc3339, quote};
use model::Timestamp;

/// Go's format of the zero time.
pub(crate) const NO_TIME: &str = "0001-01-01T00:00:00Z";

/// Times that clients send for "unbounded". They are not valid in RFC 3339, since their years have too many digits.
const UNBOUNDED: [(&str, i64); 2] = [
    ("-292273086-05-16T16:47:06Z", -9_223_309_901_257_974_000),
    ("292277025-08-18T07:12:54.999999999Z", 9_223_309_901_257_974_999),
];

/// A text is not a time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot parse {} to a valid timestamp", quote(.text))]
pub struct InvalidTime {
    text: String,
}

/// Parses a time: seconds since the epoch, rounded to milliseconds, or RFC 3339.
///
/// # Errors
/// If the text is neither.
pub fn parse_time(text: &str) -> Result<Timestamp, InvalidTime> {
    let seconds = parse_float(text).ok().filter(|seconds| seconds.is_finite());
    let unbounded = || UNBOUNDED.iter().find(|(known, _)| *known == text).map(|(_, ms)| *ms);
    let ms = seconds.map(seconds_to_ms).or_else(|| parse_lenient_rfc3339(text)).or_else(unbounded);
    ms.map(Timestamp).ok_or_else(|| InvalidTime { text: text.to_owned() })
}

/// Formats a time as `2026-08-21T16:53:52.5Z`, with as many decimals as necessary.
pub fn rfc3339(time: Timestamp) -> String {
    format_rfc3339(time.as_ms(), Decimals::Shortest)
}

/// Like [`rfc3339`], with Go's zero time for `None`.
pub(crate) fn rfc3339_or_zero(time: Option<Timestamp>) -> String {
    time.map_or_else(|| NO_TIME.to_owned(), rfc3339)
}

/// The same computation as in Go, so that rounding agrees. Saturates at the limits.
fn seconds_to_ms(seconds: f64) -> i64 {
    let fraction = (seconds.fract() * 1000.0).round() / 1000.0;
    let nanoseconds = (fraction * 1e9) as i64;
    (seconds.trunc() as i64).saturating_mul(1000).saturating_add(nanoseconds.div_euclid(1_000_000))
}

/// Parses RFC 3339, and two forms that only Go accepts: an hour of a single digit, and a comma before the decimals.
fn parse_lenient_rfc3339(text: &str) -> Option<i64> {
    let mut text = text.replacen(',', ".", 1);
    if text.as_bytes().get(12) == Some(&b':') && text.is_char_boundary(11) {
        text.insert(11, '0');
    }
    parse_rfc3339(&text)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn times_are_seconds_or_rfc_3339() {
        for (text, expected) in [
            ("2020-01-01T1:00:00Z", 1_577_840_400_000),
            ("0", 0),
            ("1435781451.781", 1_435_781_451_781),
            ("1435781451.7814", 1_435_781_451_781),
            ("123.5e2", 12_350_000),
            ("-0.5", -500),
            ("1e300", i64::MAX),
            ("2015-06-03T13:21:58.555Z", 1_433_337_718_555),
            ("2015-06-03T14:21:58.555999+01:00", 1_433_337_718_555),
            ("2015-06-03T13:21:58,5Z", 1_433_337_718_500),
            ("1969-12-31T23:59:59Z", -1000),
            ("2024-02-29T00:00:00-00:30", 1_709_166_600_000),
            ("-292273086-05-16T16:47:06Z", -9_223_309_901_257_974_000),
            ("292277025-08-18T07:12:54.999999999Z", 9_223_309_901_257_974_999),
        ] {
            assert_eq!(parse_time(text), Ok(Timestamp(expected)), "{text}");
        }
    }

    #[test]
    fn invalid_times_are_rejected() {
        for text in [
            "",
            "x",
            "Inf",
            "NaN",
            "30s",
            "2015-02-29T00:00:00Z",
            "2015-13-01T00:00:00Z",
            "2015-06-31T00:00:00Z",
            "2015-06-03 13:21:58Z",
            "2015-06-03T24:00:00Z",
            "2015-06-03T13:21:58.Z",
            "2015-06-03T13:21:58",
            "2015-06-03T13:21:58+0100",
        ] {
            assert_eq!(
                parse_time(text).unwrap_err().to_string(),
                format!("cannot parse \"{text}\" to a valid timestamp")
            );
        }
    }

    proptest! {
        #[test]
        fn times_round_trip(ms in -62_135_596_800_000i64..253_402_300_799_999) {
            prop_assert_eq!(parse_time(&rfc3339(Timestamp(ms))), Ok(Timestamp(ms)));
        }

        #[test]
        fn arbitrary_text_does_not_panic(text in "[0-9TZ:.,+é-]{0,35}") {
            let _ = parse_time(&text);
        }
    }
}
