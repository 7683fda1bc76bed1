//! Decoding of files to text.

use std::borrow::Cow;

use crate::compose::SyntaxError;

/// The text of a file in UTF-8, or in UTF-16 with a byte-order mark, as Windows PowerShell writes it.
///
/// # Errors
/// If the file is in another encoding: which one it seems to be, and what to do.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, SyntaxError> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err(wrong_encoding(0, "the file is in UTF-32")),
        [0xff, 0xfe, rest @ ..] => from_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => from_utf16(rest, u16::from_be_bytes),
        [0, 1..=0x7f, ..] | [1..=0x7f, 0, ..] => {
            Err(wrong_encoding(0, "the file seems to be in UTF-16, but has no byte-order mark"))
        }
        [0xef, 0xbb, 0xbf, rest @ ..] => from_utf8(rest),
        _ => from_utf8(bytes),
    }
}

/// Whether a file starts with a byte-order mark.
pub fn has_byte_order_mark(bytes: &[u8]) -> bool {
    [&[0xff, 0xfe][..], &[0xfe, 0xff], &[0xef, 0xbb, 0xbf]].iter().any(|mark| bytes.starts_with(mark))
}

fn from_utf8(bytes: &[u8]) -> Result<Cow<'_, str>, SyntaxError> {
    std::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|error| {
        let (valid, rest) = bytes.split_at(error.valid_up_to());
        let line = 1 + valid.iter().filter(|byte| **byte == b'\n').count();
        let byte = rest.first().copied().unwrap_or_default();
        let problem = format!(
            "byte 0x{byte:02x} is not valid UTF-8; the file seems to be in an older encoding such as Windows-1252 (\"ANSI\") or \
             ISO 8859-1"
        );
        wrong_encoding(line, &problem)
    })
}

fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Cow<'_, str>, SyntaxError> {
    let (units, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(units.len());
    let line = |text: &str| 1 + text.matches('\n').count();
    for character in char::decode_utf16(units.iter().copied().map(unit)) {
        let Ok(character) = character else {
            return Err(wrong_encoding(line(&text), "half a surrogate pair is not valid UTF-16"));
        };
        text.push(character);
    }
    if rest.is_empty() {
        Ok(text.into())
    } else {
        Err(wrong_encoding(line(&text), "the UTF-16 text ends with half a character"))
    }
}

fn wrong_encoding(line: usize, problem: &str) -> SyntaxError {
    SyntaxError { line, column: 0, message: format!("{problem}: save the file as UTF-8") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_marks_determine_the_encoding() {
        let text = "a: \u{fc} \u{1f600}\r\nb: 1\n";
        let utf16 = |bytes: fn(u16) -> [u8; 2]| {
            std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(bytes).collect::<Vec<u8>>()
        };
        let utf8 = [b"\xef\xbb\xbf", text.as_bytes()].concat();
        for bytes in [utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), utf8] {
            assert!(has_byte_order_mark(&bytes));
            assert_eq!(decode(&bytes).unwrap(), text);
        }
        assert_eq!(decode(text.as_bytes()).unwrap(), text);
        assert!(!has_byte_order_mark(text.as_bytes()));
        assert_eq!(decode(b"").unwrap(), "");
    }

    #[test]
    fn other_encodings_are_named() {
        for (bytes, message) in [
            (
                &b"a: b\nc: M\xfcller\n"[..],
                "yaml: line 2: byte 0xfc is not valid UTF-8; the file seems to be in an older encoding such as Windows-1252 (\"ANSI\") or ISO 8859-1: save the file as UTF-8",
            ),
            (b"a\0:\0", "yaml: the file seems to be in UTF-16, but has no byte-order mark: save the file as UTF-8"),
            (b"\0a\0:", "yaml: the file seems to be in UTF-16, but has no byte-order mark: save the file as UTF-8"),
            (b"\xff\xfe\0\0a\0\0\0", "yaml: the file is in UTF-32: save the file as UTF-8"),
            (b"\xff\xfe\n\0a", "yaml: line 2: the UTF-16 text ends with half a character: save the file as UTF-8"),
            (b"\xfe\xff\xd8\0\0a", "yaml: line 1: half a surrogate pair is not valid UTF-16: save the file as UTF-8"),
        ] {
            assert_eq!(decode(bytes).unwrap_err().to_string(), message);
        }
    }
}
