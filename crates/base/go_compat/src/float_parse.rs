//! Floats as Go's `strconv.ParseFloat` reads them.

use std::borrow::Cow;

use crate::quote_bytes;

/// Go's NaN. Its bits differ from those of Rust's.
pub const NAN: f64 = f64::from_bits(0x7ff8_0000_0000_0001);

/// Why a text is not a float. Each variant holds the text, and the messages are those of Go.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseFloatError {
    /// The text is malformed.
    #[error("strconv.ParseFloat: parsing {}: invalid syntax", quote_bytes(.0))]
    Syntax(Vec<u8>),
    /// The number is too large for a float.
    #[error("strconv.ParseFloat: parsing {}: value out of range", quote_bytes(.0))]
    Range(Vec<u8>),
}

/// Reads the forms of [`parse_decimal_float`], hexadecimal numbers with a binary exponent, and underscores between digits.
///
/// Unlike Go, it accepts a sign before NaN, and ignores it.
///
/// # Errors
/// If the text is malformed, or the number is too large.
pub fn parse_float(text: &str) -> Result<f64, ParseFloatError> {
    let syntax = || ParseFloatError::Syntax(text.into());
    let range = || ParseFloatError::Range(text.into());
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if unsigned.starts_with(['+', '-']) || !underscores_separate_digits(unsigned) {
        return Err(syntax());
    }
    let digits: Cow<'_, str> = if unsigned.contains('_') { unsigned.replace('_', "").into() } else { unsigned.into() };
    let size = match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(hex) => Some(parse_hex(hex).ok_or_else(syntax)?).filter(|size| !size.is_infinite()).ok_or_else(range)?,
        None => parse_decimal_float(digits.as_bytes()).map_err(|error| match error {
            ParseFloatError::Syntax(_) => syntax(),
            ParseFloatError::Range(_) => range(),
        })?,
    };
    Ok(if text.starts_with('-') && !size.is_nan() { -size } else { size })
}

/// Reads decimal digits with an optional sign, point and exponent, or infinity or [`NAN`] in letters of any case.
///
/// # Errors
/// If the text is malformed, or the number is too large.
#[inline]
pub fn parse_decimal_float(text: &[u8]) -> Result<f64, ParseFloatError> {
    let (sign, unsigned) = match text {
        [b'-', rest @ ..] => (-1.0, rest),
        [b'+', rest @ ..] => (1.0, rest),
        rest => (1.0, rest),
    };
    if unsigned.first().is_some_and(|byte| byte.is_ascii_digit() || *byte == b'.') {
        return match fast_float2::parse::<f64, _>(unsigned) {
            Ok(value) if value.is_infinite() => Err(ParseFloatError::Range(text.to_vec())),
            Ok(value) => Ok(sign * value),
            Err(_) => Err(ParseFloatError::Syntax(text.to_vec())),
        };
    }
    if unsigned.eq_ignore_ascii_case(b"inf") || unsigned.eq_ignore_ascii_case(b"infinity") {
        return Ok(sign * f64::INFINITY);
    }
    // A NaN has no sign.
    if text.eq_ignore_ascii_case(b"nan") {
        return Ok(NAN);
    }
    Err(ParseFloatError::Syntax(text.to_vec()))
}

/// Whether each underscore of a number without a sign is between two digits, or between `0x` and a digit.
pub fn underscores_separate_digits(text: &str) -> bool {
    let bytes = text.as_bytes();
    let is_hex = matches!(bytes, [b'0', b'x' | b'X', ..]);
    let is_digit = |byte: &u8| if is_hex { byte.is_ascii_hexdigit() } else { byte.is_ascii_digit() };
    (0..bytes.len()).filter(|at| bytes[*at] == b'_').all(|at| {
        let follows_digit = (is_hex && at == 2) || bytes[..at].last().is_some_and(is_digit);
        follows_digit && bytes.get(at + 1).is_some_and(is_digit)
    })
}

/// Parses `1.8p3`: the exponent is required.
fn parse_hex(text: &str) -> Option<f64> {
    let (mantissa, exponent) = text.split_once(['p', 'P'])?;
    let exponent: i32 = exponent.parse().ok()?;
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let mut value = 0.0;
    for c in whole.chars().chain(fraction.chars()) {
        value = value * 16.0 + f64::from(c.to_digit(16)?);
    }
    let shift = i32::try_from(fraction.len()).ok()?.checked_mul(4)?;
    Some(value * 2f64.powi(exponent.checked_sub(shift)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_the_forms_of_go() {
        for (text, expected) in [
            ("1_000.5", 1000.5),
            ("0x1p3", 8.0),
            ("-0x_1.8P+1", -3.0),
            ("+5", 5.0),
            ("-.5e1", -5.0),
            ("-0", -0.0),
            ("+Inf", f64::INFINITY),
            ("-infinity", f64::NEG_INFINITY),
            ("nan", NAN),
            ("-NaN", NAN),
        ] {
            assert_eq!(parse_float(text).map(f64::to_bits), Ok(expected.to_bits()), "{text}");
        }
    }

    #[test]
    fn other_texts_are_rejected_with_the_messages_of_go() {
        let message = |text: &str| parse_float(text).unwrap_err().to_string();
        for text in ["", "_1", "1__0", "1_", "0_x1p1", "0x10", "0xp1", "--1", "-5m"] {
            assert_eq!(message(text), format!("strconv.ParseFloat: parsing {text:?}: invalid syntax"));
        }
        for text in ["-1_0e400", "0x1p2000"] {
            assert_eq!(message(text), format!("strconv.ParseFloat: parsing {text:?}: value out of range"));
        }
    }
}
