//! Go's escapes in string and character constants.

/// The value of the text between two `quote` characters; `None` if it has an invalid escape, a bare `quote` or a line feed.
///
/// `\x` and octal escapes produce single bytes. Invalid UTF-8 is replaced with U+FFFD.
pub fn unescape(inner: &str, quote: char) -> Option<String> {
    let mut bytes = Vec::with_capacity(inner.len());
    let mut rest = inner;
    while !rest.is_empty() {
        let (unit, after) = next_unit(rest, quote)?;
        match unit {
            Unit::Character(c) => bytes.extend(c.encode_utf8(&mut [0; 4]).bytes()),
            Unit::Byte(byte) => bytes.push(byte),
        }
        rest = after;
    }
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// The code of the first character or escape after an opening single quote, and the text that follows it.
pub fn unescape_char(text: &str) -> Option<(u32, &str)> {
    let (unit, after) = next_unit(text, '\'')?;
    let code = match unit {
        Unit::Character(c) => c.into(),
        Unit::Byte(byte) => byte.into(),
    };
    Some((code, after))
}

/// What a character or an escape stands for.
enum Unit {
    Character(char),
    Byte(u8),
}

/// The first character or escape of a constant, and what follows.
fn next_unit(text: &str, quote: char) -> Option<(Unit, &str)> {
    let first = text.chars().next()?;
    if first == quote || first == '\n' {
        return None;
    }
    if first != '\\' {
        return Some((Unit::Character(first), &text[first.len_utf8()..]));
    }
    let kind = text[1..].chars().next()?;
    let after = &text[1 + kind.len_utf8()..];
    let character = |c| Some((Unit::Character(c), after));
    let digits = |from: usize, count: usize, radix| {
        let digits = text.get(from..from + count).filter(|digits| digits.bytes().all(|b| b.is_ascii_hexdigit()))?;
        Some((u32::from_str_radix(digits, radix).ok()?, &text[from + count..]))
    };
    match kind {
        'a' => character('\x07'),
        'b' => character('\x08'),
        'f' => character('\x0c'),
        'n' => character('\n'),
        'r' => character('\r'),
        't' => character('\t'),
        'v' => character('\x0b'),
        '\\' => character('\\'),
        '\'' | '"' if kind == quote => character(kind),
        '0'..='7' => digits(1, 3, 8).and_then(|(code, rest)| Some((Unit::Byte(code.try_into().ok()?), rest))),
        'x' => digits(2, 2, 16).and_then(|(code, rest)| Some((Unit::Byte(code.try_into().ok()?), rest))),
        'u' | 'U' => {
            let (code, rest) = digits(2, if kind == 'u' { 4 } else { 8 }, 16)?;
            Some((Unit::Character(char::from_u32(code)?), rest))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_enclosing_quote_is_escaped() {
        assert_eq!(unescape(r#"\'"\x41"#, '\'').as_deref(), Some("'\"A"));
        assert_eq!(unescape(r#"'\"\101"#, '"').as_deref(), Some("'\"A"));
        for inner in [r"\'", "\"", "\n", "\\"] {
            assert_eq!(unescape(inner, '"'), None, "{inner}");
        }
    }

    #[test]
    fn a_character_is_followed_by_the_rest() {
        assert_eq!(unescape_char(r"\xff'"), Some((0xff, "'")));
        assert_eq!(unescape_char("éa'"), Some((0xe9, "a'")));
        assert_eq!(unescape_char("'"), None);
    }
}
