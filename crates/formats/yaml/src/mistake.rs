//! What is wrong with a document.

use std::fmt;

use crate::SyntaxError;
use crate::compose::NO_BREAK_SPACE;

/// One thing that is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// The line, from 1; 0 if the mistake has none.
    pub line: usize,
    /// The column, from 1; 0 if the mistake has none.
    pub column: usize,
    /// The path in the document: `scrape_configs[2].job_name`; empty at its root.
    pub path: String,
    /// What kind of mistake it is.
    pub kind: MistakeKind,
    /// The message, as in Prometheus.
    pub message: String,
}

/// How a document can be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MistakeKind {
    /// The syntax is invalid. Nothing else was checked.
    Syntax,
    /// A record has no field with this key.
    UnknownKey,
    /// A key is repeated, or a value is of the wrong kind.
    Shape,
    /// A value is of the right kind but not allowed.
    Value,
}

impl fmt::Display for Mistake {
    /// Formats the message and its position on one line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line != 0 {
            write!(f, "line {}: ", self.line)?;
        }
        if self.kind == MistakeKind::Value && !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.message)?;
        if matches!(self.kind, MistakeKind::UnknownKey | MistakeKind::Shape) && self.message.contains(NO_BREAK_SPACE) {
            f.write_str(" (it has a no-break space, U+00A0, which YAML does not take for a space)")?;
        }
        Ok(())
    }
}

impl From<SyntaxError> for Mistake {
    fn from(error: SyntaxError) -> Self {
        let SyntaxError { line, column, message } = error;
        Self { line, column, path: String::new(), kind: MistakeKind::Syntax, message }
    }
}

/// Everything that is wrong with a document: at least one mistake, in the order of the document.
///
/// Where Prometheus reports the same, the message is identical: all type errors together, or the one value that is not allowed.
/// Where Prometheus stops early, there is a line for each mistake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistakes(pub Vec<Mistake>);

impl std::error::Error for Mistakes {}

impl fmt::Display for Mistakes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.as_slice() {
            [only] if only.kind == MistakeKind::Syntax => return write!(f, "yaml: {only}"),
            [only] if only.kind == MistakeKind::Value => return f.write_str(&only.message),
            all if all.iter().all(|mistake| matches!(mistake.kind, MistakeKind::UnknownKey | MistakeKind::Shape)) => {
                f.write_str("yaml: unmarshal errors:")?;
            }
            all => write!(f, "{} mistakes:", all.len())?,
        }
        self.0.iter().try_for_each(|mistake| write!(f, "\n  {mistake}"))
    }
}

impl From<SyntaxError> for Mistakes {
    fn from(error: SyntaxError) -> Self {
        Self(vec![error.into()])
    }
}
