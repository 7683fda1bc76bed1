//! The tokens of OpenMetrics text.

use super::version2::Field;
use crate::cursor::{Cursor, Token, is_label_name, is_metric_name, starts_label_name, starts_metric_name};

/// What the lexer expects next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The start of a line.
    Start,
    /// After `# `: a keyword.
    Comment,
    /// The metric name of a metadata line.
    MetadataName,
    /// The rest of such a line.
    MetadataText,
    /// Inside braces.
    Labels,
    /// After an equals sign.
    LabelValue,
    /// After a metric name or a closing brace.
    Value,
    /// After the value.
    Timestamp,
    /// Inside the braces of an exemplar.
    Exemplar,
    /// After an equals sign or the closing brace there.
    ExemplarValue,
    /// After the exemplar's value.
    ExemplarTimestamp,
    /// Inside the braces of a composite value.
    Composite,
    /// After the colon of one of its fields.
    CompositeValue,
}

/// The versions with different tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Version {
    /// 1.0.0 and its drafts.
    One,
    /// 2.0.0.
    Two,
}

#[derive(Clone)]
pub(super) struct Lexer<'a> {
    pub(super) cursor: Cursor<'a>,
    state: State,
    version: Version,
}

impl<'a> Lexer<'a> {
    pub(super) fn new(page: &'a [u8]) -> Self {
        Self { cursor: Cursor::new(page), state: State::Start, version: Version::One }
    }

    /// A lexer for version 2.0.0.
    pub(super) fn version2(page: &'a [u8]) -> Self {
        Self { version: Version::Two, ..Self::new(page) }
    }

    /// A lexer that starts at byte `at`, inside the braces of an exemplar.
    pub(super) fn in_exemplar(page: &'a [u8], at: usize) -> Self {
        let mut cursor = Cursor::new(page);
        cursor.go_to(at);
        Self { cursor, state: State::Exemplar, version: Version::One }
    }

    pub(super) fn next(&mut self) -> Token {
        if self.cursor.is_at_end() {
            return Token::Eof;
        }
        self.cursor.start_token();
        let first = self.cursor.peek();
        match (self.state, first) {
            (State::Start, b'#') => {
                if self.bump() != b' ' {
                    return Token::Invalid;
                }
                self.bump();
                self.state = State::Comment;
                self.keyword()
            }
            (State::Start, b'{') => self.single(State::Labels, Token::BraceOpen),
            (State::Start, _) if starts_metric_name(first) => self.run(is_metric_name, State::Value, Token::MetricName),
            (State::MetadataName, b'"') => self.string(true, State::MetadataText, Token::MetricName),
            (State::MetadataName, _) if starts_metric_name(first) => {
                self.run(is_metric_name, State::MetadataText, Token::MetricName)
            }
            (State::MetadataText, b' ') => self.metadata_text(),
            (State::Labels, b'"') => self.string(true, State::Labels, Token::QuotedString),
            (State::Exemplar, b'"') => self.string(false, State::Exemplar, Token::QuotedString),
            (State::Labels | State::Exemplar, b',') => self.single(self.state, Token::Comma),
            (State::Labels, b'=') => self.single(State::LabelValue, Token::Equal),
            (State::Exemplar, b'=') => self.single(State::ExemplarValue, Token::Equal),
            (State::Labels, b'}') => self.single(State::Value, Token::BraceClose),
            (State::Exemplar, b'}') => self.single(State::ExemplarValue, Token::BraceClose),
            (State::Labels | State::Exemplar, _) if starts_label_name(first) => {
                self.run(is_label_name, self.state, Token::LabelName)
            }
            (State::LabelValue, b'"') => self.string(false, State::Labels, Token::LabelValue),
            (State::ExemplarValue, b'"') => self.string(false, State::Exemplar, Token::LabelValue),
            (State::Value, b'{') => self.single(State::Labels, Token::BraceOpen),
            (State::Value, b' ') => self.value(),
            (State::ExemplarValue, b' ') => self.word(State::ExemplarTimestamp, Token::Value),
            (State::Timestamp, b' ') => self.timestamp_or_exemplar(),
            // Version 2.0.0 allows several exemplars.
            (State::ExemplarTimestamp, b' ') if self.version == Version::Two => self.timestamp_or_exemplar(),
            (State::ExemplarTimestamp, b' ') => self.word(State::ExemplarTimestamp, Token::Timestamp),
            (State::Timestamp | State::ExemplarTimestamp, b'\n') => self.single(State::Start, Token::Linebreak),
            (State::Composite, b',') => self.single(State::Composite, Token::Comma),
            (State::Composite, b'}') => self.single(State::Timestamp, Token::CompositeClose),
            (State::Composite, _) => self.field(),
            (State::CompositeValue, b'[') => {
                self.cursor.skip_while(|byte| !matches!(byte, b']' | b' ' | b'\n' | b'\r' | 0), false);
                if self.cursor.peek() == b']' { self.single(State::Composite, Token::Value) } else { Token::Invalid }
            }
            (State::CompositeValue, _) if is_composite_word(first) => {
                self.run(is_composite_word, State::Composite, Token::Value)
            }
            _ => Token::Invalid,
        }
    }

