//! The values of literals.

use std::borrow::Cow;

use go_compat::{ParseFloatError, parse_float, underscores_separate_digits, unescape};

/// The value of a number literal.
///
/// # Errors
/// If it is malformed or out of range. The message is that of Go's `strconv`.
pub(crate) fn number_value(text: &str) -> Result<f64, ParseFloatError> {
    let invalid = || ParseFloatError::Syntax(text.into());
    if !underscores_separate_digits(text) {
        return Err(invalid());
    }
    let digits: Cow<'_, str> = if text.contains('_') { text.replace('_', "").into() } else { text.into() };
    if let Some(hex) = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        let value = i64::from_str_radix(hex, 16).map_err(|_| invalid())?;
        return Ok(value as f64);
    }
    // As in Go, a leading zero marks an octal number if all digits are octal.
    if let Some(octal) = digits.strip_prefix('0').filter(|octal| !octal.is_empty())
        && let Ok(value) = i64::from_str_radix(octal, 8)
    {
        return Ok(value as f64);
    }
    parse_float(text)
}

/// The value of a string literal, which must be one that the lexer accepts.
///
/// `\x` and octal escapes produce single bytes. Invalid UTF-8 is replaced with U+FFFD.
pub(crate) fn unquote(literal: &str) -> String {
    let inner = literal.get(1..literal.len().saturating_sub(1)).unwrap_or_default();
    if literal.starts_with('`') || !inner.contains('\\') {
        return inner.to_owned();
    }
    let quote = if literal.starts_with('"') { '"' } else { '\'' };
    unescape(inner, quote).expect("the lexer has checked the escapes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_parsed_as_in_go() {
        for (text, value) in [
            ("0", 0.0),
            ("5e3", 5000.0),
            ("0x1F", 31.0),
            ("0x_1_f", 31.0),
            ("0755", 493.0),
            ("0_7", 7.0),
            ("08", 8.0),
            ("1_000.5", 1000.5),
            ("3.", 3.0),
            (".5", 0.5),
            ("1e-400", 0.0),
            ("9999999999999999999999", 1e22),
            ("0777777777777777777777777", 7.777_777_777_777_777e23),
            ("inf", f64::INFINITY),
            ("INF", f64::INFINITY),
        ] {
            assert_eq!(number_value(text), Ok(value), "{text}");
        }
        assert_eq!(number_value("NaN").map(f64::to_bits), Ok(0x7ff8_0000_0000_0001));
    }

    #[test]
    fn invalid_numbers_are_rejected_with_the_messages_of_go() {
        for text in ["1_", "0x", "0xffffffffffffffffff", "0x1e+5", ".5.5", "1e+", "0_x1", "1_.5"] {
            let message = format!("strconv.ParseFloat: parsing {text:?}: invalid syntax");
            assert_eq!(number_value(text).unwrap_err().to_string(), message);
        }
        let message = "strconv.ParseFloat: parsing \"1e999\": value out of range";
        assert_eq!(number_value("1e999").unwrap_err().to_string(), message);
    }

    #[test]
    fn strings_are_unescaped() {
        for (literal, text) in [
            (r#""""#, ""),
            (r#""a b""#, "a b"),
            (r"'it\'s \\ \t'", "it's \\ \t"),
            (r"`\n`", "\\n"),
            (r#""\x41\101\u00e9\U0001f600é""#, "AAé😀é"),
        ] {
            assert_eq!(unquote(literal), text, "{literal}");
        }
        assert_eq!(unquote(r#""\xc3\xa9""#), "é");
        assert_eq!(unquote(r#""\xff""#), "\u{fffd}");
    }
}
