//! What an expansion depends on besides the template and its data, and its result.

use std::collections::HashMap;
use std::error::Error;
use std::sync::Arc;

use crate::Sample;

/// The results of the function `query`, by expression: samples, or why the query has failed.
pub type Answers = HashMap<String, Result<Vec<Sample>, Arc<dyn Error + Send + Sync>>>;

/// The result of expanding a template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expansion {
    /// The text.
    Text(String),
    /// The template needs the result of this PromQL expression at [`Environment::now_ms`]. Add it to the [`Answers`] and expand
    /// the template again.
    Query(String),
}

/// What an expansion depends on besides the template and its data.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    /// The evaluation time, in milliseconds since the Unix epoch: the result of the function `now`.
    pub now_ms: i64,
    /// The URL under which users reach the server, without a trailing slash.
    pub external_url: String,
    /// Whether values are escaped.
    pub format: Format,
    /// What a map has for a key that is not in it.
    pub missing_key: MissingKey,
}

/// The format of the output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// Values are written as they are: labels and annotations.
    #[default]
    Text,
    /// Values are escaped for the text between HTML tags, and the function `tmpl` exists: console pages.
    Html,
}

/// What a map has for a key that is not in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MissingKey {
    /// The zero value of the map's elements, such as an empty string: `missingkey=zero`, which Prometheus uses for alerts.
    #[default]
    Zero,
    /// Nothing, printed as `<no value>`: `missingkey=default`.
    Default,
    /// The expansion fails: `missingkey=error`.
    Error,
}
