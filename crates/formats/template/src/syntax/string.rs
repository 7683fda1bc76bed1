//! Go's string and character constants.

/// The text of a string constant in double quotes or backquotes; `None` if an escape is invalid.
///
/// Bytes that are no valid UTF-8, written as `\xff`, become replacement characters.
pub(super) fn unquote(constant: &str) -> Option<String> {
    let inner = constant.get(1..constant.len().checked_sub(1)?)?;
    if constant.starts_with('`') {
        return Some(inner.replace('\r', ""));
    }
    let mut bytes = Vec::with_capacity(inner.len());
    let mut rest = inner;
    while !rest.is_empty() {
        let (unit, after) = next_unit(rest, '"')?;
        match unit {
            Unit::Character(c) => bytes.extend(c.encode_utf8(&mut [0; 4]).bytes()),
            Unit::Byte(byte) => bytes.push(byte),
        }
        rest = after;
    }
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// The code of a character constant such as `'\n'`.
pub(super) fn unquote_character(constant: &str) -> Result<u32, String> {
    let (unit, after) = next_unit(&constant[1..], '\'').ok_or("invalid syntax")?;
    if after != "'" {
        return Err(format!("malformed character constant: {constant}"));
    }
    Ok(match unit {
        Unit::Character(c) => c.into(),
        Unit::Byte(byte) => byte.into(),
    })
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
        assert_eq!(unquote_character("'ab'"), Err("malformed character constant: 'ab'".to_owned()));
        assert_eq!(unquote_character("''"), Err("invalid syntax".to_owned()));
    }
}
