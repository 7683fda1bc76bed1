//! The values of settings that are written as text.

use std::cmp::Ordering;

use model::{Matcher, TenantId};
use promql::ParseOptions;
use stdx::ByteSize;
use yaml::Text;

/// A size: a number of bytes as in Mimir, or with a unit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bytes(pub u64);

impl Text for Bytes {
    fn parse(text: &str) -> Result<Self, String> {
        let with_unit = |_| text.parse::<ByteSize>().map(ByteSize::bytes).map_err(|error| error.to_string());
        text.parse().or_else(with_unit).map(Self)
    }

    fn print(&self) -> String {
        ByteSize(self.0).to_string()
    }

    fn empty() -> Self {
        Self(0)
    }
}

yaml::as_text!(Bytes);

/// A series selector, such as `{namespace="x"}`. Selectors are compared by their texts.
#[derive(Clone, Debug, Default)]
pub struct Selector {
    /// As it was written.
    pub text: String,
    /// Its matchers.
    pub matchers: Vec<Matcher>,
}

impl Text for Selector {
    fn parse(text: &str) -> Result<Self, String> {
        let matchers = promql::parse_selector(text, &ParseOptions::default());
        let matchers = matchers.map_err(|error| format!("{text} is no series selector: {error}"))?;
        if matchers.is_empty() {
            return Err(format!("the selector {text} has no matcher"));
        }
        Ok(Self { text: text.to_owned(), matchers })
    }

    fn print(&self) -> String {
        self.text.clone()
    }

    fn empty() -> Self {
        Self::default()
    }
}

impl PartialEq for Selector {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Selector {}

impl PartialOrd for Selector {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Selector {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text.cmp(&other.text)
    }
}

/// A tenant as the key of a mapping.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TenantKey(pub(crate) TenantId);

impl Text for TenantKey {
    fn parse(text: &str) -> Result<Self, String> {
        TenantId::new(text).map(Self).ok_or_else(|| format!("{text:?} is not a valid tenant name"))
    }

    fn print(&self) -> String {
        self.0.to_string()
    }

    fn empty() -> Self {
        Self(TenantId::default())
    }
}
