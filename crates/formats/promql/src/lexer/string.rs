//! Quoted strings.

use super::Lexer;
use crate::ParseError;
use crate::token::{Token, TokenKind};

/// Why a string is invalid. The messages are those of Prometheus.
#[derive(Debug, thiserror::Error)]
enum StringError {
    #[error("unterminated quoted string")]
    Unterminated,
    #[error("unterminated raw string")]
    UnterminatedRaw,
    #[error("escape sequence not terminated")]
    UnterminatedEscape,
    /// Go can't distinguish a valid U+FFFD from the replacement of invalid UTF-8.
    #[error("invalid UTF-8 rune")]
    InvalidCharacter,
    #[error("unknown escape sequence {}", code_point(*.0))]
    UnknownEscape(char),
    #[error("illegal character {} in escape sequence", code_point(*.0))]
    Digit(char),
    #[error("escape sequence is an invalid Unicode code point")]
    CodePoint,
}

impl Lexer<'_> {
    /// A quoted string, which starts at the next character.
    pub(super) fn string(&mut self) -> Result<Token, ParseError> {
        let start = self.at;
        let quote = self.next_char().unwrap_or_default();
        let checked = if quote == '`' { self.take_raw_string() } else { self.take_string(quote) };
        match checked {
            Ok(()) => Ok(self.token(TokenKind::String, start)),
            Err(fault) => Err(self.error(start, fault.to_string())),
        }
    }

    fn take_raw_string(&mut self) -> Result<(), StringError> {
        loop {
            match self.next_char() {
                None => return Err(StringError::UnterminatedRaw),
                Some(char::REPLACEMENT_CHARACTER) => return Err(StringError::InvalidCharacter),
                Some('`') => return Ok(()),
                Some(_) => {}
            }
        }
    }

    fn take_string(&mut self, quote: char) -> Result<(), StringError> {
        loop {
            match self.next_char() {
                None | Some('\n') => return Err(StringError::Unterminated),
                Some(char::REPLACEMENT_CHARACTER) => return Err(StringError::InvalidCharacter),
                Some('\\') => self.take_escape(quote)?,
                Some(c) if c == quote => return Ok(()),
                Some(_) => {}
            }
        }
    }

    /// Takes the rest of an escape sequence after the backslash.
    fn take_escape(&mut self, quote: char) -> Result<(), StringError> {
        let mut next = self.next_char();
        let (digits, radix, largest) = match next {
            Some('a' | 'b' | 'f' | 'n' | 'r' | 't' | 'v' | '\\') => return Ok(()),
            Some(c) if c == quote => return Ok(()),
            Some('0'..='7') => (3, 8, 255),
            Some('x') => (2, 16, 255),
            Some('u') => (4, 16, u32::from(char::MAX)),
            Some('U') => (8, 16, u32::from(char::MAX)),
            Some(c) => return Err(StringError::UnknownEscape(c)),
            None => return Err(StringError::UnterminatedEscape),
        };
        if radix == 16 {
            next = self.next_char();
        }
        let mut code = 0u32;
        for left in (0..digits).rev() {
            let c = next.ok_or(StringError::UnterminatedEscape)?;
            let digit = c.to_digit(radix).ok_or(StringError::Digit(c))?;
            code = code.wrapping_mul(radix).wrapping_add(digit);
            if left > 0 {
                next = self.next_char();
            }
        }
        if code > largest || (0xd800..0xe000).contains(&code) {
            return Err(StringError::CodePoint);
        }
        Ok(())
    }

    fn next_char(&mut self) -> Option<char> {
        let next = self.rest().chars().next()?;
        self.at += next.len_utf8();
        Some(next)
    }
}

/// A character as formatted by Go's `%#U`: `U+0063 'c'`, or only the code point if it is not printable.
fn code_point(c: char) -> String {
    let code = u32::from(c);
    if go_compat::is_printable(c) { format!("U+{code:04X} '{c}'") } else { format!("U+{code:04X}") }
}
