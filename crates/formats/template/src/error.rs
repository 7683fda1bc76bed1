//! Why a template cannot be parsed or expanded.

use std::sync::Arc;

use go_compat::{ParseFloatError, quote};
use model::ParseDurationError;

use crate::limits::{MAX_REPLACED_BYTES, MAX_TEXT_BYTES};

/// Why a template cannot be parsed or expanded. The message is that of Prometheus.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error {phase} template {template}: {detail}")]
pub struct Error {
    phase: &'static str,
    template: String,
    detail: String,
}

impl Error {
    pub(crate) fn parsing(template: &str, error: &SyntaxError) -> Self {
        let detail = format!("template: {template}:{error}");
        Self { phase: "parsing", template: template.to_owned(), detail }
    }

    pub(crate) fn executing(template: &str, detail: String) -> Self {
        Self { phase: "executing", template: template.to_owned(), detail }
    }

    /// The message without the words "error parsing template NAME", as rule files are checked with: `template: NAME:1: …`.
    pub fn detail(&self) -> &str {
        &self.detail
    }
}

/// A mistake in the text of a template, with the message of Go.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{line}: {message}")]
pub(crate) struct SyntaxError {
    pub(crate) line: usize,
    pub(crate) message: String,
}

/// Why a number or character constant is invalid.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum ConstantError {
    #[error("illegal number syntax: {}", quote(.0))]
    Number(String),
    #[error("integer overflow: {}", quote(.0))]
    Overflow(String),
    #[error("invalid syntax")]
    Escape,
    #[error("malformed character constant: {0}")]
    Character(String),
}

/// Why the call of a function has failed. The messages are those of Go and Prometheus.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    /// A value is missing, or `nil`.
    #[error("{0}")]
    Missing(&'static str),
    /// The function is not defined for the types of its arguments.
    #[error("{0}")]
    Type(String),
    /// An index or a number is out of range.
    #[error("{0}")]
    Range(String),
    #[error(transparent)]
    Float(#[from] ParseFloatError),
    #[error(transparent)]
    Duration(#[from] ParseDurationError),
    #[error(transparent)]
    Regex(#[from] re2::Error),
    #[error("regexp: Compile({pattern}): {source}")]
    Compile { pattern: String, source: Box<re2::Error> },
    #[error(transparent)]
    Query(Arc<dyn std::error::Error + Send + Sync>),
    #[error("html/template: {} is undefined", quote(.0))]
    UndefinedTemplate(String),
    /// The called template has failed with this message.
    #[error("{0}")]
    Template(String),
    #[error("a text exceeds {MAX_TEXT_BYTES} bytes")]
    TextTooLong,
    #[error("the result may exceed {MAX_REPLACED_BYTES} bytes")]
    ReplacementTooLong,
    #[error("the arguments contain too many values")]
    TooManyValues,
}
