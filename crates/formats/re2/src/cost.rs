//! Bounds the memory and the time for compiling the expressions of a request.

use crate::{Error, ErrorKind, Regex};

/// The most memory of one compiled expression, and of all that share an [`Allowance`]. Go's limit for one is four times as high.
pub(crate) const MAX_COMPILED_BYTES: usize = 32 << 20;
/// The longest text for which [`is_quick_to_compile`] holds.
const MAX_QUICK_LENGTH: usize = 2048;
/// About the size of the syntax tree for an operator or a class, and for a class of Unicode such as `\pL`.
const NODE_BYTES: usize = 256;
const UNICODE_CLASS_BYTES: usize = 8192;

/// The memory that the expressions of one request have taken.
#[derive(Clone, Copy, Debug, Default)]
pub struct Allowance {
    taken_bytes: usize,
}

impl Allowance {
    /// Adds an expression.
    ///
    /// # Errors
    /// If there are several, and they take more than 32 MiB together.
    pub fn take(&mut self, regex: &Regex) -> Result<(), Error> {
        let is_first = self.taken_bytes == 0;
        self.taken_bytes += regex.size_bytes();
        if self.taken_bytes > MAX_COMPILED_BYTES && !is_first {
            return Err(Error::new(ErrorKind::TooLargeTogether, regex.as_str()));
        }
        Ok(())
    }

    /// The memory of the expressions so far.
    pub fn taken_bytes(self) -> usize {
        self.taken_bytes
    }
}

/// Whether an expression, or all that are quoted in a text, surely compile in about a millisecond: it is short, and has no counted
/// repetition, no class of Unicode, and no escape that could stand for these.
pub fn is_quick_to_compile(text: &str) -> bool {
    let is_costly =
        |pair: &[u8]| matches!(pair, [b'{' | b'\\', b'0'..=b'9'] | [b'\\', b'p' | b'P' | b'x' | b'u' | b'U']);
    text.len() <= MAX_QUICK_LENGTH && !text.as_bytes().windows(2).any(is_costly)
}

/// Refuses an expression whose syntax tree alone would be too large, before that is built.
pub(crate) fn check_syntax_size(pattern: &str) -> Result<(), Error> {
    let mut size_bytes = 0;
    let mut bytes = pattern.bytes();
    while let Some(byte) = bytes.next() {
        size_bytes += match byte {
            b'\\' => match bytes.next() {
                Some(b'p' | b'P') => UNICODE_CLASS_BYTES,
                Some(letter) if letter.is_ascii_alphabetic() => NODE_BYTES,
                _ => 0,
            },
            b'.' | b'[' | b'(' | b'*' | b'+' | b'?' | b'{' | b'^' | b'$' | b'|' => NODE_BYTES,
            _ => 0,
        };
    }
    if size_bytes > MAX_COMPILED_BYTES { Err(Error::new(ErrorKind::TooLarge, pattern)) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expressions_are_limited_together_and_before_they_are_parsed() {
        let large = Regex::anchored(r"\pL{1,100}").unwrap();
        let mut allowance = Allowance::default();
        let refused = (0..100).find_map(|_| allowance.take(&large).err());
        assert_eq!(refused.unwrap().kind, ErrorKind::TooLargeTogether);
        assert!(allowance.taken_bytes() <= MAX_COMPILED_BYTES + large.size_bytes());
        assert!(check_syntax_size(&r"\pL".repeat(5000)).is_err());
        assert!(check_syntax_size(&r"10\.0\.0\.1:9100|".repeat(50_000)).is_ok());
    }

    #[test]
    fn repetitions_and_classes_of_unicode_are_not_quick() {
        assert!(is_quick_to_compile(r#"sum(rate(x{pod=~"a-.*|b\\d+"}[5m]))"#));
        for text in ["a{1000}", r"\pL", r"a\x7b1000}", r"a{\061000}", &"a".repeat(3000)] {
            assert!(!is_quick_to_compile(text), "{text}");
        }
    }
}
