//! Floats in the forms in which Prometheus writes them.

use crate::format_magnitude;

/// The shortest decimal that reads back as `value`, without exponent: Go's `FormatFloat(value, 'f', -1, 64)`.
///
/// `NaN`, `+Inf` and `-Inf` for special values.
pub fn format_float(value: f64) -> String {
    special(value).map_or_else(|| without_exponent(value), str::to_owned)
}

/// [`format_float`], with an exponent of at least two digits below 1e-6 and from 1e21: a sample value in JSON.
pub fn format_float_json(value: f64) -> String {
    let size = value.abs();
    if size != 0.0 && !(1e-6..1e21).contains(&size) {
        return special(value).map_or_else(|| with_exponent(value), str::to_owned);
    }
    format_float(value)
}

/// Appends the text of [`format_float_json`], for most values without allocating.
#[inline]
pub fn push_float_json(bytes: &mut Vec<u8>, value: f64) {
    // Most values of counters and gauges are integers.
    const EXACT: f64 = (1u64 << 53) as f64;
    let whole = value as i64;
    if whole as f64 == value && value.abs() < EXACT && (whole != 0 || value.is_sign_positive()) {
        return bytes.extend_from_slice(itoa::Buffer::new().format(whole).as_bytes());
    }
    // The shortest decimal of non-integers in this range has no exponent.
    if (1e-4..EXACT).contains(&value.abs()) {
        return bytes.extend_from_slice(zmij::Buffer::new().format_finite(value).as_bytes());
    }
    bytes.extend_from_slice(format_float_json(value).as_bytes());
}

/// Shortest digits, with an exponent below 1e-4 and from 1e6: Go's `%g`, `%v` and `FormatFloat(value, 'g', -1, 64)`.
pub fn format_float_g(value: f64) -> String {
    if let Some(text) = special(value) {
        return text.to_owned();
    }
    if value == 0.0 || (1e-4..1e6).contains(&value.abs()) { without_exponent(value) } else { with_exponent(value) }
}

/// The canonical form of a bucket's bound or a quantile in a label: shortest, with at least one decimal or an exponent.
pub fn format_float_label(value: f64) -> String {
    let mut text = format_float_g(value);
    if value.is_finite() && !text.contains(['.', 'e']) {
        text.push_str(".0");
    }
    text
}

/// With a fixed number of decimals, without exponent: Go's `%.2f`.
pub fn format_float_fixed(value: f64, decimals: usize) -> String {
    special(value).map_or_else(|| format!("{value:.decimals$}"), str::to_owned)
}

/// Always with an exponent of at least two digits: `1e+00`, Go's `%e` with as many digits as necessary.
pub fn format_float_exponent(value: f64) -> String {
    special(value).map_or_else(|| with_exponent(value), str::to_owned)
}

/// With at most this many significant digits, and with an exponent below 1e-4 and where there would be more digits before the
/// point: Go's `%.2g`.
pub fn format_float_digits(value: f64, digits: usize) -> String {
    if let Some(text) = special(value) {
        return text.to_owned();
    }
    let sign = if value.is_sign_negative() { "-" } else { "" };
    format!("{sign}{}", format_magnitude(value, 'g', Some(digits)))
}

fn special(value: f64) -> Option<&'static str> {
    if value.is_nan() {
        Some("NaN")
    } else if value.is_infinite() {
        Some(if value > 0.0 { "+Inf" } else { "-Inf" })
    } else {
        None
    }
}

/// Shortest digits with an exponent of a sign and at least two digits: `1e-07`.
fn with_exponent(value: f64) -> String {
    let sign = if value.is_sign_negative() { "-" } else { "" };
    if value == 0.0 {
        return format!("{sign}0e+00");
    }
    let (digits, point) = shortest(value);
    let (first, rest) = digits.split_at(1.min(digits.len()));
    let dot = if rest.is_empty() { "" } else { "." };
    let exponent = point - 1;
    let exponent_sign = if exponent < 0 { '-' } else { '+' };
    format!("{sign}{first}{dot}{rest}e{exponent_sign}{:02}", exponent.abs())
}

/// Shortest digits: `0.0000001`.
fn without_exponent(value: f64) -> String {
    let (digits, point) = shortest(value);
    let sign = if value.is_sign_negative() { "-" } else { "" };
    let zeros = |count: usize| "0".repeat(count);
    match usize::try_from(point) {
        Ok(point @ 1..) if point < digits.len() => format!("{sign}{}.{}", &digits[..point], &digits[point..]),
        Ok(point @ 1..) => format!("{sign}{digits}{}", zeros(point - digits.len())),
        _ if digits.is_empty() => format!("{sign}0"),
        _ => format!("{sign}0.{}{digits}", zeros(point.unsigned_abs() as usize)),
    }
}

