//! Splits a template into tokens.

use std::borrow::Cow;

use go_compat::quote;

use super::characters::{describe, is_name_character, is_space};
use super::token::{Keyword, Token, TokenKind};

const OPEN: &str = "{{";
const CLOSE: &str = "}}";
/// A minus and a space after `{{`, or before `}}` in reverse order, remove the white space outside.
const TRIM_MARKER_LENGTH: usize = 2;

/// Splits a template into tokens.
pub(super) struct Lexer<'t> {
    text: &'t str,
    /// The first byte that no token covers.
    position: usize,
    is_inside_action: bool,
    /// Open parentheses in the action.
    parentheses: usize,
    has_failed: bool,
}

impl<'t> Lexer<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        Self { text, position: 0, is_inside_action: false, parentheses: 0, has_failed: false }
    }

    /// The next token; after the last one, or an error, [`TokenKind::End`].
    pub(super) fn next(&mut self) -> Token<'t> {
        if self.has_failed {
            return Token { kind: TokenKind::End, position: self.position, text: Cow::Borrowed("") };
        }
        if self.is_inside_action { self.inside_action() } else { self.outside_actions() }
    }

    fn rest(&self) -> &'t str {
        &self.text[self.position..]
    }

    /// A token of the next `length` bytes.
    fn take(&mut self, kind: TokenKind, length: usize) -> Token<'t> {
        let token = Token { kind, position: self.position, text: Cow::Borrowed(&self.rest()[..length]) };
        self.position += length;
        token
    }

    fn fail(&mut self, message: impl Into<Cow<'t, str>>) -> Token<'t> {
        self.has_failed = true;
        Token { kind: TokenKind::Error, position: self.position, text: message.into() }
    }

    /// Text up to the next action, or the start of the action. Comments are skipped.
    fn outside_actions(&mut self) -> Token<'t> {
        loop {
            let Some(length) = self.rest().find(OPEN) else {
                let kind = if self.rest().is_empty() { TokenKind::End } else { TokenKind::Text };
                return self.take(kind, self.rest().len());
            };
            if length > 0 {
                let text = &self.rest()[..length];
                let has_marker = has_left_marker(&self.rest()[length + OPEN.len()..]);
                let kept = if has_marker { text.trim_end_matches(is_space).len() } else { length };
                let token = self.take(TokenKind::Text, kept);
                self.position += length - kept;
                if kept > 0 {
                    return token;
                }
            }
            let inside = &self.rest()[OPEN.len()..];
            let marker = if has_left_marker(inside) { TRIM_MARKER_LENGTH } else { 0 };
            if !inside[marker..].starts_with("/*") {
                let token = self.take(TokenKind::Open, OPEN.len());
                self.position += marker;
                self.is_inside_action = true;
                self.parentheses = 0;
                return token;
            }
            self.position += OPEN.len() + marker;
            if let Err(invalid) = self.skip_comment() {
                return invalid;
            }
        }
    }

    fn skip_comment(&mut self) -> Result<(), Token<'t>> {
        let Some(length) = self.rest()[2..].find("*/") else {
            return Err(self.fail("unclosed comment"));
        };
        let after = &self.rest()[2 + length + 2..];
        let Some(close) = close_length(after) else {
            return Err(self.fail("comment ends before closing delimiter"));
        };
        self.position += 2 + length + 2;
        self.skip_close(close);
        Ok(())
    }

    /// Continues after `}}`, and after the white space that follows a trim marker.
    fn skip_close(&mut self, length: usize) {
        self.position += length;
        if length > CLOSE.len() {
            self.position += self.rest().len() - self.rest().trim_start_matches(is_space).len();
        }
    }

    fn inside_action(&mut self) -> Token<'t> {
        if let Some(length) = close_length(self.rest()) {
            if self.parentheses > 0 {
                return self.fail("unclosed left paren");
            }
            let position = self.position + length - CLOSE.len();
            let token = Token { kind: TokenKind::Close, position, text: Cow::Borrowed(CLOSE) };
            self.skip_close(length);
            self.is_inside_action = false;
            return token;
        }
        let Some(first) = self.rest().chars().next() else {
            return self.fail("unclosed action");
        };
        match first {
            _ if is_space(first) => self.space(),
            '=' => self.take(TokenKind::Assign, 1),
            ':' if self.rest().starts_with(":=") => self.take(TokenKind::Declare, 2),
            ':' => self.fail("expected :="),
            '|' => self.take(TokenKind::Pipe, 1),
            '"' => self.quoted('"', TokenKind::String, "unterminated quoted string"),
            '\'' => self.quoted('\'', TokenKind::CharacterConstant, "unterminated character constant"),
            '`' => match self.rest()[1..].find('`') {
                Some(length) => self.take(TokenKind::String, length + 2),
                None => self.fail("unterminated raw quoted string"),
            },
            '$' => self.name(TokenKind::Variable, TokenKind::Variable),
            // At the end of the text, a dot is taken for a number, which decides about the message.
            '.' if self.rest().len() > 1 && !self.rest()[1..].starts_with(|c: char| c.is_ascii_digit()) => {
                self.name(TokenKind::Field, TokenKind::Keyword(Keyword::Dot))
            }
            '.' | '+' | '-' | '0'..='9' => self.number(),
            _ if is_name_character(first) => self.word(),
            '(' => {
                self.parentheses += 1;
                self.take(TokenKind::LeftParenthesis, 1)
            }
            ')' if self.parentheses == 0 => self.fail("unexpected right paren"),
            ')' => {
                self.parentheses -= 1;
                self.take(TokenKind::RightParenthesis, 1)
            }
            ' '..='~' => self.take(TokenKind::Character, 1),
            _ => self.fail(format!("unrecognized character in action: {}", describe(Some(first)))),
        }
    }

    /// White space, without the space that belongs to a trim marker.
    fn space(&mut self) -> Token<'t> {
        let length = self.rest().len() - self.rest().trim_start_matches(is_space).len();
        let is_before_marker = close_length(&self.rest()[length - 1..]).is_some_and(|close| close > CLOSE.len());
        self.take(TokenKind::Space, if is_before_marker { length - 1 } else { length })
    }

    /// A text in quotes, on one line. Its escapes are checked later.
    fn quoted(&mut self, quote: char, kind: TokenKind, unterminated: &'static str) -> Token<'t> {
        let mut characters = self.rest().char_indices().skip(1);
        while let Some((at, c)) = characters.next() {
            match c {
                '\\' if characters.next().is_none_or(|(_, escaped)| escaped == '\n') => break,
                '\n' => break,
                _ if c == quote => return self.take(kind, at + 1),
                _ => {}
            }
        }
        self.fail(unterminated)
    }

    /// A name after a dot or dollar sign, or the sign alone.
    fn name(&mut self, named: TokenKind, alone: TokenKind) -> Token<'t> {
        if is_word_end(&self.rest()[1..]) {
            return self.take(alone, 1);
        }
        self.until_word_end(named, 1)
    }

    fn word(&mut self) -> Token<'t> {
        let mut token = self.until_word_end(TokenKind::Identifier, 0);
        if token.kind == TokenKind::Identifier {
            token.kind = match &*token.text {
                "true" | "false" => TokenKind::Bool,
                word => Keyword::from_word(word).map_or(TokenKind::Identifier, TokenKind::Keyword),
            };
        }
        token
    }

    fn until_word_end(&mut self, kind: TokenKind, start: usize) -> Token<'t> {
        let name = &self.rest()[start..];
        let after = name.trim_start_matches(is_name_character);
        if is_word_end(after) {
            self.take(kind, start + name.len() - after.len())
        } else {
            self.fail(format!("bad character {}", describe(after.chars().next())))
        }
    }

    /// A number. Only its extent is found here: whether it is valid is checked when it is read.
    fn number(&mut self) -> Token<'t> {
        let length = match number_length(self.rest()) {
            Ok(length) if self.rest()[length..].starts_with(['+', '-']) => length,
            Ok(length) => return self.take(TokenKind::Number, length),
            Err(length) => return self.bad_number(length),
        };
        match number_length(&self.rest()[length..]) {
            Ok(second) if self.rest()[..length + second].ends_with('i') => {
                self.take(TokenKind::Complex, length + second)
            }
            Ok(second) | Err(second) => self.bad_number(length + second),
        }
    }

    fn bad_number(&mut self, length: usize) -> Token<'t> {
        let message = format!("bad number syntax: {}", quote(&self.rest()[..length]));
        self.fail(message)
    }
}

