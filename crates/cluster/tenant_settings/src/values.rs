//! The values of settings that are written as text.

use std::cmp::Ordering;

use go_compat::{Decimals, format_rfc3339, parse_rfc3339};
use model::{Selector, TenantId, Timestamp};
use promql::ParseOptions;
use series_filter::{Operation, UnknownOperation};
use stdx::ByteSize;
use yaml::Text;

/// Why a text is not a value of its setting.
#[derive(Debug, thiserror::Error)]
pub enum InvalidValue {
    /// The selector can't be parsed.
    #[error("{0} is no series selector: {1}")]
    Selector(String, #[source] promql::ParseError),
    /// The selector is empty.
    #[error("the selector {0} has no matcher")]
    NoMatcher(String),
    /// No tenant can have this name.
    #[error("{0:?} is not a valid tenant name")]
    Tenant(String),
    /// The text is no time.
    #[error("{0:?} is no time such as 2027-01-31T12:00:00Z")]
    Time(String),
}

/// A size: a number of bytes as in Mimir, or with a unit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bytes(pub u64);

impl Text for Bytes {
    type Error = stdx::ParseByteSizeError;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let with_unit = |_| text.parse::<ByteSize>().map(ByteSize::bytes);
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

/// A time in the notation of RFC 3339.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Time(pub Timestamp);

impl Text for Time {
    type Error = InvalidValue;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        parse_rfc3339(text).map(|ms| Self(Timestamp(ms))).ok_or_else(|| InvalidValue::Time(text.to_owned()))
    }

    fn print(&self) -> String {
        format_rfc3339(self.0.as_ms(), Decimals::Shortest)
    }

    fn empty() -> Self {
        Self::default()
    }
}

yaml::as_text!(Time);

/// The operation that an entry chooses for a metric; `None`: null.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OperationName(pub Option<Operation>);

impl Text for OperationName {
    type Error = UnknownOperation;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        text.parse().map(Some).map(Self)
    }

    fn print(&self) -> String {
        self.0.map(Operation::as_str).unwrap_or_default().to_owned()
    }

    fn empty() -> Self {
        Self(None)
    }
}

yaml::as_text!(OperationName);

/// A series selector, such as `{namespace="x"}`. It can be the key of a mapping, so selectors are compared by their texts.
#[derive(Clone, Debug, Default)]
pub struct SelectorKey {
    /// The key as it was written, by which messages and metrics name it.
    pub text: String,
    /// The selector.
    pub parsed: Selector,
}

impl Text for SelectorKey {
    type Error = InvalidValue;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        let matchers = promql::parse_selector(text, &ParseOptions::default());
        let matchers = matchers.map_err(|error| InvalidValue::Selector(text.to_owned(), error))?;
        if matchers.is_empty() {
            return Err(InvalidValue::NoMatcher(text.to_owned()));
        }
        Ok(Self { text: text.to_owned(), parsed: matchers.into() })
    }

    fn print(&self) -> String {
        self.text.clone()
    }

    fn empty() -> Self {
        Self::default()
    }
}

yaml::as_text!(SelectorKey);

impl PartialEq for SelectorKey {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for SelectorKey {}

impl PartialOrd for SelectorKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for SelectorKey {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text.cmp(&other.text)
    }
}

/// A tenant as the key of a mapping.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TenantKey(pub(crate) TenantId);

impl Text for TenantKey {
    type Error = InvalidValue;

    fn parse(text: &str) -> Result<Self, Self::Error> {
        TenantId::new(text).map(Self).ok_or_else(|| InvalidValue::Tenant(text.to_owned()))
    }

    fn print(&self) -> String {
        self.0.to_string()
    }

    fn empty() -> Self {
        Self(TenantId::default())
    }
}