/// The fewest digits that read back as a number, and how many of them are before the point. No digits for zero.
///
/// Of two equally near ones the even one is chosen, as in Go; the standard library takes the greater.
fn shortest(value: f64) -> (String, i32) {
    let mut buffer = zmij::Buffer::new();
    let text = buffer.format_finite(value.abs());
    let (mantissa, exponent) = text.split_once('e').unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let exponent: i32 = exponent.parse().expect("what is written is a number");
    let digits = format!("{whole}{fraction}");
    let significant = digits.trim_start_matches('0');
    let point = whole.len() as i32 + exponent - (digits.len() - significant.len()) as i32;
    (significant.trim_end_matches('0').to_owned(), point)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn floats_are_formatted_like_in_go() {
        for (value, plain, json, g, label) in [
            (0.0, "0", "0", "0", "0.0"),
            (-0.0, "-0", "-0", "-0", "-0.0"),
            (1.0, "1", "1", "1", "1.0"),
            (0.1, "0.1", "0.1", "0.1", "0.1"),
            (1e-7, "0.0000001", "1e-07", "1e-07", "1e-07"),
            (1e-5, "0.00001", "0.00001", "1e-05", "1e-05"),
            (1e6, "1000000", "1000000", "1e+06", "1e+06"),
            (999999.5, "999999.5", "999999.5", "999999.5", "999999.5"),
            (0.0001, "0.0001", "0.0001", "0.0001", "0.0001"),
            (123456789.0, "123456789", "123456789", "1.23456789e+08", "1.23456789e+08"),
            (1e21, "1000000000000000000000", "1e+21", "1e+21", "1e+21"),
            // 692269064342534.25, halfway between two shortest decimals.
            (
                f64::from_bits(0x4303_aceb_9d5a_6032),
                "692269064342534.2",
                "692269064342534.2",
                "6.922690643425342e+14",
                "6.922690643425342e+14",
            ),
            (-5e-324, &format!("-0.{}5", "0".repeat(323)), "-5e-324", "-5e-324", "-5e-324"),
            (f64::NAN, "NaN", "NaN", "NaN", "NaN"),
            (f64::INFINITY, "+Inf", "+Inf", "+Inf", "+Inf"),
            (f64::NEG_INFINITY, "-Inf", "-Inf", "-Inf", "-Inf"),
        ] {
            assert_eq!(format_float(value), plain);
            assert_eq!(format_float_json(value), json);
            assert_eq!(format_float_label(value), label);
            assert_eq!(format_float_g(value), g);
        }
    }

    proptest! {
        #[test]
        fn floats_round_trip(bits: u64) {
            let value = f64::from_bits(bits);
            for text in [format_float(value), format_float_json(value), format_float_g(value)] {
                let read: f64 = text.parse().unwrap();
                prop_assert!(read == value || (read.is_nan() && value.is_nan()), "{value:e} became {text}");
            }
        }
    }

    #[test]
    fn digits_are_limited_like_in_go() {
        for (value, two_digits) in
            [(0.0, "0"), (1.26, "1.3"), (99.6, "1e+02"), (123.0, "1.2e+02"), (0.00001234, "1.2e-05")]
        {
            assert_eq!(format_float_digits(value, 2), two_digits);
        }
        assert_eq!((format_float_fixed(1.5, 3), format_float_fixed(f64::INFINITY, 3)), ("1.500".into(), "+Inf".into()));
    }

    #[test]
    fn exponents_are_formatted_like_in_go() {
        for (value, text) in [(0.0, "0e+00"), (-0.0, "-0e+00"), (1.0, "1e+00"), (-12.5, "-1.25e+01"), (1e-7, "1e-07")] {
            assert_eq!(format_float_exponent(value), text);
        }
    }

    fn pushed(value: f64) -> String {
        let mut bytes = Vec::new();
        push_float_json(&mut bytes, value);
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn sample_values_are_appended_like_in_go() {
        for (value, expected) in [
            (0.0, "0"),
            (-0.0, "-0"),
            (1.0, "1"),
            (-17.0, "-17"),
            (0.1, "0.1"),
            (1e-6, "0.000001"),
            (9.5e-7, "9.5e-07"),
            (1e20, "100000000000000000000"),
            (1e21, "1e+21"),
            (9_007_199_254_740_993.0, "9007199254740992"),
            (123_456_789.25, "123456789.25"),
            (f64::NAN, "NaN"),
            (f64::INFINITY, "+Inf"),
            (f64::NEG_INFINITY, "-Inf"),
            (f64::MIN_POSITIVE, "2.2250738585072014e-308"),
        ] {
            assert_eq!(pushed(value), expected);
        }
    }

    proptest! {
        #[test]
        fn fast_paths_have_the_same_result(bits: u64, whole: i32, digits in 0u32..9) {
            for value in [f64::from_bits(bits), f64::from(whole), f64::from(whole) / 10f64.powi(digits as i32)] {
                prop_assert_eq!(pushed(value), format_float_json(value));
            }
        }
    }
}
