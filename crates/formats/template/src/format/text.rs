//! Strings and characters.

use std::fmt::Write;

use go_compat::{quote, quote_char};

use super::Flags;

/// The first characters, if a precision is given.
pub(super) fn truncate<'a>(text: &'a str, flags: &Flags) -> &'a str {
    let end = flags.precision.and_then(|length| text.char_indices().nth(length));
    end.map_or(text, |(end, _)| &text[..end])
}

/// A text in double quotes; with `#` in backquotes, if that is possible; with `+` as ASCII.
pub(super) fn quoted(text: &str, flags: &Flags) -> String {
    let fits_backquotes = |c: char| c != '`' && c != '\u{feff}' && c != '\x7f' && (c >= ' ' || c == '\t');
    if flags.sharp && text.chars().all(fits_backquotes) {
        return format!("`{text}`");
    }
    if flags.plus { ascii(&quote(text)) } else { quote(text) }
}

/// A character in single quotes.
pub(super) fn quoted_character(c: char, flags: &Flags) -> String {
    let quoted = quote_char(c);
    if flags.plus { ascii(&quoted) } else { quoted }
}

/// Replaces other characters than ASCII by escapes.
fn ascii(quoted: &str) -> String {
    let mut out = String::with_capacity(quoted.len());
    for c in quoted.chars() {
        let written = match u32::from(c) {
            0..0x80 => out.write_char(c),
            code @ ..0x1_0000 => write!(out, "\\u{code:04x}"),
            code => write!(out, "\\U{code:08x}"),
        };
        written.expect("writing to a string cannot fail");
    }
    out
}

/// Bytes in hexadecimal; with a space between them, and `0x` in front, if the flags say so.
pub(super) fn hexadecimal(text: &str, is_upper_case: bool, flags: &Flags) -> String {
    let bytes = &text.as_bytes()[..flags.precision.unwrap_or(usize::MAX).min(text.len())];
    let prefix = match (flags.sharp, is_upper_case) {
        (false, _) => "",
        (true, false) => "0x",
        (true, true) => "0X",
    };
    let mut out = String::with_capacity(2 * bytes.len());
    for (at, byte) in bytes.iter().enumerate() {
        if at > 0 && flags.space {
            out.push(' ');
        }
        if at == 0 || flags.space {
            out.push_str(prefix);
        }
        let written = if is_upper_case { write!(out, "{byte:02X}") } else { write!(out, "{byte:02x}") };
        written.expect("writing to a string cannot fail");
    }
    out
}
