//! The message and the fields of a log line as text.

use std::fmt::{self, Write};

use tracing::field::{Field, Visit};
use tracing_subscriber::field::RecordFields;

/// What a line says.
#[derive(Default, Hash)]
pub(super) struct Fields {
    pub(super) message: String,
    /// The other fields in logfmt, each after a space.
    pub(super) pairs: String,
}

impl Fields {
    pub(super) fn of(line: impl RecordFields) -> Self {
        let mut fields = Self::default();
        line.record(&mut fields);
        fields
    }

    /// The message with the other fields, without the secrets of URLs.
    pub(super) fn text(&self) -> String {
        let separator = if self.pairs.is_empty() { "" } else { ":" };
        stdx::without_url_secrets(&format!("{}{separator}{}", self.message, self.pairs))
    }
}

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => value.clone_into(&mut self.message),
            // Parsers keep only one of two equal keys.
            name @ ("time" | "level" | "source" | "msg") => self.pairs += &format!(" field_{name}={}", Value(value)),
            name => self.pairs += &format!(" {name}={}", Value(value)),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }
}

/// A value of logfmt, in quotes where it needs them.
pub(super) struct Value<'a>(pub(super) &'a str);

impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let needs_quotes = |c: char| c.is_whitespace() || c.is_control() || matches!(c, '"' | '=' | '\\');
        if !self.0.is_empty() && !self.0.contains(needs_quotes) {
            return f.write_str(self.0);
        }
        f.write_char('"')?;
        for c in self.0.chars() {
            match c {
                '"' | '\\' | '\n' | '\r' | '\t' => write!(f, "{}", c.escape_default())?,
                c if c.is_control() => write!(f, "\\u{:04x}", u32::from(c))?,
                c => f.write_char(c)?,
            }
        }
        f.write_char('"')
    }
}