/// The length of the number at the start of a text. If a letter or digit follows that does not belong to it, that is an error,
/// with the length up to that character.
fn number_length(text: &str) -> Result<usize, usize> {
    let mut rest = text.strip_prefix(['+', '-']).unwrap_or(text);
    let lower = rest.get(..2).unwrap_or_default().to_ascii_lowercase();
    let (prefix, digits, exponent) = match lower.as_str() {
        "0x" => (2, "0123456789abcdefABCDEF_", "pP"),
        "0o" => (2, "01234567_", ""),
        "0b" => (2, "01_", ""),
        _ => (0, "0123456789_", "eE"),
    };
    let skip_digits = |rest: &mut &str, digits: &str| *rest = rest.trim_start_matches(|c| digits.contains(c));
    rest = &rest[prefix..];
    skip_digits(&mut rest, digits);
    if let Some(fraction) = rest.strip_prefix('.') {
        rest = fraction;
        skip_digits(&mut rest, digits);
    }
    if let Some(after) = rest.strip_prefix(|c| exponent.contains(c)) {
        rest = after.strip_prefix(['+', '-']).unwrap_or(after);
        skip_digits(&mut rest, "0123456789_");
    }
    rest = rest.strip_prefix('i').unwrap_or(rest);
    let length = text.len() - rest.len();
    match rest.chars().next() {
        Some(next) if is_name_character(next) => Err(length + next.len_utf8()),
        _ => Ok(length),
    }
}

fn has_left_marker(inside: &str) -> bool {
    inside.strip_prefix('-').is_some_and(|rest| rest.starts_with(is_space))
}

/// The length of `}}` at the start of a text, with its trim marker.
fn close_length(text: &str) -> Option<usize> {
    let has_marker = text.starts_with(is_space) && text[1..].starts_with("-}}");
    if has_marker { Some(TRIM_MARKER_LENGTH + CLOSE.len()) } else { text.starts_with(CLOSE).then_some(CLOSE.len()) }
}

/// Whether a name may end before this text.
fn is_word_end(text: &str) -> bool {
    let ends = |c: char| is_space(c) || matches!(c, '.' | ',' | '|' | ':' | ')' | '(');
    text.is_empty() || text.starts_with(ends) || text.starts_with(CLOSE)
}
