//! Why a template cannot be parsed or expanded.

use std::fmt;

/// Why a template cannot be parsed or expanded. The message is that of Prometheus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    phase: &'static str,
    template: String,
    detail: String,
}

impl Error {
    pub(crate) fn parsing(template: &str, detail: String) -> Self {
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

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "error {} template {}: {}", self.phase, self.template, self.detail)
    }
}

impl std::error::Error for Error {}
