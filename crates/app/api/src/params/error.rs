//! Why a parameter is invalid, in the words of Go and Prometheus.

use go_compat::quote;

/// Why a text is not a value of some type. Each variant has the text.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidValue {
    /// `function` is the one of Go that Prometheus parses it with.
    #[error("strconv.{function}: parsing {}: invalid syntax", quote(.text))]
    Syntax { function: &'static str, text: String },
    #[error("strconv.{function}: parsing {}: value out of range", quote(.text))]
    OutOfRange { function: &'static str, text: String },
    #[error("cannot parse {} to a valid duration", quote(.0))]
    Duration(String),
    #[error("cannot parse {} to a valid duration. It overflows int64", quote(.0))]
    DurationOverflow(String),
}

/// Why a part of a URL or of a form can't be decoded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidEncoding {
    #[error("invalid semicolon separator in query")]
    Semicolon,
    #[error("invalid URL escape {}", quote(.0))]
    Escape(String),
}

/// Why a value of `match[]` is rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidSelector {
    #[error(transparent)]
    Syntax(#[from] promql::ParseError),
    #[error("match[] must contain at least one non-empty matcher")]
    MatchesEverything,
}
