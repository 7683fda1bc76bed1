//! Decoding of files to text.

use std::borrow::Cow;

use stdx::NotText;

use crate::compose::SyntaxError;

/// [`stdx::decode_text`] with the error type of the parser.
///
/// # Errors
/// If the file is neither in UTF-8, nor in UTF-16 with a byte order mark.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, SyntaxError> {
    stdx::decode_text(bytes).map_err(|NotText { line }| SyntaxError {
        line,
        column: 0,
        message: NotText::CAUSE.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_has_the_line_and_the_remedy() {
        assert_eq!(
            decode(b"a: b\nc: M\xfcller\n").unwrap_err().to_string(),
            "yaml: line 2: the text is neither UTF-8 nor UTF-16 with a byte order mark: save the file as UTF-8"
        );
    }
}
