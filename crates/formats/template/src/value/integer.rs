//! Go's integer types besides `int` and `uint`.

use super::time::{MONTHS, WEEKDAYS};

/// An integer type besides `int` and `uint`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IntegerType {
    /// `int32`
    Int32,
    /// `int64`
    Int64,
    /// `uint8`
    Uint8,
    /// `uint32`
    Uint32,
    /// `time.Month`, from 1.
    Month,
    /// `time.Weekday`, Sunday being 0.
    Weekday,
    /// The counter reset hint of a native histogram.
    CounterReset,
}

impl IntegerType {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Int32 => "int32",
            Self::Int64 => "int64",
            Self::Uint8 => "uint8",
            Self::Uint32 => "uint32",
            Self::Month => "time.Month",
            Self::Weekday => "time.Weekday",
            Self::CounterReset => "histogram.CounterResetHint",
        }
    }

    pub(super) fn is_unsigned(self) -> bool {
        matches!(self, Self::Uint8 | Self::Uint32 | Self::CounterReset)
    }

    /// What the method `String` returns, if the type has one.
    pub(super) fn text(self, value: i64) -> Option<String> {
        let (names, at) = match self {
            Self::Month => (MONTHS.as_slice(), value.saturating_sub(1)),
            Self::Weekday => (WEEKDAYS.as_slice(), value),
            _ => return None,
        };
        names.get(usize::try_from(at).ok()?).map(|name| (*name).to_owned())
    }
}
