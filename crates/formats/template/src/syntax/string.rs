//! Go's string and character constants.

use go_compat::{unescape, unescape_char};

use crate::error::ConstantError;

/// The text of a string constant in double quotes or backquotes; `None` if an escape is invalid.
///
/// Bytes that are no valid UTF-8, written as `\xff`, become replacement characters.
pub(super) fn unquote(constant: &str) -> Option<String> {
    let inner = constant.get(1..constant.len().checked_sub(1)?)?;
    if constant.starts_with('`') {
        return Some(inner.replace('\r', ""));
    }
    unescape(inner, '"')
}

/// The code of a character constant such as `'\n'`.
pub(super) fn unquote_character(constant: &str) -> Result<u32, ConstantError> {
    let (code, after) = unescape_char(&constant[1..]).ok_or(ConstantError::Escape)?;
    if after == "'" { Ok(code) } else { Err(ConstantError::Character(constant.to_owned())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_are_those_of_go() {
        for (constant, expected) in [
            (r#""a\tb\\\"é""#, Some("a\tb\\\"é")),
            (r#""\101\x42\u00e9\U0001F600""#, Some("ABé😀")),
            (r#""\xc3\xa9\xff""#, Some("é\u{fffd}")),
            ("`a\\n\r\n`", Some("a\\n\n")),
            (r#""\'""#, None),
            (r#""\q""#, None),
            (r#""\x4""#, None),
            (r#""\400""#, None),
            (r#""\ud800""#, None),
        ] {
            assert_eq!(unquote(constant).as_deref(), expected, "{constant}");
        }
        assert_eq!(unquote_character(r"'\''"), Ok(39));
        assert_eq!(unquote_character("'é'"), Ok(0xe9));
        assert_eq!(unquote_character("'ab'").unwrap_err().to_string(), "malformed character constant: 'ab'");
        assert_eq!(unquote_character("''").unwrap_err().to_string(), "invalid syntax");
    }
}