    /// Reads ` 123`, or ` {` before a composite value.
    fn value(&mut self) -> Token {
        if self.bump() == b'{' && self.version == Version::Two {
            return self.single(State::Composite, Token::CompositeOpen);
        }
        self.rest_of_word(State::Timestamp, Token::Value)
    }

    /// Reads the name of a field in a composite value, and the colon after it.
    fn field(&mut self) -> Token {
        let rest = self.cursor.rest();
        let has_name =
            |field: &Field| rest.strip_prefix(field.name().as_bytes()).is_some_and(|rest| rest.starts_with(b":"));
        let Some(field) = Field::ALL.into_iter().find(has_name) else { return Token::Invalid };
        self.cursor.go_to(self.cursor.at() + field.name().len() + 1);
        self.state = State::CompositeValue;
        Token::Field(field)
    }

    fn keyword(&mut self) -> Token {
        let (rest, token): (&[u8], _) = match self.cursor.peek() {
            b'E' => (b"OF", Token::EofWord),
            b'H' => (b"ELP ", Token::Help),
            b'T' => (b"YPE ", Token::Type),
            b'U' => (b"NIT ", Token::Unit),
            _ => return Token::Invalid,
        };
        if !rest.iter().all(|byte| self.bump() == *byte) {
            return Token::Invalid;
        }
        let after = self.bump();
        if token != Token::EofWord {
            self.state = State::MetadataName;
            return token;
        }
        if after == b'\n' {
            self.bump();
        }
        self.state = State::Start;
        token
    }

    /// Reads the rest of the line, with the line break.
    fn metadata_text(&mut self) -> Token {
        self.bump();
        self.cursor.skip_line();
        if self.cursor.is_at_end() {
            return Token::Invalid;
        }
        self.single(State::Start, Token::Text)
    }

    /// Reads ` 123` or ` # {`, in version 2.0.0 also ` st@123`.
    fn timestamp_or_exemplar(&mut self) -> Token {
        if self.bump() != b'#' {
            let token = self.rest_of_word(self.state, Token::Timestamp);
            let start = self.cursor.token_bytes().strip_prefix(b" st@").filter(|start| !start.is_empty());
            let may_be_start = self.version == Version::Two && self.state == State::Timestamp;
            return if may_be_start && start.is_some() { Token::StartTimestamp } else { token };
        }
        match self.bump() {
            b' ' if self.bump() == b'{' => self.single(State::Exemplar, Token::Comment),
            b' ' => Token::Invalid,
            byte if is_word(byte) => self.rest_of_word(self.state, Token::Timestamp),
            _ => Token::Timestamp,
        }
    }

    /// Reads a blank and what follows, up to the next blank or the end of the line.
    fn word(&mut self, next: State, token: Token) -> Token {
        self.bump();
        self.rest_of_word(next, token)
    }

    fn rest_of_word(&mut self, next: State, token: Token) -> Token {
        if !is_word(self.cursor.peek()) {
            return Token::Invalid;
        }
        self.run(is_word, next, token)
    }

    /// Whether null bytes are ignored here.
    fn skips_nulls(&self) -> bool {
        matches!(self.state, State::LabelValue | State::MetadataText | State::Comment)
            || self.version == Version::Two && self.state == State::ExemplarValue
    }

    fn bump(&mut self) -> u8 {
        self.cursor.bump(self.skips_nulls())
    }

    fn single(&mut self, next: State, token: Token) -> Token {
        self.bump();
        self.state = next;
        token
    }

    fn run(&mut self, belongs: impl Fn(u8) -> bool, next: State, token: Token) -> Token {
        self.cursor.skip_while(belongs, self.skips_nulls());
        self.state = next;
        token
    }

    fn string(&mut self, lines: bool, next: State, token: Token) -> Token {
        if !self.cursor.quoted(self.skips_nulls(), lines) {
            return Token::Invalid;
        }
        self.state = next;
        token
    }
}

fn is_composite_word(byte: u8) -> bool {
    !matches!(byte, b',' | b'}' | b'[' | b']' | b' ' | b'\n' | b'\r' | 0)
}

fn is_word(byte: u8) -> bool {
    !matches!(byte, b' ' | b'\n' | 0)
}
