//! Durations in parameters.

use go_compat::parse_float;

use super::error::InvalidValue;

/// Parses a duration, a number of seconds or Prometheus' `1h30m`, in nanoseconds. Numbers may be negative.
///
/// # Errors
/// If the text is neither, or the duration is too long.
pub(crate) fn parse_duration(text: &str) -> Result<i64, InvalidValue> {
    if let Ok(seconds) = parse_float(text) {
        let nanoseconds = seconds * 1e9;
        // The float nearest to the maximum duration exceeds it by one nanosecond.
        if !(i64::MIN as f64..i64::MAX as f64).contains(&nanoseconds) {
            return Err(InvalidValue::DurationOverflow(text.to_owned()));
        }
        return Ok(nanoseconds as i64);
    }
    // Prometheus' durations are limited to the range of nanoseconds, so they can't overflow.
    model::parse_duration(text).map(|ms| ms * 1_000_000).map_err(|_| InvalidValue::Duration(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_seconds_or_prometheus_own() {
        for (text, expected) in [
            ("1", Ok(1_000_000_000)),
            ("0.25", Ok(250_000_000)),
            ("-2", Ok(-2_000_000_000)),
            ("1e-3", Ok(1_000_000)),
            ("5m", Ok(300_000_000_000)),
            ("1h0m0s", Ok(3_600_000_000_000)),
            ("0", Ok(0)),
            ("", Err("cannot parse \"\" to a valid duration")),
            ("5 m", Err("cannot parse \"5 m\" to a valid duration")),
            ("-5m", Err("cannot parse \"-5m\" to a valid duration")),
            ("NaN", Err("cannot parse \"NaN\" to a valid duration. It overflows int64")),
            (
                "9223372036.854775807",
                Err("cannot parse \"9223372036.854775807\" to a valid duration. It overflows int64"),
            ),
            ("1e10", Err("cannot parse \"1e10\" to a valid duration. It overflows int64")),
            ("Inf", Err("cannot parse \"Inf\" to a valid duration. It overflows int64")),
        ] {
            let parsed = parse_duration(text).map_err(|error| error.to_string());
            assert_eq!(parsed, expected.map_err(str::to_owned), "{text}");
        }
    }
}
