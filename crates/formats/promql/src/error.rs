//! Parse errors.

use std::fmt;

use crate::{Position, Span};

/// A parse error. Messages are worded as in Prometheus, so that users and tools recognize them.
///
/// This is a struct instead of an enum of some sixty variants, because callers treat all errors alike: as a bad request
/// at a position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: parse error: {message}", Place(*.position))]
pub struct ParseError {
    message: Box<str>,
    span: Span,
    position: Option<Position>, // None for an empty text, which has no positions.
}

impl ParseError {
    pub(crate) fn new(text: &str, span: Span, message: impl Into<Box<str>>) -> Self {
        Self { message: message.into(), span, position: (!text.is_empty()).then(|| span.position(text)) }
    }

    /// The message without the position.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// The position of the error; empty at the end of the text.
    pub fn span(&self) -> Span {
        self.span
    }

    /// The line and the column of the error; `None` if the text is empty.
    pub fn position(&self) -> Option<Position> {
        self.position
    }
}

struct Place(Option<Position>);

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(position) => position.fmt(f),
            None => f.write_str("unknown position"),
        }
    }
}
