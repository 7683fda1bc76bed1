//! Turns the bytes of files into text. A byte order mark, as Windows programs write it, selects UTF-8 or UTF-16.

use std::borrow::Cow;
use std::io::Read;

use encoding_rs::UTF_8;
use encoding_rs_io::DecodeReaderBytesBuilder;

/// A file has bytes that are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {}", Self::CAUSE)]
pub struct NotText {
    /// The first line with such bytes, from 1.
    pub line: usize,
}

impl NotText {
    /// The message without the line.
    pub const CAUSE: &str = "the text is neither UTF-8 nor UTF-16 with a byte order mark: save the file as UTF-8";
}

/// The text of a file, without its byte order mark.
///
/// # Errors
/// If the file has invalid bytes or the character NUL, as files in other encodings do.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let (text, _, has_replacements) = UTF_8.decode(bytes);
    let invalid = if has_replacements { text.find(['\0', char::REPLACEMENT_CHARACTER]) } else { text.find('\0') };
    match invalid {
        Some(at) => Err(NotText { line: 1 + text[..at].matches('\n').count() }),
        None => Ok(text),
    }
}

/// Reads a file of any size as UTF-8, without its byte order mark. Invalid UTF-8 is passed on, so that a parser can name its place.
pub fn decode_stream<R: Read>(input: R) -> impl Read {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}

/// The body of a request without the byte order mark of UTF-8, for protocols that have no other encoding.
pub fn without_byte_order_mark(body: &[u8]) -> &[u8] {
    body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a: \u{fc} \u{1f600} \u{fffd}\r\nb: 1\n";

    fn streamed(bytes: &[u8]) -> Vec<u8> {
        let mut text = Vec::new();
        decode_stream(bytes).read_to_end(&mut text).unwrap();
        text
    }

    #[test]
    fn a_byte_order_mark_selects_the_encoding() {
        let marked = format!("\u{feff}{TEXT}");
        let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
        for bytes in [utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), marked.clone().into(), TEXT.into()] {
            assert_eq!(decode_text(&bytes).unwrap(), TEXT);
            assert_eq!(streamed(&bytes), TEXT.as_bytes());
        }
        assert_eq!(without_byte_order_mark(marked.as_bytes()), TEXT.as_bytes());
        assert_eq!(decode_text(b"").unwrap(), "");
    }

    #[test]
    fn other_encodings_are_refused_with_their_line() {
        for (encoding, bytes, line) in [
            ("Windows-1252", &b"a: b\nc: M\xfcller\n"[..], 2),
            ("UTF-16 without a mark", b"a\0:\0", 1),
            ("UTF-32", b"\xff\xfe\0\0a\0\0\0", 1),
            ("half a character of UTF-16", b"\xff\xfe\n\0a", 2),
            ("half a surrogate pair", b"\xfe\xff\xd8\0\0a", 1),
        ] {
            assert_eq!(decode_text(bytes), Err(NotText { line }), "{encoding}");
        }
    }

    #[test]
    fn a_stream_keeps_invalid_bytes_and_may_be_shorter_than_a_mark() {
        assert_eq!(streamed(b"\xef\xbb\xbfM\xfcller"), b"M\xfcller");
        assert_eq!(streamed(b"a"), b"a");
    }
}
